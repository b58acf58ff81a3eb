/** Pure functions that interpret an archive's markers: objects whose names record events. */
import type { RestoreTestSummary } from "@kvcluster/protocol";
import type { Marker } from "./names.ts";

export function lastTestOf(markers: readonly Marker[]): RestoreTestSummary | null {
  const test = markers.findLast((one) => one.type === "tested");
  return test ? { timeMs: test.timeMs, durationMs: test.durationMs, error: test.error } : null;
}

/** Returns the markers by which standbys took over from the primary, except withdrawn ones. */
export function fencesOf(markers: readonly Marker[]): readonly Marker[] {
  const isWithdrawn = ({ id, timeMs }: Marker): boolean =>
    markers.some((one) => one.type === "withdrawn" && one.id === id && one.timeMs === timeMs);
  return markers.filter((one) => one.type === "promoted" && !isWithdrawn(one));
}

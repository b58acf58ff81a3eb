/** Pure functions that interpret an archive's markers: objects whose names record events. */
import type { RestoreTestSummary } from "@kvcluster/protocol";
import { type Marker, termOfWriter } from "./names.ts";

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

/** By directory: the last revision that is known to be from the same store as shard 0's log. */
export type Limits = Readonly<Record<string, number>>;

function subjectOf({ id }: Marker): string {
  return id.slice(id.indexOf(".") + 1);
}

/** Whether one marker cancels another, "unverified" one. */
export function verifies(one: Marker, other: Marker): boolean {
  const isPair = one.type === "verified" && other.type === "unverified";
  const isLater = termOfWriter(one.id) >= termOfWriter(other.id);
  return isPair && isLater && subjectOf(one) === subjectOf(other);
}

/** Returns the limits that one shard's markers set. */
export function limitsOf(markers: readonly Marker[]): Limits {
  const open = markers.filter(
    (marker) => marker.type === "unverified" && !markers.some((one) => verifies(one, marker)),
  );
  const lowestLast = open.sort((one, other) => other.index - one.index);
  return Object.fromEntries(lowestLast.map((one) => [subjectOf(one), one.index]));
}

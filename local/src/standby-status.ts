/** Describes how current a standby is, given the restore points that its shards have reached. */
import { readFileSync } from "node:fs";
import { describePoint, type RestorePoint } from "@kvcluster/protocol";
import { systemCodeOf } from "./launch-error.ts";

/** Lag at which a standby warns. Even an idle primary uploads a log entry within six minutes. */
const SILENCE_MS_MAX = 420_000;

interface StandbyReport {
  readonly state: "behind" | "current" | "stale";
  readonly line: string;
}

export const BEHIND: StandbyReport = { state: "behind", line: "The standby is behind the archive" };

/** Reads the point up to which a standby's shard is restored. Null while it's catching up. */
export function readPoint(file: string): RestorePoint | null {
  try {
    return JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    if (systemCodeOf(error) === "ENOENT") return null;
    throw error;
  }
}

export function describeStandby(
  points: readonly (RestorePoint | null)[],
  nowMs: number,
): StandbyReport {
  const reached = points.filter((point) => point !== null);
  const [oldest] = reached.toSorted((one, other) => one.timeMs - other.timeMs);
  if (oldest === undefined || reached.length < points.length) return BEHIND;
  const line = `The standby has caught up with the archive, at ${describePoint(oldest)}`;
  if (nowMs - oldest.timeMs <= SILENCE_MS_MAX) return { state: "current", line };
  const why = "the primary is down, or its later writes aren't archived";
  return { state: "stale", line: `${line}. Warning: the archive has stopped growing, so ${why}` };
}

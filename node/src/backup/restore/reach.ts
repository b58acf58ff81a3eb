/** Prepares to read an archive: finds a cluster's timeline, and waits for the target time. */
import { setTimeout as sleep } from "node:timers/promises";
import { describePoint, type RestorePoint } from "@kvcluster/protocol";
import { ArchiveError, compareTo, type StoreCatalog, Timelines } from "../../archive/index.ts";
import type { Reader } from "./reader.ts";

const LATEST = { type: "latest" } as const;
/** Archiving counts as stopped after this long without an upload. Leaders upload every minute. */
const SILENCE_MS_MAX = 70_000;
const POLL_MS = 1000;

type Source = Pick<Reader, "store" | "timeline" | "target" | "warn">;

interface Clock {
  now(): number;
  sleep(ms: number): Promise<void>;
}

function hasCode(error: unknown, codes: readonly string[]): boolean {
  return error instanceof ArchiveError && codes.includes(error.code);
}

/**
 * Chooses a cluster's own timeline, or for an earlier point the ancestor that has it. Other
 * timelines, such as that of a drill, are never chosen.
 * @param isOptional whether the archive may be that of another store. The result is then null
 * @throws ArchiveError TIMELINE_NOT_FOUND
 */
export async function findOwnTimeline(
  { store, target, warn }: Source,
  own: string,
  isOptional: boolean,
): Promise<string | null> {
  const timelines = new Timelines(store);
  const seen = new Set<string>();
  let chosen: string | null = null;
  for (let id: string | null = own; id !== null && !seen.has(id); ) {
    seen.add(id);
    const found: StoreCatalog | null = await timelines
      .select(id, target)
      .catch((error: unknown) => {
        if (hasCode(error, ["TIMELINE_NOT_FOUND"]) && (isOptional || id !== own)) return null;
        throw error;
      });
    if (found === null) break;
    const start = found.periods[0]?.from;
    if (start !== undefined || chosen === null) chosen = id;
    if (target.type === "latest" || (start !== undefined && compareTo(start, target) <= 0)) break;
    id = found.parent || null;
  }
  if (chosen !== null && chosen !== own)
    warn(`the point is before this cluster's timeline, so its ancestor ${chosen} is read`);
  return chosen;
}

/**
 * Waits until the archive has an entry at or after the restore's target time, or stops growing. A
 * running cluster may not have uploaded that far yet: an idle one lags by up to a minute.
 */
export async function awaitTime(
  { store, timeline, target, warn }: Source,
  clock: Clock = { now: Date.now, sleep },
): Promise<void> {
  const startedMs = clock.now();
  if (target.type !== "time" || target.timeMs > startedMs) return;
  if (target.timeMs < startedMs - SILENCE_MS_MAX) return;
  const timelines = new Timelines(store);
  const readEnd = async (): Promise<RestorePoint | undefined> =>
    (await timelines.select(timeline, LATEST)).periods.at(-1)?.to;
  for (let isFirst = true; ; isFirst = false, await clock.sleep(POLL_MS)) {
    const end = await readEnd();
    if (end === undefined || end.timeMs >= target.timeMs) return;
    const leftMs = end.timeMs + SILENCE_MS_MAX - clock.now();
    if (leftMs <= 0) return;
    if (!isFirst) continue;
    warn(
      `the archive ends at ${describePoint(end)}. Waiting up to ${Math.ceil(leftMs / 1000)} s ` +
        `for its cluster to archive the later time. If that has stopped, use the point "latest"`,
    );
  }
}

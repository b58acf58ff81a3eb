/**
 * The keys of a range that were deleted since a recent revision, found through the events.
 *
 * A scan of the history costs as much as the range has ever had keys, and a busy lock leaves
 * thousands. This costs as much as has changed since the revision. A transaction reads just before
 * its own commit, so that is usually next to nothing.
 */
import { decodeEventBlock, type Revision } from "../../kv/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import type { EngineIterator } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import type { Change, PastVersions } from "../history/past-versions.ts";
import type { RowSource, Step } from "./cursors.ts";

interface Search extends Pick<ScanRequest, "start" | "end"> {
  readonly revision: Revision;
  /** Maximum size of the event blocks to decode. */
  readonly bytesMax: number;
}

/**
 * Reads the changes of a range after a revision.
 * @param path of the engine, for errors
 * @param rows over event blocks, at the first one with an event after the revision
 * @returns null if the events exceed `bytesMax`
 */
export function readRecentChanges(
  path: string,
  rows: EngineIterator,
  { start, end, revision, bytesMax }: Search,
): readonly Change[] | null {
  const changes: Change[] = [];
  let bytes = 0;
  // Unlike a watch, this stops in the middle of a revision: one can have megabytes of events.
  for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1)) {
    bytes += row.value.length;
    if (bytes > bytesMax) return null;
    for (const event of decodeRow({ path, key: row.key }, row.value, decodeEventBlock)) {
      const { key } = event;
      if (event.revision <= revision || Buffer.compare(key, start) < 0) continue;
      if (end.length === 0 || Buffer.compare(key, end) < 0) changes.push(event);
    }
  }
  return changes;
}

/** Returns the first change of each key that existed before these changes and that they delete. */
export function findRecentDeletes(changes: readonly Change[]): readonly Change[] {
  const firstChanges = new Map<string, Change>();
  const deleted = new Set<Change>();
  for (const change of changes) {
    const name = Buffer.from(change.key).toString("latin1");
    const first = firstChanges.get(name) ?? change;
    firstChanges.set(name, first);
    if (change.type === "delete" && first.previousRevision > 0) deleted.add(first);
  }
  return [...deleted];
}

/** By how much these changes raised the number of keys. */
export function growthOf(changes: readonly Change[]): number {
  let keys = 0;
  for (const { type, previousRevision } of changes) {
    keys += Number(type === "put") - Number(previousRevision > 0);
  }
  return keys;
}

/** The rows that the deleted keys had at the revision, in key order. */
export class RecentDeletes implements RowSource {
  readonly #past: PastVersions;
  /** In descending order of keys: the next one is the last. */
  readonly #changes: Change[];

  /** @param changes from `findRecentDeletes`, for the revision of `past` */
  constructor(past: PastVersions, changes: readonly Change[]) {
    this.#past = past;
    this.#changes = changes.toSorted((one, other) => Buffer.compare(other.key, one.key));
  }

  next(): Step {
    const change = this.#changes.pop();
    if (change === undefined) return null;
    return { key: change.key, record: this.#past.supersededBy(change) };
  }

  skipTo(key: Uint8Array): boolean {
    const next = this.#changes.findLastIndex((one) => Buffer.compare(one.key, key) >= 0);
    this.#changes.length = next + 1;
    return false;
  }
}

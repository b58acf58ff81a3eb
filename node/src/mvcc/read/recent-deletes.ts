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
 * Finds the keys of a range that existed at a revision and were deleted after it.
 * @param path of the engine, for errors
 * @param rows over event blocks, at the first one with an event after the revision
 * @returns each key's first change after the revision; null if the events exceed `bytesMax`
 */
export function findRecentDeletes(
  path: string,
  rows: EngineIterator,
  { start, end, revision, bytesMax }: Search,
): readonly Change[] | null {
  const firstChanges = new Map<string, Change>();
  const deleted = new Set<Change>();
  let bytes = 0;
  // Unlike a watch, this stops in the middle of a revision: one can have megabytes of events.
  for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1)) {
    bytes += row.value.length;
    if (bytes > bytesMax) return null;
    for (const event of decodeRow({ path, key: row.key }, row.value, decodeEventBlock)) {
      const { key } = event;
      if (event.revision <= revision || Buffer.compare(key, start) < 0) continue;
      if (end.length > 0 && Buffer.compare(key, end) >= 0) continue;
      const name = Buffer.from(key).toString("latin1");
      const first = firstChanges.get(name) ?? event;
      firstChanges.set(name, first);
      if (event.type === "delete" && first.previousRevision > 0) deleted.add(first);
    }
  }
  return [...deleted];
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

/**
 * Finds the keys of a range that were deleted since a recent revision, by reading the events.
 *
 * A history scan visits every key that the range has ever had, and a busy lock leaves thousands.
 * This reads only the changes since the revision. A transaction reads just before its own commit,
 * so there are usually very few.
 */
import { decodeEventBlock, type Revision } from "../../kv/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import type { EngineIterator } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import type { Change, PastVersions } from "../history/past-versions.ts";
import type { CursorResult, RowSource } from "./cursors.ts";

interface Search extends Pick<ScanRequest, "start" | "end"> {
  readonly revision: Revision;
  /** Maximum size of the event blocks to decode. */
  readonly bytesMax: number;
}

/**
 * Reads the changes of a range after a revision.
 * @param path the engine's directory, for error messages
 * @param rows an iterator at the first event block with an event after the revision
 * @returns null if the events exceed `bytesMax`
 */
export function readRecentChanges(
  path: string,
  rows: EngineIterator,
  { start, end, revision, bytesMax }: Search,
): readonly Change[] | null {
  const changes: Change[] = [];
  let bytes = 0;
  // Read one row at a time, to give up as soon as the events exceed `bytesMax`.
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

/** Finds the existing keys that these changes delete, and returns each one's first change. */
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

/** Returns the net number of keys that these changes added. */
export function growthOf(changes: readonly Change[]): number {
  let keys = 0;
  for (const { type, previousRevision } of changes) {
    keys += Number(type === "put") - Number(previousRevision > 0);
  }
  return keys;
}

/** Yields the keys deleted since a past revision, as they were at that revision, in key order. */
export class RecentDeletes implements RowSource {
  readonly #past: PastVersions;
  /** The remaining changes in descending key order, so that the next one is at the end. */
  readonly #changes: Change[];

  /**
   * Prepares to list recently deleted keys.
   * @param changes each key's first recent change
   */
  constructor(past: PastVersions, changes: readonly Change[]) {
    this.#past = past;
    this.#changes = changes.toSorted((one, other) => Buffer.compare(other.key, one.key));
  }

  next(): CursorResult {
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

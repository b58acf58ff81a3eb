/**
 * The rows of one directory: its keys and subdirectories in byte order. Pages are appended one by
 * one, and watched changes are applied to the loaded rows. Pure.
 */
import type { ListItem, ListPage, WatchedChange } from "@kvcluster/protocol";
import { type ByteString, fromJson } from "./byte-string.ts";
import { DELIMITER } from "./view.ts";

export type LevelRow =
  /** A subdirectory. Its keys begin with `id`, which ends with the delimiter. */
  | { readonly type: "directory"; readonly id: ByteString }
  | { readonly type: "key"; readonly id: ByteString; readonly item: ListItem };

function compare(one: LevelRow, other: LevelRow): number {
  return one.id < other.id ? -1 : one.id > other.id ? 1 : 0;
}

export function rowsOf({ items, prefixes = [] }: ListPage): readonly LevelRow[] {
  return [
    ...items.map((item) => ({ type: "key", id: fromJson(item), item }) as const),
    ...prefixes.map((prefix) => ({ type: "directory", id: fromJson(prefix) }) as const),
  ].sort(compare);
}

/** Returns the index at which a row is, or would be inserted. */
export function placeOf(rows: readonly LevelRow[], id: ByteString): number {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((rows[middle]?.id ?? "") < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the list row for a changed key: the key itself, or the subdirectory that has it. */
function rowOf(change: WatchedChange, begin: ByteString): LevelRow {
  const id = fromJson(change);
  const end = id.indexOf(DELIMITER, begin.length);
  if (end !== -1) return { type: "directory", id: id.slice(0, end + DELIMITER.length) };
  const { modRevision = 0, createRevision = 0, version = 0 } = change;
  return { type: "key", id, item: { ...change, modRevision, createRevision, version } };
}

export interface KnownRows {
  readonly rows: readonly LevelRow[];
  /** Whether all rows are loaded. If false, more follow the last one. */
  readonly isComplete: boolean;
}

/**
 * Applies changes to the rows. A directory stays when a key in it is deleted, as others may remain.
 * @param begin the prefix of the listed keys
 */
export function applyChanges(
  { rows, isComplete }: KnownRows,
  changes: readonly WatchedChange[],
  begin: ByteString,
): readonly LevelRow[] {
  const next = [...rows];
  for (const change of changes) {
    const row = rowOf(change, begin);
    const at = placeOf(next, row.id);
    const isThere = next[at]?.id === row.id;
    if (change.type === "delete") {
      if (isThere && row.type === "key") next.splice(at, 1);
    } else if (isThere) next[at] = row;
    // A key beyond the last loaded row is left out until its page is loaded.
    else if (at < next.length || isComplete) next.splice(at, 0, row);
  }
  return next;
}

/**
 * The rows of one directory: its keys and the directories in it, in the order of their bytes. Pages
 * come one after the other, and changes arrive for what is known already. Pure.
 */
import type { ListItem, ListPage, WatchedChange } from "@kvcluster/protocol";
import { type ByteString, fromJson } from "./byte-string.ts";
import { DELIMITER } from "./view.ts";

export type LevelRow =
  /** Keys begin with `id`, which ends with the delimiter. */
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

/** Where a row is, or would be. */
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

/** The row that a key is in. @param begin what all keys of the list begin with */
function rowOf(change: WatchedChange, begin: ByteString): LevelRow {
  const id = fromJson(change);
  const end = id.indexOf(DELIMITER, begin.length);
  if (end !== -1) return { type: "directory", id: id.slice(0, end + DELIMITER.length) };
  const { modRevision = 0, createRevision = 0, version = 0 } = change;
  return { type: "key", id, item: { ...change, modRevision, createRevision, version } };
}

export interface KnownRows {
  readonly rows: readonly LevelRow[];
  /** False: more rows follow the last one. */
  readonly isComplete: boolean;
}

/**
 * The rows after changes. A directory stays when a key in it is deleted: others may be left.
 * @param begin what all keys of the list begin with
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
    // What lies behind the last known row comes with its page.
    else if (at < next.length || isComplete) next.splice(at, 0, row);
  }
  return next;
}

/**
 * Keys that a list shows as one: those with the same beginning up to a delimiter, like the files of
 * a directory. A scan reads the first key of each group and seeks past the rest.
 */
import { prefixEnd } from "../../kv/index.ts";
import type { KeyGrouping } from "../../replica/index.ts";

/** What all keys of the group of `key` begin with; null: the key stands for itself. */
export function groupOf(key: Uint8Array, grouping: KeyGrouping): Uint8Array | null {
  const { delimiter, prefixBytes } = grouping;
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  const at = bytes.indexOf(delimiter, prefixBytes);
  // A copy: the key may be a view of a whole batch of rows.
  return at === -1 ? null : Uint8Array.from(key.subarray(0, at + delimiter.length));
}

/** The first key that can follow a group; null: there is none. */
export function afterGroup(group: Uint8Array): Uint8Array | null {
  const end = prefixEnd(group);
  return end.length === 0 ? null : end;
}

/**
 * Rejects a write when it's applied if it would use more quota than was allowed when it was
 * proposed. That can happen if keys that it was expected to replace were deleted meanwhile. Pure.
 */
import { valueBytes } from "../codec/record.ts";
import type { DeleteOperation, Growth, KeySpan, LimitedGrowth, PutOperation } from "../types.ts";
import { rowsIn } from "./range-budget.ts";
import type { StateView } from "./state.ts";

type Write = PutOperation | DeleteOperation | { readonly type: "delete"; readonly range: KeySpan };

export function hasPrefix(key: Uint8Array, prefix: Uint8Array): boolean {
  return key.length >= prefix.length && prefix.every((byte, at) => key[at] === byte);
}

/** Reports whether a command's writes, which must not overlap, exceed its `growthMax`. */
export function growsTooMuch(
  view: StateView,
  { growthMax }: LimitedGrowth,
  writes: readonly Write[],
): boolean {
  if (growthMax === undefined) return false;
  return growthOf(view, growthMax, writes).some(
    ({ keys, bytes }, at) =>
      keys > (growthMax[at]?.keys ?? 0) || bytes > (growthMax[at]?.bytes ?? 0),
  );
}

/** Returns how much writes, which must not overlap, add under the prefix of each limit. */
export function growthOf(
  view: StateView,
  limits: readonly Growth[],
  writes: readonly Write[],
): readonly Growth[] {
  const growth = limits.map(({ prefix }) => ({ prefix, keys: 0, bytes: 0 }));
  const count = (key: Uint8Array, valueLength: number, sign: 1 | -1): void => {
    for (const one of growth) {
      if (!hasPrefix(key, one.prefix)) continue;
      one.keys += sign;
      one.bytes += sign * (key.length + valueLength);
    }
  };
  for (const write of writes) {
    if (write.type === "put") count(write.key, write.value.length, 1);
    const range = "range" in write ? write.range : { start: write.key, end: null };
    for (const { key, record } of rowsIn(view, range)) count(key, valueBytes(record), -1);
  }
  return growth;
}

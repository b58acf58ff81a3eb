import assert from "node:assert/strict";
import { test } from "node:test";
import { hasKey, keyInterval, LAST, prefixInterval } from "./intervals.ts";
import { findCrossing, findCut, partitionOf } from "./partitions.ts";

const ALPHABET = ["", "\0", "/", "0", "a", "\xff"];
const extend = (keys: readonly string[]) =>
  [...new Set(keys.flatMap((key) => ALPHABET.map((last) => key + last)))].sort();
const BOUNDS = extend(extend(ALPHABET));
const KEYS = extend(BOUNDS);
const DECLARATIONS = [[""], ["a/"], ["", "a/"], ["/", "//", "\xff/"]];

/** Returns a key's partition, as defined in docs/sharding.md. */
function nameOf(prefixes: readonly string[], key: string): string | null {
  const [prefix] = prefixes
    .filter((one) => key.startsWith(one))
    .sort((a, b) => b.length - a.length);
  return prefix === undefined ? null : prefix + /^[^/]*\/?/.exec(key.slice(prefix.length))?.[0];
}

test("a key range is checked correctly for spanning several partitions, and for containing only part of one", () => {
  for (const prefixes of DECLARATIONS) {
    const named = KEYS.map((key) => ({ key, name: nameOf(prefixes, key) }));
    for (const [at, start] of BOUNDS.entries()) {
      for (const end of [...BOUNDS.slice(at + 1, at + 8), LAST]) {
        const range = { start, end };
        const inside = new Set(
          named.filter(({ key }) => hasKey(range, key)).map(({ name }) => name),
        );
        const isCut =
          inside.has(null) ||
          named.some(({ key, name }) => !hasKey(range, key) && inside.has(name));
        const label = JSON.stringify([prefixes, range]);
        assert.equal(findCrossing(prefixes, [range]) !== null, inside.size > 1, label);
        assert.equal(findCut(prefixes, range) !== null, isCut, label);
      }
    }
  }
});

test("the keys before and after a declared prefix belong to the same partition", () => {
  assert.equal(findCrossing(["m/"], ["a", "z"].map(keyInterval)), null);
  assert.deepEqual(findCrossing(["m/"], ["a", "z", "m/x/1"].map(keyInterval)), [
    partitionOf(["m/"], "a"),
    { ...prefixInterval("m/x/"), isDefault: false },
  ]);
});

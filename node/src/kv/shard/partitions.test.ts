import assert from "node:assert/strict";
import { test } from "node:test";
import { hasKey } from "./intervals.ts";
import { partitionOf } from "./partitions.ts";

const ALPHABET = ["", "\0", "/", "0", "a", "\xff"];
const extend = (keys: readonly string[]) =>
  [...new Set(keys.flatMap((key) => ALPHABET.map((last) => key + last)))].sort();
const KEYS = extend(extend(ALPHABET));

/** Returns the directory of a key directly below its longest hinted prefix, or else the key. */
function nameOf(prefixes: readonly string[], key: string): string {
  const [prefix] = prefixes
    .filter((one) => key.startsWith(one))
    .sort((a, b) => b.length - a.length);
  return prefix === undefined ? key : prefix + /^[^/]*\/?/.exec(key.slice(prefix.length))?.[0];
}

test("a key's partition is its directory below the longest hinted prefix, or else only that key", () => {
  for (const prefixes of [[], [""], ["a/"], ["", "a/"], ["/", "//", "\xff/"]]) {
    for (const key of KEYS) {
      const name = nameOf(prefixes, key);
      const isDirectory = prefixes.some((one) => name.startsWith(one)) && name.endsWith("/");
      const hasOthers = isDirectory && !prefixes.includes(name);
      const partition = partitionOf(prefixes, key);
      assert.deepEqual(
        KEYS.filter((one) => hasKey(partition, one)),
        hasOthers ? KEYS.filter((one) => one.startsWith(name)) : [key],
        JSON.stringify([prefixes, key]),
      );
    }
  }
});

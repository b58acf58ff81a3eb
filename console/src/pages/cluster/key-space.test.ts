import assert from "node:assert/strict";
import { test } from "node:test";
import { describeRange } from "@kvcluster/client/health";
import type { ShardRange } from "@kvcluster/protocol";
import { moveOf, rangeOf } from "../../../../client/testing/shards.ts";
import { segmentsOf } from "./key-space.ts";

function bar(...ranges: readonly ShardRange[]): readonly string[] {
  return segmentsOf({ ranges, move: moveOf() }).map(
    (one) => `${describeRange(one)}: ${one.isMoving ? "moving" : one.shard}`,
  );
}

test("the key space chart shows a key range as its own segment throughout its move to another shard", () => {
  const expected = ['start to "b/": 0', '"b/" to "b0": moving', '"b0" to end: 0'];
  const [before, after] = [rangeOf("", "b/", 0), rangeOf("b0", null, 0)];
  assert.deepEqual(bar(rangeOf("", null, 0)), expected);
  assert.deepEqual(bar(before, after), expected);
  assert.deepEqual(bar(before, rangeOf("b/", "b0", 1), after), expected);
});

test("key range segments are sorted by their bytes, not by UTF-16 code units", () => {
  const ranges = [rangeOf("～", "😀", 1), rangeOf("😀", null, 2)];
  assert.deepEqual(bar(...ranges).slice(1), ['"～" to "😀": 1', '"😀" to end: 2']);
});

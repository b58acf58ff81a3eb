import assert from "node:assert/strict";
import { test } from "node:test";
import { describeSpare, nextName } from "./voters.ts";

test("the suggested name for a new member is numbered one higher than the existing members' names", () => {
  assert.equal(nextName(["node-1", "node-10", "node-2"]), "node-11");
  assert.equal(nextName(["prod-0", "other"]), "prod-1");
  assert.equal(nextName(["a"]), "node-1");
});

test("an even number of voters tolerates no more failures than the odd one below it", () => {
  assert.deepEqual([2, 3, 4, 5].map(describeSpare), [
    "2 voters tolerate no failures.",
    "3 voters tolerate 1 failure.",
    "4 voters tolerate 1 failure.",
    "5 voters tolerate 2 failures.",
  ]);
});

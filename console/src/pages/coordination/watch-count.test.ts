import assert from "node:assert/strict";
import { test } from "node:test";
import { describeCount } from "./watch-count.ts";

test("the watch count names the members that didn't report their watches", () => {
  const members = [
    { name: "a", open: 1_000, groups: [] },
    { name: "b", open: 1, groups: [] },
  ];
  assert.equal(describeCount({ members, silent: [] }), "1,001");
  const silent = ["c", "d"].map((name) => ({ name, why: "rejected" }));
  assert.equal(describeCount({ members, silent }), "1,001, without those of c and d");
});

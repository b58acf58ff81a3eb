import assert from "node:assert/strict";
import { test } from "node:test";
import { shardsOf } from "../../testing/shards.ts";
import { findShardProblems } from "./shards.ts";

test("the advice for a rolled-back shard is to recover it, because its nodes already run", () => {
  const status = shardsOf({}, 1);
  const shards = status.shards.map((one) => ({ ...one, rolledBack: !one.available }));
  const [finding, ...others] = findShardProblems({ ...status, shards });
  assert.deepEqual([finding?.message, others], ["Shard 1 has lost committed writes", []]);
  assert.match(finding?.remedy ?? "", /recover the shard/);
});

test("the losses of a recovery are a warning that names their ranges", () => {
  const losses = [{ start: { key: "a" }, end: null, lost: "recentWrites" }] as const;
  const [finding] = findShardProblems({ ...shardsOf({}), losses });
  assert.equal(finding?.severity, "warning");
  assert.equal(finding.impact, '"a" to end may have lost its latest writes.');
});

test("keys without a shard, or with two, are reported", () => {
  const status = { ...shardsOf({}), move: null };
  const [range = assert.fail()] = status.ranges;
  const problemsOf = (...bounds: readonly (readonly [string, string | null])[]) => {
    const ranges = bounds.map(([key, end]) => {
      return { ...range, start: { key }, end: end === null ? null : { key: end } };
    });
    return findShardProblems({ ...status, ranges })
      .map(({ message }) => message)
      .join();
  };
  assert.equal(problemsOf(["", "m"], ["m", null]), "");
  assert.match(problemsOf(["", "m"], ["p", null]), /between "m" and "p"/);
  assert.match(problemsOf(["", "p"], ["m", null]), /between "p" and "m"/);
  assert.match(problemsOf(["a", "m"]), /between "" and "a".*between "m" and the end/);
});

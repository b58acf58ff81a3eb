import assert from "node:assert/strict";
import { test } from "node:test";
import { isInTier, isNamedBy, nextRun, planRuns, type Run, suiteOf, TIERS } from "./suites.ts";

test("a test file's suite is its directory under tests/, or the suite in its name", () => {
  assert.equal(suiteOf("tests/integration/cluster/kill-leader.test.ts").name, "cluster");
  assert.equal(suiteOf("tests/tidy/paper.test.ts").name, "tidy");
  assert.equal(suiteOf("node/src/raft/paper.test.ts").name, "paper");
  assert.equal(suiteOf("node/src/transport/frame-fuzz.test.ts").name, "fuzz");
  assert.equal(suiteOf("node/src/raft/paper-less.test.ts").name, "paper");
  assert.equal(suiteOf("node/src/raft/newspaper.test.ts").name, "unit");
});

test("a test directory that belongs to no tier is an error, so that no test is forgotten", () => {
  assert.throws(() => suiteOf("tests/new/a.test.ts"), /add new to scripts\/suites\.ts/);
});

test("a test file belongs to the make target for its directory, and long tests belong only to test-long", () => {
  const tiersOf = (path: string): string[] => TIERS.filter((tier) => isInTier(path, tier));
  assert.deepEqual(tiersOf("node/src/kv/a.test.ts"), ["test", "test-long"]);
  assert.deepEqual(tiersOf("tests/integration/cluster/a.test.ts"), [
    "test-integration",
    "test-long",
  ]);
  assert.deepEqual(tiersOf("tests/integration/cluster/a.long.test.ts"), ["test-long"]);
  assert.deepEqual(tiersOf("tests/integration/arm64/a.test.ts"), ["test-long"]);
  assert.deepEqual(tiersOf("tests/tidy/a.test.ts"), ["check"]);
});

test("a filter word selects a suite by name, or else test files by path", () => {
  assert.ok(isNamedBy("tests/simulation/operator/a.test.ts", "operator"));
  assert.ok(!isNamedBy("operator/src/a.test.ts", "operator"));
  assert.ok(isNamedBy("operator/src/a.test.ts", "operator/src"));
});

test("unit tests of one part of the tree share a process, and other tests don't", () => {
  const groups = [
    ["tests/integration/cluster/a.test.ts"],
    ["tests/integration/cluster/b.test.ts"],
    ["node/src/api/a.test.ts"],
    ["node/src/kv/a.long.test.ts"],
    ["node/src/kv/a.test.ts", "node/src/raft/a.test.ts", "node/src/raft/b.test.ts"],
    ["scripts/a.test.ts"],
    ["scripts/b.test.ts"],
    ["node/src/raft/paper.test.ts"],
  ];
  assert.deepEqual(
    planRuns(groups.flat().sort()).map(({ paths }) => paths),
    groups,
  );
});

test("test files that share a Kubernetes run one at a time, and exclusive ones run last and alone", () => {
  const runOf = (path: string): Run => ({ paths: [path], suite: suiteOf(path) });
  const exclusive = runOf("tests/integration/slow-links/a.test.ts");
  const journey = runOf("tests/kubernetes/e2e/a.test.ts");
  const charts = runOf("tests/kubernetes/a.test.ts");
  const locks = runOf("tests/simulation/a.test.ts");
  assert.equal(nextRun([exclusive, journey, charts, locks], []), journey);
  assert.equal(nextRun([exclusive, charts, locks], [journey]), locks);
  assert.equal(nextRun([exclusive, charts], [locks]), charts);
  assert.equal(nextRun([exclusive], [locks]), undefined);
  assert.equal(nextRun([exclusive], []), exclusive);
  assert.equal(nextRun([locks], [exclusive]), undefined);
});

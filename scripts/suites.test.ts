import assert from "node:assert/strict";
import { test } from "node:test";
import { nextRun, processKeyOf, type Run, suiteOf, suites } from "./suites.ts";

test("a test file belongs to the folder under tests/, or to the suite its name tells", () => {
  assert.equal(suiteOf("tests/cluster/kill-leader.test.ts"), "cluster");
  assert.equal(suiteOf("tests/tidy/paper.test.ts"), "tidy");
  assert.equal(suiteOf("node/src/raft/paper.test.ts"), "paper");
  assert.equal(suiteOf("node/src/raft/golden.test.ts"), "golden");
  assert.equal(suiteOf("node/src/http/auth-matrix.test.ts"), "auth-matrix");
  assert.equal(suiteOf("node/src/transport/frame-fuzz.test.ts"), "fuzz");
  assert.equal(suiteOf("node/src/raft/paper-less.test.ts"), "paper");
  assert.equal(suiteOf("node/src/raft/newspaper.test.ts"), "unit");
});

test("unit tests of a folder share a process, and no other tests do", () => {
  const keys = ["a.test.ts", "b.test.ts"].map((name) => processKeyOf(`node/src/raft/${name}`));
  assert.equal(keys[0], keys[1]);
  assert.notEqual(keys[0], processKeyOf("node/src/raft/paper.test.ts"));
  assert.notEqual(keys[0], processKeyOf("node/src/kv/a.test.ts"));
  const ownProcess = ["tests/cluster/a.test.ts", "client/src/cli/a.test.ts"];
  assert.deepEqual(ownProcess.map(processKeyOf), ownProcess);
});

test("one file of a lane runs at a time, and those that count elections run last and alone", () => {
  const runOf = (path: string): Run => ({
    paths: [path],
    suite: suites.find(({ name }) => name === suiteOf(path)) ?? assert.fail(path),
  });
  const loss = runOf("tests/e2e/kubernetes/loss.test.ts");
  const plugin = runOf("tests/e2e/kubernetes/plugin.test.ts");
  const charts = runOf("tests/kubernetes/charts.test.ts");
  const locks = runOf("tests/simulation/locks.test.ts");
  assert.equal(nextRun([loss, plugin, charts, locks], []), plugin);
  assert.equal(nextRun([loss, charts, locks], [plugin]), locks);
  assert.equal(nextRun([loss, charts], [locks]), charts);
  assert.equal(nextRun([loss], [locks]), undefined);
  assert.equal(nextRun([loss], []), loss);
  assert.equal(nextRun([locks], [loss]), undefined);
});

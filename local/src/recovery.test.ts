// Tests when a quorum counts as lost, and how a start handles an interrupted recovery.
import assert from "node:assert/strict";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { ClusterStatus } from "@kvcluster/protocol";
import { endStandby } from "./archive-restore.ts";
import { openClusterDirectory } from "./cluster-directory.ts";
import { readLaunchSettings } from "./launch-settings.ts";
import { findLostQuorum } from "./lost-quorum.ts";
import { finishRecovery, type RecoveryParts } from "./recovery.ts";

/**
 * Builds a cluster status.
 * @param names one letter per member, upper case for a learner
 */
function viewOf(names: string, lastTerm = 1, lastIndex = 1): ClusterStatus {
  const members = [...names].map((name) => ({ name, role: name < "a" ? "learner" : "voter" }));
  return { node: { lastTerm, lastIndex }, members } as unknown as ClusterStatus;
}

test("the quorum counts as lost if at least half of the voters in the newest known member list have no data", () => {
  const lostOf = (views: readonly ClusterStatus[], withData: string): string | undefined =>
    findLostQuorum(views, new Set(withData))?.lost.join("");
  assert.equal(lostOf([viewOf("abc")], "a"), "bc");
  assert.equal(lostOf([viewOf("ab")], "a"), "b");
  assert.equal(lostOf([viewOf("abcD")], "aD"), "bc");
  assert.equal(lostOf([viewOf("abc")], "ab"), undefined);
  assert.equal(lostOf([viewOf("aBC")], "a"), undefined);
  assert.equal(lostOf([viewOf("abcde", 1, 90), viewOf("abc", 2, 50)], "ab"), undefined);
  assert.equal(lostOf([], ""), undefined);
});

function openWith(t: TestContext, directories: readonly string[]): RecoveryParts {
  const path = mkdtempSync(join(tmpdir(), "kv-recovery-"));
  const settings = readLaunchSettings({ KV_DATA: path }, path);
  const directory = openClusterDirectory(settings, 3);
  t.after(() => {
    directory.release();
    rmSync(path, { recursive: true });
  });
  directory.update({ clusterId: "old" });
  for (const directory of directories) mkdirSync(join(path, directory), { recursive: true });
  return { settings, directory, env: {}, signal: t.signal, print: () => undefined };
}

test("the files of a recovery that was interrupted before its commit are deleted, and the old cluster is kept", (t) => {
  const parts = openWith(t, ["node-2/data/old", "recovering/data/new"]);
  const { directory } = parts;
  assert.equal(finishRecovery(parts), false);
  assert.deepEqual([directory.record.clusterId, directory.nodeIds()], ["old", [2]]);
  assert.equal(existsSync(join(directory.path, "recovering")), false);
});

test("restarting a standby cluster keeps the data it has copied, but discards an unfinished promotion to primary", (t) => {
  const kept = ["recovering/data/standby", "recovering/shard-1/data/standby"];
  const undone = ["data/member", "shard-1/data/member", "status-0", "cluster-id"];
  const parts = openWith(t, [...kept, ...undone.map((name) => `recovering/${name}`)]);
  const { directory } = parts;
  const leaves = () => globSync("recovering/{.,shard-1}/data/*", { cwd: directory.path }).sort();
  directory.update({ clusterId: null, standby: { url: "file:///archive", timeline: "" } });
  assert.equal(finishRecovery(parts), false);
  assert.deepEqual(leaves(), kept);
  assert.deepEqual(readdirSync(join(directory.path, "recovering")), ["data", "shard-1"]);
  endStandby(directory);
  finishRecovery(parts);
  assert.deepEqual(leaves(), []);
});

test("a recovery that was interrupted while moving the old node directories away is completed at the next start", (t) => {
  const names = ["node-1", "node-2", "node-3"];
  for (let moved = 0; moved <= names.length; moved += 1) {
    const old = names.map((name, at) => `${at < moved ? "removed/" : ""}${name}/data/old`);
    const parts = openWith(t, [...old, "recovered/data/new"]);
    const { directory } = parts;
    writeFileSync(join(directory.path, "recovered/cluster-id"), "new");
    assert.deepEqual([finishRecovery(parts), finishRecovery(parts)], [true, false]);
    assert.deepEqual([directory.record.clusterId, directory.nodeIds()], ["new", [1]]);
    assert.deepEqual(readdirSync(join(directory.path, "node-1/data")), ["new"]);
    assert.equal(readdirSync(join(directory.path, "removed")).length, 3);
  }
});

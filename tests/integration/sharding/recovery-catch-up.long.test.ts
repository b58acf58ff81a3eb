/** Recoveries of shards that have missed a commit, a demotion or a key. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createReadStream, readFileSync, writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { scanBackup } from "../../../node/src/backup/restore/backup-reader.ts";
import { programOf } from "../../program.test-kit.ts";
import { loseAll, wipe } from "../archive/archive.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import {
  contentsOf,
  leaveSurvivor,
  lose,
  nodeOf,
  rebuild,
  recover,
  salvage,
} from "./recovery.test-kit.ts";

const store = new ShardedStore(3, { nodes: 1 });

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("", 0);
    for (const shard of [1, 2]) await store.move(`${shard}/`, shard);
  }),
);
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

/** Writes a key on shards 1 and 2, and kills shard 1 between its vote and the commit. */
async function commitWithoutShard1(name: string): Promise<void> {
  const lastIndex = async () => (await store.via(1).cluster()).node.lastIndex;
  const puts = [1, 2].map((at) => ({ type: "put", key: `${at}/${name}`, value: "" }) as const);
  const attempt = async (): Promise<boolean> => {
    await contentsOf(store);
    await store.via(0).put("1/clock", "");
    const before = await lastIndex();
    nodeOf(store, 2).pause();
    const outcome = Promise.allSettled([store.via(0).batch(puts)]);
    await eventually("a part is prepared", async () => (await lastIndex()) > before, {
      everyMs: 0,
    });
    // This response follows the vote on the same connection.
    await store.via(0).get("1/clock");
    await nodeOf(store, 1).kill();
    nodeOf(store, 2).resume();
    if ((await outcome)[0].status === "fulfilled") return true;
    await store.shard(1).start(nodeOf(store, 1));
    return false;
  };
  // The part expires if this process is too slow.
  for (let attempts = 0; !(await attempt()); attempts += 1) assert.ok(attempts < 10);
}

async function keysNamed(name: string): Promise<readonly string[]> {
  return Object.keys(await contentsOf(store)).filter((key) => key.endsWith(name));
}

scenario("a salvaged shard applies the part that it had prepared", async () => {
  await commitWithoutShard1("participant");
  await salvage(store, 1);
  await recover(store);
  assert.deepEqual(await keysNamed("participant"), ["1/participant", "2/participant"]);
});

scenario("an intact shard applies the part that a salvaged shard 0 had committed", async () => {
  await commitWithoutShard1("sequencer");
  await salvage(store, 0);
  await store.shard(1).start(nodeOf(store, 1));
  const { losses } = await recover(store);
  assert.deepEqual(await keysNamed("sequencer"), ["1/sequencer", "2/sequencer"]);
  assert.ok(!losses.some(({ start }) => start.key?.startsWith("1/")));
});

scenario("if a salvaged shard 0 lacks the commit, the losses name the dropped part", async () => {
  await leaveSurvivor(store, 0);
  await commitWithoutShard1("dropped");
  await store.via(0).get("2/dropped");
  await salvage(store, 0);
  await store.shard(1).start(nodeOf(store, 1));
  const { losses } = await recover(store);
  assert.deepEqual(await keysNamed("dropped"), ["2/dropped"]);
  assert.equal(losses.find(({ start }) => start.key === "1/dropped")?.lost, "recentWrites");
});

scenario("a salvage of the whole store has both parts", async () => {
  await commitWithoutShard1("whole");
  const nodes = [0, 1, 2].map((shard) => nodeOf(store, shard));
  for (const node of nodes) await node.destroy();
  const file = `${nodeOf(store, 0).dataDir}.kvsnap`;
  const words = ["salvage", ...nodes.map(({ dataDir }) => dataDir), file];
  await promisify(execFile)(process.execPath, [programOf("node/src/bin/backup-tool.ts"), ...words]);
  const keys: string[] = [];
  await scanBackup(createReadStream(file), (key) => keys.push(Buffer.from(key).toString()));
  assert.deepEqual(keys.filter((key) => key.endsWith("whole")).sort(), ["1/whole", "2/whole"]);
  await Promise.all(nodes.map((node, shard) => store.shard(shard).start(node)));
});

scenario("a demoted store stays demoted, even if a shard's survivor is from before", async () => {
  await leaveSurvivor(store, 1);
  await store.via(0).admin.demoteCluster();
  await salvage(store, 1);
  await rebuild(store, 2, ["--abandon", await lose(store, 2)]);
  await recover(store);
  await contentsOf(store);
  for (const key of ["1/key", "2/key"])
    await assert.rejects(store.via(0).put(key, ""), { code: "DEMOTED" });
  await store.via(0).admin.promoteCluster();
  await store.via(0).put("2/key", "");
});

scenario("an abandoned shard's replacement must have the store's key ring", async () => {
  const node = nodeOf(store, 2);
  const ring = readFileSync(node.keyRing);
  const abandon = ["--abandon", await lose(store, 2)];
  await loseAll(node);
  await rebuild(store, 2, abandon);
  await assert.rejects(recover(store), /all shards need the same key ring/);
  await wipe(node);
  writeFileSync(node.keyRing, ring);
  await rebuild(store, 2, abandon);
  await recover(store);
  await contentsOf(store);
});

/** Recovery of single shards. Each test continues where the last one ended. */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { after, before, test } from "node:test";
import { scanBackup } from "../../../node/src/backup/restore/backup-reader.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { contentsOf, leaveSurvivor, nodeOf, recover, salvage } from "./recovery.test-kit.ts";

const store = new ShardedStore(3, { nodes: 1 });
const expected: Record<string, string> = {};

before(() =>
  store.check(async () => {
    await store.start();
    for (const shard of [1, 2]) await store.move(`${shard}/`, shard);
    for (const shard of [0, 1, 2]) await put(`${shard}/key`, "first");
  }),
);
after(() => store.destroy());

/** Defines a test after which every node must be ready and have the expected keys. */
function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () =>
    store.check(async () => {
      await run();
      assert.deepEqual(await contentsOf(store), expected);
      for (const via of store.shards.keys()) assert.ok((await store.via(via).readiness()).ready);
    }),
  );
}

async function put(key: string, value: string, via = 0): Promise<number> {
  expected[key] = value;
  return (await store.via(via).put(key, value)).revision;
}

/** Fails if any write to a shard fails during the task. */
async function whileWriting(shard: number, task: () => Promise<unknown>): Promise<void> {
  let isRunning = true;
  const write = async (): Promise<void> => {
    for (let at = 0; isRunning; at += 1) await put(`${shard}/counter`, `${at}`, shard);
  };
  await Promise.all([write(), task().finally(() => (isRunning = false))]);
}

/** Opens a watch and waits until it's caught up. `end` resolves with its final error code. */
async function watch(prefix: string, via: number): Promise<{ end: Promise<unknown> }> {
  const revision = await put(`${prefix || "1/"}key`, "first");
  const events = store
    .shard(0)
    .client([nodeOf(store, via)])
    .watch({ prefix, revision });
  await events.next();
  const drain = async (): Promise<void> => {
    for await (const _ of events);
  };
  return { end: drain().catch((error) => error.code) };
}

scenario(
  "a shard rebuilt from a surviving disk serves nothing until it rejoins the store, but other shards keep serving",
  async () => {
    await leaveSurvivor(store, 1);
    const lost = await store.via(0).put("1/lost", "");
    await salvage(store, 1);
    assert.partialDeepStrictEqual(await store.via(1).readiness(), { ready: false, detached: true });
    for (const via of [0, 1]) {
      await assert.rejects(store.via(via).put("1/key", "early"), { code: "SHARD_UNAVAILABLE" });
      await assert.rejects(store.via(via).get("1/key"), { code: "SHARD_UNAVAILABLE" });
    }
    await store.via(1).cluster({ linearizable: true });
    await whileWriting(2, () => recover(store));
    assert.ok((await put("1/next", "")) > lost.revision);
  },
);

scenario(
  "repeating a shard recovery request changes nothing, and one with a wrong shard list is rejected",
  async () => {
    const revision = await put("1/key", "first");
    const { version } = await store.settled();
    assert.equal((await recover(store, 2)).version, version);
    for (const order of [
      [0, 1],
      [0, 2, 1],
      [0, 1, 1],
    ]) {
      const shards = await Promise.all(order.map((shard) => store.addressOf(shard)));
      await assert.rejects(store.via(0).admin.recoverShards({ shards }), { code: /^SHARDING_/ });
    }
    assert.equal((await store.via(0).get("1/key", { revision }))?.text(), "first");
  },
);

scenario(
  "a shard can be recovered from a disk older than its latest range moves, and open watches end as compacted",
  async () => {
    await store.move("out/", 1);
    for (const key of ["out/key", "out/deleted", "in/key"]) await store.via(0).put(key, "old");
    await leaveSurvivor(store, 1);
    await store.move("out/", 2);
    await store.move("in/", 1);
    await put("out/key", "new");
    await store.via(0).delete("out/deleted");
    const watches = [await watch("1/", 0), await watch("in/", 0), await watch("", 2)];
    delete expected["in/key"];
    await salvage(store, 1);
    await recover(store, 1);
    assert.match(nodeOf(store, 1).log(), /in0.*no shard has all keys|no shard has all keys.*in0/);
    for (const { end } of watches) assert.equal(await end, "REVISION_COMPACTED");
    await put("in/next", "");
    for (const prefix of ["out/", "in/"]) await store.move(prefix, 1);
  },
);

scenario(
  "after shard 0 is recovered from a surviving disk, the store has the leases that were on that disk",
  async () => {
    const known = await store.via(1).lease({ ttlMs: 3_600_000 });
    await leaveSurvivor(store, 0);
    const missed = await store.via(1).lease({ ttlMs: 3_600_000 });
    await store.via(0).put("2/known", "", { lease: known.id });
    await store.via(0).put("2/missed", "", { lease: missed.id });
    await store.move("0/", 1);
    await put("0/key", "moved");
    await salvage(store, 0);
    assert.equal((await store.via(0).admin.shards()).confirmed, false);
    await store.via(0).cluster({ linearizable: true });
    await recover(store);
    await eventually("the lost lease ends", async () => !(await store.via(2).get("2/missed")));
    assert.ok("2/known" in (await contentsOf(store)));
    await known.revoke();
    await store.move("0/", 0);
  },
);

scenario(
  "two lost shards are recovered at once, by concurrent recovery requests to different nodes",
  async () => {
    await leaveSurvivor(store, 1);
    await store.move("out/", 0);
    await put("out/key", "newer");
    await Promise.all([salvage(store, 0), salvage(store, 1)]);
    await Promise.all([0, 1, 2].map((via) => recover(store, via)));
  },
);

for (const [role, lost] of Object.entries({ source: 1, target: 2, coordinator: 0 })) {
  scenario(
    `the store recovers if the ${role} shard of a range move is lost while the keys are being copied`,
    async () => {
      await store.move("large/", 1);
      for (let at = 0; at < 20; at += 1) await put(`large/${at}`, role.padEnd(200_000));
      await store.via(0).admin.moveRange({ prefix: "large/", shard: 2 });
      await eventually("the copy has begun", async () => {
        const { move, settled } = await store.via(0).admin.shards();
        return settled || (move?.copiedBytes ?? 0) > 0;
      });
      await salvage(store, lost);
      await recover(store, 2);
      await contentsOf(store);
      await store.move("large/", 2);
    },
  );
}

scenario(
  "a shard that is rebuilt from a surviving disk can gain members before it rejoins the store",
  async () => {
    const home = store.shard(0);
    await salvage(store, 0);
    const added = await home.addProcess();
    await home.admit(added);
    await home.isComplete();
    await assert.rejects(home.at(added).put("0/key", "early"), { code: "SHARD_UNAVAILABLE" });
    await recover(store);
    await eventually("the new member serves", () => home.at(added).get("0/key"));
  },
);

scenario(
  "shard recovery rejects a request to replace a shard that still has a leader",
  async () => {
    const old = nodeOf(store, 1);
    await leaveSurvivor(store, 1);
    const next = await store.shard(1).addProcess();
    renameSync(`${old.dataDir}-survivor`, `${next.dataDir}-survivor`);
    store.shard(1).nodes.reverse();
    await salvage(store, 1);
    await assert.rejects(recover(store), /shard 1 still has a leader/);
    await old.kill();
    await eventually("it's recovered", () => recover(store));
    await put("1/key", "replaced");
    old.start();
    const former = store.shard(1).at(old);
    await eventually("it's detached", async () => (await former.readiness()).detached === true);
    assert.equal((await former.get("1/key"))?.text(), "replaced");
  },
);

scenario(
  "after shard recoveries, the store survives a restart, and its backup contains each key exactly once",
  async () => {
    for (const node of store.nodes) await node.kill();
    for (const node of store.nodes) node.start();
    await contentsOf(store);
    const { keys } = await scanBackup((await store.via(1).snapshot()).body, () => undefined);
    assert.equal(keys, Object.keys(expected).length);
  },
);

/** What all shards must agree on: quotas, encryption keys, the audit log and balance. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import {
  keyIdIn,
  readRing,
  rotate,
  sealWith,
  writeSecretly,
} from "../harness/key-ring.test-kit.ts";
import type { Settings, TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

type Scenario = (store: ShardedStore, nodes: readonly [TestNode, TestNode]) => Promise<void>;

/** Defines a test on two shards of one node each, where shard 1 owns `b/`. */
function scenario(title: string, settings: Settings, run: Scenario): void {
  test(title, DEADLINE, async (t) => {
    const store = new ShardedStore(2, { nodes: 1, settings });
    t.after(() => store.destroy());
    await store.check(async () => {
      await store.start();
      await store.move("b/", 1);
      await run(store, [store.shard(0).node("node-1"), store.shard(1).node("s1-node-1")]);
    });
  });
}

async function restart(store: ShardedStore, settings: Settings = {}): Promise<void> {
  for (const node of store.nodes) await node.terminate();
  for (const node of store.nodes) node.start(settings);
  for (const via of [0, 1])
    await eventually("all shards serve", () => store.via(via).pages().next());
}

/** Repeats `write` while `during` runs. No write may fail. */
async function underWrites(
  write: () => Promise<unknown>,
  during: () => Promise<unknown>,
): Promise<void> {
  let isRunning = true;
  const writing = async (): Promise<void> => {
    while (isRunning) await write();
  };
  await Promise.all([
    writing(),
    during().finally(() => {
      isRunning = false;
    }),
  ]);
}

function puts(prefix: string, count: number) {
  return Array.from(
    { length: count },
    (_, at) => ({ type: "put", key: `${prefix}${at}`, value: "v" }) as const,
  );
}

scenario(
  "a key quota counts the keys on all shards, and counts keys that are moving between shards only once",
  {},
  async (store) => {
    const policiesFile = join(store.shard(0).directory, "policies.json");
    writeSecretly(policiesFile, { policies: [], quotas: [{ prefix: "", keys: 110 }] });
    await restart(store, { auth: { policiesFile } });
    for (const prefix of ["a/", "b/"]) await store.via(0).batch(puts(prefix, 50));
    const write = async (): Promise<void> => {
      for (const via of [0, 1])
        await store
          .via(via)
          .put("c/k", "")
          .then(() => store.via(via).delete("c/k"));
    };
    await underWrites(write, async () => {
      for (const shard of [0, 1, 0, 1, 0, 1]) await store.move("b/", shard);
    });
    for (const client of [store.via(0), store.via(1)]) {
      await eventually(
        "it has the usage",
        async () => (await client.admin.accessRules()).quotas[0]?.used.keys === 100,
      );
      await assert.rejects(client.batch(puts("d/", 11)), { code: "QUOTA_EXCEEDED" });
    }
  },
);

const rotation = {
  timeouts: { requestDefaultMs: 5000, requestMaxMs: 5000 },
  compaction: { oldKeyRetentionMs: 0 },
};

scenario(
  "an encryption key rotation waits until all shards have the new key, and finishes while key ranges move",
  rotation,
  async (store, [home, other]) => {
    for (const prefix of ["a/", "b/", "m/"]) await store.via(0).batch(puts(prefix, 100));
    const ring = rotate(readRing(home));
    writeSecretly(home.keyRing, ring);
    await eventually("shard 0 waits for shard 1", () =>
      home.log().includes(`key-2 waits for ${other.name}`),
    );
    assert.equal(await keyIdIn("kvcluster_encryption_key_info", home), "key-1");
    const write = () => Promise.all([store.via(0).put("b/k", "v"), store.via(1).put("a/k", "v")]);
    let moves = 0;
    await underWrites(write, async () => {
      writeSecretly(other.keyRing, ring);
      for (const shard of store.shards) await sealWith(shard, "key-2");
      await eventually("no node needs key-1", async () => {
        moves += 1;
        await store.move("m/", moves % 2);
        const { encryption } = await store.via(0).status();
        return encryption?.keys.find(({ id }) => id === "key-1")?.neededBy.length === 0;
      });
    });
    for (const { keyRing } of store.nodes)
      writeSecretly(keyRing, { ...ring, keys: { "key-2": ring.keys["key-2"] } });
    await restart(store);
    const values = await Array.fromAsync(store.via(1).list(), (entry) => entry.text());
    assert.equal(values.join(""), "v".repeat(302));
  },
);

scenario(
  "a move whose target is down can be canceled, and the range keeps serving",
  {},
  async (store, [, target]) => {
    const client = store.via(0);
    for (let at = 0; at < 100; at += 1) await client.put(`m/${at}`, "v".repeat(300_000));
    await client.admin.moveRange({ prefix: "m/", shard: 1 });
    await eventually(
      "the copy has begun",
      async () => ((await client.admin.shards()).move?.copiedBytes ?? 0) > 0,
    );
    await target.kill();
    await client.put("m/0", "changed");
    await client.admin.cancelMove();
    assert.equal((await store.settled()).lastMove?.phase, "canceled");
    target.start();
    await store.shard(1).areReady();
    await eventually("the copy is discarded", async () => (await store.via(1).status()).keys === 0);
    await store.move("m/", 1);
    assert.equal((await client.get("m/0"))?.text(), "changed");
  },
);

scenario(
  "moving a key range to a shard that has too little disk space is rejected",
  {},
  async (store, [, target]) => {
    await store.via(0).put("m/k", "v");
    await target.terminate();
    target.start({ storage: { freeBytesMin: 2 ** 40 } });
    const { admin } = store.via(0);
    await eventually("it reports a full disk", async () => {
      const [, shard] = (await admin.shards()).shards;
      return shard?.leader === target.name && shard.freeBytes === 0;
    });
    const full = { code: "SHARDING_CONFLICT", message: /shard 1 has too little disk space/ };
    await assert.rejects(admin.moveRange({ prefix: "m/", shard: 1 }), full);
  },
);

scenario(
  "the node that receives a request writes its audit entry, whichever shard owns the key",
  { audit: { file: "-" } },
  async (store, [home, owner]) => {
    await store.via(0).put("b/audited", "v");
    await eventually("the put is audited", () => home.log().includes('"b/audited"'));
    assert.match(home.log(), /"moveRange"/);
    assert.doesNotMatch(owner.log(), /b\/audited/);
  },
);

scenario(
  "a shard that was down during a compaction compacts its history when it returns",
  {},
  async (store, [, other]) => {
    const old = await store.via(0).put("b/k", "old");
    await store.via(0).put("b/k", "new");
    await other.kill();
    await store.via(0).compact((await store.via(0).put("a/k", "v")).revision);
    other.start();
    const read = () => store.via(0).get("b/k", { revision: old.revision });
    await eventually("shard 1 has compacted", () =>
      read().then(
        () => false,
        ({ code }) => code === "REVISION_COMPACTED",
      ),
    );
  },
);

scenario("a range that is rewritten faster than it's copied still moves", {}, async (store) => {
  const value = "v".repeat(200_000);
  const rewrite = () =>
    Promise.all(Array.from({ length: 32 }, (_, at) => store.via(0).put(`m/${at}`, value)));
  await rewrite();
  await underWrites(rewrite, async () => {
    for (const shard of [1, 0]) await store.move("m/", shard);
  });
});

scenario(
  "the shard balancer automatically moves ranges off a shard that holds most of the data",
  { sharding: { imbalanceMs: 0 } },
  async (store) => {
    for (let at = 0; at < 80; at += 1) await store.via(0).put(`d${at}/k`, "v".repeat(1_000_000));
    await store.configure(2, { balance: true });
    await eventually(
      "it has moved a range",
      async () => (await store.settled()).lastMove?.reason === "bytes",
    );
    await eventually("both shards have half", async () =>
      (await store.settled()).shards.every(({ keys }) => Math.abs(keys - 40) <= 2),
    );
  },
);

scenario(
  "a sharded store's node that starts without the sharding.shard setting serves nothing",
  {},
  async (store, [home]) => {
    await store.via(0).put("b/k", "v");
    await home.terminate();
    home.start({ sharding: { shard: -1 } });
    await eventually("it names the setting", () =>
      home.log().includes("needs the setting sharding.shard=0"),
    );
    await assert.rejects(store.via(0).get("b/k"), { code: "STARTING" });
  },
);

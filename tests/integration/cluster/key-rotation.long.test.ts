/** An encryption key is replaced and deleted while clients write and nodes die. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EncryptionStatus } from "@kvcluster/protocol";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { readRing, rotate, sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { startLoad, stopLoad, verify, verifyFinalState } from "../harness/load.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const ENTRIES = 64_000;
const PER_BATCH = 125;
const LARGE = "large".repeat(60_000);

const settings = {
  timeouts: { requestDefaultMs: 2000, requestMaxMs: 2000 },
  compaction: { oldKeyRetentionMs: 0 },
};

async function fill(cluster: TestCluster): Promise<void> {
  const client = cluster.client();
  for (let from = 0; from < ENTRIES; from += PER_BATCH) {
    const numbers = Array.from({ length: PER_BATCH }, (_, at) => from + at);
    await client.batch(
      numbers.map((one) => ({ type: "put", key: `old/${one}`, value: `value ${one}` })),
    );
  }
  await client.set("old/large", LARGE);
}

/** Returns the status of the encryption keys, as the leader reports it. */
async function encryptionOf(cluster: TestCluster): Promise<EncryptionStatus> {
  return await eventually("the leader knows who needs which key", async () => {
    const { encryption } = await cluster.at(await cluster.leader()).status();
    return encryption ?? null;
  });
}

async function assertReadable(cluster: TestCluster): Promise<void> {
  for (const node of cluster.nodes) {
    const client = cluster.at(node);
    let count = 0;
    for await (const entry of client.list({ prefix: "old/", consistency: "stale" })) {
      const number = entry.keyText().slice("old/".length);
      assert.equal(entry.text(), number === "large" ? LARGE : `value ${number}`);
      count += 1;
    }
    assert.equal(count, ENTRIES + 1, node.name);
  }
}

test(
  "a key rotation under load re-encrypts all values, and the old key can then be deleted",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      await fill(cluster);
      const before = await cluster.client().get("old/7");
      // Use an insert-only load, which can be checked after the rotation compacts the history.
      const load = await startLoad(cluster, { mix: "inserts" });
      // These clients overwrite and delete keys while they're being re-encrypted.
      const overwriting = await startLoad(cluster, { prefix: "contended/", writers: 2 });
      await load.progresses();
      const [first] = cluster.nodes;
      assert.ok(first !== undefined);
      const rotated = rotate(readRing(first));
      for (const { keyRing } of cluster.nodes) writeSecretly(keyRing, rotated);
      await sealWith(cluster, "key-2");
      await eventually("some values are encrypted again", async () => {
        return ((await encryptionOf(cluster)).reencryptedKeys ?? 0) > ENTRIES / 10;
      });
      const leader = await cluster.leader();
      const { historyRevision } = await encryptionOf(cluster);
      assert.equal(historyRevision, null, "the leader dies in the middle of it");
      await leader.kill();
      await load.progresses();
      const needed = (await encryptionOf(cluster)).keys.find(({ id }) => id === "key-1");
      assert.ok(needed?.neededBy.includes(leader.name), "a node that is down may need any key");
      leader.start();
      await eventually(
        "no member needs key-1",
        async () => {
          const { keys } = await encryptionOf(cluster);
          return keys.some(({ id, neededBy }) => id === "key-1" && neededBy.length === 0);
        },
        { withinMs: 60_000 },
      );
      await Promise.all([stopLoad(load), stopLoad(overwriting)]);
      for (const node of cluster.nodes) {
        writeSecretly(node.keyRing, { ...rotated, keys: { "key-2": rotated.keys["key-2"] } });
        await node.terminate();
      }
      for (const node of cluster.nodes) node.start();
      await cluster.areReady();
      await assertReadable(cluster);
      const after = await cluster.client().get("old/7");
      assert.deepEqual(
        [after?.modRevision, after?.version],
        [before?.modRevision, before?.version],
      );
      t.diagnostic(await verify(cluster, load));
      await verifyFinalState(cluster, overwriting);
    },
    { settings },
  ),
);

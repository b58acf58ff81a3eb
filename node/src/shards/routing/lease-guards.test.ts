import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { bytes } from "../../../testing/mvcc/state.ts";
import { putIf, putOf } from "../../../testing/shards/commands.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { type Command, encodeOwner, KeySet, prefixInterval, toRevision } from "../../kv/index.ts";
import { sleep } from "../../replica/index.ts";

const lease = 7n;

function grant(prefix: string): Command {
  const owner = encodeOwner({ writable: KeySet.of([bytes(prefix)]), name: "" }, "c".repeat(12));
  return { type: "grantLease", lease, ttlMs: 600_000, leasesMax: 9, owner };
}

function attach(key: string) {
  return { ...putIf([]), success: [putOf(key, { lease })] };
}

async function start() {
  const store = await MemoryShards.start();
  const settings = { featureVersion: 2, sealingKey: null };
  for (const { replica } of store.nodes) {
    const { configurationIndex } = replica.store;
    await store.run(replica.propose({ type: "changeSettings", configurationIndex, settings }));
  }
  const write = async (command: Command) => outcomeOf(await store.run(store.write(command)));
  const recall = async (node: number) =>
    (await store.run(store.at(node).shards.leases.recall([lease], store.deadline())))[0];
  /** Rebuilds shard 0 from an earlier log. */
  const recover = async (log: readonly Command[]): Promise<void> => {
    const skip = { type: "shard", step: { type: "forget", revision: toRevision(1000) } } as const;
    await store.run(store.restart(0, [...log, skip], "f".repeat(32)));
    const shards = store.nodes.map(({ options: { clusterId } }, at) => ({
      clusterId,
      members: [{ name: `s${at}`, peerAddress: `s${at}` }],
    }));
    await store.run(store.at(1).shards.admin.recover(shards, store.deadline(20_000)));
    await store.run(sleep(store.runtime, 5000));
  };
  return { store, write, recall, recover };
}

test("a put with an outdated guard doesn't change the lease that now has its ID", async () => {
  const { store, write, recall } = await start();
  await write(grant("2/a/"));
  const { grantedAt } = (await recall(0)) ?? assert.fail();
  await write({ type: "revokeLease", lease });
  await write(grant("1/b/"));
  assert.equal(
    await write({ ...attach("2/a/x"), leaseGuards: [{ lease, grantedAt }] }),
    "CONFLICT",
  );
  assert.equal(store.at(0).replica.reader.lease(lease)?.hosts, undefined);
});

test("a recovered shard 0 learns again of a lease's foreign key", async () => {
  const { store, write, recover } = await start();
  await write(grant("1/a/"));
  await write(attach("1/a/x"));
  const log = [...store.at(0).commands];
  await write(attach("1/b/x"));
  await recover(log);
  assert.equal(store.at(0).replica.reader.lease(lease)?.isConfined, false);
  const intervals = [prefixInterval("1/a/")];
  assert.equal(await write({ type: "revokeLease", lease, intervals }), "CONDITION_FAILED");
});

test("a router forgets its copies of leases when shard 0 is recovered", async () => {
  const { store, write, recall, recover } = await start();
  const log = [...store.at(0).commands];
  await write(grant("1/a/"));
  assert.ok(await recall(2));
  await recover(log);
  assert.equal(await recall(2), undefined);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { putIf, putOf } from "../../../testing/shards/commands.ts";
import { kindOf, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import {
  type Command,
  type CommandResult,
  neededFeatureVersion,
  prefixInterval,
} from "../../kv/index.ts";
import { ReplicaError, sleep } from "../../replica/index.ts";

test("a revocation doesn't count another client's write if its lease was just replaced", async (t) => {
  const store = await MemoryShards.start();
  const grant = { type: "grantLease", lease: 7n, ttlMs: 60_000, owner: "", leasesMax: 9 } as const;
  const revoke = { type: "revokeLease", lease: 7n, intervals: [prefixInterval("1/red/")] } as const;
  const countOf = (result: CommandResult) => (result.type === "deleted" ? result.count : null);
  await store.run(store.write(grant));
  await store.run(store.write({ ...putIf([]), success: [putOf("1/red/a", { lease: 7n })] }));
  const { leases } = store.at(0).shards;
  const replaceAfterRead = async (ids: readonly bigint[]) => {
    const rows = await leases.get(ids, store.deadline());
    assert.equal(countOf(await store.write(revoke)), 1);
    await store.write(grant);
    await store.write(putIf([], "1/blue/a", "1/blue/b"));
    return rows;
  };
  t.mock.method(leases, "get", replaceAfterRead, { times: 1 });
  assert.equal(countOf(await store.run(store.write(revoke))), 0);
});

function attach(...keys: readonly string[]): Command {
  return { ...putIf([]), success: keys.map((key) => putOf(key, { lease: 7n })) };
}

const OWN_KEYS = ["1/green/", "1/red/"];
const revocation = {
  type: "revokeLease",
  lease: 7n,
  intervals: OWN_KEYS.map((one) => prefixInterval(one)),
} as const;

/** Starts a store with a lease whose keys on shard 1 have no common prefix that its client has. */
async function startWithLease(): Promise<MemoryShards> {
  const store = await MemoryShards.start();
  const settings = { featureVersion: 2, sealingKey: null };
  for (const { replica } of store.nodes) {
    const { configurationIndex } = replica.store;
    await store.run(replica.propose({ type: "changeSettings", configurationIndex, settings }));
  }
  await store.run(
    store.write({ type: "grantLease", lease: 7n, ttlMs: 60_000, owner: "", leasesMax: 9 }),
  );
  await store.run(store.write(attach(...OWN_KEYS)));
  return store;
}

for (const keys of [["1/blue"], ["2/blue"], ["1/blue", "2/blue"], ["0/blue"]]) {
  test(`either a revocation or a concurrent put of the foreign ${keys} succeeds`, async () => {
    const outcomes = new Set<string>();
    for (let leadMs = -8; leadMs <= 14; leadMs += 1) {
      const store = await startWithLease();
      const after = (ms: number, command: Command) =>
        sleep(store.runtime, 20 + ms).then(() => store.write(command).then(outcomeOf));
      const race = Promise.all([after(0, attach(...keys)), after(leadMs, revocation)]);
      outcomes.add((await store.run(race)).join(" "));
    }
    assert.deepEqual([...outcomes], ["LEASE_NOT_FOUND deleted", "transaction CONDITION_FAILED"]);
  });
}

for (const [what, command] of [
  ["its lock has expired", attach("1/blue")],
  ["the lease has a new host", attach("2/blue")],
] as const) {
  test(`a delayed revocation checks the keys again if ${what}`, async () => {
    const store = await startWithLease();
    store.at(0).onProposal = async (proposed) => {
      if (kindOf(proposed) === "revoke")
        assert.equal(outcomeOf(await store.write(command)), "transaction");
    };
    assert.equal(outcomeOf(await store.run(store.write(revocation))), "CONDITION_FAILED");
  });
}

test("a revocation waits for a prepared put of a foreign key", async () => {
  const store = await startWithLease();
  store.at(0).onProposal = (proposed) => kindOf(proposed) === "commit" && sleep(store.runtime, 50);
  const put = store.write({
    ...putIf([]),
    success: [putOf("0/a"), putOf("1/blue", { lease: 7n })],
  });
  await store.run(store.until(() => store.at(1).log.includes("prepare")));
  const results = await store.run(Promise.all([put, store.write(revocation)]));
  assert.deepEqual(results.map(outcomeOf), ["transaction", "CONDITION_FAILED"]);
});

for (const shard of [0, 1]) {
  test(`a revocation succeeds while shard ${shard} hasn't raised its feature version`, async () => {
    const store = await startWithLease();
    store.at(shard).onProposal = (proposed) => {
      if (neededFeatureVersion(proposed) > 1) throw new ReplicaError("UPGRADE_PENDING", "");
    };
    assert.equal(outcomeOf(await store.run(store.write(revocation))), "deleted");
  });
}

for (const keys of [["1/blue"], ["1/blue", "0/a"]]) {
  test(`a delayed put of ${keys} isn't attached to a new lease with its ID unnoticed`, async (t) => {
    const store = await startWithLease();
    const { leases } = store.at(0).shards;
    const replaceAfterAttach: typeof leases.attach = async (...request) => {
      const revision = await leases.attach(...request);
      await store.write(revocation);
      await store.write({ type: "grantLease", lease: 7n, ttlMs: 60_000, owner: "", leasesMax: 9 });
      await store.write(attach("1/red/a"));
      return revision;
    };
    t.mock.method(leases, "attach", replaceAfterAttach, { times: 1 });
    const put = outcomeOf(await store.run(store.write(attach(...keys))));
    // A write that spans shards starts over, and shard 0 then knows of its key.
    const expected = put === "LEASE_NOT_FOUND" ? "deleted" : "CONDITION_FAILED";
    assert.equal(outcomeOf(await store.run(store.write(revocation))), expected);
  });
}

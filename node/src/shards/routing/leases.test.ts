import assert from "node:assert/strict";
import { test } from "node:test";
import { putIf, putOf } from "../../../testing/shards/commands.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { type CommandResult, prefixInterval } from "../../kv/index.ts";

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

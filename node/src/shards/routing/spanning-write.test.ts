/** Tests that a write over several shards has the limits and errors of an unsharded store. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { bytes, put } from "../../../testing/mvcc/state.ts";
import { deleteRange, putIf, putOf, spanOf, version } from "../../../testing/shards/commands.ts";
import { kindOf, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import type { Command } from "../../kv/index.ts";

const KEYS = ["1/a", "1/b", "2/a", "2/b", "a", "b"];

async function filledStore(): Promise<MemoryShards> {
  const store = await MemoryShards.start();
  await store.run(store.write(putIf([], ...KEYS)));
  return store;
}

/** Runs a task before each command of a kind that a shard applies. */
function before(store: MemoryShards, [shard, kind]: [number, string], task: () => unknown): void {
  store.at(shard).onProposal = (command) => kindOf(command) === kind && task();
}

test("the limits of a range delete apply to its keys on all shards together", async () => {
  const store = await filledStore();
  const outcome = (command: Command) => store.run(store.write(command)).then(outcomeOf);
  const all = deleteRange("1/", "c");
  const bytesMax = KEYS.reduce((sum, { length }) => sum + 2 * (length + 24), 0);
  const remote = deleteRange("1/", "3");
  for (const command of [
    { ...all, keysMax: 5 },
    { ...all, bytesMax: bytesMax - 1 },
    { ...remote, keysMax: 3 },
    { ...remote, bytesMax: bytesMax / 2 },
  ])
    assert.equal(await outcome(command), "RANGE_TOO_LARGE");
  const deleted = await store.run(store.write({ ...all, keysMax: 6, bytesMax }));
  assert.partialDeepStrictEqual(deleted, { count: 6 });
});

test("compared keys count against a transaction's limit, but only up to the first that fails", async () => {
  const store = await filledStore();
  const outcome = (command: Command) => store.run(store.write(command)).then(outcomeOf);
  const isEmpty = putIf([version("1/..c", "=", 0), version("1/..c", ">", 0)], "z");
  assert.equal(await outcome({ ...isEmpty, failure: [putOf("z")], keysMax: 1 }), "transaction");
  const success = [{ type: "delete", range: spanOf("2/..c"), returnsPrevious: false }] as const;
  const deletes = { ...putIf([version("1/..2/", ">", 0)]), success };
  assert.equal(await outcome({ ...deletes, keysMax: 5 }), "RANGE_TOO_LARGE");
  assert.equal(await outcome({ ...deletes, keysMax: 6 }), "transaction");
});

test("writes to a compared range don't delay a transaction while the comparison's outcome stays", async () => {
  const store = await filledStore();
  before(store, [0, "commit"], () => store.write(put("b", "v")));
  for (const [operator, succeeded] of [
    [">", true],
    ["=", false],
  ] as const) {
    const command = { ...putIf([version("1/..c", operator, 0)], "z"), failure: [putOf("z")] };
    assert.partialDeepStrictEqual(await store.run(store.write(command, 100)), { succeeded });
  }
});

test("a transaction starts over if the only key for which its comparison fails is deleted", async () => {
  const store = await filledStore();
  for (const key of KEYS.slice(0, -1)) await store.run(store.write(put(key, "v")));
  before(store, [0, "commit"], () => store.write(deleteRange("b", "c")));
  const command = { ...putIf([version("1/..c", ">", 1)], "1/z"), failure: [putOf("1/z")] };
  assert.partialDeepStrictEqual(await store.run(store.write(command)), { succeeded: true });
});

test("a transaction takes the branch that applies after its leases have ended, one by one", async () => {
  const store = await MemoryShards.start();
  const write = (command: Command) => store.run(store.write(command));
  for (const lease of [1n, 2n]) {
    await write({ type: "grantLease", lease, ttlMs: 60_000, owner: "", leasesMax: 9 });
    await write({ ...putIf([]), success: [putOf(`2/${lease}`, { lease })] });
  }
  const ifAlive = (lease: bigint) => ({
    ...putIf([version(`2/${lease}`, ">", 0)]),
    success: [putOf("1/a", { lease })],
  });
  const leases = [1n, 2n];
  before(store, [1, "prepare"], async () => {
    const lease = leases.shift();
    if (lease !== undefined) await store.write({ type: "revokeLease", lease });
    await store.versionOf("1/a");
  });
  const result = await write({ ...ifAlive(1n), failure: [ifAlive(2n)] });
  assert.partialDeepStrictEqual(result, { succeeded: false, changes: 0 });
  const missing = { ...putIf([], "2/a"), success: [putOf("1/a", { lease: 1n }), putOf("2/a")] };
  assert.equal(outcomeOf(await write(missing)), "LEASE_NOT_FOUND");
});

test("a transaction whose only writes are in the branch that can't run reports a current revision", async () => {
  const store = await MemoryShards.start();
  const ranges = ["1/a", "2/a"].map(spanOf);
  const port = store.at(1).shards.port({ ranges, access: "write", writer: null });
  const { revision } = await store.run(store.write(put("a", "v")));
  const command = { ...putIf([]), failure: [putOf("1/a"), putOf("2/a")] };
  assert.equal((await store.run(port.propose(command, store.deadline(100)))).revision, revision);
});

test("a write that finds a lock until its deadline succeeds when it's retried with its idempotency key", async () => {
  const store = await MemoryShards.start();
  const commit = Promise.withResolvers<void>();
  before(store, [0, "commit"], () => commit.promise);
  const holder = store.write(deleteRange("1/", "2"));
  const mark = { id: bytes("0123456789abcdef"), fingerprint: new Uint8Array(16) };
  const command = { type: "idempotent", mark, command: putIf([], "b", "1/a") } as const;
  assert.equal(outcomeOf(await store.run(store.write(command, 100))), "LOCKED");
  commit.resolve();
  await store.run(holder);
  assert.equal(outcomeOf(await store.run(store.write(command))), "transaction");
});

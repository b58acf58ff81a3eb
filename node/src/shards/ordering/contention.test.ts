/** Tests that writes over several shards stay fair and cheap while many clients want their keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { put } from "../../../testing/mvcc/state.ts";
import { deleteRange, putIf, putOf, version } from "../../../testing/shards/commands.ts";
import { kindOf, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import type { Command, CommandResult } from "../../kv/index.ts";
import { codeOf, sleep } from "../../replica/index.ts";

function times<T>(length: number, start: (client: number) => Promise<T>): Promise<readonly T[]> {
  return Promise.all(Array.from({ length }, (_, client) => start(client)));
}

function countOf(log: readonly string[], kind: string): number {
  return log.filter((one) => one === kind).length;
}

/** Returns a write that compares each key that it puts, and so locks it. It always succeeds. */
function update(...keys: readonly string[]): Command {
  const comparisons = keys.map((key) => version(key, "<", 2 ** 20));
  return putIf(comparisons, ...keys);
}

/** Sends a write while some clients, whose requests overlap in time, repeat theirs. */
async function outcomeAmid(busy: (client: number) => Command, write: Command): Promise<string> {
  const store = await MemoryShards.start();
  const { runtime } = store;
  store.at(0).onProposal = (one) =>
    kindOf(one) === "commit" && sleep(runtime, 20 * runtime.random());
  let isOver = false;
  const clients = times(6, async (client) => {
    await sleep(runtime, client);
    while (!isOver) assert.equal(outcomeOf(await store.write(busy(client))), "transaction");
  });
  await store.run(sleep(runtime, 20));
  const outcome = await store.run(store.write(write, 300).then(outcomeOf, codeOf));
  isOver = true;
  await store.run(clients);
  return outcome;
}

test("writes to the same keys of two shards all succeed, with a few log entries each", async () => {
  const store = await MemoryShards.start();
  const results = await store.run(times(50, () => store.write(update("1/a", "2/a"))));
  assert.deepEqual(new Set(results.map(outcomeOf)), new Set(["transaction"]));
  assert.equal(await store.run(store.versionOf("2/a")), 50);
  assert.ok(countOf(store.at(1).log, "prepare") <= 150, `${countOf(store.at(1).log, "prepare")}`);
});

test("500 writes that only put the same keys of two shards don't wait for each other", async () => {
  const store = await MemoryShards.start();
  store.at(0).onProposal = (one) => kindOf(one) === "commit" && sleep(store.runtime, 20);
  const results = await store.run(times(500, () => store.write(putIf([], "1/a", "2/a"), 400)));
  assert.deepEqual(new Set(results.map(outcomeOf)), new Set(["transaction"]));
  assert.equal(await store.run(store.versionOf("2/a")), 500);
});

test("transactions that keep comparing a key don't starve a write to it", async () => {
  const reader = (client: number) => putIf([version("1/a", "<", 9)], `2/${client}`);
  assert.equal(await outcomeAmid(reader, put("1/a", "v")), "put");
  assert.equal(await outcomeAmid(reader, putIf([], "1/a", "2/a")), "transaction");
});

test("small writes don't starve a delete of their range, or a write that needs all space for parts", async () => {
  const small = (client: number) => putIf([], `1/${client}`, `2/${client}`);
  assert.equal(await outcomeAmid(small, deleteRange("1/", "3")), "deleted");
  const large = putOf("1/large", { value: new Uint8Array(9 * 2 ** 20) });
  assert.equal(
    await outcomeAmid(small, { ...putIf([]), success: [large, putOf("a")] }),
    "transaction",
  );
});

test("the losers of a compare-and-swap learn of it together, not one commit after another", async () => {
  const store = await MemoryShards.start();
  const startMs = store.runtime.monotonicMs();
  const swap = putIf([version("1/a", "=", 0)], "1/a", "a");
  const writes = times(100, async (client) => {
    await sleep(store.runtime, client === 0 ? 0 : 1);
    return await store.write(swap);
  });
  const results = await store.run(writes);
  assert.equal(results.filter((one) => one.type === "transaction" && one.succeeded).length, 1);
  assert.ok(store.runtime.monotonicMs() - startMs < 50);
});

test("if a queue outlasts the deadline, writes still commit at full rate, and the rest has no effect", async () => {
  const store = await MemoryShards.start();
  const endMs = store.runtime.monotonicMs() + 250;
  const outcomes: string[] = [];
  const clients = times(30, async () => {
    while (store.runtime.monotonicMs() < endMs)
      outcomes.push(await store.write(update("1/a", "2/a"), 50).then(outcomeOf, codeOf));
  });
  await store.run(clients);
  assert.deepEqual(new Set(outcomes), new Set(["transaction", "LOCKED"]));
  assert.equal(await store.run(store.versionOf("1/a")), countOf(outcomes, "transaction"));
  assert.ok(countOf(outcomes, "transaction") > 50, `${countOf(outcomes, "transaction")}`);
});

test("a write that waits long for one shard's lock holds none on another, where it would expire", async () => {
  const store = await MemoryShards.start();
  store.at(0).onProposal = (one) => kindOf(one) === "commit" && sleep(store.runtime, 50);
  const writes = times(25, (client) => store.write(update(`1/${client}`, "2/a"), 2000));
  assert.deepEqual(new Set((await store.run(writes)).map(outcomeOf)), new Set(["transaction"]));
  assert.equal(countOf(store.at(1).log, "expire"), 0);
});

/** Starts a store whose commits are so slow that it can't give 60 writes a lock within 400 ms. */
async function startSlow(): Promise<MemoryShards> {
  const store = await MemoryShards.start();
  store.at(0).onProposal = (one) => kindOf(one) === "commit" && sleep(store.runtime, 20);
  return store;
}

function verdictOf(result: CommandResult): string {
  return result.type === "transaction" ? `succeeded=${result.succeeded}` : outcomeOf(result);
}

test("the losers of a compare-and-swap don't wait in turn for a lock on another shard", async () => {
  for (const key of ["a", "2/a"]) {
    const store = await startSlow();
    const swap = putIf([version(key, "=", 0), version("1/a", "<", 99)], key, "1/a");
    const results = await store.run(times(60, () => store.write(swap, 400).then(verdictOf)));
    const counts = ["succeeded=true", "succeeded=false"].map((one) => countOf(results, one));
    assert.deepEqual(counts, [1, 59]);
  }
});

test("a comparison that becomes false in a long queue is reported, instead of the lock", async () => {
  const store = await startSlow();
  const queue = times(30, () => store.write(update("1/a", "a"), 2000));
  const isNew = (operand: number) => [version("1/a", "<", operand)];
  // Some of these become false early, and others only shortly before their patience ends.
  const swaps = [2, 10].flatMap((at) => [putIf(isNew(at), "1/a", "a"), putIf(isNew(at), "1/a")]);
  await store.run(sleep(store.runtime, 15));
  const results = Promise.all(swaps.map((swap) => store.write(swap, 400).then(verdictOf)));
  assert.deepEqual(await store.run(results), Array(4).fill("succeeded=false"));
  await store.run(queue);
});

test("a write never commits after it has aborted a part, even if its comparisons hold again", async () => {
  const store = await MemoryShards.start();
  const { runtime } = store;
  const isAborted = () => store.at(1).log.includes("abort");
  const released = Promise.withResolvers<void>();
  store.at(2).onProposal = (one) => kindOf(one) === "prepare" && released.promise;
  const write = store.write(putIf([version("a", "=", 0)], "1/a", "2/a"));
  await store.run(sleep(runtime, 10));
  await store.run(store.write(put("a", "v")));
  await store.run(store.until(isAborted));
  await store.run(store.write(deleteRange("a", "b")));
  released.resolve();
  assert.equal(verdictOf(await store.run(write)), "succeeded=true");
  const versions = Promise.all(["1/a", "2/a"].map((key) => store.versionOf(key)));
  assert.deepEqual(await store.run(versions), [1, 1]);
});

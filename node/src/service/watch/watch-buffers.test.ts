import assert from "node:assert/strict";
import { test } from "node:test";
import { realRuntime } from "../../runtime/index.ts";
import { MemoryBudget } from "../limits/memory-budget.ts";
import { WatchBuffers } from "./watch-buffers.ts";

const MIB = 2 ** 20;
const client = { issuer: "", subject: "watcher" };

function makeConnection() {
  const connection = {
    destroyed: false,
    destroy: () => {
      connection.destroyed = true;
    },
  };
  return connection;
}

function makeBuffers(monotonicMs: () => number): WatchBuffers {
  const budget = new MemoryBudget({ memoryBudgetBytes: 64 * MIB, pageBytesMax: MIB });
  return new WatchBuffers(budget, { ...realRuntime, monotonicMs });
}

test("the connections that have held memory the longest are closed when it's needed", () => {
  let nowMs = 0;
  const buffers = makeBuffers(() => nowMs);
  const [first, second, third, fourth] = [0, 1, 2, 3].map(makeConnection);
  assert.ok(first && second && third && fourth);
  assert.ok(buffers.tryReserve(first, client, 100 * MIB), "a lone event fits, whatever its size");
  assert.equal(buffers.tryReserve(second, client, 6 * MIB), false);
  nowMs = 5_000;
  assert.ok(buffers.tryReserve(second, client, 6 * MIB));
  assert.deepEqual([first.destroyed, buffers.bytes], [true, 6 * MIB]);
  assert.ok(buffers.tryReserve(third, client, 6 * MIB));
  nowMs = 9_999;
  assert.equal(buffers.tryReserve(fourth, client, 6 * MIB), false);
  nowMs = 10_000;
  assert.ok(buffers.tryReserve(fourth, client, 6 * MIB));
  assert.deepEqual([second.destroyed, third.destroyed, buffers.bytes], [true, false, 12 * MIB]);
  assert.ok(buffers.tryReserve(fourth, client, MIB));
  assert.equal(buffers.bytes, 7 * MIB, "a connection has one reservation");
  for (const connection of [first, third, fourth]) buffers.release(connection);
  assert.equal(buffers.bytes, 0);
});

test("a watch connection that closes while it waits for buffer memory stops waiting and reserves nothing", async () => {
  const buffers = makeBuffers(() => 0);
  const [first, second] = [makeConnection(), makeConnection()];
  buffers.tryReserve(first, client, 20 * MIB);
  const waiting = buffers.reserve(second, client, MIB);
  second.destroy();
  await waiting;
  assert.equal(buffers.bytes, 20 * MIB);
});

test("when watch buffers are full, a greedy client's connection is closed, not that of a client that uses less", () => {
  let nowMs = 0;
  const buffers = makeBuffers(() => nowMs);
  const [slow, ...greedy] = Array.from({ length: 40 }, makeConnection);
  assert.ok(slow && buffers.tryReserve(slow, { issuer: "", subject: "slow" }, MIB));
  const waiting = greedy.filter((connection) => !buffers.tryReserve(connection, client, MIB));
  nowMs = 5_000;
  for (const connection of waiting) buffers.tryReserve(connection, client, MIB);
  assert.deepEqual([slow.destroyed, greedy[0]?.destroyed], [false, true]);
});

test("events that were read ahead are bounded, and are dropped at once for those to be sent", () => {
  const buffers = makeBuffers(() => 0);
  let drops = 0;
  const holder = { drop: () => void drops++ };
  while (buffers.tryReserveAhead(holder, client, MIB)) assert.ok(buffers.bytes <= 20 * MIB);
  assert.ok(buffers.tryReserve(makeConnection(), client, 2 * MIB));
  assert.deepEqual([drops, buffers.bytes], [1, 2 * MIB]);
});

/** Tests clients that are slow to read their responses. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeStreamResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, putOf, rangeOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { mockPeriodicTasks } from "../../../testing/service/periodic-tasks.ts";

const BOUNDED = { timeout: 60_000 };
const KV = "etcdserverpb.KV";

function put(etcd: TestEtcd, key: string, value: string) {
  return etcd.ask(etcd.call(`${KV}/Put`, [PutRequest, PutResponse]), putOf(key, value));
}

test("a connection takes calls while long responses wait to be read", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  for (const key of ["a", "b", "c"]) await put(etcd, key, "1".repeat(1_000_000));
  for (let i = 0; i < 5; i += 1) {
    const call = etcd.call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse]);
    call.send(rangeOf("a", { rangeEnd: bytes("d") })).end();
  }
  for (let i = 0; i < 200; i += 1) await turn();
  await assert.rejects(put(etcd, "", ""), /^Error: 3: etcdserver: key is not provided$/);
});

test("a slow client still receives the responses that were sent before its call ended", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const advance = mockPeriodicTasks(t);
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  for (const key of ["a", "quiet"]) await call.send(watchOf(key, "")).next();
  // Write more than fits in the client's flow control window.
  for (let i = 0; i < 6; i += 1) await put(etcd, "a", "1".repeat(40_000));
  // Simulate that the node has lost its leader for a minute, which ends the watch stream.
  Object.assign(etcd.node.memory, { hasLeader: false, staleness: 60_000 });
  for (let i = 0; i < 2; i += 1) {
    await advance(6_000);
    for (let j = 0; j < 200; j += 1) await turn();
  }
  let response = await call.next();
  while (response !== null) response = await call.next();
  assert.deepEqual(await call.ended, { status: 14, text: "etcdserver: no leader" });
});

test('at shutdown, a slow client gets its queued responses and then "server stopped"', async () => {
  const etcd = await makeEtcd();
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  await call.send(watchOf("a", "")).next();
  for (let i = 0; i < 6; i += 1) await put(etcd, "a", "1".repeat(40_000));
  const closed = etcd[Symbol.asyncDispose]();
  // Cancel the watch during the shutdown, so that its response is ready after the call ends.
  call.send({ requestUnion: { $case: "cancelRequest", value: { watchId: 0n } } }).end();
  for (let i = 0; i < 200; i += 1) await turn();
  let response = await call.next();
  while (response !== null) response = await call.next();
  assert.deepEqual(await call.ended, { status: 14, text: "etcdserver: server stopped" });
  await closed;
});

test("the store isn't read for a client that has disconnected", BOUNDED, async (t) => {
  await using etcd = await makeEtcd(
    "--limits.pageItemsMax=1",
    "--limits.pageItemsDefault=1",
    "--timeouts.shutdownGraceMs=0",
  );
  for (const key of "abcdefghij") await put(etcd, key, "1".repeat(100_000));
  const pages = t.mock.method(etcd.node.memory.reader, "scan").mock;
  const call = etcd.call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse]);
  call.send(rangeOf("a", { rangeEnd: bytes("\0") })).end();
  while (pages.callCount() < 2) await turn();
  for (let i = 0; i < 100; i += 1) await turn();
  call.cancel();
  // Make another call and await it, to be sure that the server has seen the cancellation.
  await assert.rejects(put(etcd, "", ""));
  for (let i = 0; i < 100; i += 1) await turn();
  assert.ok(pages.callCount() < 10, `${pages.callCount()} pages`);
});

// This test has a timeout, because a shutdown that ignored its grace period would hang forever.
test(
  "a client that never closes its connection doesn't block a node's shutdown",
  BOUNDED,
  async () => {
    const etcd = await makeEtcd("--timeouts.shutdownGraceMs=100");
    const port = Number(etcd.address.split(":")[1]);
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    await once(socket.resume(), "data");
    await etcd[Symbol.asyncDispose]();
    socket.destroy();
  },
);

test("a watch that waits for buffer space keeps no events in memory, and rereads them from the store later", async (t) => {
  await using etcd = await makeEtcd("--limits.memoryBudgetBytes=4194304");
  const keys = ["a1", "a2", "a3"];
  // Use values too large to be buffered for a client while the watch memory budget is exhausted.
  for (const key of keys) await put(etcd, key, "1".repeat(40_000));
  const { watchBuffers } = etcd.service;
  const other = { destroyed: false, destroy: () => undefined };
  watchBuffers.tryReserve(other, null, 2 ** 40);
  const waiting = t.mock.method(watchBuffers, "reserve").mock;
  const reads = t.mock.method(etcd.node.memory.reader, "getAt").mock;
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  await call.send(watchOf("a", "b", { startRevision: 1n })).next();
  while (waiting.callCount() === 0) await turn();
  const before = reads.callCount();
  watchBuffers.release(other);
  const received = [];
  while (received.length < keys.length) received.push(...((await call.next())?.events ?? []));
  assert.deepEqual(
    received.map(({ kv }) => `${Buffer.from(kv?.key ?? "")}`),
    keys,
  );
  assert.equal(reads.callCount() - before, keys.length);
  call.end();
});

test("many watches can wait for one slow client", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const warnings: string[] = [];
  const note = ({ message }: Error) => warnings.push(message);
  process.on("warning", note);
  t.after(() => process.off("warning", note));
  const advance = mockPeriodicTasks(t);
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  await call.send(watchOf("a", "")).next();
  for (let i = 0; i < 20; i += 1) {
    await call.send(watchOf("b", "", { progressNotify: true })).next();
  }
  for (let i = 0; i < 6; i += 1) await put(etcd, "a", "1".repeat(60_000));
  for (let i = 0; i < 100; i += 1) await turn();
  await advance(6_000);
  for (let i = 0; i < 100; i += 1) await turn();
  assert.deepEqual(warnings, []);
});

/** Tests requests that no well-behaved client sends, and disconnects at the worst moment. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  CompactionRequest,
  CompactionResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  TxnRequest,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import {
  LockRequest,
  LockResponse,
  UnlockRequest,
  UnlockResponse,
} from "@kvcluster/protocol/etcd-locks";
import { makeEtcd, makeServer, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, putOf, rangeOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { makeApi } from "../../../testing/api/http/api.ts";
import { makeDirectory } from "../../../testing/auth/auth.ts";
import { mockPeriodicTasks } from "../../../testing/service/periodic-tasks.ts";
import { TaskQueue } from "../../service/index.ts";

const KV = "etcdserverpb.KV";
const ranges = [RangeRequest, RangeResponse] as const;

function put(etcd: TestEtcd, key: string, value: string) {
  return etcd.ask(etcd.call(`${KV}/Put`, [PutRequest, PutResponse]), putOf(key, value));
}

/** A codec that passes bytes through unchanged. */
const unread = {
  encode: (message: Uint8Array) => message,
  decode: (message: Uint8Array) => message,
};

function errorsOf({ logged }: TestEtcd): readonly string[] {
  return logged.filter((line) => line.includes('"level":50'));
}

test("malformed and abusive requests are rejected, and leave nothing in the log", async () => {
  await using etcd = await makeEtcd();
  for (const key of ["a", "b"]) await put(etcd, key, "1");
  const send = (method: string, message: Uint8Array) =>
    etcd.ask(etcd.call(`${KV}/${method}`, [unread, unread]), message);
  await assert.rejects(send("Range", Buffer.from([0x0a, 0x7f])), /^Error: 3: kvcluster: /);
  // Each empty transaction takes four bytes on the wire, but hundreds in memory.
  const emptyTransactions = Buffer.alloc(400_000, Buffer.from([0x12, 0x02, 0x22, 0x00]));
  await assert.rejects(send("Txn", emptyTransactions), /^Error: 3: kvcluster: .* too long/);
  const ask = (more: Partial<RangeRequest>) =>
    etcd.ask(etcd.call(`${KV}/Range`, ranges), rangeOf("a", { rangeEnd: bytes("\0"), ...more }));
  const unknown = { sortTarget: 9 } as unknown as Partial<RangeRequest>;
  await assert.rejects(ask(unknown), /^Error: 3: etcdserver: invalid sort option$/);
  await assert.rejects(ask({ revision: 2n ** 62n }), /^Error: 11: .* future revision$/);
  const compact = etcd.call(`${KV}/Compact`, [CompactionRequest, CompactionResponse]);
  const past = { revision: -1n, physical: false };
  await assert.rejects(etcd.ask(compact, past), /^Error: 11: .* has been compacted$/);
  assert.deepEqual(errorsOf(etcd), []);
});

test("a call that its client cancels isn't treated as a server error", async () => {
  await using etcd = await makeEtcd();
  const hold = Promise.withResolvers<void>();
  etcd.node.memory.gate = hold.promise;
  const call = etcd.call(`${KV}/Put`, [PutRequest, PutResponse]).send(putOf("a", "1"));
  while (etcd.node.memory.waiting === 0) await turn();
  // The server never reads this second message.
  call.send(putOf("a", "2")).cancel();
  await call.ended;
  // The server handles the cancellation before this later call.
  await etcd.ask(etcd.call("grpc.health.v1.Health/Check", [unread, unread], null), bytes(""));
  hold.resolve();
  await put(etcd, "b", "1");
  assert.deepEqual(errorsOf(etcd), []);
});

test("a client that cancels its Lock call leaves the lock's queue, unless it repeats the call with the same lease", async () => {
  await using etcd = await makeEtcd();
  const lockAs = (lease: bigint) => {
    const call = etcd.call("v3lockpb.Lock/Lock", [LockRequest, LockResponse]);
    return call.send({ name: bytes("job"), lease }).end();
  };
  const versionOf = async (key: string) =>
    (await etcd.ask(etcd.call(`${KV}/Range`, ranges), rangeOf(key))).kvs[0]?.version ?? 0n;
  const grants = [LeaseGrantRequest, LeaseGrantResponse] as const;
  for (const ID of [10n, 11n, 12n]) {
    await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseGrant", grants), { TTL: 60n, ID });
  }
  await lockAs(10n).next();
  const givenUp = lockAs(11n);
  while ((await versionOf("job/b")) < 1n) await turn();
  givenUp.cancel();
  const again = lockAs(11n);
  const unlock = etcd.call("v3lockpb.Lock/Unlock", [UnlockRequest, UnlockResponse]);
  await etcd.ask(unlock, { key: bytes("job/a") });
  assert.equal(`${Buffer.from((await again.next())?.key ?? "")}`, "job/b");
  const third = lockAs(12n);
  while ((await versionOf("job/c")) < 1n) await turn();
  third.cancel();
  while ((await versionOf("job/c")) > 0n) await turn();
  await etcd.service.locks.idle();
  assert.equal(await versionOf("job/b"), 1n);
});

test("a lock waiter that loses its connection leaves the queue, also with an audit log", async () => {
  using directory = makeDirectory();
  await using etcd = await makeEtcd(`--audit.file=${directory.path}/audit.log`);
  const locks = [LockRequest, LockResponse] as const;
  const lock = { name: bytes("job"), lease: 0n };
  const { key } = await etcd.ask(etcd.call("v3lockpb.Lock/Lock", locks), lock);
  const contenders = async () => {
    const line = rangeOf("job/", { rangeEnd: bytes("job0") });
    return (await etcd.ask(etcd.call(`${KV}/Range`, ranges), line)).kvs.length;
  };
  const other = etcd.connect();
  const waiting = other.call("v3lockpb.Lock/Lock", locks).send(lock).end();
  // The waiting call will fail when its connection is lost.
  const lost = waiting.next().catch(() => null);
  while ((await contenders()) < 2) await turn();
  other.disconnect();
  await lost;
  while ((await contenders()) > 1) await turn();
  const unlock = etcd.call("v3lockpb.Lock/Unlock", [UnlockRequest, UnlockResponse]);
  await etcd.ask(unlock, { key });
  assert.equal(await contenders(), 0);
});

test("unread responses stay within the memory budget", async () => {
  await using etcd = await makeEtcd(
    "--limits.memoryBudgetBytes=4194304",
    "--timeouts.shutdownGraceMs=0",
    "--timeouts.requestDefaultMs=1000",
  );
  await put(etcd, "a", "1".repeat(500_000));
  const value = { ...PutRequest.decode(bytes("")), key: bytes("z") };
  const write = { request: { $case: "requestPut", value } } as const;
  const read = { request: { $case: "requestRange", value: rangeOf("a") } } as const;
  const unreadResponses = Array.from({ length: 5 }, () => [
    etcd
      .call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse])
      .send(rangeOf("a", { rangeEnd: bytes("b") }))
      .end(),
    etcd
      .call(`${KV}/Txn`, [TxnRequest, TxnResponse])
      .send({ compare: [], success: [read, write], failure: [] })
      .end(),
  ]).flat();
  const rejected = new Set<number>();
  for (const { ended } of unreadResponses) ended.then(({ status }) => rejected.add(status));
  while (rejected.size < 2) await turn();
  assert.deepEqual([...rejected].sort(), [14, 8]);
});

test("unauthenticated clients can't send large messages", async () => {
  await using etcd = await makeEtcd();
  const login = etcd.call("etcdserverpb.Auth/Authenticate", [unread, unread], null);
  login.send(Buffer.alloc(1_000_000)).end();
  assert.equal((await login.ended).status, 3);
});

test("each request on a watch stream is scheduled as its own task, and isn't blocked by pending watch events", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  t.mock.method(etcd.service.scheduler.sends, "run", () => new Promise(() => undefined));
  const turns = t.mock.method(TaskQueue.prototype, "run").mock;
  const call = etcd.call("etcdserverpb.Watch/Watch", [unread, unread]);
  for (let i = 0; i < 100; i += 1) call.send(Buffer.alloc(0));
  await call.end().next();
  assert.equal(turns.callCount(), 100);
});

test("a lock request without a lease is given a new lease", async () => {
  await using etcd = await makeEtcd();
  const lock = etcd.call("v3lockpb.Lock/Lock", [LockRequest, LockResponse]);
  const { key } = await etcd.ask(lock, { name: bytes("job"), lease: 0n });
  const found = await etcd.ask(etcd.call(`${KV}/Range`, ranges), rangeOf(`${Buffer.from(key)}`));
  assert.notEqual(found.kvs[0]?.lease ?? 0n, 0n);
});

const watches = [WatchRequest, WatchResponse] as const;

test("a watch that opens after its stream has failed is closed again", async () => {
  await using etcd = await makeEtcd();
  const { node, service } = etcd;
  const call = etcd.call("etcdserverpb.Watch/Watch", watches);
  await call.send(watchOf("a", "")).next();
  const barriers = node.memory.barriers;
  const hold = Promise.withResolvers<void>();
  node.memory.gate = hold.promise;
  call.send(watchOf("b", ""));
  while (node.memory.barriers === barriers) await turn();
  node.memory.gate = Promise.resolve();
  node.phaseNow = "removed";
  const lease = { type: "put", key: bytes("a"), value: bytes(""), condition: { type: "none" } };
  await node.memory.propose(lease as Parameters<typeof node.memory.propose>[0]);
  assert.equal(await call.next(), null);
  node.phaseNow = "serving";
  hold.resolve();
  call.cancel();
  await call.ended;
  for (let i = 0; i < 100 && service.watches.count > 0; i += 1) await turn();
  assert.equal(service.watches.count, 0);
});

test("a watch doesn't keep a buffer larger than its create request, and an oversized create request is rejected", async (t) => {
  await using etcd = await makeEtcd();
  const opened = t.mock.method(etcd.service.watches, "open").mock;
  const request = WatchRequest.encode(watchOf("a", ""));
  const call = etcd.call("etcdserverpb.Watch/Watch", [unread, unread]);
  await call.send(request).next();
  assert.equal(opened.calls[0]?.arguments[1].range.start.buffer.byteLength, request.length);
  const unknownFields = Buffer.alloc(100_000, Buffer.from([0x78, 0]));
  assert.equal(
    await call
      .send(Buffer.concat([request, unknownFields]))
      .end()
      .next(),
    null,
  );
  assert.deepEqual(await call.ended, { status: 3, text: "etcdserver: request is too large" });
});

test("a watch delivers no events after it has ended", async () => {
  await using etcd = await makeEtcd();
  for (const value of "123") await put(etcd, "a", value.repeat(1_048_576));
  const call = etcd.call("etcdserverpb.Watch/Watch", watches);
  await call.send(watchOf("a", "", { startRevision: 1n })).next();
  for (let i = 0; i < 10; i += 1) await put(etcd, "b", "");
  call.send({ requestUnion: { $case: "cancelRequest", value: { watchId: 0n } } }).end();
  const received: boolean[] = [];
  for (let response = await call.next(); response !== null; response = await call.next()) {
    received.push(response.canceled);
  }
  assert.equal(received.at(-1), true);
});

test("a thousand concurrent progress requests are coalesced into two responses", async () => {
  await using etcd = await makeEtcd();
  const call = etcd.call("etcdserverpb.Watch/Watch", watches);
  await call.send(watchOf("a", "")).next();
  const barrier = Promise.withResolvers<void>();
  etcd.node.memory.gate = barrier.promise;
  for (let i = 0; i < 1000; i += 1) {
    call.send({ requestUnion: { $case: "progressRequest", value: {} } });
  }
  // The rejection of this invalid watch shows that all progress requests were read.
  assert.ok((await call.send(watchOf("b", "a")).next())?.canceled);
  barrier.resolve();
  assert.deepEqual([(await call.next())?.watchId, (await call.next())?.watchId], [-1n, -1n]);
  await put(etcd, "a", "");
  assert.equal((await call.next())?.events.length, 1);
  call.end();
});

test("an idle watch survives an election, and progress never reports a future revision", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  await put(etcd, "b", "");
  const advance = mockPeriodicTasks(t);
  const call = etcd.call("etcdserverpb.Watch/Watch", watches);
  await call.send(watchOf("a", "", { startRevision: 100n, progressNotify: true })).next();
  await advance(6_000);
  const second = await call.send(watchOf("b", "")).next();
  assert.ok(second?.created && (second.header?.revision ?? 0n) < 99n);
  etcd.node.memory.hasLeader = false;
  await advance(6_000);
  etcd.node.memory.hasLeader = true;
  await put(etcd, "b", "");
  assert.equal((await call.next())?.events.length, 1);
  call.cancel();
});

test("a removed node closes its connections, so that clients move to other nodes", async () => {
  await using etcd = await makeEtcd();
  await put(etcd, "a", "");
  etcd.node.phaseNow = "removed";
  await assert.rejects(put(etcd, "a", ""), /^Error: 14: etcdserver: server stopped$/);
  for (let i = 0; i < 100; i += 1) await turn();
  etcd.node.phaseNow = "serving";
  // The connection that the node began to close must reject new calls, even after it recovers.
  await assert.rejects(async () => await put(etcd, "a", ""), { code: /^ERR_HTTP2_/ });
});

test("the gRPC server accepts connections only after the node has first become ready", async (t) => {
  await using api = await makeApi();
  const server = makeServer(api);
  t.after(() => server.close());
  const address = await server.listen("127.0.0.1", 0);
  const isLetIn = async (): Promise<boolean> => {
    const session = connect(`http://${address}`).on("error", () => undefined);
    const responses = new Promise<boolean>((resolve) => {
      session.once("remoteSettings", () => resolve(true)).once("close", () => resolve(false));
    });
    const letIn = await responses;
    session.destroy();
    return letIn;
  };
  api.node.memory.ready = false;
  assert.equal(await isLetIn(), false);
  api.node.memory.ready = true;
  assert.equal(await isLetIn(), true);
  api.node.memory.ready = false;
  assert.equal(await isLetIn(), true);
});

test("a request that any website could make a browser send is rejected", async () => {
  await using etcd = await makeEtcd();
  const session = connect(`http://${etcd.address}`);
  const form = { ":path": `/${KV}/Put`, ":method": "POST", "content-type": "text/plain" };
  const [headers] = await once(session.request(form).end(), "response");
  assert.equal(headers[":status"], 404);
  session.destroy();
});

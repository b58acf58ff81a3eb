/** What thousands of watches cost, in memory and in reads of the store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  TxnRequest,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { deleteOf, putOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { until } from "../../../testing/api/http/api.ts";

const KEYS = 2_000;
/** The test's keys. They're long, so that a watch needs many reads to get their history. */
const keys = Array.from({ length: KEYS }, (_, n) => `k/${10_000 + n}/`.padEnd(200, "x"));

function start(): Promise<TestEtcd> {
  return makeEtcd("--timeouts.shutdownGraceMs=0");
}

function watch(etcd: TestEtcd, requests: readonly WatchRequest[]) {
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  for (const request of requests) call.send(request);
  return call;
}

async function putAll(etcd: TestEtcd): Promise<void> {
  for (let at = 0; at < KEYS; at += 100) {
    const success = keys
      .slice(at, at + 100)
      .map((key) => ({ request: { $case: "requestPut", value: putOf(key, key) } }) as const);
    const call = etcd.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]);
    await etcd.ask(call, { compare: [], success, failure: [] });
  }
}

async function deleteAll(etcd: TestEtcd): Promise<bigint> {
  const call = etcd.call("etcdserverpb.KV/DeleteRange", [DeleteRangeRequest, DeleteRangeResponse]);
  return (await etcd.ask(call, deleteOf("k/", "k0"))).header?.revision ?? 0n;
}

async function heapBytes(): Promise<number> {
  setFlagsFromString("--expose-gc");
  // Run GC in three event loop turns, as the test runner frees promises a turn after a GC.
  for (let round = 0; round < 3; round += 1) {
    await turn();
    runInNewContext("gc")();
  }
  return process.memoryUsage().heapUsed;
}

test("opening many watches shares ReadIndex requests, and uses less heap than is reserved for them", async (t) => {
  await using etcd = await start();
  const count = 10_000;
  const open = async (name: string) => {
    const call = watch(etcd, []);
    for (let n = 0; n < count; n += 1) call.send(watchOf(`${name}/${n}/`, `${name}/${n}0`));
    for (let n = 0n; n < count; n += 1n) assert.equal((await call.next())?.watchId, n);
    return call;
  };
  const first = await open("first");
  const before = await heapBytes();
  const second = await open("other");
  const bytes = Math.round(((await heapBytes()) - before) / count);
  t.diagnostic(`${bytes} bytes per watch`);
  assert.ok(bytes < etcd.service.memory.streams.bytes / (2 * count), `${bytes} bytes per watch`);
  assert.ok(etcd.node.memory.barriers < count / 2, `${etcd.node.memory.barriers} barriers`);
  for (const call of [first, second]) call.cancel();
  await until(() => etcd.service.watches.count === 0);
});

test("watches that resume together share the reads of the history", async (t) => {
  await using etcd = await start();
  await putAll(etcd);
  await deleteAll(etcd);
  await putAll(etcd);
  const reads = t.mock.method(etcd.node.memory.reader, "events").mock;
  const call = watch(
    etcd,
    keys.map((key) => watchOf(key, "", { startRevision: 1n })),
  );
  const types = keys.map(() => "");
  for (let count = 0; count < 3 * KEYS; ) {
    const { watchId, events } = (await call.next()) ?? assert.fail("the stream ended");
    for (const { type, kv } of events) {
      assert.equal(`${Buffer.from(kv?.key ?? "")}`, keys[Number(watchId)]);
      types[Number(watchId)] += `${type}`;
      count += 1;
    }
  }
  assert.deepEqual(new Set(types), new Set(["010"]));
  assert.ok(reads.callCount() < 100, `${reads.callCount()} reads`);
});

for (const fragment of [false, true]) {
  test(`a watch delivers every event of a revision that is too large for one read, with fragment=${fragment}`, async (t) => {
    await using etcd = await start();
    await putAll(etcd);
    const from = (startRevision: bigint) =>
      watch(etcd, [watchOf("k/10100", "k/11900", { fragment, prevKv: true, startRevision })]);
    const gets = t.mock.method(etcd.node.memory.reader, "getAt").mock;
    const live = from(0n);
    await live.next();
    const resumed = from(await deleteAll(etcd));
    await resumed.next();
    for (const call of [live, resumed]) {
      const values: string[] = [];
      for (let isPartial = true; isPartial; ) {
        const response = (await call.next()) ?? assert.fail("the stream ended");
        values.push(...response.events.map(({ prevKv }) => `${Buffer.from(prevKv?.value ?? "")}`));
        isPartial = response.fragment && fragment;
      }
      assert.deepEqual(values, keys.slice(100, 1900));
    }
    assert.equal(etcd.service.watches.stats().changesSent, 2 * 1800);
    assert.ok(gets.callCount() < 1800, "the previous values are scanned");
  });
}

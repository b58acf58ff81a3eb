import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, put, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { deleteOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { mockPeriodicTasks } from "../../../testing/service/periodic-tasks.ts";

const KV = "etcdserverpb.KV";
const VALUE_BYTES = 1_500_000;

/** Deletes keys in one revision, and returns a call that watches it with the previous values. */
async function watchDeletion(etcd: TestEtcd, keys: number, value: string) {
  for (let i = 0; i < keys; i += 1) await put(etcd, `a${i}`, value);
  const removal = etcd.call(`${KV}/DeleteRange`, [DeleteRangeRequest, DeleteRangeResponse]);
  const { header } = await etcd.ask(removal, deleteOf("a", "b"));
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  return {
    call,
    request: watchOf("a", "b", { startRevision: header?.revision ?? 0n, prevKv: true }),
  };
}

/** Waits until the first part of the response has filled the client's flow control window. */
async function awaitFirstPart({ service }: TestEtcd): Promise<void> {
  for (let turns = 0; turns < 50; await turn()) {
    turns = Math.abs(service.watchBuffers.bytes - VALUE_BYTES) < 200 ? turns + 1 : 0;
  }
}

test("a revision of 18 MB arrives as one response, with one event in memory", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const { call, request } = await watchDeletion(etcd, 12, "1".repeat(VALUE_BYTES));
  const advance = mockPeriodicTasks(t);
  await call.send(watchOf("quiet", "", { progressNotify: true })).next();
  await call.send(request).next();
  await awaitFirstPart(etcd);
  // No progress notification or new watch may come between the parts of the response.
  await advance(6_000);
  call.send(watchOf("b", ""));
  await put(etcd, "a", "later");
  const sizes = (await call.next())?.events.map(({ prevKv }) => prevKv?.value.length);
  assert.deepEqual(sizes, Array(12).fill(VALUE_BYTES));
  const later = [await call.next(), await call.next()].map((one) => one?.events.length);
  assert.deepEqual(later.sort(), [0, 1]);
});

test("a watch's gRPC stream is reset if its revision is compacted while a large response is partly sent", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const { call, request } = await watchDeletion(etcd, 4, "1".repeat(VALUE_BYTES));
  await call.send(request).next();
  await awaitFirstPart(etcd);
  const compacted = { type: "failed", code: "REVISION_COMPACTED", revision: 1 };
  t.mock.method(etcd.node.memory.reader, "getAt", () => compacted);
  assert.equal(await call.next().catch(() => null), null);
  assert.deepEqual([(await call.ended).status, etcd.service.watchBuffers.bytes], [-1, 0]);
});

test("a revision too large for any client cancels its watch with advice in the error", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const { call, request } = await watchDeletion(etcd, 4, "1".repeat(VALUE_BYTES));
  const { concat } = Buffer;
  t.mock.method(Buffer, "concat", (parts: Uint8Array[], bytes?: number) =>
    parts.some(({ length }) => length > VALUE_BYTES) ? { length: 2 ** 30 } : concat(parts, bytes),
  );
  await call.send(request).next();
  assert.match((await call.next())?.cancelReason ?? "", /2 GiB .* with fragments/);
});

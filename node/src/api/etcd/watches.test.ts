/** Watches, as etcd's clients expect them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, put, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { deleteOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { mockPeriodicTasks } from "../../../testing/service/periodic-tasks.ts";

function watch(etcd: TestEtcd) {
  return etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
}

test("a client that has closed its side of the stream still gets its events", async () => {
  await using etcd = await makeEtcd();
  const call = watch(etcd).send(watchOf("a", "")).end();
  assert.equal((await call.next())?.created, true);
  for (const value of ["1", "2"]) {
    await put(etcd, "a", value);
    const [event] = (await call.next())?.events ?? [];
    assert.equal(`${Buffer.from(event?.kv?.value ?? "")}`, value);
  }
  call.cancel();
  while (etcd.service.watches.count > 0) await turn();
});

test("an invalid watch request is rejected, and the stream's other watches continue", async () => {
  await using etcd = await makeEtcd();
  const call = watch(etcd);
  const written = await put(etcd, "a", "");
  const rejected = async (request: WatchRequest) => {
    const response = await call.send(request).next();
    assert.deepEqual([response?.watchId, response?.created, response?.canceled], [-1n, true, true]);
    assert.equal(response?.header?.revision, written);
    return response?.cancelReason;
  };
  assert.equal(await rejected(watchOf("b", "a")), "mvcc: watcher range is empty");
  const own = watchOf("a", "", { watchId: 7n });
  assert.equal((await call.send(own).next())?.watchId, 7n);
  assert.equal(await rejected(own), "mvcc: duplicate watch ID provided on the WatchStream");
  assert.equal((await call.send(watchOf("a", "")).next())?.watchId, 0n);
});

// etcd's clients drop a partly received revision if a response for another watch interrupts it.
test("a stream sends nothing for a new watch between the fragments of another watch's large revision", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  for (const key of ["a1", "a2", "a3"]) await put(etcd, key, "1".repeat(700_000));
  const removal = etcd.call("etcdserverpb.KV/DeleteRange", [
    DeleteRangeRequest,
    DeleteRangeResponse,
  ]);
  const { header } = await etcd.ask(removal, deleteOf("a", "b"));
  const parts = { startRevision: header?.revision ?? 0n, prevKv: true, fragment: true };
  const call = watch(etcd);
  await call.send(watchOf("a", "b", parts)).next();
  while (etcd.service.watchBuffers.bytes < 1_400_000) await turn();
  call.send(watchOf("b", ""));
  while (etcd.service.watches.count < 2) await turn();
  for (let i = 0; i < 10; i += 1) await turn();
  const responses = [await call.next(), await call.next(), await call.next()];
  assert.deepEqual(
    responses.map((response) => [response?.events.length, response?.fragment, response?.created]),
    [
      [2, true, false],
      [1, false, false],
      [0, false, true],
    ],
  );
});

test("a watch that is canceled between the parts of a revision still gets the remaining parts", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  for (const key of ["a1", "a2", "a3"]) await put(etcd, key, "1".repeat(700_000));
  const codecs = [DeleteRangeRequest, DeleteRangeResponse] as const;
  const removal = etcd.call("etcdserverpb.KV/DeleteRange", codecs);
  const { header } = await etcd.ask(removal, deleteOf("a", "b"));
  const advance = mockPeriodicTasks(t);
  const call = watch(etcd);
  await call.send(watchOf("z", "", { progressNotify: true })).next();
  const parts = { startRevision: header?.revision ?? 0n, prevKv: true, fragment: true };
  await call.send(watchOf("a", "b", parts)).next();
  while (etcd.service.watchBuffers.bytes < 1_400_000) await turn();
  for (let i = 0; i < 10; i += 1) await turn();
  // Advance the clock until the idle watch is due for a progress notification.
  await advance(6_000);
  await put(etcd, "z", "1");
  call.send({ requestUnion: { $case: "cancelRequest", value: { watchId: 1n } } });
  while (etcd.service.watches.count > 1) await turn();
  const responses = [await call.next(), await call.next(), await call.next()];
  const seen = responses.map((one) => `${one?.watchId} ${one?.events.length} ${one?.fragment}`);
  assert.deepEqual(seen, ["1 2 true", "1 1 false", "1 0 false"]);
  assert.equal((await call.next())?.events.length, 1);
});

test("a watch that starts at a future revision gets no earlier progress notification", async () => {
  await using etcd = await makeEtcd();
  const call = watch(etcd);
  await call.send(watchOf("a", "", { startRevision: 100n })).next();
  call.send({ requestUnion: { $case: "progressRequest", value: {} } });
  for (let i = 0; i < 10; i += 1) await put(etcd, "b", "");
  assert.equal((await call.send(watchOf("b", "")).next())?.created, true);
});

test("a watch can't read compacted history, even if the node still has those changes in memory", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const earlier = watch(etcd).send(watchOf("a", "z", { prevKv: true }));
  await earlier.next();
  let revision = 0n;
  for (const key of "aba") {
    revision = await put(etcd, key, "1");
    await earlier.next();
  }
  const compact = etcd.call("etcdserverpb.KV/Compact", [CompactionRequest, CompactionResponse]);
  await etcd.ask(compact, { revision, physical: false });
  const firstResponseFrom = async (startRevision: bigint) => {
    const call = watch(etcd).send(watchOf("a", "", { startRevision, prevKv: true }));
    assert.equal((await call.next())?.created, true);
    return await call.next();
  };
  const [event] = (await firstResponseFrom(revision))?.events ?? [];
  assert.deepEqual([event?.kv?.modRevision, event?.prevKv], [revision, undefined]);
  const below = await firstResponseFrom(revision - 1n);
  assert.deepEqual([below?.canceled, below?.compactRevision], [true, revision]);
});

test("a small value that isn't in memory is read once for all of its watches", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  etcd.node.memory.usesOverlay = false;
  await put(etcd, "a", "old");
  const call = watch(etcd);
  const wantsPrevious = [false, true, false, true, false, true];
  for (const prevKv of wantsPrevious) await call.send(watchOf("a", "", { prevKv })).next();
  const reads = t.mock.method(etcd.node.memory.reader, "getAt").mock;
  await put(etcd, "a", "new");
  for (const _ of wantsPrevious) {
    const { watchId, events } = (await call.next()) ?? assert.fail("the stream ended");
    assert.equal(events[0]?.prevKv !== undefined, wantsPrevious[Number(watchId)]);
  }
  assert.equal(reads.callCount(), 3, "the new value for both kinds of watches, and the old one");
});

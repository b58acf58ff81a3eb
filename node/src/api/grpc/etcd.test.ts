/** What clients of etcd rely on, over real HTTP/2. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  type KeyValue,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  RangeRequest_SortOrder as Order,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  RangeRequest_SortTarget as Target,
  TxnRequest,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import {
  CampaignRequest,
  CampaignResponse,
  LeaderRequest,
  LeaderResponse,
  LockRequest,
  LockResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
  UnlockRequest,
  UnlockResponse,
} from "@kvcluster/protocol/etcd-locks";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import {
  bytes,
  changedAt,
  deleteOf,
  putOf,
  rangeOf,
  watchOf,
} from "../../../testing/api/grpc/requests.ts";

const KV = "etcdserverpb.KV";
const onlyApp = [{ prefix: "app/", verbs: ["read", "write"] }] as const;

function put(etcd: TestEtcd, request: PutRequest) {
  return etcd.ask(etcd.call(`${KV}/Put`, [PutRequest, PutResponse]), request);
}

function range(etcd: TestEtcd, request: RangeRequest) {
  return etcd.ask(etcd.call(`${KV}/Range`, [RangeRequest, RangeResponse]), request);
}

function remove(etcd: TestEtcd, request: DeleteRangeRequest) {
  return etcd.ask(
    etcd.call(`${KV}/DeleteRange`, [DeleteRangeRequest, DeleteRangeResponse]),
    request,
  );
}

function transact(etcd: TestEtcd, request: TxnRequest) {
  return etcd.ask(etcd.call(`${KV}/Txn`, [TxnRequest, TxnResponse]), request);
}

function textsOf(kvs: readonly KeyValue[]): readonly string[] {
  return kvs.map(({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value)}`);
}

const all = { rangeEnd: bytes("\0") };

test("only requests that change a key advance the revision", async () => {
  await using etcd = await makeEtcd();
  const start = (await put(etcd, putOf("z", "1"))).header?.revision ?? 0n;
  assert.equal((await put(etcd, putOf("a", "1"))).header?.revision, start + 1n);
  assert.equal((await remove(etcd, deleteOf("b"))).header?.revision, start + 1n);
  const old = await range(etcd, rangeOf("a", { revision: start }));
  assert.deepEqual([old.kvs, old.header?.revision], [[], start + 1n]);
  const gone = await remove(etcd, deleteOf("a", "", true));
  assert.deepEqual(
    [gone.deleted, textsOf(gone.prevKvs), gone.header?.revision],
    [1n, ["a=1"], start + 2n],
  );
});

test("a range applies limits, sort orders and filters, and reports the total key count", async () => {
  await using etcd = await makeEtcd("--limits.pageItemsMax=2", "--limits.pageItemsDefault=2");
  const created = (await put(etcd, putOf("k1", "c"))).header?.revision ?? 0n;
  for (const [key, value] of ["k2 b", "k3 a", "k4 d", "k5 e"].map((pair) => pair.split(" "))) {
    await put(etcd, putOf(key ?? "", value ?? ""));
  }
  const ask = async (more: Partial<RangeRequest>) => {
    const { kvs, more: hasMore, count } = await range(etcd, rangeOf("k", { ...all, ...more }));
    return [textsOf(kvs).join(" "), hasMore, count];
  };
  assert.deepEqual(await ask({}), ["k1=c k2=b k3=a k4=d k5=e", false, 5n]);
  assert.deepEqual(await ask({ limit: 3n }), ["k1=c k2=b k3=a", true, 5n]);
  assert.deepEqual(await ask({ countOnly: true }), ["", false, 5n]);
  assert.deepEqual(await ask({ keysOnly: true, limit: 1n }), ["k1=", true, 5n]);
  const last = { sortTarget: Target.CREATE, sortOrder: Order.DESCEND, limit: 1n };
  assert.deepEqual(await ask(last), ["k5=e", true, 5n]);
  const before = { ...last, maxCreateRevision: created + 1n };
  assert.deepEqual(await ask(before), ["k2=b", true, 5n]);
  assert.deepEqual(await ask({ ...last, maxCreateRevision: created }), ["k1=c", false, 5n]);
  assert.deepEqual(await ask({ sortTarget: Target.VALUE, limit: 2n }), ["k3=a k2=b", true, 5n]);
  assert.deepEqual(await ask({ countOnly: true, minModRevision: created + 1n }), ["", false, 5n]);
  const byValue = { sortTarget: Target.VALUE, keysOnly: true };
  assert.deepEqual(await ask(byValue), ["k3= k2= k1= k4= k5=", false, 5n]);
  assert.deepEqual(await ask({ maxModRevision: created + 1n }), ["k1=c k2=b", false, 5n]);
  assert.deepEqual(await ask({ key: bytes("z"), rangeEnd: bytes("a") }), ["", false, 0n]);
  const first = await range(etcd, rangeOf("k", { ...all, limit: 2n }));
  const rest = { key: bytes("k2\0"), revision: first.header?.revision ?? 0n, limit: 2n };
  assert.deepEqual(await ask(rest), ["k3=a k4=d", true, 3n]);
});

test("a sorted range with a limit, or a count, needs no memory for the other keys", async () => {
  await using etcd = await makeEtcd(
    "--limits.pageItemsMax=3",
    "--limits.pageItemsDefault=3",
    "--limits.memoryBudgetBytes=4194304",
  );
  // Only six of these keys' values fit into a response.
  const keys = [..."abcdefghijklmnopqrst"];
  for (const key of keys) await put(etcd, putOf(key, key.repeat(20_000)));
  const ask = async (shape: Partial<RangeRequest>) => {
    const { kvs, more, count } = await range(etcd, rangeOf("a", { ...all, ...shape }));
    return [textsOf(kvs).map((text) => text.slice(0, 3)), more, count];
  };
  const newest = { sortTarget: Target.CREATE, sortOrder: Order.DESCEND, limit: 2n };
  assert.deepEqual(await ask(newest), [["t=t", "s=s"], true, 20n]);
  // All keys have the same version, so sorting by version must leave them in key order.
  const tied = { ...newest, sortTarget: Target.VERSION };
  assert.deepEqual(await ask(tied), [["a=a", "b=b"], true, 20n]);
  const byValue = { ...newest, sortTarget: Target.VALUE, keysOnly: true };
  assert.deepEqual(await ask(byValue), [["t=", "s="], true, 20n]);
  const counted = { sortTarget: Target.VALUE, countOnly: true, minModRevision: 1n };
  assert.deepEqual(await ask(counted), [[], false, 20n]);
});

test("a streamed range arrives in pages, and the last page has the header and totals", async () => {
  await using etcd = await makeEtcd("--limits.pageItemsMax=2", "--limits.pageItemsDefault=2");
  for (const key of ["a", "b", "c"]) await put(etcd, putOf(key, key));
  const call = etcd.call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse]);
  call.send(rangeOf("a", all)).end();
  const first = await call.next();
  const second = await call.next();
  assert.deepEqual(textsOf(first?.rangeResponse?.kvs ?? []), ["a=a", "b=b"]);
  assert.equal(first?.rangeResponse?.header, undefined);
  assert.deepEqual(textsOf(second?.rangeResponse?.kvs ?? []), ["c=c"]);
  assert.equal(second?.rangeResponse?.count, 3n);
  assert.equal(await call.next(), null);
  assert.equal((await call.ended).status, 0);
});

test("a streamed range accepts a sort target only without a sort order", async () => {
  await using etcd = await makeEtcd();
  await put(etcd, putOf("a", "2"));
  await put(etcd, putOf("b", "1"));
  const open = (sortOrder: RangeRequest["sortOrder"]) =>
    etcd
      .call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse])
      .send(rangeOf("a", { ...all, sortTarget: Target.VALUE, sortOrder }))
      .end();
  const sorted = await open(Order.NONE).next();
  assert.deepEqual(textsOf(sorted?.rangeResponse?.kvs ?? []), ["b=1", "a=2"]);
  const rejected = open(Order.ASCEND);
  assert.equal(await rejected.next(), null);
  assert.equal((await rejected.ended).text, "RangeStream does not support custom sort orders");
});

test("the next page of a list reports the key count without counting again", async (t) => {
  await using etcd = await makeEtcd();
  for (const key of ["a", "b", "c"]) await put(etcd, putOf(key, key));
  const counted = t.mock.method(etcd.node.memory.reader, "scan").mock;
  const ask = (request: RangeRequest) =>
    etcd.ask(etcd.call(`${KV}/RangeStream`, [RangeRequest, RangeStreamResponse]), request);
  const { rangeResponse: first } = await ask(rangeOf("a", { ...all, limit: 1n }));
  const revision = first?.header?.revision ?? 0n;
  const { rangeResponse: next } = await ask(rangeOf("a\0", { ...all, limit: 1n, revision }));
  assert.deepEqual([first?.count, next?.count], [3n, 2n]);
  const counts = counted.calls.map(({ arguments: [request] }) => request.countMax > 0);
  assert.deepEqual(counts, [false, true, false]);
});

test("a transaction compares, returns nested responses with headers, and sees its own writes", async () => {
  await using etcd = await makeEtcd();
  const create: TxnRequest = {
    compare: [changedAt("lock", 0n)],
    success: [
      { request: { $case: "requestPut", value: putOf("lock", "mine") } },
      { request: { $case: "requestRange", value: rangeOf("lock") } },
    ],
    failure: [{ request: { $case: "requestRange", value: rangeOf("lock") } }],
  };
  const won = await transact(etcd, create);
  assert.equal(won.succeeded, true);
  const read = won.responses[1]?.response;
  assert.ok(read?.$case === "responseRange");
  assert.deepEqual(textsOf(read.value.kvs), ["lock=mine"]);
  assert.equal(read.value.header?.revision, won.header?.revision);
  const lost = await transact(etcd, create);
  assert.deepEqual([lost.succeeded, lost.responses.length], [false, 1]);
  assert.equal(lost.header?.revision, won.header?.revision);
  const byValue = rangeOf("a", { ...all, sortTarget: Target.VALUE, keysOnly: true });
  await put(etcd, putOf("a", "z"));
  const sorted = await transact(etcd, {
    compare: [],
    success: [{ request: { $case: "requestRange", value: byValue } }],
    failure: [],
  });
  const ordered = sorted.responses[0]?.response;
  assert.ok(ordered?.$case === "responseRange");
  assert.deepEqual(textsOf(ordered.value.kvs), ["lock=", "a="]);
  const blank = await transact(etcd, { compare: [], success: [], failure: [] });
  assert.equal(blank.succeeded, true);
});

test("a transaction finds nothing in an empty range", async () => {
  await using etcd = await makeEtcd();
  const [key, rangeEnd] = ["z", "a"];
  const read = rangeOf(key, { rangeEnd: bytes(rangeEnd) });
  const empty: TxnRequest["success"] = [
    { request: { $case: "requestRange", value: read } },
    { request: { $case: "requestDeleteRange", value: deleteOf(key, rangeEnd) } },
  ];
  const write = { request: { $case: "requestPut", value: putOf("z", "1") } } as const;
  for (const success of [empty, [write, ...empty]]) {
    const { responses } = await transact(etcd, { compare: [], success, failure: [] });
    const [range, deletion] = responses.slice(-2).map(({ response }) => response);
    assert.ok(range?.$case === "responseRange" && deletion?.$case === "responseDeleteRange");
    assert.deepEqual([range.value.count, deletion.value.deleted], [0n, 0n]);
  }
});

test("a transaction reads an earlier revision", async () => {
  await using etcd = await makeEtcd();
  const revision = (await put(etcd, putOf("a", "old"))).header?.revision ?? 0n;
  await put(etcd, putOf("a", "new"));
  const read = { request: { $case: "requestRange", value: rangeOf("a", { revision }) } } as const;
  const { responses } = await transact(etcd, { compare: [], success: [read], failure: [] });
  const [found] = responses.map(({ response }) => response);
  assert.ok(found?.$case === "responseRange");
  assert.deepEqual(textsOf(found.value.kvs), ["a=old"]);
  const write = { request: { $case: "requestPut", value: putOf("a", "1") } } as const;
  const many = Array.from({ length: 129 }, () => read);
  await assert.rejects(
    transact(etcd, { compare: [], success: many, failure: [] }),
    /^Error: 3: etcdserver: too many operations in txn request$/,
  );
  const mixed = { compare: [], success: [read, write], failure: [] };
  assert.deepEqual((await transact(etcd, mixed)).responses[0], responses[0]);
});

test("a put can keep the existing value or lease", async () => {
  await using etcd = await makeEtcd();
  await put(etcd, putOf("a", "1"));
  const kept = await put(etcd, putOf("a", "", { ignoreValue: true, prevKv: true }));
  assert.equal(Buffer.from(kept.prevKv?.value ?? "").toString(), "1");
  const { kvs } = await range(etcd, rangeOf("a"));
  assert.deepEqual([textsOf(kvs), kvs[0]?.version], [["a=1"], 2n]);
  const missing = putOf("b", "1", { ignoreLease: true });
  await assert.rejects(put(etcd, missing), /^Error: 3: etcdserver: key not found$/);
});

test("as in etcd, a keep-alive for a lease that doesn't exist returns a TTL of 0 instead of an error", async () => {
  await using etcd = await makeEtcd();
  const lease = "etcdserverpb.Lease";
  const granted = await etcd.ask(
    etcd.call(`${lease}/LeaseGrant`, [LeaseGrantRequest, LeaseGrantResponse]),
    { TTL: 1n, ID: -7n },
  );
  assert.deepEqual([granted.ID, granted.TTL], [-7n, 2n]);
  const alive = etcd.call(`${lease}/LeaseKeepAlive`, [
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
  ]);
  assert.equal((await alive.send({ ID: -7n }).next())?.TTL, 2n);
  assert.equal((await alive.send({ ID: 8n }).next())?.TTL, 0n);
  const readOnly = etcd.call(
    `${lease}/LeaseKeepAlive`,
    [LeaseKeepAliveRequest, LeaseKeepAliveResponse],
    [{ prefix: "", verbs: ["read"] }],
  );
  assert.equal((await readOnly.send({ ID: -7n }).next())?.TTL, 0n);
  readOnly.end();
  alive.end();
  assert.equal((await alive.ended).status, 0);
  const about = [LeaseTimeToLiveRequest, LeaseTimeToLiveResponse] as const;
  const found = await etcd.ask(etcd.call(`${lease}/LeaseTimeToLive`, about), {
    ID: 8n,
    keys: true,
  });
  assert.equal(found.TTL, -1n);
});

test("several watches can share one gRPC stream, and one progress response covers all of them", async () => {
  await using etcd = await makeEtcd();
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  const first = await call.send(watchOf("a", "b", { prevKv: true })).next();
  const second = await call.send(watchOf("x", "", { watchId: 9n })).next();
  assert.deepEqual([first?.created, first?.watchId, second?.watchId], [true, 0n, 9n]);
  await put(etcd, putOf("a1", "1"));
  const { header } = await put(etcd, putOf("a1", "2"));
  const events = [];
  while (events.length < 2) events.push(...((await call.next())?.events ?? []));
  assert.deepEqual(
    events.map(({ kv, prevKv }) => textsOf([kv, prevKv].flatMap((one) => one ?? []))),
    [["a1=1"], ["a1=2", "a1=1"]],
  );
  const progress = await call
    .send({ requestUnion: { $case: "progressRequest", value: {} } })
    .next();
  assert.deepEqual([progress?.watchId, progress?.header?.revision], [-1n, header?.revision]);
  for (const watchId of [9n, 0n]) {
    const cancel = { $case: "cancelRequest", value: { watchId } } as const;
    const ended = await call.send({ requestUnion: cancel }).next();
    assert.deepEqual([ended?.watchId, ended?.canceled], [watchId, true]);
  }
  call.end();
  assert.equal((await call.ended).status, 0);
});

test("a read or a watch at a compacted revision fails with etcd's compaction error", async () => {
  await using etcd = await makeEtcd();
  let revision = 0n;
  for (const value of "1234") {
    revision = (await put(etcd, putOf("a", value))).header?.revision ?? 0n;
  }
  const compact = etcd.call(`${KV}/Compact`, [CompactionRequest, CompactionResponse]);
  await etcd.ask(compact, { revision, physical: false });
  const old = rangeOf("a", { revision: revision - 1n });
  await assert.rejects(
    range(etcd, old),
    /^Error: 11: etcdserver: mvcc: required revision has been/,
  );
  await assert.rejects(
    range(etcd, rangeOf("a", { revision: revision + 9n })),
    /^Error: 11: etcdserver: mvcc: required revision is a future revision$/,
  );
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  const created = await call.send(watchOf("a", "", { startRevision: 2n })).next();
  const canceled = await call.next();
  assert.deepEqual([created?.created, created?.canceled], [true, false]);
  assert.deepEqual([canceled?.canceled, canceled?.compactRevision], [true, revision]);
  const never = await call.send(watchOf("a", "", { startRevision: -1n })).next();
  assert.deepEqual([never?.watchId, never?.created, never?.canceled], [-1n, true, true]);
  assert.match(never?.cancelReason ?? "", /required revision has been compacted$/);
  call.end();
});

test("waiters get a lock one after the other, and each waiter's key contains its lease ID", async () => {
  await using etcd = await makeEtcd();
  const grants = [LeaseGrantRequest, LeaseGrantResponse] as const;
  const lockAs = async (ID: bigint) => {
    await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseGrant", grants), { TTL: 60n, ID });
    const call = etcd.call("v3lockpb.Lock/Lock", [LockRequest, LockResponse]);
    return call.send({ name: bytes("job"), lease: ID }).end();
  };
  const first = await (await lockAs(10n)).next();
  assert.equal(`${Buffer.from(first?.key ?? "")}`, "job/a");
  const second = await lockAs(11n);
  const order: string[] = [];
  const got = second.next().then((response) => {
    order.push("second");
    return response;
  });
  const waiting = async () => (await range(etcd, rangeOf("job/b"))).kvs.length;
  while ((await waiting()) === 0) await turn();
  order.push("unlocked");
  const unlock = etcd.call("v3lockpb.Lock/Unlock", [UnlockRequest, UnlockResponse]);
  await etcd.ask(unlock, { key: bytes("job/a") });
  assert.equal(`${Buffer.from((await got)?.key ?? "")}`, "job/b");
  assert.deepEqual(order, ["unlocked", "second"]);
});

test("an election's leader campaigns, proclaims and resigns, and observers see each step", async () => {
  await using etcd = await makeEtcd();
  const name = bytes("boss");
  const grants = [LeaseGrantRequest, LeaseGrantResponse] as const;
  await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseGrant", grants), { TTL: 60n, ID: 1n });
  const campaign = etcd.call("v3electionpb.Election/Campaign", [CampaignRequest, CampaignResponse]);
  const { leader } = await etcd.ask(campaign, { name, lease: 1n, value: bytes("anna") });
  const observing = etcd.call("v3electionpb.Election/Observe", [LeaderRequest, LeaderResponse]);
  const seen = async () => `${Buffer.from((await observing.next())?.kv?.value ?? "")}`;
  observing.send({ name });
  assert.equal(await seen(), "anna");
  const proclaim = etcd.call("v3electionpb.Election/Proclaim", [ProclaimRequest, ProclaimResponse]);
  await etcd.ask(proclaim, { leader, value: bytes("anna 2") });
  assert.equal(await seen(), "anna 2");
  observing.cancel();
  const resign = () => etcd.call("v3electionpb.Election/Resign", [ResignRequest, ResignResponse]);
  // Resign twice. The second call succeeds although the client is no longer the leader.
  for (let i = 0; i < 2; i += 1) await etcd.ask(resign(), { leader });
  const late = etcd.call("v3electionpb.Election/Proclaim", [ProclaimRequest, ProclaimResponse]);
  await assert.rejects(
    etcd.ask(late, { leader, value: bytes("") }),
    /^Error: 2: election: not leader$/,
  );
  const asked = etcd.call("v3electionpb.Election/Leader", [LeaderRequest, LeaderResponse]);
  await assert.rejects(etcd.ask(asked, { name }), /^Error: 2: election: no leader$/);
});

test("every call allows only what its token grants", async () => {
  await using etcd = await makeEtcd();
  const denied = /^Error: 7: etcdserver: permission denied$/;
  await put(etcd, putOf("secret", "1"));
  const asApp = <Q, A>(method: string, codecs: Parameters<typeof etcd.call<Q, A>>[1]) =>
    etcd.call(`${KV}/${method}`, codecs, onlyApp);
  const puts = [PutRequest, PutResponse] as const;
  const ranges = [RangeRequest, RangeResponse] as const;
  await etcd.ask(asApp("Put", puts), putOf("app/1", "1"));
  await assert.rejects(etcd.ask(asApp("Put", puts), putOf("secret", "2")), denied);
  await assert.rejects(etcd.ask(asApp("Range", ranges), rangeOf("secret")), denied);
  await assert.rejects(etcd.ask(asApp("Range", ranges), rangeOf("a", all)), denied);
  const streamed = asApp("RangeStream", [RangeRequest, RangeStreamResponse]);
  assert.equal((await streamed.send(rangeOf("a", all)).end().ended).status, 7);
  const inside: TxnRequest = { compare: [changedAt("secret", 0n)], success: [], failure: [] };
  const nested: TxnRequest = {
    compare: [],
    success: [{ request: { $case: "requestTxn", value: inside } }],
    failure: [],
  };
  for (const request of [inside, nested]) {
    await assert.rejects(etcd.ask(asApp("Txn", [TxnRequest, TxnResponse]), request), denied);
  }
  const watch = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse], onlyApp);
  const rejected = await watch.send(watchOf("secret", "")).next();
  assert.deepEqual([rejected?.canceled, rejected?.watchId], [true, -1n]);
  watch.end();
  const anonymous = etcd.call(`${KV}/Range`, ranges, null);
  await assert.rejects(
    etcd.ask(anonymous, rangeOf("a")),
    /^Error: 3: etcdserver: user name is empty/,
  );
});

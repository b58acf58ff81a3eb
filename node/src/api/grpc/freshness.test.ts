/** A node that has lost touch with its cluster ends its streams. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  RangeRequest,
  RangeResponse,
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
} from "@kvcluster/protocol/etcd-locks";
import { type Ended, makeEtcd, makeServer, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, rangeOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { makeApi, problemOf, until } from "../../../testing/api/http/api.ts";

const flags = ["--raft.electionTimeoutMs=200", "--raft.heartbeatIntervalMs=20", "--raft.tickMs=10"];
/** Staleness at which streams end: `replica.healthCheckMs` plus five election timeouts. */
const AGE_MS_MAX = 1500;

async function openStreams(etcd: TestEtcd, call: TestEtcd["call"]): Promise<Promise<Ended>[]> {
  const name = bytes("job");
  const campaign = call("v3electionpb.Election/Campaign", [CampaignRequest, CampaignResponse]);
  await etcd.ask(campaign, { name, lease: 0n, value: name });
  const streams = [
    call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]).send(watchOf("k", "")),
    call("etcdserverpb.Lease/LeaseKeepAlive", [LeaseKeepAliveRequest, LeaseKeepAliveResponse]).send(
      { ID: 7n },
    ),
    call("v3electionpb.Election/Observe", [LeaderRequest, LeaderResponse]).send({ name }).end(),
  ];
  for (const stream of streams) await stream.next();
  const lock = call("v3lockpb.Lock/Lock", [LockRequest, LockResponse])
    .send({ name, lease: 0n })
    .end();
  await until(() => etcd.service.watches.count === 3);
  return [...streams, lock].map(async (stream) => {
    const { ended } = stream;
    await stream.next();
    return await ended;
  });
}

for (const [needsLeader, text] of [
  [true, /^etcdserver: no leader$/],
  // The error must not say "no leader", or etcd's Go client wouldn't resume its watch.
  [false, /^kvcluster: STALENESS_EXCEEDED/],
] as const) {
  test(`all gRPC streams end on a node that has been without a leader for too long (client requires a leader: ${needsLeader})`, async () => {
    await using etcd = await makeEtcd(...flags);
    const client = etcd.connect({ needsLeader });
    const ends = await openStreams(etcd, client.call);
    Object.assign(etcd.node.memory, { hasLeader: false, staleness: AGE_MS_MAX });
    assert.equal(etcd.service.freshness.problem(), null, "an ordinary election ends none");
    etcd.node.memory.staleness = AGE_MS_MAX + 1;
    const late = client.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
    ends.push(
      late
        .send(watchOf("k", "", { startRevision: 1n }))
        .next()
        .then(() => late.ended),
    );
    for (const ended of await Promise.all(ends)) {
      assert.equal(ended.status, 14);
      assert.match(ended.text, text);
    }
    await until(() => etcd.node.memory.store.summary.keys === 1);
    client.disconnect();
  });
}

test('a node without a leader rejects even a serializable read if the client sent etcd\'s "hasleader" metadata', async () => {
  await using etcd = await makeEtcd();
  etcd.node.memory.hasLeader = false;
  const get = (call: TestEtcd["call"]) =>
    etcd.ask(
      call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]),
      rangeOf("k", { serializable: true }),
    );
  await assert.rejects(get(etcd.call), /14: etcdserver: no leader/);
  const lenient = etcd.connect({ needsLeader: false });
  await get(lenient.call);
  lenient.disconnect();
});

test("a node that starts without reaching a leader eventually accepts gRPC connections, for serializable reads", async (t) => {
  await using api = await makeApi(...flags);
  const problem = t.mock.method(api.setup.service.freshness, "problem");
  Object.assign(api.node.memory, { ready: false, hasLeader: false, staleness: AGE_MS_MAX + 1 });
  const server = makeServer(api);
  t.after(() => server.close());
  const address = await server.listen("127.0.0.1", 0);
  await until(() => problem.mock.callCount() > 0);
  const session = connect(`http://${address}`);
  await once(session, "remoteSettings");
  session.destroy();
});

test("a restarted node serves no stale read until it has recovered its previous state", async () => {
  await using api = await makeApi();
  const { memory } = api.node;
  Object.assign(memory, { isRecovering: true, staleness: null });
  memory.reject("DEADLINE_EXCEEDED");
  for (const url of ["/v1/kv/k?consistency=stale", "/v1/kv?prefix=&consistency=stale"]) {
    assert.equal(problemOf(await api.send({ url })).code, "STALENESS_EXCEEDED");
  }
  memory.isRecovering = false;
  const { statusCode, headers } = await api.send({ url: "/v1/kv/k?consistency=stale" });
  assert.deepEqual([statusCode, headers["x-kv-staleness"]], [404, "unknown"]);
});

test("a node that is applying a long entry may be stale for 30 s, as long as it has a leader", async (t) => {
  await using api = await makeApi(...flags);
  const { memory } = api.node;
  const status = memory.status();
  const isStale = (staleness: number, raft: object, logStalledMs = 0): boolean => {
    memory.staleness = staleness;
    t.mock.method(memory, "status", () => ({
      ...status,
      logStalledMs,
      raft: { ...status.raft, ...raft },
    }));
    return api.setup.service.freshness.problem() !== null;
  };
  const commitIndex = status.state.appliedIndex + 1;
  assert.equal(isStale(30_000, { commitIndex }), false);
  assert.equal(isStale(AGE_MS_MAX + 1, { commitIndex }, AGE_MS_MAX + 1), true, "its log hangs");
  assert.equal(isStale(30_001, { commitIndex }), true);
  assert.equal(isStale(AGE_MS_MAX + 1, { commitIndex, leader: null }), true);
  assert.equal(isStale(AGE_MS_MAX + 1, { commitIndex: commitIndex - 1 }), true);
});

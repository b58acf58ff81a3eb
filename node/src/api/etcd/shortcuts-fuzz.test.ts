/** The cheaper paths for common requests give clients the same responses as the general paths. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  type RequestOp,
  TxnRequest,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { makeEtcd, put, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import {
  changedAt,
  deleteOf,
  putOf,
  rangeOf,
  watchOf,
} from "../../../testing/api/grpc/requests.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";

const ROUNDS = isLong ? 5000 : 150;
const draw = drawFrom(seededRandom(1));

function drawKey(): string {
  return `k${draw(4)}`;
}

/** Returns a put with no lease, with one of the two granted leases, or with a missing one. */
function drawPut(key: string): RequestOp {
  const value = `${draw(1000)}`.repeat([draw(20_000), 600][draw(12)] ?? draw(3));
  const lease = BigInt(draw(2) * draw(4));
  const rare = { prevKv: draw(20) === 0, ignoreLease: lease === 0n && draw(20) === 0 };
  return { request: { $case: "requestPut", value: putOf(key, value, { lease, ...rare }) } };
}

function deletion(key: string): RequestOp {
  return { request: { $case: "requestDeleteRange", value: deleteOf(key) } };
}

async function openWithLeases(): Promise<TestEtcd> {
  const etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  for (const ID of [1n, 2n]) {
    const grant = etcd.call("etcdserverpb.Lease/LeaseGrant", [
      LeaseGrantRequest,
      LeaseGrantResponse,
    ]);
    await etcd.ask(grant, { ID, TTL: 3600n });
  }
  return etcd;
}

/** Returns a transaction's response, or its error as text. */
function run(etcd: TestEtcd, request: TxnRequest): Promise<TxnResponse | string> {
  return etcd
    .ask(etcd.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]), request)
    .catch(String);
}

test("Kubernetes' transaction has the same outcome as a conditional put and as a general transaction", async (context) => {
  await using short = await openWithLeases();
  await using general = await openWithLeases();
  const proposals = [short, general].map(({ node }) => context.mock.method(node.memory, "propose"));
  const revisions = new Map<string, bigint>();
  for (let round = 0; round < ROUNDS; round += 1) {
    const key = drawKey();
    const revision = [0n, BigInt(draw(round + 3) - 1)][draw(6)] ?? revisions.get(key) ?? 0n;
    const options = { keysOnly: draw(4) === 0, countOnly: draw(8) === 0, limit: BigInt(draw(2)) };
    const value = rangeOf(draw(10) === 0 ? drawKey() : key, options);
    const failure: RequestOp[] =
      draw(3) === 0 ? [] : [{ request: { $case: "requestRange", value } }];
    const success = [draw(10) === 0 ? deletion(key) : drawPut(key)];
    const compare = changedAt(draw(10) === 0 ? drawKey() : key, revision);
    const response = await run(short, { compare: [compare], success, failure });
    // A second, equal comparison changes nothing, but forces the general path.
    const expected = await run(general, { compare: [compare, compare], success, failure });
    assert.deepEqual(response, expected, `round ${round}`);
    if (typeof response !== "string" && response.succeeded) {
      revisions.set(key, response.header?.revision ?? 0n);
    }
  }
  const puts = proposals.map(({ mock }) =>
    mock.calls.filter((call) => call.arguments[0].type === "put"),
  );
  assert.ok((puts[0]?.length ?? 0) > ROUNDS / 4 && puts[1]?.length === 0);
  const [one, other] = [short, general].map(({ node }) => node.memory.store.summary);
  assert.deepEqual([one?.revision, one?.keys], [other?.revision, other?.keys]);
});

test("watches get the same events whether they're notified while a write is applied or read the history", async (context) => {
  await using notified = await openWithLeases();
  await using reading = await openWithLeases();
  reading.node.memory.usesOverlay = false;
  const reads = context.mock.method(notified.node.memory.reader, "events");
  const requests = [
    watchOf("k", "z", { prevKv: true }),
    watchOf("k1", "z", { filters: [1] }),
    watchOf("k2", "z", { prevKv: true, startRevision: 40n }),
  ];
  const watches = [notified, reading].map((etcd) =>
    requests.map(async (request) => {
      const call = etcd
        .call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse])
        .send(request);
      await call.next();
      return call;
    }),
  );
  const streams = await Promise.all(watches.map((calls) => Promise.all(calls)));
  const received = streams.flat().map(async (call) => {
    const events = [];
    while (`${Buffer.from(events.at(-1)?.kv?.key ?? "")}` !== "last") {
      const response = await call.next();
      assert.ok(
        (response?.header?.revision ?? 0n) >= (response?.events.at(-1)?.kv?.modRevision ?? 0n),
      );
      events.push(...(response?.events ?? assert.fail("the watch has ended")));
    }
    call.cancel();
    return events;
  });
  for (let round = 0; round < ROUNDS; round += 1) {
    const keys = new Set([drawKey(), drawKey(), drawKey()].slice(draw(3)));
    const success = [...keys].map((key) => (draw(4) === 0 ? deletion(key) : drawPut(key)));
    for (const etcd of [notified, reading]) await run(etcd, { compare: [], success, failure: [] });
  }
  for (const etcd of [notified, reading]) await put(etcd, "last", "");
  const events = await Promise.all(received);
  assert.deepEqual(events.slice(0, requests.length), events.slice(requests.length));
  assert.ok(reads.mock.callCount() < 2 * ROUNDS, `${reads.mock.callCount()} reads of the history`);
});

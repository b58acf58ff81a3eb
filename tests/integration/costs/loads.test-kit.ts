/** The loads of `make bench` (bench/go-client), with fixed numbers of requests. */
import assert from "node:assert/strict";
import * as etcd from "@kvcluster/protocol/etcd";
import {
  bytes,
  changedAt,
  deleteOf,
  putOf,
  rangeOf,
  watchOf,
} from "../../../node/testing/api/grpc/requests.ts";
import { Client, type Member } from "./clients.test-kit.ts";

const PUT = ["KV/Put", etcd.PutRequest, etcd.PutResponse] as const;
const RANGE = ["KV/Range", etcd.RangeRequest, etcd.RangeResponse] as const;
const STREAM = ["KV/RangeStream", etcd.RangeRequest, etcd.RangeStreamResponse] as const;
const DELETE = ["KV/DeleteRange", etcd.DeleteRangeRequest, etcd.DeleteRangeResponse] as const;
const TXN = ["KV/Txn", etcd.TxnRequest, etcd.TxnResponse] as const;
const GRANT = ["Lease/LeaseGrant", etcd.LeaseGrantRequest, etcd.LeaseGrantResponse] as const;
const WATCH = ["Watch/Watch", etcd.WatchRequest, etcd.WatchResponse] as const;

const SMALL = "v".repeat(256);
const OBJECT = "v".repeat(2048);
const LISTED_KEYS = 2048;

/** Runs the nth operation of a load. */
type Operation = (n: number) => Promise<unknown>;

export interface Load {
  /** A round of `inFlight` concurrent operations runs this often, after one round of warm-up. */
  readonly rounds: number;
  readonly inFlight?: number;
  prepare(cleanup: DisposableStack): Operation | Promise<Operation>;
}

/** The clients of the three members. The first member leads. */
let clients: readonly Client[] = [];
let advance: (ms: number) => Promise<void>;

/** Spreads operations over the members, as etcd's client does. */
function via(n: number): Client {
  return clients[n % clients.length] ?? assert.fail("no cluster");
}

/** Bootstraps the first member, and adds the others. */
export async function form(
  members: readonly Member[],
  token: string,
  wait: typeof advance,
): Promise<void> {
  clients = members.map((member) => new Client(member, token));
  advance = wait;
  await via(0).http("POST", "/v1/cluster/bootstrap");
  await advance(2000);
  for (const client of clients.slice(1)) {
    const status = JSON.parse(`${await client.http("GET", "/v1/status")}`);
    const { incarnation, featureVersionSupported } = status;
    const { name, peerAddress, clientAddress } = client.member;
    const member = { incarnation, featureVersionSupported, name, peerAddress, clientAddress };
    const added = await via(0).http("POST", "/v1/cluster/members", member);
    const { clusterId, nodeId, members } = JSON.parse(`${added}`);
    await client.http("POST", "/v1/cluster/join", { clusterId, nodeId, members });
    await advance(2000);
    assert.match(`${await client.http("GET", "/readyz")}`, /"role":"follower"/);
  }
}

function keyOf(prefix: string, n: number): string {
  return `${prefix}/${String(n).padStart(6, "0")}`;
}

function put(value: etcd.PutRequest): etcd.RequestOp {
  return { request: { $case: "requestPut", value } };
}

function get(value: etcd.RangeRequest): etcd.RequestOp {
  return { request: { $case: "requestRange", value } };
}

function batch(prefix: string, value: string, n: number): Promise<unknown> {
  const keys = Array.from({ length: 128 }, (_, at) => keyOf(prefix, 128 * n + at));
  const success = keys.map((key) => put(putOf(key, value)));
  return via(n).call(TXN, { compare: [], success, failure: [] });
}

/** Writes a key if it's unchanged, as Kubernetes does. */
function updates(prefix: string, keys: number): Operation {
  const revisions = new Map<string, bigint>();
  return async (n) => {
    const key = keyOf(prefix, n % keys);
    const { header, succeeded } = await via(n).call(TXN, {
      compare: [changedAt(key, revisions.get(key) ?? 0n)],
      success: [put(putOf(key, OBJECT))],
      failure: [get(rangeOf(key))],
    });
    assert.ok(succeeded);
    revisions.set(key, header?.revision ?? 0n);
  };
}

async function watch(client: Client, requests: readonly etcd.WatchRequest[]) {
  const stream = client.open(WATCH);
  for (const request of requests) stream.send(request);
  for (const _ of requests) assert.ok((await stream.next()).created);
  return { ...stream, [Symbol.dispose]: stream.close };
}

/** Updates keys that have a watch with previous values on each member. */
function watched(prefix: string, keys: number): Load["prepare"] {
  return async (cleanup) => {
    const request = watchOf(`${prefix}/`, `${prefix}0`, { prevKv: true });
    const streams = await Promise.all(clients.map((one) => watch(one, [request])));
    for (const stream of streams) cleanup.use(stream);
    const update = updates(prefix, keys);
    return (n) => Promise.all([update(n), ...streams.map((stream) => stream.next())]);
  };
}

async function fanOut(cleanup: DisposableStack): Promise<Operation> {
  const requests = Array.from({ length: 1000 }, () => watchOf("fan", ""));
  const stream = cleanup.use(await watch(via(1), requests));
  return async (n) => {
    await via(n).call(PUT, putOf("fan", SMALL));
    for (const _ of requests) assert.equal((await stream.next()).events.length, 1);
  };
}

async function idleWatches(cleanup: DisposableStack): Promise<Operation> {
  for (let n = 0; n < 100; n += 1) {
    cleanup.use(await watch(via(n), [watchOf(keyOf("idle", n), "", { progressNotify: true })]));
    await advance(50);
  }
  return () => advance(10_000);
}

/** Passes a lock on among ten clients, with the requests of etcd's `concurrency.Mutex`. */
async function lock(cleanup: DisposableStack): Promise<Operation> {
  const stream = cleanup.use(await watch(via(1), []));
  const { ASCEND, DESCEND } = etcd.RangeRequest_SortOrder;
  const sortTarget = etcd.RangeRequest_SortTarget.CREATE;
  const queue = rangeOf("lock/", { rangeEnd: bytes("lock0"), sortTarget, limit: 1n });
  const ownKey = (n: number): string => keyOf("lock", n % 10);
  const created: bigint[] = [];
  const findPrevious = (n: number, client: Client) => {
    const maxCreateRevision = (created[n] ?? 0n) - 1n;
    return client.call(RANGE, { ...queue, sortOrder: DESCEND, maxCreateRevision });
  };
  const enqueue = async (n: number): Promise<void> => {
    const [key, owner] = [ownKey(n), get({ ...queue, sortOrder: ASCEND })];
    const targetUnion = { $case: "createRevision", value: 0n } as const;
    const { header } = await via(n).call(TXN, {
      compare: [{ ...changedAt(key, 0n), target: etcd.Compare_CompareTarget.CREATE, targetUnion }],
      success: [put(putOf(key, "", { lease: BigInt(1 + (n % 10)) })), owner],
      failure: [get(rangeOf(key)), owner],
    });
    created[n] = header?.revision ?? 0n;
    if (n === 0) return;
    const startRevision = (await findPrevious(n, via(n + 1))).header?.revision ?? 0n;
    stream.send(watchOf(ownKey(n - 1), "", { startRevision }));
    assert.ok((await stream.next()).created);
  };
  for (let n = 0; n < 10; n += 1) {
    await via(n).call(GRANT, { ID: BigInt(1 + n), TTL: 3600n });
    await enqueue(n);
  }
  return async (n) => {
    await via(n).call(DELETE, deleteOf(ownKey(n)));
    const { watchId } = await stream.next();
    stream.send({ requestUnion: { $case: "cancelRequest", value: { watchId } } });
    assert.ok((await stream.next()).canceled);
    assert.equal((await findPrevious(n + 1, via(n + 1))).kvs.length, 0);
    await via(n + 2).call(RANGE, rangeOf(ownKey(n + 1)));
    await enqueue(n + 10);
  };
}

const listed = rangeOf("list/", { rangeEnd: bytes("list0") });

async function list(): Promise<Operation> {
  for (let n = 0; n < LISTED_KEYS / 128; n += 1) await batch("list", OBJECT, n);
  return async (n) => {
    await via(n).call(PUT, putOf(keyOf("list", n), OBJECT));
    for (let read = 0, revision = 0n; read < LISTED_KEYS; ) {
      const key = bytes(keyOf("list", read));
      const page = await via(read).call(RANGE, { ...listed, key, limit: 500n, revision });
      revision ||= page.header?.revision ?? 0n;
      read += page.kvs.length;
    }
  };
}

async function streamList(n: number): Promise<void> {
  await via(n).call(PUT, putOf(keyOf("list", n), OBJECT));
  const stream = via(n).open(STREAM);
  stream.send(listed, true);
  for (let read = 0; read < LISTED_KEYS; )
    read += (await stream.next()).rangeResponse?.kvs.length ?? 0;
}

async function deletePrefix(): Promise<Operation> {
  for (let n = 0; n < 32; n += 1) await batch("big/1", "v", n);
  return (n) => via(0).call(DELETE, deleteOf(`big/${n}/`, `big/${n}0`));
}

function puts(prefix: string, value: string): Operation {
  return (n) => via(n).call(PUT, putOf(keyOf(prefix, n % 256), value));
}

function overHttp(method: string, value: string): Operation {
  return async (n) =>
    assert.notEqual(await via(n).http(method, `/v1/kv/${keyOf("small", n % 256)}`, value), null);
}

const single = { rounds: 60 };
const many = { rounds: 2, inFlight: 256 };

/** Later loads read the keys of earlier ones. */
export const loads: Readonly<Record<string, Load>> = {
  "idle 10 s": { rounds: 1, prepare: () => () => advance(10_000) },
  "idle 10 s, 100 watches": { rounds: 1, prepare: idleWatches },
  "update, with watches": { ...single, prepare: watched("steady", 4) },
  "create, with watches": { ...single, prepare: watched("create", Number.POSITIVE_INFINITY) },
  "single put": { ...single, prepare: () => puts("small", SMALL) },
  "put to 1,000 watchers": { rounds: 6, prepare: fanOut },
  "lock pass": { rounds: 30, prepare: lock },
  put: { ...many, prepare: () => puts("small", SMALL) },
  get: { ...many, prepare: () => (n) => via(n).call(RANGE, rangeOf(keyOf("small", n % 256))) },
  "HTTP put": { ...many, prepare: () => overHttp("PUT", SMALL) },
  "HTTP get": { ...many, prepare: () => overHttp("GET", "") },
  update: { ...many, prepare: () => updates("object", 256) },
  "put of 4 KiB": { rounds: 3, inFlight: 64, prepare: () => puts("large", OBJECT.repeat(2)) },
  "128 puts": { rounds: 1, inFlight: 16, prepare: () => (n) => batch("batch", SMALL, n % 16) },
  "list of 2,048": { rounds: 3, prepare: list },
  "RangeStream of 2,048": { rounds: 3, prepare: () => streamList },
  "delete of 4,096": { rounds: 1, prepare: deletePrefix },
};

/** Sends the same requests to etcd's JSON gateway and to ours, and compares the responses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mintToken, readSecret } from "@kvcluster/client";
import { base64, GatewayClient } from "../../../node/testing/api/grpc/gateway.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { type Etcd, startEtcd } from "./etcd-server.test-kit.ts";

interface Store {
  readonly address: string;
  /** Tokens with all permissions, and with none on the keys of this test. */
  readonly root: string;
  readonly guest: string;
}

interface Options {
  readonly headers?: (store: Store) => Record<string, string>;
  /** The number of chunks to read from a streaming response. */
  readonly chunks?: number;
  /** Fields of which only the type is compared. */
  readonly varying?: readonly string[];
}

type Case = readonly [target: string, body?: string | object, options?: Options];

const [a, b, z, name] = ["a", "b", "z", "name"].map(base64);
const all = { key: a, range_end: z };
const LEASE = "7587869753155609095";
const leader = { name, key: base64("name/7"), rev: 8, lease: 7 };
const ownText = { varying: ["message"] };
const anonymous = { headers: () => ({}) };
const ifAbsent = { compare: [{ key: b, target: "CREATE", create_revision: 0 }] };

const cases: readonly Case[] = [
  ["GET /version", "{}", { ...anonymous, varying: ["etcdserver"] }],
  ...["health", "health?serializable=true&exclude=NOSPACE", "livez", "readyz", "v2/keys"].map(
    (path): Case => [`GET /${path}`, "", anonymous],
  ),
  ["POST /version"],
  ["POST /v3alpha/kv/range"],
  ["GET /v3/kv/range"],
  ["kv/unknown"],
  ["kv/range"],
  ["kv/put", { key: a, value: "-_8", unknown: [1.5, {}], lease: null }],
  ["kv/put", { key: "YQ", value: "+/8=", prevKv: true }],
  ["POST /v3beta/kv/range", { key: z }],
  ["lease/grant", `{"TTL":3e2,"ID":${LEASE}}`],
  ["lease/leases"],
  ["kv/lease/leases"],
  ["lease/grant", '{"TTL":300.0,"ID":"7"}'],
  ["lease/grant", { TTL: 300, ID: 7 }],
  ["lease/grant", { ttl: 30, ID: 9 }],
  ["kv/txn", { ...ifAbsent, success: [{ requestPut: { key: b, lease: LEASE } }] }],
  ["kv/txn", { ...ifAbsent, failure: [{ request_range: all }] }],
  ["kv/range", { key: a, rangeEnd: z, sort_order: "DESCEND", sortTarget: 3, limit: "1" }],
  ["kv/range", { ...all, count_only: true }],
  ["kv/range", { ...all, revision: 99 }],
  ["kv/lease/timetolive", `{"ID":${LEASE},"keys":true}`, { varying: ["TTL"] }],
  ["lease/keepalive", `{"ID":${LEASE}} {"ID":1}\n`, { chunks: 3 }],
  ["kv/lease/revoke", `{"ID":${LEASE}}`],
  ["lease/revoke", { ID: LEASE }],
  ["lease/timetolive", { ID: LEASE }],
  ["watch", { create_request: { ...all, start_revision: 2, prev_kv: true } }, { chunks: 2 }],
  ["watch", { createRequest: { ...all, startRevision: 2, filters: ["NOPUT"] } }, { chunks: 2 }],
  ["watch", '{"create_request":{"watch_id":4}}{"cancel_request":{"watch_id":4}}', { chunks: 2 }],
  ["lock/lock", { name, lease: 7 }],
  ["lock/unlock", { key: leader.key }],
  ["election/leader", { name }],
  ["election/campaign", { name, lease: 7, value: a }],
  ["election/proclaim", { leader, value: b }],
  ["election/leader", { name }],
  ["election/observe", { name }, { chunks: 1 }],
  ["election/resign", { leader }],
  ["kv/put", { key: b, value: base64("large".repeat(20_000)) }],
  ["kv/deleterange", { ...all, prev_kv: true }],
  ["kv/compaction", { revision: 4 }],
  ["kv/range", { key: a, revision: 2 }],
  ["watch", { create_request: { key: a, start_revision: 2 } }, { chunks: 2, varying: ["header"] }],
  ["auth/status", "", { varying: ["authRevision"] }],
  ["maintenance/alarm"],
  ["maintenance/hashkv", "", { varying: ["hash"] }],
  ["cluster/member/list", "", { varying: ["header", "ID", "name", "peerURLs", "clientURLs"] }],
  ...[
    ...["{", "[]", "key=a", '{"key":}', `{"key":"${a}",}`],
    ...["Y", "YQ=", "Y Q==", "YQ==\n", "YQ==YQ==", 1234].map((key) => ({ key })),
    ...[1.5, "", "0x1", " 1", true, [1], "9223372036854775808"].map((limit) => ({ ...all, limit })),
    { ...all, rangeEnd: z },
    { ...all, serializable: "true" },
  ].map((body): Case => ["kv/range", body, ownText]),
  ...[{}, [null], [[]], [{ key: a, version: 1, lease: 1 }]].map(
    (compare): Case => ["kv/txn", { compare }, ownText],
  ),
  ...[
    () => ({}),
    () => ({ authorization: "wrong" }),
    ({ guest }: Store) => ({ authorization: guest }),
    ({ root }: Store) => ({ authorization: `Bearer ${root}`, "content-type": "text/html" }),
    ({ root }: Store) => ({ "grpc-metadata-token": root }),
  ].flatMap((headers): Case[] => [
    ["kv/range", all, { headers }],
    ["watch", { create_request: all }, { headers, chunks: 1, varying: ["header"] }],
  ]),
  ["lease/keepalive", { ID: 7 }, { headers: () => ({ authorization: "wrong" }) }],
];

/** Error fields that KVCluster adds for older clients, and that etcd doesn't send. */
const olderFields = ["error", "grpc_code", "http_code", "http_status"];

function normalize(text: string, varying: readonly string[]): unknown {
  if (!text.startsWith("{")) return text;
  return JSON.parse(text, (field, value) => {
    if (olderFields.includes(field) && typeof value !== "object") return undefined;
    // etcd's headers inside a transaction have only the revision.
    if (field.startsWith("response_")) return { ...value, header: value.header.revision };
    const varies = ["cluster_id", "member_id", "raft_term", ...varying].includes(field);
    return varies ? typeof value : value;
  });
}

async function observe(store: Store, [target, body, options = {}]: Case): Promise<object> {
  const { headers = () => ({ authorization: store.root }), chunks, varying = [] } = options;
  using client = new GatewayClient(store.address, headers(store)).send(target, body);
  const head = await (chunks === undefined ? client.response() : client.head());
  const texts = "text" in head ? [String(head.text)] : [];
  while (texts.length < (chunks ?? 0)) texts.push(await client.chunk());
  const messages = texts.map((text) => normalize(text, varying));
  return { status: head.status, type: head.headers["content-type"], messages };
}

async function prepareEtcd({ url: address, ctl }: Etcd): Promise<Store> {
  for (const user of ["root", "guest"]) await ctl("user", "add", `${user}:password`);
  await ctl("auth", "enable");
  using client = new GatewayClient(address);
  const login = async (name: string): Promise<string> =>
    (await client.call("auth/authenticate", { name, password: "password" })).token;
  return { address, root: await login("root"), guest: await login("guest") };
}

async function prepareOurs(cluster: TestCluster): Promise<Store> {
  const secret = await readSecret(cluster.secrets.tokenSecret);
  const common = { secret, subject: "tests", ttlSeconds: 3_600 };
  return {
    address: cluster.node("node-1").etcdAddress,
    root: mintToken({ ...common, grants: [{ prefix: "", verbs: ["read", "write", "admin"] }] }),
    guest: mintToken({ ...common, grants: [{ prefix: "~", verbs: ["read"] }] }),
  };
}

test(
  "the JSON gateway responds like etcd's",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const [etcd, ours] = [await prepareEtcd(await startEtcd(t)), await prepareOurs(cluster)];
      for (const one of cases) {
        await t.test(JSON.stringify(one.slice(0, 2)).slice(0, 100), async () => {
          assert.deepEqual(await observe(ours, one), await observe(etcd, one));
        });
      }
    },
    { nodes: 1, servesEtcd: true },
  ),
);

/** Every operation of the HTTP API and of etcd's API, with the shards that it needs. */
import assert from "node:assert/strict";
import { base64 } from "../../../node/testing/api/grpc/gateway.ts";
import type { TestNode } from "../harness/node.test-kit.ts";

type Json = ReturnType<typeof JSON.parse>;

/** A client of both APIs of one node. It never retries, and its errors have a `code`. */
export class Requester {
  readonly node: TestNode;
  readonly #token: string;

  constructor(node: TestNode, token: string) {
    this.node = node;
    this.#token = token;
  }

  /** Sends a request such as `GET /v1/kv/a`. A stream is read up to its first piece. */
  async http(target: string, body?: string | object): Promise<Json> {
    const [method = "", path = ""] = target.split(" ");
    const type = typeof body === "object" ? "application/json" : "application/octet-stream";
    const response = await fetch(`${this.node.clientAddress}${path}`, {
      method,
      headers: { authorization: `Bearer ${this.#token}`, ...(body && { "content-type": type }) },
      body: typeof body === "object" ? JSON.stringify(body) : (body ?? null),
    });
    const isJson = method !== "HEAD" && response.headers.get("content-type")?.includes("json");
    const isStream = response.ok && path.startsWith("/v1/watch");
    const text = await (isStream ? firstLine(response) : response.text());
    if (response.ok) return isJson ? JSON.parse(text) : text;
    const code = isJson ? JSON.parse(text).code : response.status === 503 && "SHARD_UNAVAILABLE";
    throw Object.assign(new Error(`${response.status} ${text}`), { code });
  }

  /** Calls a method through etcd's JSON gateway, and returns its first response. */
  async etcd(route: string, body: object = {}): Promise<Json> {
    const response = await fetch(`http://${this.node.etcdAddress}/v3/${route}`, {
      method: "POST",
      headers: { authorization: this.#token },
      body: JSON.stringify(body),
    });
    const parsed = JSON.parse(await firstLine(response));
    if (response.ok && parsed.error === undefined) return parsed.result ?? parsed;
    const { code, grpc_code, message } = typeof parsed.error === "object" ? parsed.error : parsed;
    const isUnavailable = (code ?? grpc_code) === 14 && message.includes("SHARD_UNAVAILABLE");
    throw Object.assign(new Error(message), { code: isUnavailable ? "SHARD_UNAVAILABLE" : code });
  }
}

async function firstLine({ body }: Response): Promise<string> {
  let text = "";
  for await (const piece of body ?? []) {
    text += Buffer.from(piece).toString();
    if (text.includes("\n")) break;
  }
  return text.split("\n")[0] ?? "";
}

/** Where to make a site: two directories on different shards, the first of which is on `shard`. */
export interface Place {
  readonly client: Requester;
  readonly shard: number;
  readonly own: string;
  readonly other: string;
  readonly login: { readonly name: string; readonly password: string };
}

/** The keys, leases and locks that one run of all operations works on. */
export interface Site extends Place {
  readonly revision: number;
  /** Leases with a key in `own`. The last two get revoked. */
  readonly leases: readonly string[];
  readonly lockKey: string;
  readonly leader: object;
}

export async function makeSite(place: Place): Promise<Site> {
  const { client, own, other } = place;
  const leases: string[] = [];
  for (const at of [0, 1, 2]) {
    const { ID } = await client.etcd("lease/grant", { TTL: 3600 });
    await client.etcd("kv/put", { key: base64(`${own}leased/${at}`), lease: ID });
    leases.push(ID);
  }
  const [lease] = leases;
  const lock = await client.etcd("lock/lock", { name: base64(`${own}held`), lease });
  const { leader } = await client.etcd("election/campaign", { name: base64(`${own}led`), lease });
  const keys = ["k", "old/1", "old/2", "tree/1", "trees/1", "both/1", "both/2"];
  const operations = [own, other].flatMap((directory) => keys.map((key) => put(directory + key)));
  const { revision } = await client.http("POST /v1/batch", { operations });
  return { ...place, revision, leases, lockKey: lock.key, leader };
}

const put = (key: string) => ({ type: "put", key, value: base64("v") });
const etcdPut = (key: string) => ({ request_put: { key: base64(key) } });
const tree = (prefix: string) => ({
  key: base64(prefix),
  range_end: base64(`${prefix.slice(0, -1)}0`),
});
const exists = (key: string) => ({ key, target: "exists", operator: "=", operand: true });

export type Operations = Readonly<Record<string, (site: Site) => Promise<unknown>>>;

/** These need shard 0 and the shard of `own`. */
export const onOneShard: Operations = {
  get: ({ client, own }) => client.http(`GET /v1/kv/${own}k`),
  head: ({ client, own }) => client.http(`HEAD /v1/kv/${own}k`),
  "get at a revision": ({ client, own, revision }) =>
    client.http(`GET /v1/kv/${own}k?revision=${revision}`),
  list: ({ client, own }) => client.http(`GET /v1/kv?prefix=${own}&count=true`),
  put: ({ client, own }) => client.http(`PUT /v1/kv/${own}new`, "v"),
  "put with a TTL": ({ client, own }) => client.http(`PUT /v1/kv/${own}brief?ttl=3600000`, "v"),
  delete: ({ client, own }) => client.http(`DELETE /v1/kv/${own}old/1`),
  "range delete": ({ client, own }) => client.http(`DELETE /v1/kv?prefix=${own}tree/`),
  batch: ({ client, own }) =>
    client.http("POST /v1/batch", { operations: [put(`${own}1`), put(`${own}2`)] }),
  transaction: ({ client, own }) =>
    client.http("POST /v1/txn", { compare: [exists(`${own}k`)], success: [put(`${own}3`)] }),
  Range: ({ client, own }) => client.etcd("kv/range", tree(own)),
  "Put with a lease": ({ client, own, leases: [lease] }) =>
    client.etcd("kv/put", { key: base64(`${own}4`), lease, prev_kv: true }),
  DeleteRange: ({ client, own }) =>
    client.etcd("kv/deleterange", { ...tree(`${own}trees/`), prev_kv: true }),
  Txn: ({ client, own }) =>
    client.etcd("kv/txn", {
      compare: [{ key: base64(`${own}k`), target: "VALUE", value: base64("v") }],
      success: [etcdPut(`${own}5`)],
    }),
  "get a lease with its keys": ({ client, leases }) => client.http(`GET /v1/leases/${leases[0]}`),
  "LeaseTimeToLive with keys": ({ client, leases: [ID] }) =>
    client.etcd("lease/timetolive", { ID, keys: true }),
  Lock: ({ client, own, leases: [lease] }) =>
    client.etcd("lock/lock", { name: base64(`${own}free`), lease }),
  Unlock: ({ client, lockKey }) => client.etcd("lock/unlock", { key: lockKey }),
  Campaign: ({ client, own, leases: [lease] }) =>
    client.etcd("election/campaign", { name: base64(`${own}vacant`), lease }),
  Proclaim: ({ client, leader }) => client.etcd("election/proclaim", { leader, value: "dg==" }),
  Leader: ({ client, own }) => client.etcd("election/leader", { name: base64(`${own}led`) }),
  Observe: ({ client, own }) => client.etcd("election/observe", { name: base64(`${own}led`) }),
  Resign: ({ client, leader }) => client.etcd("election/resign", { leader }),
};

/** These need shard 0 and the shards of `own` and `other`. */
export const onTwoShards: Operations = {
  "batch over shards": ({ client, own, other }) =>
    client.http("POST /v1/batch", { operations: [put(`${own}6`), put(`${other}6`)] }),
  "transaction over shards": ({ client, own, other }) =>
    client.http("POST /v1/txn", { compare: [exists(`${own}k`)], success: [put(`${other}7`)] }),
  "Txn that reads two shards": ({ client, own, other }) =>
    client.etcd("kv/txn", { success: [own, other].map((one) => ({ request_range: tree(one) })) }),
  "Txn that deletes trees on two shards": ({ client, own, other }) =>
    client.etcd("kv/txn", {
      success: [own, other].map((one) => ({ request_delete_range: tree(`${one}both/`) })),
    }),
};

/** Each shard's last membership change. Sites run together, but Raft allows only one at a time. */
const memberChanges = new Map<number, Promise<unknown>>();

/** These need only the shard of `own`. */
export const withoutOrder: Operations = {
  "stale get": ({ client, own }) => client.http(`GET /v1/kv/${own}k?consistency=stale`),
  "stale list": ({ client, own }) => client.http(`GET /v1/kv?prefix=${own}&consistency=stale`),
  "serializable Range": ({ client, own }) =>
    client.etcd("kv/range", { ...tree(own), serializable: true }),
  ...Object.fromEntries(
    [
      "status",
      "cluster",
      "cluster/members",
      "cluster/security",
      "cluster/tenants",
      "cluster/history",
    ].map((path) => [
      `${path} of a shard`,
      ({ client, shard }: Site) => client.http(`GET /v1/${path}?shard=${shard}`),
    ]),
  ),
  "change a member of a shard": async ({ client, shard }) => {
    const [{ id, clientAddress }] = (await client.http(`GET /v1/cluster?shard=${shard}`)).members;
    const change = () =>
      client.http(`PATCH /v1/cluster/members/${id}?shard=${shard}`, { clientAddress });
    const result = (memberChanges.get(shard) ?? Promise.resolve()).then(change, change);
    memberChanges.set(shard, result);
    await result;
  },
};

/** These need only shard 0, even though the leases and watches have keys in `own`. */
export const onShardZero: Operations = {
  "grant a lease": async ({ client }) => {
    const { id } = await client.http("POST /v1/leases", { ttlMs: 60_000 });
    await client.http(`DELETE /v1/leases/${id}`);
  },
  "list leases": ({ client }) => client.http("GET /v1/leases"),
  "renew a lease": ({ client, leases }) => client.http(`POST /v1/leases/${leases[0]}/renew`),
  "open a watch": ({ client, own }) => client.http(`GET /v1/watch?prefix=${own}`),
  LeaseLeases: ({ client }) => client.etcd("lease/leases"),
  LeaseKeepAlive: async ({ client, leases: [ID] }) =>
    assert.equal((await client.etcd("lease/keepalive", { ID })).TTL, "3600"),
  LeaseTimeToLive: ({ client, leases: [ID] }) => client.etcd("lease/timetolive", { ID }),
  Watch: async ({ client, own }) =>
    assert.notEqual((await client.etcd("watch", { create_request: tree(own) })).canceled, true),
};

/** These need only shard 0, too. The keys of the leases go when their shard is back. */
export const revocations: Operations = {
  "revoke a lease": ({ client, leases }) => client.http(`DELETE /v1/leases/${leases[1]}`),
  LeaseRevoke: ({ client, leases }) => client.etcd("lease/revoke", { ID: leases[2] }),
};

/** These need only the node that gets them. */
export const onAnyNode: Operations = {
  login: ({ client, login }) => client.http("POST /v1/login", login),
  Authenticate: ({ client, login }) => client.etcd("auth/authenticate", login),
  "shard map": ({ client }) => client.http("GET /v1/shards"),
  locate: async ({ client, own, shard }) =>
    assert.deepEqual(await client.http(`GET /v1/shards/locate?key=${own}`), { shard }),
  ...Object.fromEntries(
    ["v1/access", "v1/access/rules", "v1/cluster/watches", "v1/maintenance/hash"]
      .concat(["v1/revision?timeMs=1", "v1/load", "livez", "startupz", "readyz"])
      .map((path) => [path, ({ client }: Site) => client.http(`GET /${path}`)]),
  ),
  ...Object.fromEntries(
    ["status", "hash", "defragment"]
      .map((name) => `maintenance/${name}`)
      .concat(["auth/status"])
      .map((route) => [route, ({ client }: Site) => client.etcd(route)]),
  ),
  MemberList: ({ client }) => client.etcd("cluster/member/list", { linearizable: true }),
};

/** These need every shard. */
export const onAllShards: Operations = {
  "list of all keys": ({ client }) => client.http("GET /v1/kv?prefix=&limit=1"),
  "Range of all keys": ({ client }) =>
    client.etcd("kv/range", { key: "AA==", range_end: "AA==", count_only: true }),
  "Alarm, which `etcdctl endpoint health` calls": ({ client }) => client.etcd("maintenance/alarm"),
  HashKV: ({ client }) => client.etcd("maintenance/hashkv"),
  snapshot: ({ client }) => client.http("GET /v1/maintenance/snapshot"),
  "backup status": ({ client }) => client.http("GET /v1/backup"),
  demotion: async ({ client }) => {
    await client.http("POST /v1/backup/demote");
    await client.http("POST /v1/backup/promote?force=true");
  },
};

/**
 * Shows that every method of every API confines a client to its namespace. Each sample request goes
 * to a tenant with neighbors, and to a client that has a store to itself. Their responses and their
 * data must be the same, and the neighbors' data must not change. The methods come from the
 * servers' own tables, so a new method that serves namespaces fails here until it has a sample.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { bytes, putOf, rangeOf, watchOf } from "../../testing/api/grpc/requests.ts";
import { until } from "../../testing/api/http/api.ts";
import {
  type Endpoint,
  endpoints,
  type OpenCall,
  type Sample,
  startApis,
  type TestNode,
} from "../../testing/api/methods.ts";
import { ISSUER, makeDirectory } from "../../testing/auth/auth.ts";
import { leaseBlockOf } from "../service/namespace/namespace.ts";

const NAMESPACE = "tenant/";
const readWrite = [{ prefix: "", verbs: ["read", "write"] }] as const;
const everything = [{ prefix: "", verbs: ["read", "write", "admin"] }] as const;
const base64 = (text: string): string => Buffer.from(text).toString("base64");

function named(name: string): Endpoint {
  return endpoints.find((one) => one.name.endsWith(name)) ?? assert.fail(name);
}

function shortName({ name }: Endpoint): string {
  return name.startsWith("/") ? name.slice(name.lastIndexOf("/") + 1) : name;
}

/** One client of a node. */
class Client {
  readonly node: TestNode;
  readonly token: string;

  constructor(node: TestNode, token: string) {
    this.node = node;
    this.token = token;
  }

  /** All tenants have the same subject, as the tokens of `kv token` do by default. */
  static in(node: TestNode, namespace: string): Client {
    return new Client(node, node.bearer(everything, "test", namespace));
  }

  async send(request: string, payload?: string | object, headers: object = {}) {
    const [method, url = ""] = request.split(" ");
    const response = await this.node.send({
      ...{ method: method as "GET", url, ...(payload && { payload }) },
      headers: { authorization: this.token, ...headers },
    });
    const isJson = `${response.headers["content-type"]}`.includes("json");
    return { status: response.statusCode, ...(isJson ? response.json() : { body: response.body }) };
  }

  /** Returns the client's keys and leases. */
  async dump(): Promise<unknown> {
    const { items } = await this.send("GET /v1/kv?prefix=");
    return [items, (await this.send("GET /v1/leases")).leases];
  }

  /** Replaces the client's data. Lease 7 has keys, and `e/7` leads the election `e`. */
  async seed(value: string): Promise<number> {
    await this.send("DELETE /v1/kv?all=true");
    for (const id of ["8", "9"]) await this.send(`DELETE /v1/leases/${id}`);
    for (const id of ["7", "9"]) await this.send("POST /v1/leases", { id, ttlMs: 3_600_000 });
    const operations = ["a", "b/1", "b/2", "c", "e/7"].map((key) => ({
      ...{ type: "put", key, value: base64(`${value} ${key}`) },
      ...(key.includes("/") && { lease: "7" }),
    }));
    return (await this.send("POST /v1/batch", { operations })).revision;
  }

  /** Returns the response to a sample. An open-ended stream gets some changes to report. */
  async call(endpoint: Endpoint, sample: Sample): Promise<string> {
    const call = this.node.call(endpoint, this.token, sample);
    const { streams, isOpenEnded } = endpoint.rules;
    if (streams !== "nothing" && isOpenEnded && /watch|observe/i.test(endpoint.name)) {
      void call.read();
      await until(() => call.received !== "" && this.node.setup.service.watches.count > 0);
      await this.#change(call, /watch/i.test(endpoint.name));
    } else await call.end().read();
    const outcome = `${await call.head} ${call.received}`;
    call.close();
    await until(() => this.node.setup.service.watches.count === 0);
    return outcome;
  }

  /** Waits for each change to arrive, so that no two of them share a message. */
  async #change(call: OpenCall, seesDeletes: boolean): Promise<void> {
    for (const value of ["one...", "two..."]) {
      await this.send("PUT /v1/kv/e/7?lease=7", value);
      await until(() => [value, base64(value)].some((text) => call.received.includes(text)));
      if (value === "two...") return;
      const { length } = call.received;
      await this.send("DELETE /v1/kv/c");
      await until(() => !seesDeletes || call.received.length > length);
    }
  }
}

const all = { key: bytes("\0"), rangeEnd: bytes("\0") };
const range = (more: object) => ({ ...rangeOf("\0"), ...all, ...more });
const step = ($case: string, value: object) => ({ request: { $case, value } });
const hasLease = { key: bytes("b/"), rangeEnd: bytes("b0"), result: 0, target: 4 };
const isLeased = { ...hasLease, targetUnion: { $case: "lease", value: 7n } };
const nested = {
  compare: [isLeased],
  success: [
    step("requestPut", putOf("b/1", "x", { lease: 9n, prevKv: true })),
    step("requestDeleteRange", { key: bytes("c"), rangeEnd: bytes("\0"), prevKv: true }),
    step("requestRange", range({})),
  ],
  failure: [],
};
const created = { key: bytes("new"), rangeEnd: bytes(""), result: 0, target: 2 };
const messages = (...list: readonly object[]) => list.map((message) => ({ message }));
const paths = (...list: readonly string[]) => list.map((path) => ({ path }));
const bodies = (...list: readonly object[]) => list.map((one) => ({ body: JSON.stringify(one) }));
/** Only the neighbors have lease 5. */
const LEASES = [7n, 5n];
const leaseMessages = messages(...LEASES.map((ID) => ({ ID, keys: true })));
const leasePaths = (end = "") => paths(...LEASES.map((id) => `/v1/leases/${id}${end}`));
const put = { type: "put", key: "b/1", value: base64("x"), lease: "9" };

/**
 * The requests for each method. The first must succeed.
 * @param at the revision of the seed
 */
function samplesAt(at: number): Readonly<Record<string, readonly Sample[]>> {
  const leader = { name: bytes("e"), key: bytes("e/7"), rev: BigInt(at), lease: 7n };
  return {
    Range: messages(
      ...[{}, { limit: 2n }, { countOnly: true }, { sortOrder: 2, limit: 1n }].map(range),
      ...[range({ revision: BigInt(at) }), rangeOf("b/1"), rangeOf("none"), rangeOf("")],
    ),
    RangeStream: messages(range({})),
    Put: messages(
      putOf("b/1", "x", { prevKv: true }),
      ...LEASES.map((lease) => putOf("a", "x", { lease })),
    ),
    DeleteRange: messages(all, { ...all, prevKv: true }, { key: bytes("a") }),
    Txn: messages(
      { success: [step("requestTxn", nested)] },
      { compare: [created], success: [step("requestPut", putOf("new", "x", { lease: 7n }))] },
    ),
    Watch: messages(watchOf("\0", "\0", { prevKv: true })),
    LeaseGrant: messages({ ID: 8n, TTL: 60n }, { ID: 7n, TTL: 60n }),
    ...{ LeaseRevoke: leaseMessages, LeaseKeepAlive: leaseMessages },
    ...{ LeaseTimeToLive: leaseMessages, LeaseLeases: messages({}) },
    Lock: messages(...LEASES.map((lease) => ({ name: bytes("lock"), lease }))),
    Unlock: messages({ key: bytes("e/7") }),
    Campaign: messages({ name: bytes("e"), lease: 7n, value: bytes("x") }),
    ...{ Leader: messages({ name: bytes("e") }), Observe: messages({ name: bytes("e") }) },
    ...{ Proclaim: messages({ leader, value: bytes("x") }), Resign: messages({ leader }) },
    ...{ Alarm: messages({}), Defragment: messages({}), AuthStatus: messages({}) },
    ...{ MemberList: messages({}), ServerReflectionInfo: messages({}) },
    "GET /v1/kv/{key}": paths("/v1/kv/b/1", `/v1/kv/a?revision=${at}`, "/v1/kv/../a", "/v1/kv/"),
    "HEAD /v1/kv/{key}": paths("/v1/kv/b/1", "/v1/kv/none"),
    "PUT /v1/kv/{key}": paths("/v1/kv/new?lease=7", "/v1/kv/a?lease=5", "/v1/kv/"),
    "DELETE /v1/kv/{key}": paths("/v1/kv/a", "/v1/kv/none", "/v1/kv/"),
    "GET /v1/kv": paths(
      ...[
        "prefix=",
        "prefix=&limit=2&count=true",
        "prefix=&delimiter=/",
        "prefix=b/&delimiter=/",
        "start=b",
      ]
        .concat("end=%00", "prefix=%ff")
        .map((query) => `/v1/kv?${query}`),
    ),
    "DELETE /v1/kv": paths("/v1/kv?all=true", "/v1/kv?prefix=b/"),
    "POST /v1/batch": bodies({ operations: [put, { type: "delete", key: "a" }] }),
    "POST /v1/txn": bodies({
      compare: [
        { key: "b/1", target: "lease", operator: "=", operand: "7" },
        { key: "a", target: "lease", operator: "<", operand: "7" },
      ],
      success: [
        { ...put, returnPrevious: true },
        { type: "get", key: "", prefix: true },
      ],
    }),
    "GET /v1/watch": paths(
      "/v1/watch?prefix=&previous=true",
      `/v1/watch?prefix=&previous=true&revision=${at}`,
    ),
    "POST /v1/leases": bodies({ id: "8", ttlMs: 60_000 }, { id: "7", ttlMs: 60_000 }),
    "GET /v1/leases": paths("/v1/leases", "/v1/leases?from=8", `/v1/leases?from=${2n ** 63n}`),
    ...{ "GET /v1/leases/{id}": leasePaths(), "DELETE /v1/leases/{id}": leasePaths() },
    "POST /v1/leases/{id}/renew": leasePaths("/renew"),
  };
}

/** The methods that respond differently in a namespace. Each has its own test below. */
const DIFFERENT = [
  "Compact",
  "POST /v1/compact",
  "Status",
  "GET /v1/access",
  "GET /v1/revision",
  "GET /v1/load",
];

/** Removes what differs between any two responses. */
function comparable(outcome: string): string {
  const withoutProgress = outcome.replaceAll(/id: \d+\nevent: progress\n.*\n\n/g, "");
  return withoutProgress.replaceAll(/"(remainingMs|requestId|instance)":[^,}]+/g, "");
}

/** Adds a user in a namespace, so that its clients may choose lease IDs. */
function addUser(node: TestNode, name: string, namespace: string) {
  return new Client(node, node.bearer()).send(`PUT /v1/users/${name}`, { roles: [], namespace });
}

async function addUsers(node: TestNode): Promise<void> {
  for (const name of ["tenant", "tenant.", "tenant0", "victim"])
    assert.equal((await addUser(node, name, `${name}/`)).status, 200);
}

/** Surrounds the tenant with other clients' keys and leases. Returns a function that reads them. */
async function addNeighbors(node: TestNode): Promise<() => Promise<unknown>> {
  const admin = new Client(node, node.bearer());
  const neighbors = ["tenant./", "tenant0/"].map((namespace) => Client.in(node, namespace));
  for (const client of [admin, ...neighbors]) {
    await client.seed("secret");
    await client.send("POST /v1/leases", { id: "5", ttlMs: 3_600_000 });
  }
  for (const key of ["tenant", NAMESPACE, "z"]) await admin.send(`PUT /v1/kv/${key}`, "secret");
  return async () => {
    const { items } = await admin.send("GET /v1/kv?prefix=");
    const outside = items.filter(({ key }: { key: string }) => !/^tenant\/./s.test(key));
    const lease = (await admin.send("GET /v1/leases/5")).status;
    return [outside, lease, ...(await Promise.all(neighbors.map((one) => one.dump())))];
  };
}

const served = endpoints.filter(({ rules }) => rules.inNamespace !== undefined);

describe("a namespace is the whole store", () => {
  const nodes = new AsyncDisposableStack();
  let tenant: Client;
  let alone: Client;
  let readNeighbors: () => Promise<unknown>;
  let neighborsData: unknown;
  let seeded: { readonly at: number; readonly data: unknown };

  /** Seeds both stores, at the same revision. */
  async function seed(): Promise<void> {
    const [at = 0] = await Promise.all([tenant.seed("own"), alone.seed("own")]);
    seeded = { at, data: await alone.dump() };
  }

  before(async () => {
    const [shared, single] = [nodes.use(await startApis()), nodes.use(await startApis())];
    for (const node of [shared, single]) await addUsers(node);
    readNeighbors = await addNeighbors(shared);
    neighborsData = await readNeighbors();
    tenant = Client.in(shared, NAMESPACE);
    alone = new Client(single, single.bearer(readWrite));
    const { revision } = await tenant.send("PUT /v1/kv/a", "x");
    while ((await alone.send("PUT /v1/kv/a", "x")).revision < revision);
    await seed();
  });
  after(() => nodes.disposeAsync());

  for (const endpoint of served) {
    const name = shortName(endpoint);
    if (DIFFERENT.includes(name)) continue;
    test(`for ${endpoint.title}`, async () => {
      const samples = samplesAt(0)[name] ?? assert.fail(`add a sample of ${name} to this test`);
      for (const index of samples.keys()) {
        const sample = samplesAt(seeded.at)[name]?.[index] ?? assert.fail();
        const expected = comparable(await alone.call(endpoint, sample));
        const actual = comparable(await tenant.call(endpoint, sample));
        const [own, data] = [await tenant.dump(), await alone.dump()];
        if (!isDeepStrictEqual(data, seeded.data)) await seed();
        if (index === 0) assert.match(expected, /^20[01] (?!etcdserver|kvcluster)/);
        assert.deepEqual([index, actual, own], [index, expected, data]);
      }
    });
  }

  test("and no neighbor's data has changed", async () => {
    assert.deepEqual(await readNeighbors(), neighborsData);
  });
});

test("every other method rejects a client in a namespace, even one with admin", async () => {
  await using node = await startApis();
  const { token } = Client.in(node, NAMESPACE);
  for (const endpoint of endpoints) {
    if (served.includes(endpoint) || endpoint.rules.access === "public") continue;
    const call = node.open(endpoint, token).end();
    assert.match(
      `${await call.head} ${await call.read()}`,
      /^403|permission denied/,
      endpoint.title,
    );
  }
});

test("a compaction in a namespace succeeds, and removes nobody's history", async () => {
  await using node = await startApis();
  const [admin, tenant] = [new Client(node, node.bearer()), Client.in(node, NAMESPACE)];
  const first = await admin.seed("old");
  const revision = await admin.seed("new");
  const compact = (at: number) =>
    tenant.call(named("/Compact"), { message: { revision: BigInt(at) } });
  assert.doesNotMatch(await compact(revision), /etcdserver/);
  assert.equal((await tenant.send("POST /v1/compact", { revision })).status, 200);
  assert.equal((await admin.send(`GET /v1/kv/a?revision=${first}`)).body, "old a");
  assert.match(await compact(revision + 1), /future revision/);
  await admin.send("POST /v1/compact", { revision });
  assert.doesNotMatch(await compact(first), /etcdserver/);
  const reader = new Client(node, node.bearer([{ prefix: "", verbs: ["read"] }], "a", NAMESPACE));
  assert.equal((await reader.send("POST /v1/compact", { revision })).status, 403);
});

test("Status doesn't report the size of the store to a namespace", async (t) => {
  await using node = await startApis();
  const replica = node.node.replica() ?? assert.fail();
  const stats = { ...replica.storageStats(), stateBytes: 123_456 };
  t.mock.method(replica, "storageStats", () => stats);
  const status = served.find(({ path }) => path === "/v3/maintenance/status") ?? assert.fail();
  assert.match(await new Client(node, node.bearer()).call(status, { message: {} }), /123456/);
  const outcome = await Client.in(node, NAMESPACE).call(status, { message: {} });
  assert.match(outcome, /^200/);
  assert.doesNotMatch(outcome, /dbSize/);
});

test("grants, limits and errors are relative to the namespace", async () => {
  await using node = await startApis("--limits.keyBytesMax=64");
  const grants = [{ prefix: "app/", verbs: ["write", "admin"] }] as const;
  const tenant = new Client(node, node.bearer(grants, "test", NAMESPACE));
  const { namespace, grants: shown } = await tenant.send("GET /v1/access");
  assert.deepEqual([namespace, shown], [NAMESPACE, [{ prefix: "app/", verbs: ["write"] }]]);
  const detailOf = async (request: string) => (await tenant.send(request)).detail;
  assert.match(await detailOf("PUT /v1/kv/other"), /on the key "other"/);
  assert.match(await detailOf("DELETE /v1/kv?all=true"), /to the last key/);
  assert.equal((await tenant.send(`PUT /v1/kv/${"app/".padEnd(57, "k")}`)).status, 201);
  assert.match(await detailOf(`PUT /v1/kv/${"app/".padEnd(58, "k")}`), /58 bytes .* limit of 57/);
  node.setup.service.quotas.follow([{ prefix: `${NAMESPACE}app/`, keys: 1 }]);
  assert.match(await detailOf("PUT /v1/kv/app/b"), /^the prefix "app\/" has 1 of 1 keys/);
  node.setup.service.quotas.follow([{ prefix: "", keys: 1 }]);
  assert.equal(await detailOf("PUT /v1/kv/app/b"), "a quota that this namespace shares is used up");
});

test("another client's lease doesn't exist in a namespace, under any ID", async () => {
  await using node = await startApis();
  const [admin, victim] = [new Client(node, node.bearer()), Client.in(node, "victim/")];
  const attacker = Client.in(node, NAMESPACE);
  await addUsers(node);
  await victim.seed("secret");
  for (const one of [admin, victim]) await one.send("POST /v1/leases", { ttlMs: 60_000 });
  await admin.send("POST /v1/leases", { id: "7", ttlMs: 60_000 });
  const original = await admin.dump();
  const stored: string[] = (await admin.send("GET /v1/leases")).leases
    .map(Object.values)
    .map(([id]: string[]) => id);
  assert.equal(stored.length, 5);
  const block = leaseBlockOf(NAMESPACE);
  for (const id of [...stored, `${block + 7n}`]) {
    const path = `/v1/leases/${id}`;
    const requests = [`GET ${path}`, `DELETE ${path}`, `POST ${path}/renew`];
    for (const request of [...requests, `PUT /v1/kv/a?lease=${id}`]) {
      assert.equal((await attacker.send(request)).code, "LEASE_NOT_FOUND", request);
    }
    if (id === "7") continue;
    const { code } = await attacker.send("POST /v1/leases", { id, ttlMs: 60_000 });
    assert.equal(code, "INVALID_PARAMETER");
  }
  assert.deepEqual(await attacker.dump(), [[], []]);
  assert.deepEqual(await admin.dump(), original);
  const { leases } = await victim.send("GET /v1/leases");
  assert.deepEqual([leases.length, leases[0].id, leases[1].id], [3, "7", "9"]);
  await victim.send("PUT /v1/kv/short?ttl=60000", "x");
  const [{ lease }] = (await victim.send("GET /v1/kv?prefix=short")).items;
  assert.deepEqual((await victim.send(`GET /v1/leases/${lease}`)).keys, [{ key: "short" }]);
});

/** Returns two namespaces whose names hash to the same block of lease IDs. */
function findCollision(): readonly [string, string] {
  const names = new Map<bigint, string>();
  for (let at = 0; ; at += 1) {
    const block = leaseBlockOf(`n${at}/`);
    const other = names.get(block);
    if (other !== undefined) return [other, `n${at}/`];
    names.set(block, `n${at}/`);
  }
}

test("of two namespaces with the same block of lease IDs, only the first can use it", async () => {
  await using node = await startApis();
  const [first, second] = findCollision();
  const [victim, attacker] = [Client.in(node, first), Client.in(node, second)];
  const grant = async (client: Client, id?: string) =>
    (await client.send("POST /v1/leases", { id, ttlMs: 60_000 })).code ?? "OK";
  assert.equal(await grant(attacker, "7"), "INVALID_PARAMETER");
  await addUser(node, "victim", first);
  assert.equal((await addUser(node, "attacker", second)).code, "INVALID_BODY");
  assert.equal(await grant(attacker, "7"), "INVALID_PARAMETER");
  assert.equal(await grant(victim, "7"), "OK");
  assert.equal(await grant(attacker, "7"), "INVALID_PARAMETER");
  assert.equal((await attacker.send("DELETE /v1/leases/7")).code, "LEASE_NOT_FOUND");
  assert.deepEqual(await attacker.dump(), [[], []]);
  assert.equal(await grant(attacker), "OK");
});

test("watches in and outside a namespace each get their own form of a shared event", async () => {
  await using node = await startApis();
  const admin = new Client(node, node.bearer());
  const { revision } = await admin.send("PUT /v1/kv/a/b/key", "x");
  const samples = [
    [named("GET /v1/watch"), { path: `/v1/watch?prefix=&revision=${revision}` }],
    [named("/Watch"), { message: watchOf("\0", "\0", { startRevision: BigInt(revision) }) }],
  ] as const;
  const clients = [admin, Client.in(node, "a/"), Client.in(node, "a/b/")];
  for (const [endpoint, sample] of samples) {
    const calls = clients.map(({ token }) => node.call(endpoint, token, sample));
    for (const call of calls) void call.read();
    await until(() => calls.every(({ received }) => /key\W/.test(received)));
    const keys = calls.map(({ received }) => /(a\/)?(b\/)?key(?!":)/.exec(received)?.[0]);
    assert.deepEqual(keys, ["a/b/key", "b/key", "key"]);
    for (const call of calls) call.close();
  }
});

test("namespaces don't share idempotency keys, and the audit log has full keys", async () => {
  using directory = makeDirectory();
  const file = join(directory.path, "audit.log");
  {
    await using node = await startApis(`--audit.file=${file}`);
    for (const namespace of ["red/", "blue/"]) {
      const headers = { "idempotency-key": "0123456789abcdef" };
      const write = () => Client.in(node, namespace).send("PUT /v1/kv/a", namespace, headers);
      const first = await write();
      assert.equal(first.status, 201);
      assert.deepEqual(await write(), first);
      const stored = await new Client(node, node.bearer()).send(`GET /v1/kv/${namespace}a`);
      assert.equal(stored.body, namespace);
    }
  }
  assert.match(readFileSync(file, "utf8"), /"red\/a".*"blue\/a"/s);
});

function policiesIn(...namespaces: readonly string[]): string {
  const policy = { match: { iss: ISSUER, sub: "app" }, grants: readWrite };
  const policies = namespaces.map((namespace) => ({ ...policy, name: namespace, namespace }));
  return JSON.stringify({ policies });
}

test("a policy confines a token's own grants, and two namespaces deny everything", async () => {
  using directory = makeDirectory();
  const path = directory.write("policies", policiesIn("red/"));
  await using node = await startApis(`--auth.policiesFile=${path}`);
  const admin = new Client(node, node.bearer());
  const app = new Client(node, node.bearer(everything, "app"));
  await app.send("PUT /v1/kv/a", "x");
  assert.equal((await admin.send("GET /v1/kv/red/a")).body, "x");
  assert.equal((await app.send("GET /v1/status")).status, 403);
  const rulesFor = (key: string) => admin.send(`GET /v1/access/rules?verb=read&key=${key}`);
  assert.equal((await rulesFor("red/a")).policies[0].namespace, "red/");
  assert.deepEqual((await rulesFor("a")).policies, []);
  const token = node.bearer(everything, "app", "blue/");
  for (const endpoint of served) {
    const call = node.open(endpoint, token).end();
    assert.match(
      `${await call.head} ${await call.read()}`,
      /^403|permission denied/,
      endpoint.title,
    );
  }
  assert.match(node.logged.join(), /two namespaces, \\"blue\/\\" and \\"red\/\\"/);
});

test("a stream ends when its client's namespace changes", async () => {
  using directory = makeDirectory();
  const path = directory.write("policies", policiesIn("red/app/"));
  await using node = await startApis(`--auth.policiesFile=${path}`);
  const call = node.call(named("GET /v1/watch"), node.bearer([], "app"), {
    path: "/v1/watch?prefix=",
  });
  await call.head;
  directory.write("policies", policiesIn("red/"));
  await node.auth.reload();
  await new Client(node, node.bearer()).send("PUT /v1/kv/red/app/a", "x");
  assert.match(await call.read(), /TOKEN_INVALID/);
  assert.doesNotMatch(call.received, /"put"/);
});

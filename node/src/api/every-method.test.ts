/**
 * Tries each way in which one client could hurt another on every method of every API. The methods
 * come from the servers' own tables, so a new method fails here until it has a sample request.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { verbs } from "@kvcluster/protocol";
import { generatePassword } from "../../../client/src/password.ts";
import { useLoopClock } from "../../../tests/loop-clock.test-kit.ts";
import { bytes, putOf, watchOf } from "../../testing/api/grpc/requests.ts";
import { until } from "../../testing/api/http/api.ts";
import {
  type Endpoint,
  endpoints,
  type OpenCall,
  type Sample,
  startApis,
  type TestNode,
} from "../../testing/api/methods.ts";
import {
  AUDIENCE,
  ISSUER,
  makeDirectory,
  makeKeyPair,
  signToken,
} from "../../testing/auth/auth.ts";
import { directoryOf } from "../../testing/auth/users.ts";
import { CALLS_WITHOUT_OWNER_MAX } from "../service/admission/admission.ts";
import { VerificationQueue } from "../service/admission/verification-queue.ts";
import { type CallSource, codeOf, NO_METHOD } from "../service/index.ts";
import { EXTRA_CHUNKS_PER_SECOND } from "./http1/http1-parser.ts";
import { UNFINISHED_HEADERS_MAX } from "./http1/unfinished-headers.ts";

const { password, hash } = await generatePassword();
const everything = [{ prefix: "", verbs: ["read", "write", "admin"] }];
const guarded = endpoints.filter(({ rules }) => rules.access !== "public");
const streaming = endpoints.filter(({ rules }) => rules.streams !== "nothing");
const rpc = endpoints.filter(({ api }) => api !== "http");
const unfinished = { headers: { "content-length": "1000" } };

function policiesOf(users: Readonly<Record<string, object>>, quotas: readonly object[] = []) {
  const match = (sub: string) => ({ iss: "kvcluster-users", sub });
  return JSON.stringify({
    policies: Object.entries(users).map(([name, policy]) => ({
      ...{ name, match: match(name), grants: everything },
      ...policy,
    })),
    quotas,
  });
}

/** Starts a node with these users, each with a policy that grants everything by default. */
async function start(users: Readonly<Record<string, object>>, ...flags: readonly string[]) {
  const directory = makeDirectory();
  const path = directory.write("policies", policiesOf(users));
  const node = await startApis(`--auth.policiesFile=${path}`, ...flags);
  const setUsers = (names: object): void => {
    const hashes = Object.fromEntries(Object.keys(names).map((name) => [name, [hash]]));
    node.auth.authorizer.setUsers(directoryOf(hashes));
  };
  setUsers(users);
  node.auth.followQuotas((quotas) => node.setup.service.quotas.follow(quotas));
  return {
    ...node,
    memory: node.setup.service.memory,
    logIn: async (name: string): Promise<string> => {
      const request = { method: "POST", url: "/v1/login", payload: { name, password } } as const;
      return `Bearer ${(await node.send(request)).json().token}`;
    },
    setPolicies: async (...policies: Parameters<typeof policiesOf>): Promise<void> => {
      directory.write("policies", policiesOf(...policies));
      setUsers(policies[0]);
      await node.auth.reload();
    },
    [Symbol.asyncDispose]: async () => {
      await node[Symbol.asyncDispose]();
      directory[Symbol.dispose]();
    },
  };
}

function named(name: string): readonly Endpoint[] {
  return endpoints.filter((one) => one.name.endsWith(name));
}

function sampleOf(samples: Readonly<Record<string, Sample | null>>, { name }: Endpoint) {
  const sample = samples[name.startsWith("/") ? name.slice(name.lastIndexOf("/") + 1) : name];
  assert.ok(sample !== undefined, `add a sample request of ${name} to this test`);
  return sample;
}

async function outcomeOf(call: OpenCall): Promise<string> {
  return `${await call.head} ${await call.read()}`;
}

function readEntries(file: string): readonly Record<string, string>[] {
  const lines = readFileSync(file, "utf8").trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line));
}

const DENIED = /^40[13]|permission denied|user name is empty/;

test("a token without the method's verb is rejected before the body has arrived", async () => {
  await using node = await start({});
  for (const endpoint of guarded) {
    const { access } = endpoint.rules;
    const others = verbs.filter((verb) => !access.toLowerCase().includes(verb));
    const weak = [node.bearer([]), node.bearer([{ prefix: "", verbs: others }])];
    const tokens = access === "token" ? [null] : [null, ...weak];
    for (const token of tokens) {
      const call = node.open(endpoint, token, unfinished).begin(500);
      const outcome = endpoint.api === "gateway" ? await outcomeOf(call) : await call.head;
      assert.match(outcome, DENIED, endpoint.title);
      call.close();
    }
  }
});

test("clients without permissions can call only what docs/security.md lists for them", () => {
  const namesOf = (access: string): readonly string[] => {
    const open = endpoints.filter(({ api, rules }) => api !== "gateway" && rules.access === access);
    return [...new Set(open.map(({ name }) => name.replace(/^\/.*\//, "")))].sort();
  };
  assert.deepEqual(namesOf("public"), [
    ...["Authenticate", "Check", "GET /", "GET /console", "GET /errors/{code}"],
    ...["GET /livez", "GET /readyz", "GET /startupz", "POST /v1/login"],
  ]);
  assert.deepEqual(namesOf("token"), [
    ...[
      "Alarm",
      "AuthStatus",
      "Defragment",
      "GET /v1/access",
      "GET /v1/leases",
      "GET /v1/leases/{id}",
      "GET /v1/load",
      "GET /v1/revision",
    ],
    ...["LeaseKeepAlive", "LeaseLeases", "LeaseTimeToLive", "MemberList"],
    ...["RoleGet", "ServerReflectionInfo", "Status", "UserGet", "Watch"],
  ]);
});

test("unfinished requests from clients without permissions can't use up the memory needed for logins and writes", async () => {
  await using node = await start({ app: {} }, "--limits.memoryBudgetBytes=4194304");
  const credentials = { name: "app", password };
  for (const endpoint of endpoints.filter(({ rules }) => /public|token/.test(rules.access))) {
    const token = endpoint.rules.access === "public" ? null : node.bearer([]);
    // 70 unfinished calls exceed the 64 KiB of memory allowed for clients without permissions.
    const calls = Array.from({ length: 70 }, () =>
      node.open(endpoint, token, unfinished).begin(999),
    );
    if (endpoint.api !== "http" || endpoint.verb === "POST")
      await Promise.race(calls.map(({ head }) => head));
    for (const login of [...named("/Authenticate"), ...named("/v1/login")]) {
      const sample = login.method
        ? { message: credentials }
        : { body: JSON.stringify(credentials) };
      assert.match(await outcomeOf(node.call(login, null, sample)), /^200.*eyJ/s, endpoint.title);
    }
    assert.equal(node.memory.uploads.bytes + node.memory.streams.bytes, 0, endpoint.title);
    for (const call of calls) call.close();
  }
  await until(() => node.memory.usage().every((kind) => kind.bytes === 0));
});

test("a request that doesn't arrive in time is rejected, and its memory is freed", async () => {
  useLoopClock();
  await using node = await start({}, "--timeouts.bodyMs=100", "--timeouts.headersMs=100");
  const withBody = endpoints.filter(({ verb }) => verb === "POST" || verb === "PUT");
  const calls = withBody.map((one) => node.open(one, node.bearer(), unfinished).begin(500));
  for (const [at, outcome] of (await Promise.all(calls.map(outcomeOf))).entries())
    assert.match(outcome, /REQUEST_TIMEOUT/, `${withBody[at]?.title}`);
  await until(() => node.memory.uploads.bytes === 0);
});

test("a call with too many headers doesn't end another call on its connection", async () => {
  await using node = await start({});
  const [watch = assert.fail()] = named("/Watch");
  const watching = node.call(watch, node.bearer(), { message: watchOf("a", "") });
  void watching.read();
  await watching.head;
  const headers = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`x-${at}`, "1"]));
  for (const endpoint of rpc) {
    const call = node.open(endpoint, null, { headers }).end();
    assert.match(await outcomeOf(call), /^431/, endpoint.title);
  }
  await node.send({ method: "PUT", url: "/v1/kv/a", payload: "still watched" });
  await until(() => watching.hasEnded || watching.received.includes("still watched"));
  assert.ok(!watching.hasEnded);
});

test("each call counts against its client's rate, and each rejection is audited", async () => {
  useLoopClock();
  using directory = makeDirectory();
  const file = join(directory.path, "audit.log");
  const limits = { requestsPerSecond: 1 };
  const policies = [{ name: "all", match: { iss: ISSUER }, limits, grants: [] }];
  const path = directory.write("policies", JSON.stringify({ policies }));
  {
    await using node = await startApis(`--audit.file=${file}`, `--auth.policiesFile=${path}`);
    for (const [at, endpoint] of guarded.entries()) {
      const token = node.bearer(undefined, `client-${at}`);
      await node.send({ method: "GET", url: "/v1/access", headers: { authorization: token } });
      const outcome = await outcomeOf(node.open(endpoint, token).end());
      assert.match(outcome, /^429|too many requests|LIMIT_REACHED/, endpoint.title);
    }
  }
  const entries = readEntries(file);
  assert.deepEqual(
    entries.filter(({ outcome }) => outcome === "LIMIT_REACHED").map(({ method }) => method),
    guarded.map(({ name }) => name),
  );
});

test("a request whose headers are too large or malformed is audited on each port", async () => {
  using directory = makeDirectory();
  const file = join(directory.path, "audit.log");
  const large = "x".repeat(40_000);
  {
    await using node = await startApis(`--audit.file=${file}`);
    await node.open(rpc[0] ?? assert.fail(), null, { headers: { large } }).end().head;
    for (const port of node.ports) {
      for (const header of [`large: ${large}`, `host: a${"\r\na: b".repeat(200)}`, "no colon"]) {
        const socket = connect(port, "127.0.0.1").on("error", () => undefined);
        socket.resume().write(`GET /none HTTP/1.1\r\nconnection: close\r\n${header}\r\n\r\n`);
        await new Promise((resolve) => socket.once("close", resolve));
      }
    }
  }
  const entries = readEntries(file).filter(({ method }) => method === "unknown");
  const http1 = ["HEADERS_TOO_LARGE", "HEADERS_TOO_LARGE", "BAD_REQUEST"];
  assert.deepEqual(
    entries.map(({ address, outcome }) => [address, outcome]),
    ["HEADERS_TOO_LARGE", ...http1, ...http1].map((outcome) => ["127.0.0.1", outcome]),
  );
});

test("a flood of forged tokens is delayed, and a valid token among them is still admitted", async (t) => {
  using directory = makeDirectory();
  const { publicPem, signer } = makeKeyPair("ES512");
  const file = directory.write("key.pem", publicPem);
  const key = { name: "idp", algorithm: "ES512", file, issuer: ISSUER, audiences: [AUDIENCE] };
  await using node = await startApis(
    `--auth.keys=${JSON.stringify([{ ...key, grants: "trusted" }])}`,
  );
  const claims = { iss: ISSUER, aud: AUDIENCE, exp: Math.floor(Date.now() / 1000) + 600 };
  const tokenOf = (sub: string): string =>
    `Bearer ${signToken(signer, { ...claims, sub, kv: everything })}`;
  const forged = tokenOf("a").replace(/[^.]+$/, tokenOf("b").replace(/.*\./, ""));
  const { admission } = node.setup.service;
  const peer = { remoteAddress: "192.0.2.1" };
  const source = { name: "", authorization: forged, peer, evict: () => undefined } as CallSource;
  const flood = Array.from({ length: 2000 }, () =>
    admission.open(guarded[0]?.rules ?? NO_METHOD, source),
  );
  const verified = (): number =>
    flood.filter((one) => codeOf(one.rejection) === "TOKEN_INVALID").length;
  for (const [at, endpoint] of [...named("/Put"), ...named("PUT /v1/kv/{key}")].entries()) {
    const token = tokenOf(`client-${at}`);
    const sample = endpoint.method ? { message: putOf("a", "x") } : { body: "x" };
    assert.match(await outcomeOf(node.call(endpoint, token, sample)), /^20/, endpoint.title);
  }
  const [login = assert.fail()] = named("/Authenticate");
  const loginsWait = t.mock.method(VerificationQueue.prototype, "wait").mock;
  const message = { name: "late", password: tokenOf("late").replace("Bearer ", "") };
  assert.match(await outcomeOf(node.call(login, null, { message })), /^200.*eyJ/s);
  assert.equal(loginsWait.callCount(), 1);
  assert.ok(verified() < flood.length / 2, `${verified()} were verified`);
  for (const call of flood) call.close();
  await until(() => node.setup.service.memory.usage().every((kind) => kind.bytes === 0));
});

test("a body in small chunks is accepted, but an endless one ends its connection", async () => {
  await using node = await start({});
  const send = (port: number, headers: string, chunks: number) => {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    const start = `PUT /v1/kv/a HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n${headers}`;
    socket.write(`${start}\r\n${"1\r\na\r\n".repeat(chunks)}`);
    return socket;
  };
  const accepted = send(node.ports[0] ?? 0, `authorization: ${node.bearer()}\r\n`, 5000);
  accepted.write("0\r\n\r\n");
  assert.match(`${await once(accepted, "data")}`, /^HTTP\/1.1 20/);
  accepted.destroy();
  for (const port of node.ports) {
    const rejected = send(port, "", 0).resume();
    rejected.allowHalfOpen = true;
    const closed = new Promise((resolve) => rejected.once("close", resolve));
    let chunks = 0;
    for (; !rejected.destroyed && chunks < 100 * EXTRA_CHUNKS_PER_SECOND; chunks += 10_000)
      await new Promise((resolve) => rejected.write("1\r\na\r\n".repeat(10_000), resolve));
    assert.ok(rejected.destroyed, `${chunks} chunks`);
    await closed;
  }
});

test("only a few connections can leave a request with many headers unfinished", async () => {
  await using node = await start({});
  const [http = 0, etcd = 0] = node.ports;
  const http1 = `GET / HTTP/1.1\r\n${"a: b\r\n".repeat(40)}`;
  const settingsAndHeaders = Buffer.from("000000040000000000" + "000000010000000001", "hex");
  const http2 = Buffer.concat([
    Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
    settingsAndHeaders,
  ]);
  for (const [port, start] of [
    [http, http1],
    [etcd, http1],
    [etcd, http2],
  ] as const) {
    const sockets = Array.from({ length: UNFINISHED_HEADERS_MAX + 3 }, () => {
      const socket = connect(port, "127.0.0.1").on("error", () => undefined);
      socket.resume().write(start);
      return socket;
    });
    await until(() => sockets.filter(({ destroyed }) => destroyed).length === 3);
    for (const socket of sockets) socket.destroy();
  }
});

test("tokens without permissions share one limit on concurrent calls, which also counts calls that were abandoned", async () => {
  await using node = await start({});
  const gate = Promise.withResolvers<void>();
  node.node.memory.gate = gate.promise;
  const [list = assert.fail()] = named("GET /v1/leases");
  for (let count = 1; count <= CALLS_WITHOUT_OWNER_MAX; count += 1) {
    const call = node.call(list, node.bearer([], `pod-${count}`), {});
    await until(() => node.node.memory.barriers === count);
    call.close();
  }
  assert.match(await outcomeOf(node.call(list, node.bearer([]), {})), /OVERLOADED/);
  gate.resolve();
  await until(() => node.server.inFlight === 0);
  assert.match(await outcomeOf(node.call(list, node.bearer([]), {})), /^200/);
});

test("a queued HTTP request is dropped when its client disconnects", async () => {
  await using node = await start({ app: { limits: { bytesPerSecond: 1 } } });
  const [put = assert.fail()] = named("PUT /v1/kv/{key}");
  const token = await node.logIn("app");
  const headers = { "content-length": "1000" };
  const calls = [1, 2].map(() => node.open(put, token, { headers }));
  await until(() => node.server.inFlight === 2);
  const [first, second] = calls.map((call) => call.send({ body: "x".repeat(1000) }).end());
  await Promise.race([first?.head, second?.head]);
  for (const call of calls) call.close();
  await until(() => node.server.inFlight === 0);
  assert.equal(node.node.memory.proposals, 1);
});

test("a watch stream's request is limited in size, and counts against the memory budget until the stream closes", async () => {
  await using node = await start({});
  const [watch = assert.fail()] = named("/Watch");
  const filters = Array.from({ length: 100 }, () => 0 as const);
  const many = node.call(watch, node.bearer(), { message: watchOf("a", "", { filters }) });
  assert.match(await many.head, /isn't a message of this method/);
  const long = node.call(watch, node.bearer(), { message: watchOf("a".repeat(2000), "") });
  await long.head;
  assert.ok(node.memory.uploads.bytes > 2000);
  long.close();
  await until(() => node.memory.uploads.bytes === 0);
});

const VALUE_BYTES = 300_000;
/** The number of test values, which together exceed the socket buffers. */
const VALUES = 40;
/** The largest message of a stream, in base64. */
const MESSAGE_BYTES_MAX = 2 * 2 ** 20;

/** For each streaming method, a request for all keys under `big/`, or null if none exists. */
const streamSamples: Readonly<Record<string, Sample | null>> = {
  Watch: { message: watchOf("big/", "big0", { startRevision: 1n }) },
  RangeStream: { message: { key: bytes("big/"), rangeEnd: bytes("big0") } },
  Observe: { message: { name: bytes("big") } },
  "GET /v1/watch": { path: "/v1/watch?prefix=big/&revision=1" },
  "GET /v1/maintenance/snapshot": {},
  LeaseKeepAlive: null,
  ServerReflectionInfo: null,
};
const sending = streaming.flatMap((endpoint) => {
  const sample = sampleOf(streamSamples, endpoint);
  return sample === null ? [] : { endpoint, sample };
});
const responding = streaming.filter((endpoint) => sampleOf(streamSamples, endpoint) === null);

async function put(node: TestNode, key: string, payload: string): Promise<void> {
  const { statusCode } = await node.send({ method: "PUT", url: `/v1/kv/${key}`, payload });
  assert.ok(statusCode < 300);
}

/** Writes the large test values. `big/0` doubles as the leader key of the election `big`. */
async function fill(node: TestNode, keyOf = (at: number) => `big/${at}`): Promise<void> {
  for (let at = 0; at < VALUES; at += 1)
    await put(node, keyOf(at), `${at}`.padEnd(VALUE_BYTES, "v"));
}

/** Rewrites an election leader's value, so that an `Observe` stream has large responses too. */
async function proclaim(node: TestNode, { name }: Endpoint): Promise<void> {
  if (name.endsWith("/Observe")) await fill(node, () => "big/0");
}

test("a stream's unread responses count against the memory budget", async () => {
  await using node = await start({});
  await fill(node);
  const heldBytes = (): number => node.memory.responses.bytes + node.memory.watches.bytes;
  for (const { endpoint, sample } of sending) {
    const call = node.call(endpoint, node.bearer(), sample);
    await call.head;
    await until(() => heldBytes() > 200_000);
    call.close();
    await until(() => heldBytes() === 0);
  }
});

test("streams send no faster than their client's byte rate, however many it opens", async () => {
  const limited = { limits: { bytesPerSecond: 1000 } };
  await using node = await start(Object.fromEntries(sending.map((_, at) => [`u${at}`, limited])));
  await fill(node);
  for (const [at, { endpoint, sample }] of sending.entries()) {
    const token = await node.logIn(`u${at}`);
    const first = node.call(endpoint, token, sample);
    const unlimited = node.call(endpoint, node.bearer(), sample);
    for (const call of [first, unlimited]) assert.equal(await call.head, "200");
    const calls = [first, ...[1, 2].map(() => node.call(endpoint, token, sample))];
    for (const call of [...calls, unlimited]) void call.read();
    await proclaim(node, endpoint);
    await until(() => unlimited.received.length >= VALUES * VALUE_BYTES);
    const receivedBytes = calls.reduce((sum, { received }) => sum + received.length, 0);
    assert.ok(receivedBytes < MESSAGE_BYTES_MAX, `${endpoint.title}: ${receivedBytes} bytes`);
    for (const call of [...calls, unlimited]) call.close();
  }
});

test("requests on streams are served at their client's rate, however many it opens", async () => {
  const limited = { limits: { requestsPerSecond: 5 } };
  await using node = await start(
    Object.fromEntries(responding.map((_, at) => [`u${at}`, limited])),
  );
  for (const [at, endpoint] of responding.entries()) {
    const startedMs = performance.now();
    const token = await node.logIn(`u${at}`);
    const calls = [token, token, token].map((one) => node.open(endpoint, one));
    for (const call of calls) for (let count = 0; count < 3; count += 1) call.send({ message: {} });
    await Promise.all(calls.map((call) => call.end().read()));
    // Four of the ten requests exceed the rate limit's burst, so they must have been delayed.
    assert.ok(performance.now() - startedMs > 750, endpoint.title);
  }
});

for (const [change, after] of [
  ["removed", {}],
  ["limited to other keys", { app: { grants: [{ prefix: "other/", verbs: ["read"] }] } }],
] as const) {
  test(`once a user is ${change}, the user's open streams deliver no newly written values`, async () => {
    await using node = await start({ app: {} });
    await fill(node);
    const token = await node.logIn("app");
    const calls = sending.map(({ endpoint, sample }) => node.call(endpoint, token, sample));
    await Promise.all(calls.map(({ head }) => head));
    await node.setPolicies(after);
    await put(node, "big/0", "new secret");
    for (const [at, call] of calls.entries()) {
      const { title } = sending[at]?.endpoint ?? assert.fail();
      void call.read();
      await until(() => call.hasEnded || call.received.slice(-200).includes("permission denied"));
      assert.ok(call.received.length < VALUES * VALUE_BYTES, title);
      assert.doesNotMatch(call.received, /new secret|bmV3IHNlY3JldA/, title);
    }
  });
}

test("a removed user's stream serves no further request", async () => {
  await using node = await start({ app: {} });
  const token = await node.logIn("app");
  const calls = responding.map((endpoint) => node.call(endpoint, token, { message: {} }));
  await Promise.all(calls.map(({ head }) => head));
  await node.setPolicies({});
  await Promise.all(calls.map((call) => call.send({ message: {} }).read()));
});

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const operation = { type: "put", key: "full/a", value: base64("x") };
const leader = { name: bytes("full"), key: bytes("full/0"), rev: 1n, lease: 0n };

/** For each method, a request that writes under `full/`, or null if it stores no value. */
const writeSamples: Readonly<Record<string, Sample | null>> = {
  Put: { message: putOf("full/a", "x") },
  Txn: {
    message: { success: [{ request: { $case: "requestPut", value: putOf("full/a", "x") } }] },
  },
  Lock: { message: { name: bytes("full") } },
  Campaign: { message: { name: bytes("full"), value: bytes("x") } },
  Proclaim: { message: { leader, value: bytes("x".repeat(1000)) } },
  "PUT /v1/kv/{key}": { path: "/v1/kv/full/a", body: "x" },
  "POST /v1/batch": { body: JSON.stringify({ operations: [operation] }) },
  "POST /v1/txn": { body: JSON.stringify({ success: [operation] }) },
  ...{ DeleteRange: null, Unlock: null, Resign: null, LeaseGrant: null, LeaseRevoke: null },
  ...{ "DELETE /v1/kv/{key}": null, "DELETE /v1/kv": null },
};

test("no method lets a writer exceed a quota", async () => {
  await using node = await start({});
  await put(node, "full/0", "x");
  await node.setPolicies({}, [{ prefix: "full/", keys: 1, bytes: 100 }]);
  for (const endpoint of guarded) {
    const { access, mutates } = endpoint.rules;
    if (access === "admin" || !mutates || endpoint.name.includes("/v1/leases")) continue;
    const sample = sampleOf(writeSamples, endpoint);
    if (sample === null) continue;
    const outcome = await outcomeOf(node.call(endpoint, node.bearer(), sample));
    assert.match(outcome, /QUOTA_EXCEEDED|database space exceeded/, endpoint.title);
  }
});

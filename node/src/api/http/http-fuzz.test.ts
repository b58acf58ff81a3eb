/**
 * Random and mangled requests: whatever arrives, the response is a success or a clean rejection of
 * class 4xx with a problem document. Never a crash or a hang, and no 5xx unless the request misses
 * a deadline that it has set itself.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import { errorInfo, isErrorCode } from "@kvcluster/protocol";
import { isLong, seed } from "../../../../tests/budget.test-kit.ts";
import { useLoopClock } from "../../../../tests/loop-clock.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { makeApi, type TestApi } from "../../../testing/api/http/api.ts";
import { toRevision } from "../../kv/index.ts";
import { ApiError } from "../../service/api-error.ts";
import { decodeContinue, encodeContinue } from "./request/continue-token.ts";

/** Picks random inputs for the fuzzer. */
class Dice {
  readonly #random: () => number;
  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }
  below(n: number): number {
    return (this.#random() * 2 ** 32) % n;
  }
  pick<T>(list: readonly T[]): T {
    const picked = list[this.below(list.length)];
    if (picked === undefined) throw new Error("an empty list");
    return picked;
  }
  bytes(lengthMax: number): Buffer {
    return Buffer.from(Array.from({ length: this.below(lengthMax + 1) }, () => this.below(256)));
  }
}

const rounds = Number(process.env["FUZZ_ROUNDS"] ?? (isLong ? 1000 : 300));

interface Reply {
  readonly statusCode: number;
  readonly body: string;
}

function assertClean({ statusCode, body }: Reply, what: string): void {
  const where = `seed ${seed}: ${what} → ${statusCode} ${body.slice(0, 300)}`;
  assert.ok(statusCode < 500, where);
  if (statusCode < 400 || body === "") return;
  const problem = JSON.parse(body);
  assert.ok(isErrorCode(problem.code), where);
  assert.equal(errorInfo(problem.code).status, statusCode, where);
}

const methods = ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "OPTIONS"] as const;
const paths = [
  "/v1/kv/",
  "/v1/kv/a",
  "/v1/kv",
  "/v1/batch",
  "/v1/compact",
  "/v1/cluster",
  "/v1/cluster/members",
  "/v1/cluster/members/1",
  "/v1/cluster/members/1/promote",
  "/v1/cluster/leader",
  "/v1/cluster/join",
  "/v1/status",
  "/v1/maintenance/hash",
  "/livez",
  "/readyz",
  "/metrics",
  "/",
  "/v1",
  "//",
] as const;
const pieces = [
  "%",
  "%0",
  "%00",
  "%FF",
  "%zz",
  "/",
  "//",
  "..",
  "/../",
  "%2e%2e",
  "a",
  "é",
  "+",
  "&",
  "=",
  ";",
  ":",
  "{key}",
  "*",
  "__proto__",
  "constructor",
  "~",
  "\\",
] as const;
const parameters = [
  "prefix",
  "start",
  "end",
  "limit",
  "continue",
  "keysOnly",
  "count",
  "revision",
  "consistency",
  "maxStaleness",
  "timeout",
  "verbose",
  "__proto__",
  "",
] as const;
const values = [
  "",
  "1",
  "0",
  "-1",
  "9007199254740993",
  "99999999999999999999",
  "1e3",
  "NaN",
  "true",
  "stale",
  "linearizable",
  "%FF",
  "%",
  "a%00b",
  "a+b",
  "AAAA",
] as const;

function repeat(dice: Dice, max: number, make: () => string): string {
  return Array.from({ length: dice.below(max) }, make).join("");
}

function randomUrl(dice: Dice): string {
  const path = dice.pick(paths) + repeat(dice, 1 + dice.below(3), () => dice.pick(pieces));
  const pairs = Array.from(
    { length: dice.below(1 + dice.below(3)) },
    () => `${dice.pick(parameters)}=${dice.pick(values)}`,
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join(dice.pick(["&", "&&", ";"]))}`;
}

const headerValues: Readonly<Record<string, readonly [string, ...string[]]>> = {
  "if-match": ["*", '"1"', '"0"', '"a"', "1", 'W/"1"', '"1","2"', "", '"99999999999999999999"'],
  "if-none-match": ["*", '"1"', "", "x"],
  "content-type": [
    "application/json",
    "text/plain",
    "",
    "a/b;c",
    "application/json; charset=x",
    "?",
  ],
  "content-encoding": ["identity", "gzip", "br", ""],
  "x-kv-timeout-ms": ["1", "0", "-1", "x", "99999999999"],
  "x-request-id": ["a", "", "a b", "x".repeat(300)],
  expect: ["100-continue"],
  accept: ["*/*", "image/png"],
  range: ["bytes=0-0", "x"],
};

function randomHeaders(dice: Dice): Record<string, string> {
  const names = Object.keys(headerValues).filter(() => dice.below(12) === 0);
  return Object.fromEntries(names.map((name) => [name, dice.pick(headerValues[name] ?? [""])]));
}

const atoms: readonly [unknown, ...unknown[]] = [
  null,
  true,
  0,
  -1,
  1.5,
  2 ** 53,
  2 ** 70,
  "",
  "a",
  "\u0000",
  "\ud800",
  "YQ==",
  "YQ=",
  "127.0.0.1:1",
  "http://a:1",
  "node-2",
  "0123456789abcdef0123456789abcdef",
  [],
  {},
];
const names = [
  "operations",
  "type",
  "key",
  "keyBase64",
  "value",
  "revision",
  "target",
  "name",
  "peerAddress",
  "clientAddress",
  "clusterId",
  "nodeId",
  "members",
  "id",
  "role",
  "__proto__",
] as const;
const words: readonly [unknown, ...unknown[]] = ["put", "delete", "voter", "learner"];

function randomJson(dice: Dice, depth: number): unknown {
  const kind = dice.below(depth === 0 ? 2 : 5);
  if (kind === 0) return dice.pick(atoms);
  if (kind === 1) return dice.pick(words);
  if (kind === 2) {
    return Array.from({ length: dice.below(4) }, () => randomJson(dice, depth - 1));
  }
  const pairs = Array.from({ length: dice.below(6) }, () => [
    dice.pick(names),
    randomJson(dice, depth - 1),
  ]);
  return Object.fromEntries(pairs);
}

function randomBody(dice: Dice): Buffer {
  const json = JSON.stringify(randomJson(dice, 4)) ?? "";
  switch (dice.below(5)) {
    case 0:
      return dice.bytes(200);
    case 1: {
      const bytes = Buffer.from(json);
      if (bytes.length > 0) bytes[dice.below(bytes.length)] = dice.below(256);
      return bytes;
    }
    case 2:
      return Buffer.from(json.slice(0, dice.below(json.length + 1)));
    default:
      return Buffer.from(json);
  }
}

/** Whether a request meets a deadline of 1 ms depends on the machine, so it may get a 504. */
function hasMissedOwnDeadline(
  path: string,
  headers: Record<string, string>,
  reply: Reply,
): boolean {
  const hasShortDeadline = /[?&]timeout=1(&|$)/.test(path) || headers["x-kv-timeout-ms"] === "1";
  if (!hasShortDeadline || reply.statusCode !== 504) return false;
  return reply.body === "" || JSON.parse(reply.body).code === "DEADLINE_EXCEEDED";
}

/** Disables draining and member removal, so that the node keeps serving the fuzzed requests. */
function keepAlive(api: TestApi): void {
  api.node.drain = async () => {};
  const { memory } = api.node;
  const admin = memory.admin.bind(memory);
  memory.admin = async (request, deadline) => {
    const isOwn = request.type === "changeMembership" && request.change.type === "remove";
    return isOwn ? memory.store.summary.appliedIndex : admin(request, deadline);
  };
}

/** A client that sends paths as they are; `inject` and `fetch` would normalise them. */
function makeClient(port: number, authorization: string) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const send = (options: {
    readonly method: string;
    readonly path: string;
    readonly headers: Record<string, string>;
    readonly payload: Buffer;
  }): Promise<Reply> =>
    new Promise((resolve, reject) => {
      const { method, path, payload } = options;
      const length = { "content-length": String(payload.length) };
      const headers = { authorization, ...length, ...options.headers };
      const request = httpRequest({ host: "127.0.0.1", port, agent, method, path, headers });
      request.on("error", (error) => {
        // Invalid HTTP gets a 400 with a body, since the server can't know it was meant as a HEAD.
        const isAfterHead =
          method === "HEAD" && Reflect.get(error, "code") === "HPE_CLOSED_CONNECTION";
        if (isAfterHead) resolve({ statusCode: 400, body: "" });
        else reject(error);
      });
      request.on("response", (response) => {
        let body = "";
        response.setEncoding("utf8").on("data", (chunk) => {
          body += String(chunk);
        });
        response.on("end", () => resolve({ statusCode: response.statusCode ?? 0, body }));
      });
      request.end(payload);
    });
  return { send, close: () => agent.destroy() };
}

test("random paths, queries, headers and bodies are served or rejected cleanly", async () => {
  useLoopClock();
  await using api = await makeApi("--limits.keyBytesMax=64", "--limits.valueBytesMax=128");
  keepAlive(api);
  const address = await api.server.listen("127.0.0.1:0");
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  const client = makeClient(port, api.bearer());
  const dice = new Dice(seed);
  let good = 0;
  // Few requests are valid, so some seeds need more rounds to serve enough of them.
  const isDone = (round: number): boolean => round >= (good > rounds / 50 ? rounds : 4 * rounds);
  for (let round = 0; !isDone(round); round += 1) {
    const method = dice.pick(methods);
    const path = randomUrl(dice);
    const headers = randomHeaders(dice);
    const what = `round ${round} ${method} ${path} ${JSON.stringify(headers)}`;
    const reply = await client.send({ method, path, headers, payload: randomBody(dice) });
    if (!hasMissedOwnDeadline(path, headers, reply)) assertClean(reply, what);
    if (Math.floor(reply.statusCode / 100) === 2) good += 1;
  }
  client.close();
  assert.ok(good > rounds / 50, `only ${good} requests were good`);
  assert.equal(api.server.inFlight, 0);
});

test("JSON bodies are applied or rejected, and rejected ones change nothing", async () => {
  await using api = await makeApi();
  keepAlive(api);
  const dice = new Dice(seed + 1);
  const routes = [
    ["POST", "/v1/batch"],
    ["POST", "/v1/compact"],
    ["POST", "/v1/cluster/members"],
    ["POST", "/v1/cluster/join"],
    ["POST", "/v1/cluster/leader"],
    ["PATCH", "/v1/cluster/members/1"],
  ] as const;
  for (let round = 0; round < rounds; round += 1) {
    const [method, url] = dice.pick(routes);
    const payload = randomBody(dice);
    const before = api.node.memory.store.summary;
    const headers = { "content-type": "application/json" };
    const response = await api.send({ method, url, payload, headers });
    assertClean(response, `round ${round} ${method} ${url} ${payload.toString("latin1")}`);
    if (response.statusCode >= 400) {
      assert.equal(api.node.memory.store.summary.revision, before.revision);
    }
  }
});

test("a mangled continue token is rejected, never followed", () => {
  const dice = new Dice(seed + 2);
  const range = {
    start: Buffer.from("a"),
    end: Buffer.from("b"),
    clusterId: "0",
    delimiter: dice.pick([null, Buffer.from("/")]),
  };
  for (let round = 0; round < rounds * 4; round += 1) {
    const start = Buffer.concat([range.start, dice.bytes(20), Buffer.of(0)]);
    const token = encodeContinue({ revision: toRevision(dice.below(1000)), start }, range);
    const at = dice.below(token.length);
    const mangled = [
      token.slice(0, at),
      `${token.slice(0, at)}${dice.pick(["A", "_", "=", "é", " "])}${token.slice(at + 1)}`,
      `${token}${dice.pick(["A", "AA", "="])}`,
      dice.bytes(60).toString("base64url"),
    ].filter((one) => one !== token);
    assert.deepEqual(Buffer.from(decodeContinue(token, range).start), start);
    for (const one of mangled) {
      assert.throws(() => decodeContinue(one, range), ApiError, one);
    }
  }
});

test("random bytes on a socket get a 4xx or a closed connection, and the server survives", async () => {
  await using api = await makeApi("--timeouts.headersMs=2000", "--timeouts.bodyMs=4000");
  const address = await api.server.listen("127.0.0.1:0");
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  const dice = new Dice(seed + 3);
  const starts = [
    "",
    "GET ",
    "PUT /v1/kv/a HTTP/1.1\r\n",
    "GET /v1/kv/a HTTP/1.1\r\nHost: x\r\n",
  ] as const;
  const middles = [
    "Content-Length: -1\r\n",
    "Content-Length: 1\r\nContent-Length: 2\r\n",
    "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
    "Transfer-Encoding: chunked\r\n\r\nzz\r\n",
    "Transfer-Encoding: chunked\r\n\r\nffffffffffffffffff\r\n",
    ": x\r\n",
    "a b: c\r\n",
    "X:\u0000\r\n",
  ] as const;
  for (let round = 0; round < 100; round += 1) {
    const socket = connect({ host: "127.0.0.1", port });
    let received = "";
    socket.on("data", (chunk) => {
      received += chunk.toString("latin1");
    });
    socket.on("error", () => socket.destroy());
    const tail = dice.below(2) === 0 ? dice.bytes(300).toString("latin1") : dice.pick(middles);
    socket.end(Buffer.from(`${dice.pick(starts)}${tail}\r\n\r\n`, "latin1"));
    await once(socket, "close");
    assert.doesNotMatch(received, /^HTTP\/1\.1 (?!4)/m, received);
  }
  const alive = await fetch(`http://${address}/livez`);
  assert.equal(alive.status, 200);
  await alive.arrayBuffer();
});

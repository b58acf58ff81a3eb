import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { encodeBackupEnd } from "@kvcluster/protocol";
import jwt from "jsonwebtoken";
import {
  type Backend,
  type Behaviour,
  reject,
  startBackend,
} from "../../client/testing/http/backend.ts";
import { noHistory } from "../../node/testing/service/history.ts";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { kv } from "../testing/cli.ts";
import { exitCodes } from "./exit-codes.ts";
import { overview } from "./overview.ts";
import { createProgram } from "./program.ts";

async function nodeThat(behaviour: Behaviour): Promise<{ node: Backend; env: NodeJS.ProcessEnv }> {
  const node = await startBackend("a");
  node.behaviour = behaviour;
  return { node, env: { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "2000" } };
}

function json(document: unknown): Behaviour {
  return (_request, response) => {
    response.end(JSON.stringify(document));
  };
}

test("each kind of failure has its own exit code", async () => {
  const cases: readonly (readonly [Behaviour, number])[] = [
    [json({ revision: 1, created: true }), exitCodes.ok],
    [reject("VALUE_TOO_LARGE", { status: 413, retryable: false }), exitCodes.error],
    [reject("CONDITION_FAILED", { status: 412, retryable: false }), exitCodes.conditionFailed],
    [reject("UNAUTHENTICATED", { status: 401, retryable: false }), exitCodes.notAllowed],
    [reject("FORBIDDEN", { status: 403, retryable: false }), exitCodes.notAllowed],
    [reject("OVERLOADED"), exitCodes.unavailable],
    [(request) => request.socket.destroy(), exitCodes.outcomeUnknown],
  ];
  for (const [behaviour, expected] of cases) {
    const { env } = await nodeThat(behaviour);
    const { code, err } = await kv(["put", "k", "v"], { env });
    assert.equal(code, expected, err);
    assert.equal(err === "", expected === 0, err);
  }
  const { env } = await nodeThat(reject("KEY_NOT_FOUND", { status: 404, retryable: false }));
  assert.equal((await kv(["get", "k"], { env })).code, exitCodes.notFound);
  assert.equal((await kv(["delete", "k"], { env })).code, exitCodes.notFound);
  assert.equal((await kv(["members", "remove", "x"], { env })).code, exitCodes.notFound);
});

test("wrong usage is reported before any request", async () => {
  const { node, env } = await nodeThat(json({}));
  for (const args of [
    ["frobnicate"],
    ["put", "only-a-key"],
    ["delete"],
    ["delete", "k", "--prefix", "p"],
    ["put", "k", "v", "--if-revision", "x"],
    ["put", "k", "v", "--if-revision", "1", "--if-absent"],
    ["list", "--limit", "-1"],
    ["list", "--prefix", "a", "--start", "b"],
    ["cas", "k", "maybe", "v"],
    ["batch", "put", "a"],
    ["batch", "frob", "a", "b"],
    ["compact", "zero"],
    ["get", "k", "--endpoints", "ftp://x"],
    ["get", "k", "--token", "a", "--token-file", "b"],
    ["get", "k", "--timeout", "soon"],
    ["members", "frob"],
    ["token"],
  ]) {
    const { code, err } = await kv(args, { env });
    assert.equal(code, exitCodes.usage, `${args.join(" ")}: ${err}`);
    assert.notEqual(err, "");
  }
  assert.deepEqual(node.received, []);
});

test("--help succeeds, and shows examples, environment variables and exit codes", async () => {
  const { code, out } = await kv(["--help"]);
  assert.equal(code, 0);
  for (const part of ["Examples:", "KV_ENDPOINTS", "Exit codes:", "outcome is unknown"]) {
    assert.ok(out.includes(part), part);
  }
  const { stdin, stdout, stderr } = process;
  const { commands } = createProgram({ stdin, stdout, stderr, env: {} });
  const listed = Object.values(overview).flatMap((group) => Object.keys(group));
  assert.deepEqual(commands.map((command) => command.name()).sort(), listed.sort());
  assert.deepEqual(
    out.split("\n").filter((line) => line.length > 80),
    [],
  );
});

test("values pass byte for byte, from standard input and to standard output", async () => {
  const value = Buffer.from([0, 255, 10, 13, 0]);
  let stored: Buffer = Buffer.alloc(0);
  const { env } = await nodeThat((request, response, body) => {
    if (request.method === "PUT") {
      stored = body;
      response.end('{"revision":1,"created":true}');
    } else {
      response.writeHead(200, { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" });
      response.end(stored);
    }
  });
  assert.equal((await kv(["put", "k", "-"], { env, stdin: value })).code, 0);
  assert.ok((await kv(["get", "k"], { env })).bytes.equals(value));
  const document = JSON.parse((await kv(["get", "k", "--json"], { env })).out);
  assert.deepEqual(
    [document.key, document.valueBase64, document.modRevision],
    ["k", value.toString("base64"), 1],
  );
});

test("kv list prints one line per key, and quotes text that would break a line", async () => {
  const item = (key: string, value: string): object => ({
    key,
    value: Buffer.from(value, "latin1").toString("base64"),
    modRevision: 3,
    createRevision: 2,
    version: 2,
  });
  const items = [item("a", "1"), item("b\nc", "x\ty"), item("d", "\xff")];
  const { env } = await nodeThat(json({ revision: 3, items }));
  const { out } = await kv(["list"], { env });
  assert.equal(out, 'a\t1\n"b\\nc"\t"x\\ty"\nd\tbase64:/w==\n');
  const keys = (await kv(["list", "--keys-only", "--json"], { env })).out.trim().split("\n");
  assert.deepEqual(JSON.parse(keys[0] ?? ""), {
    key: "a",
    modRevision: 3,
    createRevision: 2,
    version: 2,
  });
});

test("kv txn accepts a transaction as arguments or as JSON", async () => {
  const bodies: string[] = [];
  const { env } = await nodeThat((_request, response, body) => {
    bodies.push(body.toString());
    response.end('{"revision":7,"succeeded":false,"results":[{"type":"get","items":[]}]}');
  });
  const words = "txn if absent do value k != x do put else 1 delete do else get if".split(" ");
  assert.equal((await kv(words, { env })).code, exitCodes.conditionFailed);
  const document = {
    if: [
      { key: "do", exists: false },
      { key: "k", value: ["!=", "x"] },
    ],
    do: [
      { type: "put", key: "else", value: "1" },
      { type: "delete", key: "do" },
    ],
    else: [{ type: "get", key: "if" }],
  };
  const stdin = JSON.stringify(document);
  assert.equal((await kv(["txn", "-"], { env, stdin })).code, exitCodes.conditionFailed);
  assert.equal(bodies[0], bodies[1]);
  assert.equal(bodies.length, 2);
  for (const wrong of [
    "if absent k",
    "put k 1",
    "do get k else get k else",
    "if maybe k do get k",
  ]) {
    assert.equal((await kv(["txn", ...wrong.split(" ")], { env })).code, exitCodes.usage, wrong);
  }
  assert.equal(bodies.length, 2);
});

test("kv batch accepts operations as arguments or as JSON lines", async () => {
  const bodies: unknown[] = [];
  const { env } = await nodeThat((_request, response, body) => {
    bodies.push(JSON.parse(body.toString()));
    response.end('{"revision":4,"puts":1,"deletes":1}');
  });
  const words = await kv(["batch", "put", "a", "1", "delete", "b"], { env });
  assert.equal(words.out, "1 put, 1 deleted at revision 4\n");
  const stdin = '{"type":"put","key":"a","value":"1"}\n\n{"type":"delete","key":"b"}\n';
  assert.equal((await kv(["batch", "-"], { env, stdin })).code, 0);
  assert.deepEqual(bodies[0], bodies[1]);
  const other = '{"type":"put","keyBase64":"/w==","valueBase64":"AA=="}';
  assert.equal((await kv(["batch", "-"], { env, stdin: other })).code, 0);
  assert.deepEqual(bodies[2], { operations: [{ type: "put", keyBase64: "/w==", value: "AA==" }] });
  for (const [line, message] of [
    ['{"type":"put","key":"a"}', /line 1/],
    ['{"type":"delete","key":"a","ifRevision":3}', /line 1.*and no more/],
    ['{"type":"delete","keyBase64":"/w"}', /line 1/],
    ['{"type":"delete","key":"\\ud83c"}', /half characters/],
    [Buffer.from('{"type":"delete","key":"\xff"}', "latin1"), /isn't UTF-8/],
  ] as const) {
    const bad = await kv(["batch", "-"], { env, stdin: line });
    assert.equal(bad.code, exitCodes.usage);
    assert.match(bad.err, message);
  }
  assert.equal(bodies.length, 3);
});

test("deleting a range asks for confirmation only on a terminal", async () => {
  const { node, env } = await nodeThat(json({ revision: 4, deleted: 2 }));
  const run = (stdin: string, ...flags: string[]) =>
    kv(["delete", "--prefix", "a/", ...flags], { env, stdin, isTerminal: true });
  for (const stdin of ["n\n", "\n", ""]) {
    const { code, err } = await run(stdin);
    assert.equal(code, exitCodes.error);
    assert.match(err, /every key that starts with "a\/" of http:.*nothing was changed/s);
  }
  assert.deepEqual(node.received, []);
  assert.equal((await run("y\n")).code, 0);
  assert.equal((await run("", "--yes")).code, 0);
  assert.equal((await kv(["delete", "--all"], { env })).code, 0);
  assert.deepEqual(node.received.slice(1), ["DELETE /v1/kv?prefix=a%2F", "DELETE /v1/kv?all=true"]);
});

test("a token grants what was asked for and no more", async () => {
  const file = join(makeDirectory(), "secret");
  const secret = "x".repeat(40);
  writeFileSync(file, `${secret}\n`);
  const args = ["--prefix", "a/", "--prefix", "b/", "--verbs", "read,write", "--ttl", "2h"];
  const { code, out } = await kv(["token", "--secret-file", file, "--subject", "ann", ...args]);
  assert.equal(code, 0);
  const claims = Object(jwt.verify(out.trim(), secret, { algorithms: ["HS256"] }));
  assert.deepEqual(claims.kv, [
    { prefix: "a/", verbs: ["read", "write"] },
    { prefix: "b/", verbs: ["read", "write"] },
  ]);
  assert.deepEqual([claims.sub, claims.exp - claims.iat], ["ann", 7_200]);
  const confined = await kv(["token", "--secret-file", file, "--namespace", "red/"]);
  assert.equal(Object(jwt.decode(confined.out.trim())).kv_namespace, "red/");
  assert.ok(!("kv_namespace" in claims));
  const unknown = await kv(["token", "--secret-file", file, "--verbs", "read,fly"]);
  assert.deepEqual([unknown.code, /no such verb: fly/.test(unknown.err)], [2, true]);
});

test("the token is taken from flags, then the environment, then the local cluster's directory", async () => {
  const directory = makeDirectory();
  writeFileSync(join(directory, "token"), "from-directory");
  writeFileSync(join(directory, "other"), "from-file");
  const seen: string[] = [];
  const { node } = await nodeThat((request, response, body) => {
    seen.push(String(request.headers.authorization));
    reject("KEY_NOT_FOUND", { status: 404, retryable: false })(request, response, body);
  });
  const env = { KV_ENDPOINTS: node.url, KV_DATA: directory };
  await kv(["get", "k"], { env });
  await kv(["get", "k"], { env: { ...env, KV_TOKEN_FILE: join(directory, "other") } });
  await kv(["get", "k"], { env: { ...env, KV_TOKEN: "from-env" } });
  const flag = ["--token-file", join(directory, "other")];
  await kv(["get", "k", ...flag], { env: { ...env, KV_TOKEN: "from-env" } });
  assert.deepEqual(seen, [
    "Bearer from-directory",
    "Bearer from-file",
    "Bearer from-env",
    "Bearer from-file",
  ]);
  const without = await kv(["get", "k"], { env: { KV_ENDPOINTS: node.url } });
  assert.equal(seen.at(-1), "undefined", without.err);
});

test("a token is rejected as an argument, because the process list would show it", async () => {
  const { node, env } = await nodeThat(json({}));
  for (const flag of [["--token", "a.b.c"], ["--token=a.b.c"]]) {
    const { code, err } = await kv(["get", "k", ...flag], { env });
    assert.equal(code, exitCodes.usage);
    assert.match(err, /set KV_TOKEN or use --token-file/);
    assert.doesNotMatch(err, /a\.b\.c/);
  }
  assert.deepEqual(node.received, []);
  assert.doesNotMatch((await kv(["--help"])).out, /--token </);
});

test("a snapshot file gets its final name only when it's complete", async () => {
  const path = join(makeDirectory(), "backup");
  const store = Buffer.from("the whole store");
  const end = encodeBackupEnd({ bytes: store.length, crc: crc32(store) });
  const whole = Buffer.concat([store, end]);
  const head = { "x-kv-snapshot-index": "9", "x-kv-snapshot-term": "2", "x-kv-revision": "5" };
  const { node, env } = await nodeThat((_request, response) => {
    response.writeHead(200, { ...head, "x-kv-node": "node-1", "x-kv-cluster-id": "c" });
    response.end(whole);
  });
  const { code, out } = await kv(["snapshot", "save", path], { env });
  assert.equal(code, 0);
  assert.deepEqual(readFileSync(path), whole);
  assert.match(out, /31 B, revision 5, from node-1/);
  const piped = await kv(["snapshot", "save", "-"], { env });
  assert.deepEqual([piped.code, piped.bytes], [0, whole]);
  const damaged = Buffer.from(whole);
  damaged[3] = 0;
  const broken: readonly Behaviour[] = [
    (_request, response) => {
      response.writeHead(200, { ...head, "content-length": "100" });
      response.write("half", () => response.destroy());
    },
    // These responses are complete at the HTTP level, but their bodies aren't valid backups.
    ...[store, whole.subarray(0, -1), Buffer.alloc(0), damaged].map(
      (body): Behaviour =>
        (_request, response) => {
          response.writeHead(200, head);
          response.end(body);
        },
    ),
  ];
  for (const behaviour of broken) {
    node.behaviour = behaviour;
    const incomplete = join(makeDirectory(), "incomplete");
    const { code: failed, err } = await kv(["snapshot", "save", incomplete], { env });
    assert.equal(failed, exitCodes.unavailable, err);
    assert.match(err, /the backup is incomplete or damaged/);
    assert.deepEqual(readdirSync(dirname(incomplete)), []);
  }
});

const member = { incarnation: "0".repeat(32), role: "voter", peerAddress: "h:1" };

function memberOf(id: number): object {
  return {
    ...member,
    id,
    name: `node-${id}`,
    clientAddress: `http://h:${id}`,
  };
}

/** Fakes a load balancer: the leader node-1 serves /v1/cluster, and node-2 serves /v1/status. */
function balancer(leader: object | null): Behaviour {
  return (request, response, body) => {
    const stats = {
      term: 4,
      appliedIndex: 9,
      lastTerm: 1,
      lastIndex: 9,
      commitIndex: 9,
      revision: 11,
    };
    const node = { id: 1, name: "node-1", role: "leader", ...stats };
    const members = [memberOf(1), memberOf(2)];
    const cluster = { clusterId: "c".repeat(32), node, leader, members };
    const versions = { featureVersion: 1, featureVersionSupported: 1, version: "0.1.0" };
    const sizes = { logBytes: 1, stateBytes: 5_000, keys: 3, revision: 12, compactRevision: 0 };
    const status = {
      ...versions,
      ...sizes,
      alarms: [{ code: "DEMOTED", message: "read-only" }],
      ...{ name: "node-2", phase: "serving", uptimeSeconds: 1, clusterId: "c".repeat(32) },
      ...{ incarnation: "0".repeat(32), sealingKey: null, pendingChanges: [], config: {} },
    };
    const own = {
      ...noHistory(5000, 0),
      name: "node-2",
      keys: 3000,
      stateBytes: 1_386_224,
      appliedIndex: 7,
    };
    const report = { members: [own], silent: [{ name: "node-1", why: "it timed out" }] };
    const other = request.url === "/v1/status" ? status : report;
    json(request.url === "/v1/cluster" ? cluster : other)(request, response, body);
  };
}

test("the status shows every member, also behind a balancer", async () => {
  const { env } = await nodeThat(balancer({ id: 1, name: "node-1" }));
  const { code, out, err } = await kv(["status"], { env });
  assert.equal(code, 0, err);
  assert.match(out, /node-1 +leader +unreachable\nnode-2 +voter +serving +2 +3,000 +1\.3 MiB /);
  assert.match(out, /node-1 didn't respond: it timed out\nDEMOTED: read-only/);
  assert.ok(
    out.split("\n").every((line) => line.length <= 80),
    out,
  );
});

test("the status fails without a leader, or if an endpoint is down", async () => {
  const { env } = await nodeThat(balancer(null));
  const leaderless = await kv(["status"], { env });
  assert.deepEqual([leaderless.code, leaderless.err], [6, "kv: the cluster has no leader\n"]);
  const { node, env: healthy } = await nodeThat(balancer({ id: 1, name: "node-1" }));
  const endpoints = `${node.url},http://127.0.0.1:1`;
  const partial = await kv(["status", "--endpoints", endpoints], { env: healthy });
  assert.equal(partial.code, exitCodes.unavailable);
  assert.match(partial.out, /node-2.*ECONNREFUSED/s);
});

test("with --json, errors are printed as JSON too", async () => {
  const { env } = await nodeThat(reject("FORBIDDEN", { status: 403, retryable: false }));
  const error = async (...args: string[]) =>
    JSON.parse((await kv([...args, "--json"], { env })).err);
  const { code, exitCode } = await error("get", "k");
  assert.deepEqual([code, exitCode], ["FORBIDDEN", exitCodes.notAllowed]);
  assert.equal((await error("get")).exitCode, exitCodes.usage);
  assert.equal((await error("delete")).exitCode, exitCodes.usage);
});

test("without a local cluster, kv says how to start one", async () => {
  const { code, err } = await kv(["get", "k"], { env: { KV_TOKEN: "t" } });
  // If this machine happens to run a local cluster, that cluster rejects the test's token.
  if (code === exitCodes.unavailable) assert.match(err, /make run/);
  else assert.equal(code, exitCodes.notAllowed);
});

test("kv list reports when its limit has truncated the result", async () => {
  const item = { key: "a", value: "", modRevision: 3, createRevision: 2, version: 2 };
  const { node, env } = await nodeThat(json({ revision: 3, items: [item], continue: "next" }));
  const cut = await kv(["list", "--limit", "1"], { env });
  assert.deepEqual([cut.code, cut.out], [0, "a\t\n"]);
  assert.equal(cut.err, "there are more than 1 keys; --limit shows more of them\n");
  node.behaviour = json({ revision: 3, items: [item] });
  assert.equal((await kv(["list", "--limit", "1"], { env })).err, "");
});

test("long keys are shortened in messages", async () => {
  const { env } = await nodeThat(reject("KEY_TOO_LARGE", { status: 413, retryable: false }));
  const { err } = await kv(["get", "k".repeat(5_000)], { env });
  assert.match(err, /KEY_TOO_LARGE/);
  assert.ok(err.length < 300, err);
});

test("kv reports the package's version", async () => {
  assert.match((await kv(["--version"])).out, /^\d+\.\d+\.\d+\n$/);
});

test("etcdctl-style and shell-style aliases send the same requests as kv's own commands", async () => {
  const { node, env } = await nodeThat(json({ revision: 1, items: [], deleted: 1, count: 0 }));
  const sentBy = async (line: string): Promise<readonly string[]> => {
    const before = node.received.length;
    await kv(line.split(" "), { env });
    return node.received.slice(before);
  };
  const spellings = {
    "list --prefix a/": [
      "list a/",
      "ls a/",
      "get --prefix a/",
      "get a/ --prefix",
      "ls --prefix=a/",
    ],
    "list --prefix a/ --keys-only": ["get --prefix --keys-only a/"],
    list: ["get  --prefix"],
    "count --prefix a/": ["count a/"],
    "delete a/": ["del a/", "rm a/"],
    "delete --prefix a/ --yes": ["del a/ --prefix --yes"],
  };
  for (const [line, others] of Object.entries(spellings)) {
    const expected = await sentBy(line);
    assert.notDeepEqual(expected, []);
    for (const other of others) assert.deepEqual(await sentBy(other), expected, other);
  }
  for (const line of [
    "del --prefix --yes",
    "del  --prefix --yes",
    "rm a --prefix b",
    "rm a b",
    "export a.jsonl",
  ]) {
    assert.deepEqual(await sentBy(line), [], line);
  }
});

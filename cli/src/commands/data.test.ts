import assert from "node:assert/strict";
import { test } from "node:test";
import { type Behaviour, reject, startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { describeProgress } from "../output/progress.ts";

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

async function environmentOf(behaviour: Behaviour): Promise<NodeJS.ProcessEnv> {
  const node = await startBackend("a");
  node.behaviour = behaviour;
  return { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "5000" };
}

/** Returns a fake node that records the puts and deletes it receives, one list per batch. */
function batchesInto(batches: unknown[][]): Behaviour {
  return (_request, response, body) => {
    const { operations } = JSON.parse(body.toString());
    batches.push(operations);
    response.end(JSON.stringify({ revision: batches.length, puts: operations.length, deletes: 0 }));
  };
}

test("kv import accepts the output of kv export, for any bytes", async () => {
  const rows = [
    { key: "a", value: base64("line\none") },
    { keyBase64: Buffer.of(0xff).toString("base64"), value: Buffer.of(0xfe).toString("base64") },
  ];
  const items = rows.map((row) => ({ ...row, modRevision: 1, createRevision: 1, version: 1 }));
  const exporting = await environmentOf((_request, response) => {
    response.end(JSON.stringify({ revision: 1, items }));
  });
  const exported = await kv(["export"], { env: exporting });
  assert.deepEqual([exported.code, exported.err], [exitCodes.ok, "exported 2 keys\n"]);
  const batches: unknown[][] = [];
  const env = await environmentOf(batchesInto(batches));
  const imported = await kv(["import"], { env, stdin: exported.out });
  assert.deepEqual([imported.code, imported.err], [exitCodes.ok, "imported 2 keys\n"]);
  assert.deepEqual(batches, [rows.map((row) => ({ type: "put", ...row }))]);
});

test("kv export omits keys that have a lease, and reports how many", async () => {
  const item = { value: "", modRevision: 1, createRevision: 1, version: 1 };
  const items = [
    { ...item, key: "job/7", lease: "7" },
    { ...item, key: "kept" },
  ];
  const env = await environmentOf((_request, response) => {
    response.end(JSON.stringify({ revision: 1, items }));
  });
  const { out, err } = await kv(["export"], { env });
  assert.equal(out, '{"type":"put","key":"kept","value":""}\n');
  assert.match(err, /left out 1 key that has a lease; --include-leased/);
  const all = await kv(["export", "--include-leased"], { env });
  assert.equal(all.err, "exported 2 keys\n");
});

test("an export that fails says how to continue at the same revision", async () => {
  const itemOf = (key: string) => ({
    key,
    value: "",
    modRevision: 1,
    createRevision: 1,
    version: 1,
  });
  const env = await environmentOf((request, response, body) => {
    if (request.url?.includes("continue")) {
      return reject("UNAUTHENTICATED", { status: 401, retryable: false })(request, response, body);
    }
    const page = request.url?.includes("revision=7")
      ? { items: ["a", "b", "c"].map(itemOf) }
      : { items: ["a", "b"].map(itemOf), continue: "c" };
    response.end(JSON.stringify({ revision: 7, ...page }));
  });
  const failed = await kv(["export"], { env });
  const flags = /to continue, use (.*) and append/.exec(failed.err)?.[1] ?? assert.fail(failed.err);
  const resumed = await kv(["export", ...flags.split(" ")], { env });
  const whole = await kv(["export", "--revision", "7"], { env });
  assert.equal(failed.out + resumed.out, whole.out);
});

test("an import is sent in batches, and reports where to resume after a failure", async () => {
  const batches: unknown[][] = [];
  const take = batchesInto(batches);
  const env = await environmentOf((...exchange) => {
    if (batches.length < 2) take(...exchange);
    else reject("VALUE_TOO_LARGE", { status: 413, retryable: false })(...exchange);
  });
  const lines = Array.from({ length: 300 }, (_, n) => `{"type":"delete","key":"${n}"}\n`);
  const failed = await kv(["import"], { env, stdin: lines.join("") });
  assert.deepEqual(
    batches.map((one) => one.length),
    [128, 128],
  );
  assert.equal(failed.code, exitCodes.error);
  assert.match(failed.err, /imported 256 keys\nto continue, use --from-line 257\n/);
  const others = await environmentOf(batchesInto(batches));
  const resumed = await kv(["import", "--from-line", "257"], {
    env: others,
    stdin: lines.join(""),
  });
  assert.equal(resumed.err, "imported 44 keys\n");
  assert.deepEqual(batches[2]?.[0], { type: "delete", key: "256" });
});

test("an invalid line stops an import before its batch is sent", async () => {
  const batches: unknown[][] = [];
  const env = await environmentOf(batchesInto(batches));
  for (const line of ['{"type":"put","key":"b"}', "nonsense", '{"key":"b","value":"1"}']) {
    const { code, err } = await kv(["import"], {
      env,
      stdin: `{"type":"put","key":"a","value":"1"}\n${line}`,
    });
    assert.equal(code, exitCodes.usage, err);
    assert.match(err, /line 2/);
  }
  const malformed = await kv(["import"], { env, stdin: Buffer.of(0x7b, 0xff, 0x0a) });
  assert.equal(malformed.code, exitCodes.error);
  assert.deepEqual(batches, []);
});

test("kv history shows versions back to when the key was created, or to a compaction", async () => {
  const version = (modRevision: number): Behaviour => {
    return (_request, response) => {
      response.setHeader("etag", `"${modRevision}"`);
      response.setHeader("x-kv-create-revision", "3");
      response.setHeader("x-kv-version", "1");
      response.end(`value ${modRevision}`);
    };
  };
  const responses: Readonly<Record<string, Behaviour>> = {
    "/v1/kv/k": version(9),
    "/v1/kv/k?revision=8": version(5),
    "/v1/kv/k?revision=4": version(3),
    "/v1/kv/old": version(9),
    "/v1/kv/old?revision=8": reject("REVISION_COMPACTED", { status: 410, retryable: false }),
    "/v1/kv/none": reject("KEY_NOT_FOUND", { status: 404, retryable: false }),
  };
  const env = await environmentOf((...exchange) => {
    const respond = responses[exchange[0].url ?? ""];
    assert.ok(respond !== undefined, `${exchange[0].url}`);
    respond(...exchange);
  });
  assert.equal((await kv(["history", "k"], { env })).out, "9\tvalue 9\n5\tvalue 5\n3\tvalue 3\n");
  const cut = await kv(["history", "k", "--limit", "1"], { env });
  assert.equal(cut.out, "9\tvalue 9\n");
  assert.equal(cut.err, "there are older versions; --limit shows more of them\n");
  const { out, err } = await kv(["history", "old"], { env });
  assert.deepEqual([out, err], ["9\tvalue 9\n", "older versions are compacted\n"]);
  const none = await kv(["history", "none"], { env });
  assert.equal(none.code, exitCodes.notFound);
  assert.match(none.err, /if it was deleted, use --revision/);
});

test("the progress line shows the remaining time once it can be estimated", () => {
  const at = (share: number | null, elapsedMs: number): string =>
    describeProgress("imported", { keys: 500, share, elapsedMs });
  assert.equal(describeProgress("read", { keys: 1, share: null, elapsedMs: 0 }), "read 1 key");
  assert.equal(at(null, 60_000), "imported 500 keys");
  assert.equal(at(0.25, 1_000), "█████░░░░░░░░░░░░░░░ 25 %  imported 500 keys");
  assert.match(at(0.25, 30_000), /25 % {2}imported 500 keys, 1 min 30 s left$/);
  assert.match(at(1.1, 30_000), /100 % .*, 0 s left$/);
});

test("Ctrl-C ends an import between two requests, and says where to continue", async () => {
  const batches: unknown[][] = [];
  const take = batchesInto(batches);
  const env = await environmentOf((...exchange) => {
    take(...exchange);
    process.emit("SIGINT", "SIGINT");
  });
  const lines = Array.from({ length: 300 }, (_, n) => `{"type":"delete","key":"${n}"}\n`);
  const { code, err } = await kv(["import"], { env, stdin: lines.join("") });
  assert.equal(code, exitCodes.error);
  assert.match(err, /imported 256 keys\nto continue, use --from-line 257\nkv: stopped by SIGINT/);
});

test("kv reports when an address isn't a KVCluster, or needs a token", async () => {
  const page = await environmentOf((_request, response) => {
    response.writeHead(404, { "content-type": "text/html" }).end("<h1>Not found</h1>");
  });
  const { code, err } = await kv(["get", "a"], { env: page });
  assert.equal(code, exitCodes.error);
  assert.match(err, /GET \/v1\/kv\/a at http:\S+: status 404 .* not from a KVCluster/);
  const closed = await environmentOf(reject("UNAUTHENTICATED", { status: 401, retryable: false }));
  assert.match((await kv(["get", "a"], { env: closed })).err, /^kv: http:\S+ needs a token: set/);
});

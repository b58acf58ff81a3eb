import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { type Behaviour, reject, startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { diffLines, withContext } from "../output/line-diff.ts";

async function environmentOf(behaviour: Behaviour): Promise<NodeJS.ProcessEnv> {
  const node = await startBackend("a");
  node.behaviour = behaviour;
  return { ...process.env, KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000" };
}

/** Returns a fake node that stores one key with a value and a revision. */
function makeKey(value: string) {
  const state = { value, revision: 5, query: "" };
  const behaviour: Behaviour = (request, response, body) => {
    if (request.method === "GET") {
      response.setHeader("etag", `"${state.revision}"`);
      response.setHeader("x-kv-create-revision", "1");
      response.setHeader("x-kv-version", "2");
      return void response.end(state.value);
    }
    if (request.headers["if-match"] !== `"${state.revision}"`) {
      return reject("CONDITION_FAILED", { status: 412, retryable: false })(request, response, body);
    }
    Object.assign(state, { value: body.toString(), revision: 6, query: request.url });
    response.end('{"revision":6,"created":false}');
  };
  return { state, behaviour };
}

test("kv edit writes the value back without the editor's line break, and keeps its lease", async () => {
  const { state, behaviour } = makeKey("colour=red");
  const env = { ...(await environmentOf(behaviour)), EDITOR: "sed -i 's/red/blue\\n/'" };
  assert.equal((await kv(["edit", "k"], { env })).code, exitCodes.ok);
  assert.equal(state.value, "colour=blue");
  assert.match(state.query, /lease=kept/);
});

test("kv edit doesn't overwrite a concurrent change, and saves the user's edited text in a file", async () => {
  const { state, behaviour } = makeKey("a\nred");
  const env = await environmentOf((request, response, body) => {
    if (request.method === "PUT") Object.assign(state, { value: "a\ngreen", revision: 8 });
    behaviour(request, response, body);
  });
  const { code, out, err } = await kv(["edit", "k"], {
    env: { ...env, EDITOR: "sed -i s/red/blue/" },
  });
  assert.deepEqual([code, state.value], [exitCodes.conditionFailed, "a\ngreen"]);
  assert.equal(out, "  a\n- red\n+ green\n");
  const path = /your text is in (\S+)/.exec(err)?.[1] ?? "";
  assert.equal(readFileSync(path, "utf8"), "a\nblue");
  rmSync(dirname(path), { recursive: true });
});

test("kv edit keeps the text if the write fails, and prints the file's path", async () => {
  const { state, behaviour } = makeKey("red");
  const rejected = reject("FORBIDDEN", { status: 403, retryable: false });
  const env = await environmentOf((request, response, body) =>
    (request.method === "PUT" ? rejected : behaviour)(request, response, body),
  );
  for (const [editor, text] of [
    ["sed -i s/red/blue/", "blue"],
    ["sed -i 's/red/f\\xfcr/'", "f\xfcr"],
  ] as const) {
    const { code, err } = await kv(["edit", "k"], { env: { ...env, EDITOR: editor } });
    const path = /your text is in (\S+)/.exec(err)?.[1] ?? assert.fail(err);
    assert.deepEqual([readFileSync(path, "latin1"), state.value], [text, "red"]);
    assert.notEqual(code, exitCodes.ok);
    rmSync(dirname(path), { recursive: true });
  }
});

test("kv edit removes a final CRLF that the editor has added", async () => {
  const { state, behaviour } = makeKey("a\r\nred");
  const env = { ...(await environmentOf(behaviour)), EDITOR: "sed -i 's/red/blue\\r\\n/'" };
  await kv(["edit", "k"], { env });
  assert.equal(state.value, "a\r\nblue");
});

test("an editor that fails or changes nothing writes nothing", async () => {
  const { state, behaviour } = makeKey("red");
  const env = await environmentOf(behaviour);
  assert.equal(
    (await kv(["edit", "k"], { env: { ...env, EDITOR: "false" } })).code,
    exitCodes.error,
  );
  assert.match((await kv(["edit", "k"], { env: { ...env, EDITOR: "true" } })).err, /nothing was/);
  assert.equal(state.revision, 5);
});

test("kv tree reads each level separately, all at the same revision", async () => {
  const seen: string[] = [];
  const row = (key: string) => ({ key, modRevision: 1, createRevision: 1, version: 1 });
  const env = await environmentOf((request, response) => {
    const url = new URL(request.url ?? "", "http://a");
    seen.push(`${url.searchParams.get("prefix")}@${url.searchParams.get("revision")}`);
    const isTop = url.searchParams.get("prefix") === "";
    const top = { items: [row("b")], prefixes: [{ key: "a/" }] };
    response.end(JSON.stringify({ revision: 9, ...(isTop ? top : { items: [row("a/x")] }) }));
  });
  assert.equal((await kv(["tree"], { env })).out, "├── a/\n│   └── x\n└── b\n");
  assert.deepEqual(seen, ["@null", "a/@9"]);
  const cut = await kv(["tree", "--limit", "1"], { env });
  assert.deepEqual([cut.out, /--limit/.test(cut.err)], ["├── a/\n", true]);
});

test("kv tree shows each key once, whatever bytes it has", async () => {
  const row = (key: object) => ({ ...key, modRevision: 1, createRevision: 1, version: 1 });
  const env = await environmentOf((request, response) => {
    const prefix = new URL(request.url ?? "", "http://a").searchParams.get("prefix");
    const top = { items: [row({ keyBase64: "/w==" })], prefixes: [{ key: "a\n/" }] };
    const below = { items: [row({ key: "a\n/" }), row({ key: "a\n/x" })] };
    response.end(JSON.stringify({ revision: 9, ...(prefix === "" ? top : below) }));
  });
  const { out } = await kv(["tree", "--json"], { env });
  const documents = out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.deepEqual(documents, [
    ...[{ prefix: "a\n/" }, { key: "a\n/" }, { key: "a\n/x" }],
    { keyBase64: "/w==" },
  ]);
  const text = '├── "a\\n/"\n│   ├── .\n│   └── x\n└── base64:/w==\n';
  assert.equal((await kv(["tree"], { env })).out, text);
});

test("kv count prints the server's key count, and pages through the keys only if the server stopped counting early", async () => {
  const row = { key: "a", modRevision: 1, createRevision: 1, version: 1 };
  const seen: string[] = [];
  let countTruncated = false;
  const env = await environmentOf((request, response) => {
    const url = request.url ?? "";
    seen.push(url);
    const counted = { items: [row], count: 5, countTruncated, continue: "next" };
    const next = url.includes("continue=") ? {} : { continue: "next" };
    const page = url.includes("count=true") ? counted : { items: [row, row], ...next };
    response.end(JSON.stringify({ revision: 9, ...page }));
  });
  assert.equal((await kv(["count"], { env })).out, "5\n");
  countTruncated = true;
  assert.equal((await kv(["count"], { env })).out, "4\n");
  assert.equal(seen.filter((url) => url.includes("count=true")).length, 2);
});

test("kv diff escapes control characters", async () => {
  const env = await environmentOf((request, response) => {
    response.setHeader("etag", '"5"');
    response.setHeader("x-kv-create-revision", "1");
    response.setHeader("x-kv-version", "2");
    response.end(request.url?.includes("revision=4") ? "a\tb" : "a\tb\r\n\u001b[2J");
  });
  const { out } = await kv(["diff", "k", "4", "5"], { env });
  assert.equal(out, "- a\tb\n+ a\tb\\u000d\n+ \\u001b[2J\n");
});

test("a diff has the changed lines and a few around them", () => {
  const before = Array.from({ length: 20 }, (_, n) => `line ${n}`);
  const after = before.with(10, "other").toSpliced(2, 1);
  const lines = withContext(diffLines(before.join("\n"), after.join("\n")));
  const changed = lines.flatMap((line) => (line === null || line.type === "same" ? [] : [line]));
  assert.deepEqual(changed, [
    { type: "removed", text: "line 2" },
    { type: "removed", text: "line 10" },
    { type: "added", text: "other" },
  ]);
  assert.equal(lines.filter((line) => line === null).length, 2);
});

test("kv hash warns that a single endpoint can't be compared with anything", async () => {
  const stats = { appliedIndex: 1, appliedTerm: 1, revision: 1, compactRevision: 0, keys: 0 };
  const env = await environmentOf((_request, response) => {
    response.end(JSON.stringify({ ...stats, hash: "3e27cd16" }));
  });
  assert.match((await kv(["hash"], { env })).err, /only one node.*--endpoints/);
});

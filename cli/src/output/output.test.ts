import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { alignColumns, cut, widthOf } from "./table.ts";
import { toYaml } from "./yaml.ts";

function item(key: string, value: string): object {
  return {
    key,
    value: Buffer.from(value).toString("base64"),
    modRevision: 7,
    createRevision: 2,
    version: 3,
  };
}

async function environmentWith(...items: readonly object[]): Promise<NodeJS.ProcessEnv> {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => response.end(JSON.stringify({ revision: 9, items }));
  return { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000" };
}

test("a list can be printed as text, JSON, YAML, values or a table", async () => {
  const env = await environmentWith(item("a", "one"), item("b", "two"));
  const run = async (...flags: string[]) => (await kv(["list", ...flags], { env })).out;
  assert.equal(await run(), "a\tone\nb\ttwo\n");
  assert.equal(await run("-o", "value"), "one\ntwo\n");
  assert.equal(await run("-o", "json"), await run("--json"));
  assert.match(await run("-o", "yaml"), /^---\nkey: a\nvalue: one\nmodRevision: 7\n/);
  const table = "REVISION  KEY  VALUE\n7         a    one\n7         b    two\n";
  assert.equal(await run("-o", "table"), table);
  const wrong = await kv(["list", "-o", "xml"], { env });
  assert.deepEqual([wrong.code, /json, yaml, table, value/.test(wrong.err)], [2, true]);
});

test("on a terminal, a list is a table that fits, in bold unless colors are unwanted", async () => {
  const env = await environmentWith(item("a", "x".repeat(200)));
  const plain = await kv(["list"], { env: { ...env, NO_COLOR: "1" }, columns: 40 });
  const lines = plain.out.trimEnd().split("\n");
  assert.deepEqual(lines.map(widthOf), [20, 40]);
  assert.ok(lines[1]?.endsWith("x…"));
  const bold = await kv(["list"], { env, columns: 40 });
  assert.ok(bold.out.startsWith("\u001b[1mREVISION"));
});

test("YAML output has the same content as JSON output", async () => {
  const document = {
    ...{ text: "a b: c", date: "2026-01-01", no: "no", number: "1", empty: {}, none: null },
    ...{ list: [{ a: 1, b: [true, "x"] }, [], "- y"], "odd: name": { c: "line\nbreak" } },
    ...{ octal: "0o17", time: "1:30", "\u202e": "\u200d", tab: "\ta\t" },
  };
  for (const version of ["1.1", "1.2"] as const) {
    assert.deepEqual(parse(await toYaml(document), { version }), document);
  }
  assert.deepEqual(parse(await toYaml([])), []);
  assert.equal(await toYaml({ a: [{ b: "c", d: 1 }] }), "a:\n  - b: c\n    d: 1\n");
});

test("no key or value can send control sequences to a terminal, in any format", async () => {
  const [key, value] = ["\u009b2J\u202e👩\u200d💻", "a\t\u007f\u2028\r\u001b]52;c;eA==\u0007"];
  const env = await environmentWith(item(key, value));
  const run = async (...flags: string[]) => (await kv(["list", ...flags], { env })).out;
  const outs = [
    await run(),
    await run("-o", "table"),
    await run("--json"),
    await run("-o", "yaml"),
  ];
  for (const out of outs) assert.doesNotMatch(out, /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}]/u);
  const [, , json = "", yaml = ""] = outs;
  for (const read of [JSON.parse(json), parse(yaml)])
    assert.deepEqual([read.key, read.value], [key, value]);
});

test("table columns stay aligned with double-width characters", () => {
  assert.deepEqual(
    alignColumns(
      [
        ["鍵", "a"],
        ["key", "b"],
      ],
      80,
    ),
    ["鍵   a", "key  b"],
  );
  assert.equal(cut("鍵鍵鍵", 4), "鍵…");
  assert.equal(widthOf("e\u0301"), 1);
});

test("a value can come from a file, and begin with @", async () => {
  const bodies: string[] = [];
  const node = await startBackend("a");
  node.behaviour = (_request, response, body) => {
    bodies.push(body.toString());
    response.end('{"revision":1,"created":true}');
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000" };
  const file = join(makeDirectory(), "value");
  writeFileSync(file, "from a file\n");
  await kv(["put", "k", `@${file}`], { env });
  await kv(["put", "k", "@@anna"], { env });
  const missing = await kv(["put", "k", "@anna"], { env });
  assert.deepEqual([missing.code, /write @@anna/.test(missing.err)], [exitCodes.usage, true]);
  assert.deepEqual(bodies, ["from a file\n", "@anna"]);
});

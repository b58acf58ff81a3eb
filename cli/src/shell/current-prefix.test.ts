import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import jwt from "jsonwebtoken";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { changePrefix } from "./current-prefix.ts";

test("cd enters a prefix, goes up a level, and returns to the root", () => {
  const path = ["app", "users/", "..", "../web", "v1:", "..", "ключ", "/"];
  const seen: string[] = [];
  path.reduce((from, to) => {
    seen.push(changePrefix(from, to));
    return changePrefix(from, to);
  }, "");
  const expected = ["app/", "app/users/", "app/", "web/", "web/v1:", "web/", "web/ключ/", ""];
  assert.deepEqual(seen, expected);
  assert.equal(changePrefix("app/"), "");
  assert.equal(changePrefix("/registry/", ".."), "/");
});

test("after cd, the prefix is prepended to each command's keys and to no other argument", async () => {
  const node = await startBackend("a");
  const bodies: string[] = [];
  node.behaviour = (request, response, body) => {
    if (request.method === "POST") bodies.push(body.toString());
    const item = { key: "app/name", modRevision: 7, createRevision: 1, version: 1, value: "eA==" };
    const reply = { revision: 7, created: true, deleted: 1, items: [item], count: 1, puts: 1 };
    response.setHeader("etag", '"7"');
    response.setHeader("x-kv-create-revision", "1");
    response.setHeader("x-kv-version", "1");
    response.end(JSON.stringify({ ...reply, deletes: 0, succeeded: true, results: [] }));
  };
  const lines = [
    ["cd app"],
    ["put name x", "PUT /v1/kv/app/name"],
    ["list", "GET /v1/kv?prefix=app%2F&limit=1000"],
    ["list --prefix n", "GET /v1/kv?prefix=app%2Fn&limit=1000"],
    ["list --start n", "GET /v1/kv?start=app%2Fn&end=app0&limit=1000"],
    ["delete --start a --end b --yes", "DELETE /v1/kv?start=app%2Fa&end=app%2Fb"],
    ["delete --all --yes", "DELETE /v1/kv?prefix=app%2F"],
    // The prefix also applies to a command for another cluster.
    [`delete --all --yes --endpoints ${node.url}`, "DELETE /v1/kv?prefix=app%2F"],
    ["batch put a 1", "POST /v1/batch"],
    ["txn if absent b do put c d", "POST /v1/txn"],
    ["tree n --depth 1", "GET /v1/kv?prefix=app%2Fn&delimiter=%2F&limit=201&keysOnly=true"],
    ["cd .."],
    ["put name x", "PUT /v1/kv/name"],
  ] as const;
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const stdin = lines.map(([line]) => line).join("\n");
  const { code, out, err } = await kv(["shell"], { env, stdin });
  assert.equal(code, exitCodes.ok, err);
  assert.deepEqual(
    node.received,
    lines.flatMap(([, request]) => request ?? []),
  );
  assert.match(out, /^name\tx$/m);
  assert.deepEqual(bodies.join().match(/"key":"[^"]+"/g), [
    '"key":"app/a"',
    '"key":"app/b"',
    '"key":"app/c"',
  ]);
});

test("after cd, a deletion without a range doesn't delete the whole prefix", async () => {
  const { code, err } = await kv(["shell"], { stdin: "cd app\ndelete --yes" });
  assert.equal(code, exitCodes.usage);
  assert.match(err, /give either a key, or/);
});

test('after "cd app" in kv shell, the token command\'s --prefix is relative to app/', async () => {
  const file = join(makeDirectory(), "secret");
  writeFileSync(file, "x".repeat(40));
  const stdin = "cd app\ntoken --prefix n --verbs read";
  const { out } = await kv(["--secret-file", file, "shell"], { stdin });
  const claims = Object(jwt.decode(out.trim()));
  assert.deepEqual(claims.kv, [{ prefix: "app/n", verbs: ["read"] }]);
});

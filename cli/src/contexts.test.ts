import assert from "node:assert/strict";
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { reject, startBackend } from "../../client/testing/http/backend.ts";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { kv } from "../testing/cli.ts";
import { exitCodes } from "./exit-codes.ts";

const notFound = reject("KEY_NOT_FOUND", { status: 404, retryable: false });

/** Starts a fake node that records tokens, and creates a home directory with contexts for it. */
async function makeWorld() {
  const seen: string[] = [];
  const node = await startBackend("a");
  node.behaviour = (request, response, body) => {
    seen.push(String(request.headers.authorization));
    notFound(request, response, body);
  };
  const home = makeDirectory();
  for (const name of ["prod", "other"]) writeFileSync(join(home, name), `token-of-${name}`);
  const run = (line: string, env: NodeJS.ProcessEnv = {}) =>
    kv(line.split(" "), { env: { HOME: home, ...env } });
  const flags = `--endpoints ${node.url} --token-file ${join(home, "prod")}`;
  assert.equal((await run(`context add prod ${flags}`)).code, exitCodes.ok);
  return { seen, node, home, run, path: join(home, ".config/kvcluster/config.json") };
}

test("the local cluster is at the port that make run has recorded, and always on this machine", async () => {
  const { seen, node, home, run } = await makeWorld();
  const env = { KV_DATA: home, KV_TOKEN: "local" };
  writeFileSync(join(home, "port"), `${new URL(node.url).port}\n`);
  await run("get k", env);
  assert.deepEqual(seen, ["Bearer local"]);
  writeFileSync(join(home, "port"), "1@elsewhere.test");
  assert.match((await run("context show", env)).out, /127\.0\.0\.1:6500$/m);
});

test("a context provides endpoints and credentials, and stores no token", async () => {
  const { seen, home, run, path } = await makeWorld();
  await run("context use prod");
  await run("get k");
  await run("get k --context prod", { KV_ENDPOINTS: "http://127.0.0.1:1", KV_TOKEN: "shell" });
  assert.deepEqual(seen, ["Bearer token-of-prod", "Bearer token-of-prod"]);
  assert.equal(statSync(path).mode & 0o777, 0o600);
  const texts = [readFileSync(path, "utf8"), (await run("context show")).out];
  for (const text of texts) {
    assert.match(text, /prod/);
    assert.doesNotMatch(text, /token-of-prod/);
  }
  assert.match((await run("context list")).out, /\* +prod/);
  // An empty XDG_CONFIG_HOME counts as unset, and doesn't mean the working directory.
  assert.match((await run("context list", { XDG_CONFIG_HOME: "" })).out, /\* +prod/);
  assert.equal((await run("context remove prod")).code, exitCodes.ok);
  assert.match((await run("context list")).out, /\* +local/);
  assert.match(
    (await run("get k --context prod")).err,
    /no such context: prod \(there are local\)/,
  );
  assert.equal(readFileSync(join(home, "prod"), "utf8"), "token-of-prod");
});

test("flags override the environment, which overrides the context", async () => {
  const { seen, node, home, run } = await makeWorld();
  await run("context use prod");
  const other = join(home, "other");
  await run(`get k --token-file ${other}`, { KV_TOKEN: "shell" });
  await run("get k", { KV_TOKEN: "shell" });
  await run("get k", { KV_CONTEXT: "prod" });
  assert.deepEqual(seen.splice(0), [
    "Bearer token-of-other",
    "Bearer shell",
    "Bearer token-of-prod",
  ]);
  // The context's token isn't sent to endpoints given by a flag or an environment variable.
  await run(`get k --endpoints ${node.url}`);
  await run("get k", { KV_ENDPOINTS: node.url });
  assert.deepEqual(seen, ["undefined", "undefined"]);
});

test("a contexts file that other users can write is rejected", async () => {
  const { seen, run, path } = await makeWorld();
  await run("context use prod");
  chmodSync(path, 0o620);
  const { code, err } = await run("get k");
  assert.deepEqual([code, /other users can write it/.test(err)], [exitCodes.usage, true]);
  chmodSync(path, 0o600);
  writeFileSync(path, "{");
  assert.match((await run("get k")).err, /isn't a configuration of kv/);
  assert.deepEqual(seen, []);
});

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";

function wordsOf(out: string): string[] {
  return out.split("\n").flatMap((line) => line.split("\t")[0] || []);
}

async function completions(line: string, env: NodeJS.ProcessEnv = {}): Promise<string[]> {
  const { code, out, err } = await kv(["__complete", ...line.split(" ")], { env });
  assert.deepEqual([code, err], [exitCodes.ok, ""]);
  return wordsOf(out);
}

test("commands, options and their values are completed from their definitions", async () => {
  assert.deepEqual(await completions("mem"), ["members"]);
  assert.deepEqual(await completions("members pro"), ["promote"]);
  assert.deepEqual(await completions("-o json members pro"), ["promote"]);
  assert.deepEqual(await completions("get k --sta"), ["--stale"]);
  assert.deepEqual(await completions("get k --output y"), ["yaml"]);
  assert.deepEqual(await completions("completion f"), ["fish"]);
  assert.deepEqual(await completions("get k --ca-file /e"), [":files"]);
  assert.deepEqual(await completions("context use l"), ["local"]);
  assert.deepEqual(await completions("status --context l"), ["local"]);
  assert.ok((await completions("")).includes("put"));
});

test("keys are completed one level at a time, except those that could inject a command or a flag", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    const keys = ["app/name", "app/$(reboot)", "app/a b", "app/;ls", "--endpoints=http:/"];
    const items = keys.map((key) => ({ key, modRevision: 1, createRevision: 1, version: 1 }));
    const prefixes = [{ key: "app/users/" }];
    response.end(JSON.stringify({ revision: 1, items, prefixes }));
  };
  const env = { KV_TOKEN: "t" };
  const flags = `--endpoints ${node.url}`;
  assert.deepEqual(await completions(`${flags} get app/`, env), ["app/users/", "app/name"]);
  assert.deepEqual(await completions(`${flags} get `, env), ["app/users/", "app/name"]);
  assert.deepEqual(await completions(`list ${flags} --prefix app/u`, env), ["app/users/"]);
  assert.match(node.received[0] ?? "", /prefix=app%2F&delimiter=%2F/);
});

test("without a cluster, Tab completes nothing and prints no error", async () => {
  assert.deepEqual(await completions("get a --endpoints http://127.0.0.1:1 --prefix a"), []);
});

test("the completion script is valid in bash", async () => {
  const { out } = await kv(["completion", "bash"]);
  const ask = `${out}
    kv() { printf 'user:1\\tmeaning\\nuser:2/\\n'; }
    compopt() { :; }
    COMP_LINE="kv get user:" COMP_POINT=12 COMP_WORDS=(kv get user :) COMP_CWORD=3
    _kv_complete; printf '%s\\n' "\${COMPREPLY[@]}"`;
  assert.equal(execFileSync("bash", ["-c", ask]).toString(), "1\n2/\n");
});

/** `kubectl kv` as a platform engineer uses it, on a real store. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../../temporary-directory.test-kit.ts";
import { mustRun, type Ran, run } from "../../harness/kube.test-kit.ts";
import { stage, store } from "./fixture.ts";

const directory = makeDirectory();
// In a clone, a symlink turns `kv` into a kubectl plugin.
symlinkSync(join(import.meta.dirname, "../../../../cli/bin/kv.js"), join(directory, "kubectl-kv"));

function withPlugin(): { env: NodeJS.ProcessEnv } {
  return {
    env: { ...process.env, PATH: `${directory}:${process.env["PATH"]}` },
  };
}

function tryKv(...words: readonly string[]): Promise<Ran> {
  return run("kubectl", ["kv", ...words, "-n", store().namespace], {
    ...withPlugin(),
    timeoutMs: 600_000,
  });
}

async function kubectlKv(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await tryKv(...words);
  assert.equal(code, 0, `kubectl kv ${words.join(" ")}: ${stderr}`);
  return stdout;
}

test("kubectl kv handles keys, members and backups without a manual port-forward or secret", async () => {
  await kubectlKv("put", "kv", "load/greeting", "hello");
  assert.equal(await kubectlKv("get", "kv", "load/greeting"), "hello");
  assert.equal(await kubectlKv("list", "kv", "--prefix", "load/g"), "load/greeting\thello\n");
  const members: readonly { readonly name: string }[] = JSON.parse(
    await kubectlKv("members", "kv", "--json"),
  );
  assert.deepEqual(members.map(({ name }) => name).sort(), ["kv-0", "kv-1", "kv-2"]);
  const status = await kubectlKv("status", "kv");
  for (const { name } of members) assert.match(status, new RegExp(`^${name} +\\w+ +serving `, "m"));
  assert.match(await kubectlKv("check", "kv"), /No problems found/);
  assert.match(await kubectlKv("backup", "kv", join(directory, "kv.kvsnap")), /B, revision \d+/);
});

test("a service account has the permissions that its policies grant", async () => {
  const as = ["--service-account", "load"];
  assert.equal(await kubectlKv("get", "kv", "load/greeting", ...as), "hello");
  assert.equal((await tryKv("get", "kv", "other", ...as)).code, 5);
});

test("a missing KVCluster and a user without permissions get a useful error", async () => {
  const { code, stderr } = await tryKv("status", "nobody");
  assert.equal(code, 3);
  assert.match(stderr, /no such KVCluster: nobody \(there are kv;/);
  const rejected = await tryKv("status", "kv", "--as", "ann");
  assert.equal(rejected.code, 5, rejected.stderr);
  assert.match(rejected.stderr, /User "ann" cannot get/);
});

test("kubectl kv restart replaces every pod, and the store still serves", async () => {
  const uids = async (): Promise<string[]> =>
    (await stage().kube.pods(store().namespace, "app.kubernetes.io/instance=kv")).map(
      ({ metadata }) => metadata.uid,
    );
  const before = await uids();
  assert.equal(await kubectlKv("restart", "kv"), "restarted 3 pods\n");
  const now = await uids();
  assert.deepEqual([now.length, now.filter((uid) => before.includes(uid))], [3, []]);
  assert.equal(await kubectlKv("get", "kv", "load/greeting"), "hello");
});

test("a support bundle has none of the store's secrets", async () => {
  const file = join(directory, "bundle.tar.gz");
  await kubectlKv("support-bundle", "kv", file);
  const options = { maxBuffer: 1_000_000_000 };
  const all = execFileSync("tar", ["-xzOf", file], options).toString();
  assert.match(all, /kvcluster_raft_term|kvcluster_/);
  assert.match(execFileSync("tar", ["-tzf", file]).toString(), /kv-2\.status\.yaml/);
  for (const name of ["kv-auth", "kv-keyring", "kv-peer"]) {
    const flags = ["-n", store().namespace, "get", "secret", name, "-o", "json"];
    const data: Record<string, string> = JSON.parse(await mustRun("kubectl", flags)).data;
    for (const encoded of Object.values(data)) {
      const text = Buffer.from(encoded, "base64").toString().trim();
      const parts = [encoded, text, ...(text.match(/[\w+/]{40,}={0,2}/g) ?? [])];
      for (const part of parts) assert.ok(!all.includes(part), `${name} is in the bundle`);
    }
  }
});

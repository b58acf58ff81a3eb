import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { reject, startBackend } from "../../../client/testing/http/backend.ts";
import { stored } from "../../../protocol/testing/kubernetes-objects.ts";
import { type Given, kv, type Ran } from "../../testing/cli.ts";

const terminal = { columns: 200 };
const SECRETS = new RegExp(["hunter", btoa("hunter")].join("|"));

/** Serves a key whose versions have the revisions 1, 2 and so on. A null was compacted. */
async function keyWith(
  ...versions: readonly (Uint8Array | null)[]
): Promise<(line: string, given?: Given) => Promise<Ran>> {
  const node = await startBackend("a");
  node.behaviour = (request, response, body) => {
    const revision = Number(/revision=(\d+)/.exec(request.url ?? "")?.[1] ?? versions.length);
    const value = versions[revision - 1];
    if (value === null) {
      const compacted = reject("REVISION_COMPACTED", { status: 410, retryable: false });
      return compacted(request, response, body);
    }
    const headers = { "x-kv-create-revision": "1", "x-kv-version": revision };
    response.writeHead(200, { ...headers, etag: `"${revision}"` }).end(value);
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000", NO_COLOR: "1" };
  return (line, given) => kv(line.split(" "), { ...given, env });
}

test("kv get prints exact bytes for a script, and YAML for a person", async () => {
  const value = stored("ConfigMap");
  const run = await keyWith(value);
  for (const line of ["get k", "get k --raw", "get k -o value"]) {
    assert.deepEqual((await run(line)).bytes, value, line);
  }
  assert.deepEqual((await run("get k --raw", terminal)).bytes.subarray(0, -1), value);
  assert.equal(JSON.parse((await run("get k --json")).out).valueBase64, value.toString("base64"));
  const { out } = await run("get k -o yaml");
  assert.equal(`---\n${(await run("get k", terminal)).out}`, out);
  assert.match(out, /^---\napiVersion: v1\nbinaryData:\n.*\ndata:\n {2}colour: red\n/);
  assert.match(out, /\n {2}text: \|\n {4}a\n {4}b ü\n/);
  assert.equal(parse(out).metadata.resourceVersion, "1");
  assert.doesNotMatch(out, /managedFields/);
  assert.match((await run("get k -o yaml --show-managed-fields")).out, /managedFields/);
  assert.match((await run("get k -o table")).out, /k +v1 ConfigMap\n$/);
});

test("kv history shows what changed in an object, when, and where the time is from", async () => {
  const versions = [stored("Deployment before"), stored("Deployment")];
  const run = await keyWith(...versions);
  const { out } = await run("history k");
  assert.match(out, /^revision 2: 20\S+Z \(from managedFields\) by kubectl-set\n/);
  assert.match(out, /\n- +- image: nginx:1.27\n\+ +- image: nginx:1.28\n/);
  assert.match(out, /\nrevision 1, created: 20\S+Z \(from creationTimestamp\) by kubectl-/);
  assert.doesNotMatch(out, /f:spec/);
  assert.match((await run("history k --raw")).out, /^2\tbase64:/);
  assert.equal(parse((await run("history k --limit 1 -o yaml")).out).timeSource, "managedFields");
  const compacted = await (await keyWith(null, stored("Deployment")))("history k");
  assert.match(compacted.out, /^revision 2\n {2}apiVersion: apps\/v1\n/);
  assert.match(compacted.err, /older versions are compacted/);
});

test("decoded output shows that a Secret changed, but shows its values only if asked", async () => {
  const run = await keyWith(stored("Secret before"), stored("Secret"));
  const lines = ["get k", "get k -o yaml", "history k", "history k -o yaml", "diff k 1 2"];
  for (const line of [...lines, "diff k 1 2 --json"]) {
    const { out, err } = await run(line, terminal);
    assert.doesNotMatch(out, SECRETS, line);
    assert.equal(err, "The Secret's values are masked. --show-secrets shows them.\n");
    assert.match((await run(`${line} --show-secrets`)).out, SECRETS, line);
  }
  const { out } = await run("diff k 1 2");
  assert.match(
    out,
    /\n\+ {3}password: \(masked, 7 bytes, changed\)\n {4}user: \(masked, 4 bytes\)/,
  );
});

test("an encrypted or damaged object gets a note instead of its bytes", async () => {
  const run = await keyWith(stored("Secret before").subarray(0, -9), stored("encrypted"));
  const { out, err } = await run("get k", terminal);
  assert.equal(out, "");
  assert.match(err, /The API server encrypted this value.*\n.*--raw/);
  const history = await run("history k");
  assert.match(history.err, /can't be decoded/);
  assert.doesNotMatch(history.out + history.err, SECRETS);
});

test("a custom resource can't send commands to the terminal", async () => {
  const managedFields = [{ manager: "\u001b[2J" }];
  const metadata = { uid: "u", creationTimestamp: "\u009b", managedFields };
  const object = { apiVersion: "a/v1", kind: "\u001b[2J", metadata, "\u202e": "\u001b\n\u0007" };
  const run = await keyWith(Buffer.from(JSON.stringify(object)));
  for (const line of ["get k", "get k -o table", "history k"]) {
    assert.doesNotMatch((await run(line, terminal)).out, /(?!\n)[\p{Cc}\p{Cf}]/u, line);
  }
  assert.equal(parse((await run("get k -o yaml")).out)["\u202e"], "\u001b\n\u0007");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { AccessResponse, AccessRules } from "@kvcluster/protocol";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";

async function responding(document: AccessResponse | AccessRules) {
  const node = await startBackend("a");
  const asked: string[] = [];
  node.behaviour = ({ url = "" }, response) => {
    asked.push(decodeURIComponent(url));
    response.end(JSON.stringify(document));
  };
  return { asked, env: { ...process.env, KV_ENDPOINTS: node.url, KV_TOKEN: "t" } };
}

const grants = [{ prefix: "app/", verbs: ["read", "write"] as const }];

test("kv can-i shows whether a token may do something, and which grant allows it", async () => {
  const about = { subject: "anna", issuer: "kvcluster", expiresAt: "2030-01-01T00:00:00Z" };
  const { env } = await responding({ ...about, grants });
  const yes = await kv(["can-i", "write", "app/x"], { env });
  assert.deepEqual(
    [yes.code, yes.out],
    [exitCodes.ok, "yes: your token has read, write on keys that begin with app/\n"],
  );
  for (const [words, why] of [
    [["write", "apple"], "write on apple"],
    [["admin"], "admin"],
  ] as const) {
    const no = await kv(["can-i", ...words], { env });
    assert.deepEqual([no.code, no.out], [exitCodes.notAllowed, "no\n"]);
    assert.equal(no.err, `kv: nothing grants your token ${why}\n`);
  }
});

test("kv can-i shows administrators which policy applies to another identity", async () => {
  const match = { iss: "https://a.test", sub: "shop:*" };
  const { env, asked } = await responding({
    policies: [{ name: "shop", match, grants }],
    keys: [],
    quotas: [],
  });
  const as = ["--for", "shop:web", "--for", "groups=a", "--for", "groups=b"];
  const yes = await kv(["can-i", "write", "app/x", ...as], { env });
  assert.equal(yes.out, "yes: policy shop grants read, write on keys that begin with app/\n");
  const claims = '{"sub":"shop:web","groups":["a","b"]}';
  assert.deepEqual(asked, [`/v1/access/rules?verb=write&key=app/x&as=${claims}`]);
});

test("kv can-i denies an identity that no policy matches, and names the trusted keys", async () => {
  const dead = { name: "old", match: { iss: "b" }, grants, warning: "no key verifies b" };
  const first = await responding({ policies: [dead], keys: [], quotas: [] });
  const no = await kv(["can-i", "read", "app/x", "--for", "anna"], first);
  assert.deepEqual([no.code, no.out], [exitCodes.notAllowed, "no\n"]);
  assert.match(no.err, /policy old grants .* \(no key verifies b\)/);
  const key = { name: "k", algorithm: "HS256", issuer: "kvcluster", audiences: ["kvcluster"] };
  const trusted = { ...key, grants: "trusted", fingerprint: "0" } as const;
  const second = await responding({ policies: [], keys: [trusted], quotas: [] });
  const { err } = await kv(["can-i", "admin", "--for", "anna"], second);
  assert.match(err, /no policy grants admin. Tokens of kvcluster can carry grants of their own/);
});

test("kv can-i rejects invalid arguments without sending a request", async () => {
  const { env, asked } = await responding({ policies: [], keys: [], quotas: [] });
  for (const words of [["delete", "a"], ["read"], ["admin", "a"], ["read", "a", "--for", "sub="]]) {
    assert.equal((await kv(["can-i", ...words], { env })).code, exitCodes.usage, words.join(" "));
  }
  assert.deepEqual(asked, []);
});

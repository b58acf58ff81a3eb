import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeKubectl, store } from "../../testing/kubectl.ts";
import { type KeyRingDocument, keysInEffect, replaceInRing } from "./replace-key.ts";

const RING: KeyRingDocument = { active: "first", keys: { first: "secret" } };
const RECIPIENT = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

test("each replacement of a leaked recovery key adds an encryption key, and nodes use only the latest replacement", () => {
  const change = { configured: ["a"], leaked: null };
  const once = replaceInRing(RING, { ...change, recipient: "b" });
  assert.notEqual(once.active, RING.active);
  assert.equal(replaceInRing(once, { ...change, recipient: "b" }), once, "it can be repeated");
  const twice = replaceInRing(once, { ...change, recipient: "c" });
  assert.equal(Object.keys(twice.keys).length, 3);
  assert.deepEqual(keysInEffect(twice, ["a", "b", "other"]), ["c", "other"]);
  assert.throws(() => replaceInRing(twice, { ...change, recipient: "a" }), /is a leaked one/);
});

test("kv backup replace-key fails if the leaked key is ambiguous or unknown, or a KMS wraps the key ring", () => {
  const change = { configured: ["a", "b"], leaked: "a", recipient: "c" };
  assert.throws(() => replaceInRing(RING, { ...change, leaked: null }), /--leaked/);
  assert.throws(() => replaceInRing(RING, { ...change, leaked: "d" }), /doesn't use/);
  const wrapped = { ...RING, keys: { first: "kms-v2:Cg==" } };
  assert.throws(() => replaceInRing(wrapped, change), /key service/);
});

test("kubectl kv replaces a recovery key only if the operator owns the key ring Secret and the new public key is valid", async () => {
  const spec = { backup: { recoveryKeys: ["age1leaked"] } };
  const data = { "key-ring.json": btoa(JSON.stringify({ version: 1, ...RING })) };
  for (const [kind, key, error, isChanged] of [
    ["ExternalSecret", RECIPIENT, /isn't the operator's/, false],
    ["KVCluster", RECIPIENT.replace(/p$/, "q"), /public key is invalid/, false],
    ["KVCluster", RECIPIENT, /Changed the Secret store-keyring/, true],
  ] as const) {
    const kubectl = fakeKubectl({
      "get kvclusters.kvcluster.io store": { out: { ...store, spec } },
      "get secret store-keyring": { out: { metadata: { ownerReferences: [{ kind }] }, data } },
      "replace --filename=-": {},
    });
    assert.match((await kubectl.plugin(["replace-recovery-key", "store", key])).err, error);
    assert.equal(/replace --filename/.test(kubectl.calls().join()), isChanged);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { base64, CLUSTER_UID, clusterWith, live } from "../../../testing/kube/kube-fixtures.ts";
import type { CreateSecretAction } from "../../model/index.ts";
import { at, type LiveObject } from "../client/decode-json.ts";
import { resources } from "../client/resources.ts";
import { observeSecret, secretBytes, secretObject } from "./generated-secrets.ts";

function make(contents: CreateSecretAction["contents"], isOwned = false): LiveObject {
  const action = {
    type: "createSecret",
    name: "s",
    contents,
    labels: { a: "b" },
    isOwned,
  } as const;
  const { metadata, ...rest } = secretObject(clusterWith(), action);
  return live(resources.secret, "s", { ...rest, metadata });
}

function withKey(key: string, text: string): LiveObject {
  return live(resources.secret, "s", { data: { [key]: base64(text) } });
}

function errorOf(secret: LiveObject, key: string): string | null {
  return observeSecret(secret, clusterWith(), key).error;
}

test("each generated Secret is valid for the nodes and has unique contents", () => {
  const cases = [
    ["jwtSecret", "jwt-secret"],
    ["peerSecret", "peer-secret"],
    ["keyRing", "key-ring.json"],
  ] as const;
  for (const [contents, key] of cases) {
    const secret = make(contents);
    assert.equal(errorOf(secret, key), null);
    assert.deepEqual(observeSecret(secret, clusterWith(), key).keys, [key]);
    assert.notEqual(at(secret, "data", key), at(make(contents), "data", key));
  }
  const text = new TextDecoder().decode(secretBytes(make("jwtSecret"), "jwt-secret") ?? undefined);
  assert.match(text, /^[0-9a-f]{64}$/);
});

test("a Secret has an owner only if it should be deleted with its KVCluster", () => {
  const isOwned = (secret: LiveObject): boolean =>
    observeSecret(secret, clusterWith(), "jwt-secret").isOwned;
  assert.equal(isOwned(make("jwtSecret", true)), true);
  assert.equal(isOwned(make("jwtSecret", false)), false);
  const [owner] = make("jwtSecret", true).metadata.ownerReferences ?? [];
  assert.equal(owner?.uid, CLUSTER_UID);
});

test("a key ring that another controller manages is recognized", () => {
  const secret = make("keyRing", true);
  const controllerOf = (one: LiveObject): string | undefined =>
    observeSecret(one, clusterWith(), "key-ring.json").keyRing?.controller;
  assert.equal(controllerOf(secret), undefined);
  const kind = { apiVersion: "external-secrets.io/v1", kind: "ExternalSecret" };
  const ownerReferences = [{ ...kind, name: "k", uid: "u", controller: true }];
  const metadata = { ...secret.metadata, ownerReferences };
  assert.equal(controllerOf({ ...secret, metadata }), "ExternalSecret k");
});

test("a Secret's value is read as a node reads its file, without one trailing newline", () => {
  const read = (text: string): string =>
    new TextDecoder().decode(secretBytes(withKey("k", text), "k") ?? undefined);
  assert.deepEqual(["ab", "ab\n", "ab\r\n", "ab\n\n"].map(read), ["ab", "ab", "ab", "ab\n"]);
  assert.equal(secretBytes(withKey("k", "x"), "other"), null);
});

test("a missing or too short secret is an error that doesn't quote the secret", () => {
  assert.equal(errorOf(withKey("other", "x"), "jwt-secret"), "it has no key jwt-secret");
  const error = errorOf(withKey("jwt-secret", "hunter2"), "jwt-secret");
  assert.equal(error, "jwt-secret has 7 bytes, at least 32 are needed");
});

test("a peer secret may hold the new and the old secret on separate lines", () => {
  const error = (text: string): string | null =>
    errorOf(withKey("peer-secret", text), "peer-secret");
  const secret = "s".repeat(32);
  assert.equal(error(`${secret}\n`), null);
  assert.equal(error(`${secret}\n${secret}\n`), null);
  assert.equal(error(`${secret}\nshort\n`), "peer-secret has 5 bytes, at least 32 are needed");
  assert.match(error(`${secret}\n${secret}\n${secret}`) ?? "", /has 3 secrets, one or two/);
  assert.equal(error(`\x01${secret}\nshort`), null, "random bytes are one secret");
});

test("a key ring that nodes would reject is an error that doesn't quote the key ring", () => {
  const key = Buffer.alloc(32, "K").toString("base64");
  const ring = { version: 1, id: "ring", active: "k1", keys: { k1: key } };
  const error = (text: string): string | null =>
    errorOf(withKey("key-ring.json", text), "key-ring.json");
  assert.equal(error(JSON.stringify(ring)), null);
  assert.equal(error(`version: 1\nid: ring\nactive: k1\nkeys:\n  k1: ${key}\n`), null);
  const bad: readonly (readonly [string, RegExp])[] = [
    ["", /neither JSON nor YAML/],
    ["{", /neither JSON nor YAML/],
    ["a: &x b\nc: *x", /neither JSON nor YAML/],
    [JSON.stringify({ ...ring, extra: key }), /unknown field/],
    [JSON.stringify({ ...ring, version: 2 }), /"version" must be 1/],
    [JSON.stringify({ ...ring, id: "a b" }), /"id"/],
    [JSON.stringify({ ...ring, keys: {} }), /"keys" has no key/],
    [JSON.stringify({ ...ring, active: "k2" }), /"active" names no key/],
    [JSON.stringify({ ...ring, active: "toString" }), /"active" names no key/],
    [JSON.stringify({ ...ring, keys: { k1: key, k2: key.slice(4) } }), /key 2 is not the base64/],
  ];
  for (const [text, pattern] of bad) {
    const reported = error(text) ?? "";
    assert.match(reported, pattern);
    assert.ok(!reported.includes(key.slice(0, 8)), reported);
  }
});

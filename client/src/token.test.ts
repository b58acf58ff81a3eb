import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import jwt from "jsonwebtoken";
import { KVClientError } from "./errors.ts";
import { type MintOptions, mintToken } from "./token.ts";

const secret = randomBytes(32);
const options: MintOptions = { secret, subject: "alice", ttlSeconds: 60 };

function rejected(message: RegExp) {
  return (error: unknown) =>
    error instanceof KVClientError && error.code === "CREDENTIALS" && message.test(error.message);
}

test("a token has a subject, an audience, an expiry time and its grants", () => {
  const grants = [{ prefix: "app/", verbs: ["read", "write"] as const }];
  const token = mintToken({ ...options, grants, keyId: "k1" });
  const { header, payload } = jwt.verify(token, secret, {
    algorithms: ["HS256"],
    issuer: "kvcluster",
    audience: "kvcluster",
    complete: true,
  });
  assert.deepEqual(header, { alg: "HS256", typ: "JWT", kid: "k1" });
  assert.ok(typeof payload === "object");
  assert.equal(payload.sub, "alice");
  assert.deepEqual(payload["kv"], grants);
  assert.equal((payload.exp ?? 0) - (payload.iat ?? 0), 60);
});

test("a token can have a custom issuer and audience, and no grants of its own", () => {
  const token = mintToken({ ...options, issuer: "me", audience: "you" });
  const payload = jwt.verify(token, secret, { algorithms: ["HS256"] });
  assert.ok(typeof payload === "object");
  assert.deepEqual([payload.iss, payload.aud, "kv" in payload], ["me", "you", false]);
});

test("a token that no node would accept isn't minted", () => {
  const mint = (change: Partial<MintOptions>) => () => mintToken({ ...options, ...change });
  assert.throws(mint({ secret: randomBytes(31) }), rejected(/31 bytes/));
  assert.throws(mint({ subject: "" }), rejected(/subject/));
  for (const ttlSeconds of [0, -1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, 1e9]) {
    assert.throws(mint({ ttlSeconds }), rejected(/a life of/));
  }
  assert.throws(mint({ grants: [{ prefix: "a", verbs: [] }] }), rejected(/no verb/));
  const typo = JSON.parse('[{"prefix": "a", "verbs": ["rread"]}]');
  assert.throws(mint({ grants: typo }), rejected(/"rread" isn.t one of/));
  assert.throws(mint({ grants: [{ prefix: "\ud800", verbs: ["read"] }] }), rejected(/Unicode/));
  const grant = { prefix: "x".repeat(1000), verbs: ["read"] as const };
  assert.throws(mint({ grants: Array(65).fill(grant) }), rejected(/65 grants/));
  assert.throws(mint({ grants: Array(10).fill(grant) }), rejected(/the limit is 8192/));
});

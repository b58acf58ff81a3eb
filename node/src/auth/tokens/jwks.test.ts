import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import {
  AUDIENCE,
  ISSUER,
  keySetText,
  makeKeyPair,
  makeSecret,
} from "../../../testing/auth/auth.ts";
import { AuthConfigurationError } from "../failures.ts";
import { KEY_SET_KEYS_MAX, type KeySet, parseKeySet } from "./jwks.ts";
import type { KeySetSpec } from "./keys.ts";

const spec: KeySetSpec = {
  name: "kubernetes",
  issuer: ISSUER,
  audiences: [AUDIENCE],
  grants: "policies",
  location: "/etc/jwks.json",
};

function parse(...keys: readonly object[]): KeySet {
  return parseKeySet(spec, keySetText(...keys));
}

function rejected(message: RegExp) {
  return (error: unknown) =>
    error instanceof AuthConfigurationError &&
    error.message.startsWith('auth key "kubernetes": /etc/jwks.json ') &&
    message.test(error.message);
}

const rsa = makeKeyPair("RS256");
const p256 = makeKeyPair("ES256");

test("a key without alg is pinned to the algorithms that its type implies", () => {
  for (const algorithm of ["RS256", "ES256", "ES384", "ES512", "EdDSA"] as const) {
    const { keys, skipped } = parse({ ...makeKeyPair(algorithm).publicJwk, kid: "k" });
    assert.deepEqual(
      keys.map((key) => [key.algorithm, key.keyId, key.name, key.issuer, key.grants]),
      [[algorithm, "k", "kubernetes/k", ISSUER, "policies"]],
    );
    assert.deepEqual(skipped, []);
  }
});

test("a JSON Web Key that names an algorithm suitable for its key type is restricted to that algorithm", () => {
  const { keys } = parse({ ...rsa.publicJwk, alg: "PS384", use: "sig" });
  assert.deepEqual([keys[0]?.algorithm, keys[0]?.keyId], ["PS384", null]);
  assert.equal(keys[0]?.name, `kubernetes/${keys[0]?.fingerprint}`);
});

test("keys of another purpose, type or strength are skipped and reported", () => {
  const jwkOf = (publicKey: { export(options: { format: "jwk" }): object }): object =>
    publicKey.export({ format: "jwk" });
  const weak = generateKeyPairSync("rsa", { modulusLength: 1024 }).publicKey;
  const secp = generateKeyPairSync("ec", { namedCurve: "secp256k1" }).publicKey;
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ ...rsa.publicJwk, use: "enc" }, /use is not sig/],
    [{ ...rsa.publicJwk, key_ops: ["encrypt"] }, /no verify/],
    [{ ...rsa.publicJwk, alg: "RSA-OAEP" }, /not supported/],
    [{ ...rsa.publicJwk, alg: "HS256" }, /not supported/],
    [{ ...rsa.publicJwk, alg: "none" }, /not supported/],
    [{ ...rsa.publicJwk, alg: "ES256" }, /ES256 needs a key on prime256v1/],
    [{ ...p256.publicJwk, alg: "ES384" }, /ES384 needs a key on secp384r1/],
    [{ ...p256.publicJwk, alg: "RS256" }, /RS256 needs an RSA key/],
    [{ ...rsa.publicJwk, kid: 7 }, /kid is not a string/],
    [jwkOf(weak), /at least 2048 bits, this has 1024/],
    // With the exponent 1, a signature is just the padded hash, so anyone can sign.
    [{ ...rsa.publicJwk, e: "AQ" }, /exponent/],
    [jwkOf(secp), /not supported/],
    [jwkOf(generateKeyPairSync("x25519").publicKey), /not supported/],
    [{ kty: "LATTICE", kid: "new" }, /new: .*not supported/],
    [{ kty: "RSA", n: "AQAB" }, /not a valid key/],
    [{ ...p256.publicJwk, y: p256.publicJwk["x"] }, /not a valid key/],
  ];
  for (const [jwk, message] of cases) {
    const { keys, skipped } = parse(jwk, { ...p256.publicJwk, kid: "good" });
    assert.deepEqual(
      keys.map((key) => key.keyId),
      ["good"],
      String(message),
    );
    assert.match(skipped.join("\n"), message);
    assert.throws(() => parse(jwk), rejected(/has no key that verifies tokens/));
  }
});

test("a key set with a private key or a secret is rejected as a whole, without being quoted", () => {
  const secret = makeSecret().secret.toString("base64url");
  const rsaPair = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const cases: readonly (readonly [object, RegExp])[] = [
    [rsaPair.privateKey.export({ format: "jwk" }), /holds a private key/],
    [p256.signer.privateKey.export({ format: "jwk" }), /holds a private key/],
    [makeKeyPair("EdDSA").signer.privateKey.export({ format: "jwk" }), /holds a private key/],
    [{ kty: "oct", k: secret, kid: "s" }, /holds a secret/],
    [{ kty: "oct", use: "enc", k: secret }, /holds a secret/],
    [{ ...rsa.publicJwk, use: "enc", d: "AQAB" }, /holds a private key/],
  ];
  for (const [jwk, message] of cases) {
    assert.throws(
      () => parse({ ...p256.publicJwk, kid: "good" }, jwk),
      (error) => rejected(message)(error) && !String(error).includes(secret),
    );
  }
});

test("a malformed, empty or oversized key set is rejected with an error that names it", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["", /is empty/],
    ["  \n", /is empty/],
    ["{", /is not JSON/],
    ["[]", /is no key set/],
    ["{}", /is no key set/],
    ['{"keys":{}}', /is no key set/],
    ['{"keys":["x"]}', /is no key set/],
    ['{"keys":[]}', /its list is empty/],
  ];
  for (const [text, message] of cases) {
    assert.throws(() => parseKeySet(spec, text), rejected(message), text);
  }
  const many = (count: number): object[] =>
    Array.from({ length: count }, (_, i) => ({ ...p256.publicJwk, kid: `k${i}` }));
  assert.equal(parse(...many(KEY_SET_KEYS_MAX)).keys.length, KEY_SET_KEYS_MAX);
  assert.throws(
    () => parse(...many(KEY_SET_KEYS_MAX + 1)),
    rejected(/has 1025 keys, the limit is 1024/),
  );
});

test("a JSON Web Key that is listed twice is loaded once, and two different keys may have the same kid", () => {
  const one = { ...p256.publicJwk, kid: "k" };
  assert.equal(parse(one, one).keys.length, 1);
  assert.equal(parse(one, { ...makeKeyPair("ES256").publicJwk, kid: "k" }).keys.length, 2);
});

test("the error for invalid JSON doesn't quote the file", () => {
  const word = "correct-horse";
  assert.throws(
    () => parseKeySet(spec, `{"k": ${word}`),
    (error) => !String(error).includes(word),
  );
});

/** The forms of tokens and key sets that the RFCs allow, and that real issuers use. */
import assert from "node:assert/strict";
import { generateKeyPairSync, randomBytes, randomUUID } from "node:crypto";
import { test } from "node:test";
import {
  AUDIENCE,
  goodClaims,
  ISSUER,
  keySetText,
  makeDirectory,
  makeKeyPair,
  makeSpec,
  signToken,
} from "../../../testing/auth/auth.ts";
import { limits, makeVerifier, reasonOf } from "../../../testing/auth/verifier.ts";
import { TOKEN_CHARS_MAX } from "../auth.ts";
import { noPolicies } from "../policies/policies.ts";
import { parseKeySet } from "./jwks.ts";
import { KEYS_TRIED_MAX } from "./signature.ts";
import { createVerifier } from "./verifier.ts";

const rsa = makeKeyPair("RS256");
const p256 = makeKeyPair("ES256");

/** Returns the outcome for a token at a node that has these keys. */
function outcomeOf(token: string, ...jwks: readonly object[]): string {
  const spec = { name: "set", issuer: ISSUER, audiences: [AUDIENCE], location: "" };
  const { keys } = parseKeySet({ ...spec, grants: "policies" }, keySetText(...jwks));
  const rules = { keys, policies: noPolicies };
  return reasonOf(createVerifier(rules, { ...limits, tokenCharsMax: TOKEN_CHARS_MAX }), token);
}

test("a token's typ is compared as a media type, and only types for other purposes are rejected", () => {
  const outcome = (typ: string) =>
    outcomeOf(signToken(p256.signer, goodClaims(), { typ }), p256.publicJwk);
  for (const typ of ["application/at+jwt", "Application/JWT", "at+JWT", "JOSE"]) {
    assert.equal(outcome(typ), "identity", typ);
  }
  for (const typ of ["logout+jwt", "application/secevent+jwt", "text/jwt"]) {
    assert.equal(outcome(typ), "tokenMalformed", typ);
  }
});

test("an RSA key verifies every algorithm of RSA, unless it names one", () => {
  for (const algorithm of ["RS384", "RS512", "PS256", "PS384", "PS512"] as const) {
    const token = signToken({ ...rsa.signer, algorithm }, goodClaims());
    assert.equal(outcomeOf(token, rsa.publicJwk), "identity");
    assert.equal(outcomeOf(token, { ...rsa.publicJwk, alg: "RS256" }), "algorithmRejected");
  }
  for (const alg of ["HS256", "ES256", "EdDSA"]) {
    const token = signToken(rsa.signer, goodClaims(), { alg });
    assert.equal(outcomeOf(token, rsa.publicJwk), "algorithmRejected");
  }
});

test("EdDSA keys and tokens may name their own curve, but not a different one", () => {
  for (const [curve, other, { privateKey, publicKey }] of [
    ["Ed25519", "Ed448", generateKeyPairSync("ed25519")],
    ["Ed448", "Ed25519", generateKeyPairSync("ed448")],
  ] as const) {
    const jwk = publicKey.export({ format: "jwk" });
    const signed = (alg: string) =>
      signToken({ algorithm: "EdDSA", privateKey }, goodClaims(), { alg });
    for (const alg of [undefined, "EdDSA", curve]) {
      assert.deepEqual(
        ["EdDSA", curve, other].map((name) => outcomeOf(signed(name), { ...jwk, alg })),
        ["identity", "identity", "algorithmRejected"],
      );
    }
    assert.throws(() => outcomeOf(signed(other), { ...jwk, alg: other }), /not a key for/);
  }
});

test("a secret for HS384 or HS512 must be as long as the hash", async () => {
  using directory = makeDirectory();
  for (const [algorithm, bytes] of [
    ["HS384", 48],
    ["HS512", 64],
  ] as const) {
    const secret = Buffer.from(randomBytes(bytes / 2).toString("hex"));
    const load = (content: Buffer) =>
      makeVerifier([makeSpec({ algorithm, file: directory.write("secret", content) })]);
    const token = signToken({ algorithm, secret }, goodClaims());
    assert.equal(reasonOf(await load(secret), token), "identity");
    await assert.rejects(load(secret.subarray(1)), /needs at least/);
  }
});

test("empty fields, certificates and long IDs don't make a JSON Web Key unusable", () => {
  const kid = `https://keys.example/${"x".repeat(500)}`;
  const token = signToken(rsa.signer, goodClaims(), { kid, x5t: "AAAA" });
  for (const members of [
    { alg: null, use: null, d: null, k: null, oth: [], key_ops: [], crv: "" },
    { key_ops: ["sign", "verify"], x5c: ["AAAA"], x5t: "AAAA", issuer: ISSUER },
  ]) {
    assert.equal(outcomeOf(token, { ...rsa.publicJwk, kid, ...members }), "identity");
  }
});

test("a token's kid selects its key among many, and without a kid only a few keys are tried", () => {
  const others = Array.from({ length: KEYS_TRIED_MAX }, (_, at) => ({
    ...makeKeyPair("ES256").publicJwk,
    kid: `${at}`,
  }));
  const own = { ...p256.publicJwk, kid: "0" };
  const [named, unnamed] = [{ kid: "0" }, {}].map((header) =>
    signToken(p256.signer, goodClaims(), header),
  );
  assert.equal(outcomeOf(named ?? "", ...others, own), "identity");
  assert.equal(outcomeOf(unnamed ?? "", ...others.slice(1), own), "identity");
  assert.equal(outcomeOf(unnamed ?? "", ...others, own), "signatureInvalid");
});

test("a token may list 500 groups", () => {
  const groups = Array.from({ length: 500 }, () => randomUUID());
  const token = signToken(rsa.signer, { ...goodClaims(), groups });
  assert.equal(outcomeOf(token, rsa.publicJwk), "identity");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  AUDIENCE,
  goodClaims,
  ISSUER,
  makeDirectory,
  makeSecret,
  makeSpec,
  NOW_SECONDS,
  nowMs,
  signToken,
} from "../../../testing/auth/auth.ts";
import { limits, makeSecretVerifier, reasonOf } from "../../../testing/auth/verifier.ts";
import type { AuthFailureReason } from "../failures.ts";
import { noPolicies, parsePolicies } from "../policies/policies.ts";
import { type AuthKeySpec, loadKeys } from "./keys.ts";
import { createVerifier } from "./verifier.ts";

test("a verified token yields its subject, issuer, key and own grants", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const outcome = verifier.verify(`Bearer ${signToken(signer, goodClaims())}`, nowMs);
  assert.equal(outcome.type, "identity");
  if (outcome.type !== "identity") return;
  assert.deepEqual([outcome.subject, outcome.issuer, outcome.keyName], ["alice", ISSUER, "test"]);
  assert.equal(Buffer.from(outcome.grants[0]?.start ?? []).toString(), "app/");
});

test("a token needs the exact issuer and audience, and valid times", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const cases: readonly (readonly [AuthFailureReason | "identity", object])[] = [
    ["issuerUnknown", { iss: "https://other.test" }],
    ["issuerUnknown", { iss: `${ISSUER}/` }],
    ["issuerUnknown", { iss: undefined }],
    ["issuerUnknown", { iss: [ISSUER] }],
    ["audienceWrong", { aud: "other" }],
    ["audienceWrong", { aud: undefined }],
    ["audienceWrong", { aud: [] }],
    ["audienceWrong", { aud: `${AUDIENCE}x` }],
    ["audienceWrong", { aud: { 0: AUDIENCE } }],
    ["identity", { aud: ["other", AUDIENCE] }],
    ["claimsInvalid", { exp: undefined }],
    ["claimsInvalid", { exp: "9999999999" }],
    ["claimsInvalid", { exp: null }],
    ["claimsInvalid", { exp: 1e300 }],
    ["claimsInvalid", { exp: -1 }],
    ["claimsInvalid", { nbf: "0" }],
    ["claimsInvalid", { iat: true }],
    ["claimsInvalid", { sub: 7 }],
    ["identity", { sub: undefined }],
    ["identity", { nbf: undefined, iat: undefined }],
  ];
  for (const [expected, change] of cases) {
    const token = signToken(signer, { ...goodClaims(), ...change });
    assert.equal(reasonOf(verifier, token), expected, JSON.stringify(change));
  }
});

test("a token's times may be off by the allowed clock skew, but not a second more", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const at = (change: object): string => {
    return reasonOf(verifier, signToken(signer, { ...goodClaims(), ...change }));
  };
  assert.equal(at({ exp: NOW_SECONDS - 29 }), "identity");
  assert.equal(at({ exp: NOW_SECONDS - 30 }), "tokenExpired");
  assert.equal(at({ nbf: NOW_SECONDS + 30 }), "identity");
  assert.equal(at({ nbf: NOW_SECONDS + 31 }), "tokenNotYetValid");
  assert.equal(at({ iat: NOW_SECONDS + 30 }), "identity");
  assert.equal(at({ iat: NOW_SECONDS + 31 }), "tokenNotYetValid");
});

test("a token is reported as expired only if its signature and audience are valid", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const expired = { ...goodClaims(), exp: NOW_SECONDS - 3600 };
  assert.equal(reasonOf(verifier, signToken(signer, expired)), "tokenExpired");
  assert.equal(reasonOf(verifier, signToken(makeSecret(), expired)), "signatureInvalid");
  const elsewhere = signToken(signer, { ...expired, aud: "other" });
  assert.equal(reasonOf(verifier, elsewhere), "audienceWrong");
});

test("a maximum token lifetime is enforced, and requires the iat claim", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory, { lifetimeSecondsMax: 600 });
  const lived = (iat: number | undefined, exp: number): string =>
    reasonOf(verifier, signToken(signer, { ...goodClaims(), iat, exp }));
  assert.equal(lived(NOW_SECONDS, NOW_SECONDS + 600), "identity");
  assert.equal(lived(NOW_SECONDS, NOW_SECONDS + 601), "lifetimeTooLong");
  assert.equal(lived(undefined, NOW_SECONDS + 600), "lifetimeTooLong");
});

test("a token's own grants count only if its signing key is trusted for that, but policies apply to every token", async () => {
  using directory = makeDirectory();
  const signer = makeSecret();
  const spec = makeSpec({ grants: "policies", file: directory.write("a", signer.secret) });
  const policies = parsePolicies(
    JSON.stringify({
      policies: [
        {
          name: "p",
          match: { iss: ISSUER, sub: "alice" },
          grants: [{ prefix: "x/", verbs: ["read"] }],
        },
      ],
    }),
    "test",
  );
  const prefixesFor = async (grants: AuthKeySpec["grants"]): Promise<string[]> => {
    const rules = { keys: await loadKeys([{ ...spec, grants }]), policies };
    const token = signToken(signer, goodClaims());
    const outcome = createVerifier(rules, limits).verify(`Bearer ${token}`, nowMs);
    if (outcome.type !== "identity") return [outcome.reason];
    return outcome.grants.map((grant) => Buffer.from(grant.start).toString());
  };
  assert.deepEqual(await prefixesFor("policies"), ["x/"]);
  assert.deepEqual(await prefixesFor("trusted"), ["app/", "x/"]);
});

test("a malformed kv claim makes the whole token invalid", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const withKv = (kv: unknown): string =>
    reasonOf(verifier, signToken(signer, { ...goodClaims(), kv }));
  const grant = { prefix: "a/", verbs: ["read"] };
  const bad: readonly unknown[] = [
    {},
    "read",
    null,
    [null],
    [{ prefix: "a/" }],
    [{ verbs: ["read"] }],
    [{ ...grant, verbs: [] }],
    [{ ...grant, verbs: "read" }],
    [{ ...grant, verbs: ["READ"] }],
    [{ ...grant, verbs: ["read", "own"] }],
    [{ ...grant, prefix: 7 }],
    [{ ...grant, prefix: ["a/"] }],
    [{ ...grant, prefix: "\ud800" }],
    [{ ...grant, prefix: "x".repeat(4097) }],
    [{ ...grant, expires: 1 }],
    Array.from({ length: 65 }, () => grant),
  ];
  for (const kv of bad) assert.equal(withKv(kv), "claimsInvalid", JSON.stringify(kv)?.slice(0, 80));
  for (const kv of [undefined, [], [grant], Array.from({ length: 64 }, () => grant)]) {
    assert.equal(withKv(kv), "identity");
  }
});

test("a token at the size limit is parsed, and a longer one is rejected unhashed", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory, { tokenCharsMax: 1000 });
  const sized = (pad: number): string =>
    signToken(signer, { ...goodClaims(), pad: "x".repeat(pad) });
  const fits = Array.from({ length: 600 }, (_, i) => sized(i)).filter((t) => t.length <= 1000);
  const longest = fits.at(-1) ?? "";
  assert.ok(longest.length >= 998);
  assert.equal(reasonOf(verifier, longest), "identity");
  assert.equal(reasonOf(verifier, sized(700)), "tokenTooLarge");
  assert.equal(verifier.counters().cacheMisses, 1);
});

test("only the Bearer scheme is accepted, in upper or lower case", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const token = signToken(signer, goodClaims());
  const outcomeOf = (header: string | undefined): string => {
    const outcome = verifier.verify(header, nowMs);
    return outcome.type === "rejected" ? outcome.reason : outcome.type;
  };
  for (const scheme of ["Bearer ", "bearer ", "BEARER ", "Bearer  "]) {
    assert.equal(outcomeOf(scheme + token), "identity");
  }
  assert.equal(outcomeOf(undefined), "tokenMissing");
  assert.equal(outcomeOf(""), "tokenMissing");
  for (const header of [token, "Bearer", "Bearer ", `Basic ${token}`, `Bearer${token}`]) {
    assert.match(outcomeOf(header), /schemeUnsupported|tokenMalformed/);
  }
  assert.equal(outcomeOf(`Bearer ${token} ${token}`), "tokenMalformed");
  assert.equal(outcomeOf(`Bearer ${token}, Bearer ${token}`), "tokenMalformed");
});

test("a cached token is accepted without verifying its signature again", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const header = `Bearer ${signToken(signer, goodClaims())}`;
  const first = verifier.verify(header, nowMs);
  assert.equal(verifier.verify(header, nowMs), first, "the very same identity");
  const { cacheHits, cacheMisses, cachedTokens } = verifier.counters();
  assert.deepEqual([cacheHits, cacheMisses, cachedTokens], [1, 1, 1]);
});

test("a cached token still expires, and is rejected before its nbf time", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const token = signToken(signer, { ...goodClaims(), exp: NOW_SECONDS + 100 });
  assert.equal(reasonOf(verifier, token), "identity");
  assert.equal(reasonOf(verifier, token, nowMs + 130_000 - 1), "identity");
  assert.equal(reasonOf(verifier, token, nowMs + 130_000), "tokenExpired");
  assert.equal(reasonOf(verifier, token), "identity");
  assert.equal(reasonOf(verifier, token, nowMs - 41_000), "tokenNotYetValid", "a clock set back");
});

test("rejected tokens aren't cached, and the cache's size is limited", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory, { cachedTokensMax: 3 });
  const stranger = makeSecret();
  for (let i = 0; i < 10; i += 1) {
    assert.equal(
      reasonOf(verifier, signToken(stranger, { ...goodClaims(), i })),
      "signatureInvalid",
    );
  }
  assert.equal(verifier.counters().cachedTokens, 0);
  for (let i = 0; i < 10; i += 1) {
    assert.equal(reasonOf(verifier, signToken(signer, { ...goodClaims(), i })), "identity");
  }
  assert.equal(verifier.counters().cachedTokens, 3);
});

test("changed auth rules apply to the next request, even if its token is cached", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const token = signToken(signer, goodClaims());
  assert.equal(reasonOf(verifier, token), "identity");
  const spec = makeSpec({ file: directory.write("next", makeSecret().secret) });
  verifier.setRules({ keys: await loadKeys([spec]), policies: noPolicies });
  assert.equal(reasonOf(verifier, token), "signatureInvalid");
});

test("a certificate's identity is reused until the rules change or it expires", async () => {
  using directory = makeDirectory();
  const { verifier } = await makeSecretVerifier(directory);
  const certificate = { commonName: "alice", notBeforeMs: 0, notAfterMs: nowMs + 1 };
  const first = verifier.identify(certificate, nowMs);
  assert.equal(first.type, "identity");
  assert.equal(verifier.identify(certificate, nowMs), first);
  assert.equal(verifier.identify(certificate, nowMs + 1).type, "rejected");
  verifier.setRules({ ...verifier.rules });
  assert.notEqual(verifier.identify(certificate, nowMs), first);
});

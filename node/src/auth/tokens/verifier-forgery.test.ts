import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";
import {
  goodClaims,
  makeDirectory,
  makeKeyPair,
  makeSecret,
  makeSpec,
  nowMs,
  type Signer,
  signToken,
  unsignedToken,
} from "../../../testing/auth/auth.ts";
import { makeSecretVerifier, makeVerifier, reasonOf } from "../../../testing/auth/verifier.ts";
import { algorithms } from "../../config/index.ts";
import { isSecretAlgorithm, type PublicAlgorithm } from "./algorithms.ts";

test("a token of each algorithm is accepted, and rejected if one bit is flipped", async () => {
  using directory = makeDirectory();
  for (const algorithm of algorithms) {
    if (isSecretAlgorithm(algorithm)) continue;
    const pair = makeKeyPair(algorithm);
    const file = directory.write(`${algorithm}.pem`, pair.publicPem);
    const verifier = await makeVerifier([makeSpec({ algorithm, file })]);
    const token = signToken(pair.signer, goodClaims());
    assert.equal(reasonOf(verifier, token), "identity", algorithm);
    const [header = "", payload = "", signature = ""] = token.split(".");
    const bytes = Buffer.from(signature, "base64url");
    bytes.writeUInt8(bytes.readUInt8(7) ^ 1, 7);
    const changed = `${header}.${payload}.${bytes.toString("base64url")}`;
    assert.equal(reasonOf(verifier, changed), "signatureInvalid", algorithm);
    const other = Buffer.from(JSON.stringify({ ...goodClaims(), sub: "root" }));
    const swapped = `${header}.${other.toString("base64url")}.${signature}`;
    assert.equal(reasonOf(verifier, swapped), "signatureInvalid", algorithm);
  }
});

test("an unsigned token is rejected for every spelling of the algorithm 'none'", async () => {
  using directory = makeDirectory();
  const { verifier, secret } = await makeSecretVerifier(directory);
  for (const alg of ["none", "None", "NONE", "nOnE", ""]) {
    assert.equal(reasonOf(verifier, unsignedToken(goodClaims(), alg)), "algorithmRejected");
  }
  assert.equal(reasonOf(verifier, unsignedToken(goodClaims(), "HS256")), "signatureInvalid");
  const signedNone = signToken({ algorithm: "HS256", secret }, goodClaims(), { alg: "none" });
  assert.equal(reasonOf(verifier, signedNone), "algorithmRejected");
});

test("a public key is never used as an HMAC secret", async () => {
  using directory = makeDirectory();
  for (const algorithm of ["RS256", "ES256", "EdDSA"] as const) {
    const { publicPem } = makeKeyPair(algorithm);
    const file = directory.write(`${algorithm}.pem`, publicPem);
    const verifier = await makeVerifier([makeSpec({ algorithm, file })]);
    for (const secret of [publicPem, publicPem.trimEnd()]) {
      const signer: Signer = { algorithm: "HS256", secret: Buffer.from(secret) };
      assert.equal(reasonOf(verifier, signToken(signer, goodClaims())), "algorithmRejected");
      const claimed = signToken(signer, goodClaims(), { alg: algorithm });
      assert.equal(reasonOf(verifier, claimed), "signatureInvalid");
    }
  }
});

test("a key verifies only its configured algorithm, even if it would fit another", async () => {
  using directory = makeDirectory();
  const pair = makeKeyPair("RS256");
  const file = directory.write("rsa.pem", pair.publicPem);
  const verifier = await makeVerifier([makeSpec({ algorithm: "RS256", file })]);
  const others: readonly PublicAlgorithm[] = ["RS384", "RS512", "PS256", "PS512"];
  for (const algorithm of others) {
    const token = signToken({ algorithm, privateKey: pair.signer.privateKey }, goodClaims());
    assert.equal(reasonOf(verifier, token), "algorithmRejected");
  }
  const { verifier: hmac, secret } = await makeSecretVerifier(directory);
  const token = signToken({ algorithm: "HS256", secret }, goodClaims(), { alg: "HS512" });
  assert.equal(reasonOf(hmac, token), "algorithmRejected");
});

test("keys that are embedded in a token's header are ignored", async () => {
  using directory = makeDirectory();
  const { verifier } = await makeSecretVerifier(directory);
  const attacker = makeSecret();
  const jwk = { kty: "oct", k: attacker.secret.toString("base64url") };
  for (const header of [
    { jwk },
    { jku: "http://127.0.0.1:1/keys.json" },
    { x5u: "http://127.0.0.1:1/cert.pem" },
    { x5c: ["AAAA"] },
    { jwk, kid: "../../../../dev/null" },
  ]) {
    const reason = reasonOf(verifier, signToken(attacker, goodClaims(), header));
    assert.equal(reason, "signatureInvalid");
  }
});

test("critical extensions and tokens of another type are rejected", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  for (const header of [{ crit: ["b64"], b64: false }, { crit: [] }, { typ: "dpop+jwt" }]) {
    assert.equal(reasonOf(verifier, signToken(signer, goodClaims(), header)), "tokenMalformed");
  }
  for (const header of [{ typ: "at+jwt" }, { typ: "jwt" }, { typ: undefined }]) {
    assert.equal(reasonOf(verifier, signToken(signer, goodClaims(), header)), "identity");
  }
});

test("a malformed token is rejected without an exception", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const good = signToken(signer, goodClaims());
  const [header = "", payload = "", signature = ""] = good.split(".");
  const json = (text: string): string => Buffer.from(text).toString("base64url");
  const notUtf8 = Buffer.from([0x7b, 0xff, 0x7d]).toString("base64url");
  const bad = [
    "x",
    "..",
    "a.b",
    "a.b.c.d",
    `${good}.`,
    `${good}=`,
    `\t${good}`,
    `${header}.${payload}`,
    `${header}..${signature}`,
    `${json("[]")}.${payload}.${signature}`,
    `${json("null")}.${payload}.${signature}`,
    `${json('{"alg":["HS256"]}')}.${payload}.${signature}`,
    `${json('{"alg":"HS256","kid":7}')}.${payload}.${signature}`,
    `${header}.${json("7")}.${signature}`,
    `${header}.${json("{")}.${signature}`,
    `${header}.${notUtf8}.${signature}`,
  ];
  for (const token of bad) {
    const reason = reasonOf(verifier, token);
    assert.ok(reason === "tokenMalformed" || reason === "schemeUnsupported", `${token}: ${reason}`);
  }
});

test("a token is rejected unless the unused bits of its base64url are zero", async () => {
  using directory = makeDirectory();
  const { verifier, signer } = await makeSecretVerifier(directory);
  const token = signToken(signer, goodClaims());
  const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  const last = alphabet.indexOf(token.slice(-1));
  const other = token.slice(0, -1) + alphabet.charAt(last ^ 1);
  assert.deepEqual(
    Buffer.from(other.slice(-43), "base64url"),
    Buffer.from(token.slice(-43), "base64url"),
    "a lenient decoder reads the same bytes",
  );
  assert.equal(reasonOf(verifier, other), "tokenMalformed");
});

test("the key for a token is selected by kid, issuer and algorithm", async () => {
  using directory = makeDirectory();
  const [first, second, third] = [makeSecret(), makeSecret(), makeSecret()];
  const foreign = makeKeyPair("ES256");
  const other = "https://other.test";
  const specs = [
    makeSpec({ name: "a", keyId: "k1", file: directory.write("a", first.secret) }),
    makeSpec({ name: "b", keyId: "k2", file: directory.write("b", second.secret) }),
    makeSpec({ name: "c", file: directory.write("c", third.secret) }),
    makeSpec({
      name: "d",
      algorithm: "ES256",
      issuer: other,
      file: directory.write("d", foreign.publicPem),
    }),
  ];
  const verifier = await makeVerifier(specs);
  const keyOf = (signer: Signer, header: object, claims: object = goodClaims()): string => {
    const outcome = verifier.verify(`Bearer ${signToken(signer, claims, header)}`, nowMs);
    return outcome.type === "identity" ? outcome.keyName : outcome.reason;
  };
  assert.equal(keyOf(first, { kid: "k1" }), "a");
  assert.equal(keyOf(second, { kid: "k2" }), "b");
  assert.equal(keyOf(second, {}), "b", "without kid each key of issuer and algorithm is tried");
  assert.equal(keyOf(first, { kid: "k2" }), "signatureInvalid", "kid is believed, not searched");
  assert.equal(keyOf(third, { kid: "unheard" }), "c", "a key without id takes any other kid");
  assert.equal(keyOf(foreign.signer, {}, { ...goodClaims(), iss: other }), "d");
  assert.equal(keyOf(foreign.signer, {}), "algorithmRejected", "another issuer's name");
  assert.equal(keyOf(first, {}, { ...goodClaims(), iss: other }), "algorithmRejected");
});

test("a token with an unknown kid is rejected if every key has a kid", async () => {
  using directory = makeDirectory();
  const signer = makeSecret();
  const spec = makeSpec({ keyId: "k1", file: directory.write("a", signer.secret) });
  const verifier = await makeVerifier([spec]);
  assert.equal(reasonOf(verifier, signToken(signer, goodClaims(), { kid: "k2" })), "keyUnknown");
});

test("a token is rejected if only the first bytes of its HMAC are correct", async () => {
  using directory = makeDirectory();
  const { verifier, secret } = await makeSecretVerifier(directory);
  const [header = "", payload = ""] = signToken({ algorithm: "HS256", secret }, goodClaims()).split(
    ".",
  );
  const mac = createHmac("sha256", secret).update(`${header}.${payload}`).digest();
  for (const length of [0, 1, 16, 31]) {
    const cut = mac.subarray(0, length).toString("base64url");
    assert.equal(reasonOf(verifier, `${header}.${payload}.${cut}`), "signatureInvalid");
  }
});

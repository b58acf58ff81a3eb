/** Historic bugs of tokens and of what they grant. */
import type { ByTests, Mutant } from "./mutant.test-kit.ts";

const AUTH = "node/src/auth";

function byAuth(file: string, test: string): ByTests {
  return { suite: "auth", files: [file], test };
}

function byVerifier(test: string): ByTests {
  return byAuth(`${AUTH}/tokens/verifier.test.ts`, test);
}

function byForgery(test: string): ByTests {
  return byAuth(`${AUTH}/tokens/verifier-forgery.test.ts`, test);
}

function byShapes(test: string): ByTests {
  return byAuth("tests/integration/auth-matrix/shapes.test.ts", test);
}

export const authBugs: readonly Mutant[] = [
  {
    bug: "an expired token is accepted",
    seenIn: "RFC 7519 §4.1.4",
    edits: [
      {
        file: "auth/tokens/claims.ts",
        find:
          "  if (nowMs >= window.notAfterMs) return " +
          'reject("tokenExpired", "exp has passed", subject);\n',
        replace: "",
      },
    ],
    caughtBy: byVerifier(
      "a token's times may be off by the allowed clock skew, but not a second more",
    ),
  },
  {
    bug: "a token that was verified once is accepted after its expiry",
    seenIn: "caches of verified tokens",
    edits: [
      {
        file: "auth/tokens/verifier.ts",
        find: "    if (known !== undefined) return use(known, renewals, nowMs);",
        replace: "    if (known !== undefined) return known;",
      },
    ],
    caughtBy: byVerifier("a cached token still expires, and is rejected before its nbf time"),
  },
  {
    bug: "a token for another audience is accepted",
    seenIn: "RFC 8725 §3.9",
    edits: [
      {
        file: "auth/tokens/claims.ts",
        find:
          '  return named.some((name) => typeof name === "string" && ' +
          "audiences.includes(name));",
        replace: '  return named.some((name) => typeof name === "string" && audiences.length > 0);',
      },
    ],
    caughtBy: byVerifier("a token needs the exact issuer and audience, and valid times"),
  },
  {
    bug: "a token without a signature is accepted (alg none)",
    seenIn: "RFC 8725 §2.1",
    edits: [
      {
        file: "auth/tokens/signature.ts",
        find: "  const candidates = candidatesOf(token, keys);\n",
        replace:
          "  const [first] = keys;\n" +
          "  if (token.algorithm.toLowerCase() === 'none' && first !== undefined) {\n" +
          "    return { type: 'signed', key: first };\n  }\n" +
          "  const candidates = candidatesOf(token, keys);\n",
      },
    ],
    caughtBy: byForgery("an unsigned token is rejected for every spelling of the algorithm 'none'"),
  },
  {
    bug: "a public key is taken for an HMAC secret",
    seenIn: "RFC 8725 §2.1, algorithm confusion",
    edits: [
      {
        file: "auth/tokens/signature.ts",
        find: "  const pinned = ofIssuer.flatMap((key) => pinTo(token.algorithm, key));\n",
        replace: "  const pinned = ofIssuer;\n",
      },
      {
        file: "auth/tokens/signature.ts",
        find:
          "  if (token.signature.length !== signatureBytes(key.algorithm, key.key)) " +
          "return false;\n",
        replace:
          "  if (token.algorithm === 'HS256' && key.key.type === 'public') {\n" +
          "    const spki = key.key.export({ type: 'spki', format: 'pem' });\n" +
          "    const made = createHmac('sha256', spki).update(token.signingInput).digest();\n" +
          "    return made.equals(token.signature);\n  }\n" +
          "  if (token.signature.length !== signatureBytes(key.algorithm, key.key)) " +
          "return false;\n",
      },
      {
        file: "auth/tokens/signature.ts",
        find: 'import { verify as verifyBytes } from "node:crypto";',
        replace: 'import { createHmac, verify as verifyBytes } from "node:crypto";',
      },
    ],
    caughtBy: byForgery("a public key is never used as an HMAC secret"),
  },
  {
    bug: "the right to a prefix reaches an adjacent key",
    seenIn: "GHSA-xg4h-6gfc-h4m8 and its kind",
    edits: [
      {
        file: "auth/policies/grants.ts",
        find: "Buffer.compare(key, grant.end) < 0),",
        replace: "Buffer.compare(key, grant.end) <= 0),",
      },
    ],
    caughtBy: byAuth(
      `${AUTH}/policies/grants.test.ts`,
      "a grant allows a key only if both its prefix and its verb match",
    ),
  },
  {
    bug: "the end of a range escapes authorisation",
    seenIn: "CVE-2026-33343, CVE-2026-33413, GHSA-xg4h-6gfc-h4m8",
    edits: [
      {
        file: "auth/policies/grants.ts",
        find: "end.length === 0 || (rangeEnd.length > 0 && Buffer.compare(rangeEnd, end) <= 0);",
        replace: "end.length === 0 || rangeEnd.length >= 0;",
      },
    ],
    caughtBy: byShapes(
      "listing or deleting a range that extends beyond the granted prefix is rejected",
    ),
  },
  {
    bug: "only the first operation of a batch is authorised",
    seenIn: "CVE-2026-33343, CVE-2026-33413, GHSA-xg4h-6gfc-h4m8",
    edits: [
      {
        file: "service/kv/writes.ts",
        find: "ranges: write.operations.map(({ key }) => one(key))",
        replace: "ranges: write.operations.slice(0, 1).map(({ key }) => one(key))",
      },
    ],
    caughtBy: byShapes(
      "a batch with one unauthorized operation, at any position, is rejected as a whole",
    ),
  },
  {
    bug: "a foreign issuer's token grants itself rights",
    seenIn: "this repository's design",
    edits: [
      {
        file: "auth/tokens/verifier.ts",
        find: '  if (key.grants !== "trusted" || claim === undefined) return [];',
        replace: "  if (claim === undefined) return [];",
      },
    ],
    caughtBy: byVerifier(
      "a token's own grants count only if its signing key is trusted for that, but policies apply to every token",
    ),
  },
  {
    bug: "a right that was taken away stays with tokens that are remembered",
    seenIn: "etcd #14571 and its kind",
    edits: [
      {
        file: "auth/tokens/verifier.ts",
        find: "      memory.forgetAll();\n",
        replace: "",
      },
    ],
    caughtBy: byVerifier(
      "changed auth rules apply to the next request, even if its token is cached",
    ),
  },
  {
    bug: "grants that were given in a namespace apply to the whole store once its policy is gone",
    seenIn: "KVCluster 0.1.0",
    edits: [
      {
        file: "auth/policies/namespaces.ts",
        find: "(one) => one !== namespace)",
        replace: "(one) => one !== (namespace ?? one))",
      },
    ],
    caughtBy: byAuth(
      `${AUTH}/policies/bindings.test.ts`,
      "removing a policy, a role, a user, a namespace or a file never adds a permission",
    ),
  },
  {
    bug: "a new tenant reads the history of a deleted one with its name",
    seenIn: "KVCluster 0.1.0",
    edits: [
      {
        file: "service/users/users.ts",
        find: "vacated.filter((prefix) => owned.has(prefix))",
        replace: "vacated.slice(0, 0)",
      },
    ],
    caughtBy: byAuth(
      "node/src/api/revocation.test.ts",
      "only a deleted tenant's past looks compacted once its prefix gets a new user",
    ),
  },
];

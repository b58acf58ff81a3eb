/** The settings that say whose tokens a node believes. */
import Type from "typebox";
import { milliseconds, number, section, text } from "./fields.ts";

/** Algorithms that a key may be pinned to. */
export const algorithms = [
  "HS256",
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
] as const;

const plainText = Type.String({ minLength: 1, maxLength: 4096 });

const authKeySchema = section({
  name: Type.String({ minLength: 1, maxLength: 128 }),
  keyId: Type.Optional(plainText),
  algorithm: Type.Optional(
    Type.Unsafe<(typeof algorithms)[number]>(
      Type.Union(algorithms.map((algorithm) => Type.Literal(algorithm))),
    ),
  ),
  file: Type.Optional(plainText),
  jwksFile: Type.Optional(plainText),
  jwksUrl: Type.Optional(plainText),
  issuer: plainText,
  audiences: Type.Array(plainText, { minItems: 1, maxItems: 16 }),
  consoleClientId: Type.Optional(plainText),
  grants: Type.Union([Type.Literal("trusted"), Type.Literal("policies")]),
  optional: Type.Optional(Type.Boolean()),
});

/** Keys, policies and clocks. */
export const authSchema = section({
  keys: Type.Array(authKeySchema, {
    description:
      "Keys that tokens are verified with, each pinned to one algorithm and issuer: `name`, " +
      "`keyId` (optional: the tokens' `kid`), `algorithm`, `file` (an HS256 secret of 32 " +
      "bytes or more with mode 0600, else a PEM public key) or, instead of these three, " +
      "`jwksFile` or `jwksUrl` (all keys of one issuer, RFC 7517), `issuer`, `audiences`, and " +
      "`grants`: `trusted` when the tokens' own `kv` claim may grant, `policies` when only " +
      "the policies file does. With `consoleClientId`, one of the audiences, people can sign in " +
      "to the web console at the issuer. With `optional` true a node starts without a key whose " +
      "file cannot be used, and takes it once it can. As JSON in the environment and in a flag.",
    minItems: 1,
    maxItems: 32,
    unit: "",
    reloads: true,
  }),
  policiesFile: text(
    "Policies that map claims to grants, YAML or JSON. Empty: only the grants in trusted " +
      "tokens apply.",
    { default: "", reloads: true },
  ),
  clockSkewMs: milliseconds("Allowed clock skew for `exp`, `nbf` and `iat`.", {
    min: 0,
    max: 600_000,
    default: 30_000,
  }),
  tokenLifetimeMaxMs: milliseconds("Maximum lifetime of a token. 0: no limit.", {
    min: 0,
    max: 31_622_400_000,
    default: 0,
  }),
  tokenCacheMax: number("Maximum number of verified tokens in the cache.", {
    min: 0,
    max: 1_000_000,
    default: 10_000,
    unit: "count",
  }),
  reloadMs: milliseconds("How often key, policy and certificate files are checked for changes.", {
    min: 100,
    max: 3_600_000,
    default: 2000,
  }),
});

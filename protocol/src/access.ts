/**
 * Authorization: verbs on key prefixes, granted by a token's `kv` claim or by the policies file.
 * Anything that isn't granted is denied.
 */

import Type from "typebox";
import { count, strict, text } from "./fields.ts";
import { NAMESPACE_BYTES_MAX } from "./namespace.ts";
import { type DocumentOf, type JsonSchema, jsonObject } from "./schema.ts";
import { rangeFields } from "./transaction.ts";

/**
 * What a grant allows. `read`: get, list. `write`: put, delete, batch, range delete. `admin`:
 * cluster, maintenance, compaction; it is not bound to keys and does not include the others.
 */
export const verbs = ["read", "write", "admin"] as const;
/** A permission. See {@link verbs}. */
export type Verb = (typeof verbs)[number];

const prefix = text("UTF-8. The empty prefix is every key");

/** Verbs on every key that starts with a prefix; the empty prefix is every key. */
export type Grant = DocumentOf<typeof grant>;
const grant = jsonObject(
  {
    prefix,
    verbs: Type.Array(
      Type.Union([Type.Literal("read"), Type.Literal("write"), Type.Literal("admin")]),
      { minItems: 1, maxItems: 16 },
    ),
  },
  strict,
);

/** The `kv` claim of a token. It's honored only if the signing key has `grants: trusted`. */
export type KvClaim = DocumentOf<typeof kvClaimSchema>;
export const kvClaimSchema: JsonSchema<readonly Grant[]> = Type.Unsafe(
  Type.Array(grant, { maxItems: 64 }),
);

/** The claim of a token that holds its namespace. Like `kv`, it needs a trusted signing key. */
export const NAMESPACE_CLAIM = "kv_namespace";

/** A key prefix that a client sees as the whole store. */
export const namespaceSchema: JsonSchema<string> = Type.Unsafe(
  Type.String({
    minLength: 1,
    maxLength: NAMESPACE_BYTES_MAX,
    description: "A key prefix that the client sees as the whole store. Grants are relative to it",
  }),
);

/** The limits that a policy can set for a client. */
export const clientLimitNames = [
  "requestsPerSecond",
  "bytesPerSecond",
  "requestsInFlight",
  "watches",
  "leases",
] as const;
/** One of {@link clientLimitNames}. */
export type ClientLimitName = (typeof clientLimitNames)[number];

function limit(description: string) {
  return Type.Optional(Type.Integer({ description, minimum: 1, maximum: 1_000_000_000 }));
}

const limitFields = {
  requestsPerSecond: limit("Requests per second. The burst size is the same"),
  bytesPerSecond: limit("Bytes per second of requests, responses and watch events"),
  requestsInFlight: limit("Concurrent requests"),
  watches: limit("Open watches"),
  leases: limit("Leases created through this node, including one for each write with `ttl`"),
};

/** How much of each node one client may use. An omitted limit means unlimited. */
export type ClientLimits = DocumentOf<typeof clientLimitsSchema>;
/** The limits in responses. Unknown ones are allowed, because a newer node may have them. */
export const clientLimitsSchema = jsonObject(limitFields, {
  description: "How much of each node one client may use. An omitted limit means unlimited",
});

/** Claims of a token, in the form in which policies match them. */
export type Claims = DocumentOf<typeof claimsSchema>;
export const claimsSchema: JsonSchema<{ readonly [claim: string]: string | readonly string[] }> =
  Type.Unsafe(
    Type.Record(
      Type.String(),
      Type.Union([Type.String(), Type.Array(Type.String(), { minItems: 1 })]),
      {
        // Require at least one claim, so that a policy can't match every token by accident.
        minProperties: 1,
        description:
          "The accepted values of each claim. Every listed claim must match; a claim that is a " +
          "list matches if one of its items does. A dot selects a nested claim, but " +
          "`kubernetes.io.namespace` is first tried as a single name",
      },
    ),
  );

/** An access policy: the permissions and per-client limits of tokens with matching claims. */
export type Policy = DocumentOf<typeof policy>;
const policy = jsonObject(
  {
    name: Type.String({
      minLength: 1,
      maxLength: 128,
      description: "The policy's name, for logs and error messages. It's unique in its file",
    }),
    match: claimsSchema,
    namespace: Type.Optional(namespaceSchema),
    grants: Type.Array(grant, { maxItems: 256 }),
    limits: Type.Optional(
      Type.Object(limitFields, {
        ...strict,
        description: "The limits for each client. If several policies match, the highest wins",
      }),
    ),
  },
  strict,
);

const quotaFields = {
  prefix,
  keys: Type.Optional(count("Maximum number of keys")),
  bytes: Type.Optional(
    count("Maximum size of keys and encrypted values (about 60 bytes more each), without history"),
  ),
};

/** How much may be stored under a prefix, by all clients together. */
export type Quota = DocumentOf<typeof quota>;
const quota = jsonObject(quotaFields, strict);

/** Maximum size of the policies file. It parses well within an election timeout. */
export const POLICY_FILE_BYTES_MAX: number = 256 * 1024;

/** The policies file (YAML or JSON). */
export type PolicyFile = DocumentOf<typeof policyFileSchema>;
export const policyFileSchema = jsonObject(
  {
    policies: Type.Array(policy, { maxItems: 4096 }),
    quotas: Type.Optional(Type.Array(quota, { maxItems: 64 })),
    releasedNamespaces: Type.Optional(Type.Array(namespaceSchema, { maxItems: 4096 })),
  },
  { title: "PolicyFile", ...strict },
);

/** Response to `GET /v1/access`: what the token of the request may do. */
export type AccessResponse = DocumentOf<typeof accessResponseSchema>;
export const accessResponseSchema = jsonObject(
  {
    subject: text("The token's `sub` claim, or empty if it has none"),
    issuer: Type.String(),
    expiresAt: Type.String({ format: "date-time", description: "When the token expires" }),
    namespace: Type.Optional(namespaceSchema),
    grants: Type.Array(grant, {
      description: "The token's own grants, and those of matching policies and of roles",
    }),
    ranges: Type.Optional(
      Type.Array(jsonObject({ ...rangeFields, verbs: Type.Array(Type.Enum(verbs)) }), {
        description: "What roles allow on keys and ranges that `grants` can't express",
      }),
    ),
    limits: Type.Optional(clientLimitsSchema),
  },
  { title: "AccessResponse" },
);

/** An OpenID Connect provider at which users can sign in to the console. */
export interface SignInIssuer {
  /** The provider's display name. */
  readonly name: string;
  /** The provider's URL, which is the `iss` claim of its tokens. */
  readonly issuer: string;
  /** The console's OAuth client ID at this provider. */
  readonly clientId: string;
  /** The OAuth scopes to request. If omitted, `signInScopes` picks the defaults. */
  readonly scopes?: readonly string[];
}

/** A policy that a node has loaded. */
export type PolicyInForce = DocumentOf<typeof policyInForce>;
const policyInForce = jsonObject({
  name: Type.String(),
  match: claimsSchema,
  namespace: Type.Optional(namespaceSchema),
  grants: Type.Array(grant),
  limits: Type.Optional(clientLimitsSchema),
  warning: Type.Optional(text("Set if the policy can't match any token. Explains why")),
});

/** A quota and its current usage. */
export type QuotaInForce = DocumentOf<typeof quotaInForce>;
const quotaInForce = jsonObject({
  ...quotaFields,
  used: Type.Object({ keys: Type.Integer(), bytes: Type.Integer() }),
});

/** A key that a node verifies tokens with. */
export type KeyInForce = DocumentOf<typeof keyInForce>;
const keyInForce = jsonObject({
  name: Type.String(),
  algorithm: Type.String(),
  issuer: Type.String(),
  audiences: Type.Array(Type.String()),
  grants: Type.Enum(["trusted", "policies"], {
    description: "Whether this key's tokens may grant themselves anything, or only policies do",
  }),
  fingerprint: text("Equal on nodes that hold the same key. It reveals nothing about a secret"),
});

/**
 * Response to `GET /v1/access/rules`: all rules, or only those that allow the given verb and key.
 * A filtered response lists only trusted signing keys, since their tokens can grant anything.
 */
export type AccessRules = DocumentOf<typeof accessRulesSchema>;
export const accessRulesSchema = jsonObject(
  {
    policies: Type.Array(policyInForce),
    keys: Type.Array(keyInForce),
    quotas: Type.Array(quotaInForce, {
      description: "How much may be stored under each prefix. The filter doesn't apply to quotas",
    }),
  },
  { title: "AccessRules" },
);

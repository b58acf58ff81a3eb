/**
 * Authorization: verbs on key prefixes, granted by a token's `kv` claim or by the policies file.
 * Anything that isn't granted is denied.
 */
import Type from "typebox";
import { type JsonSchema, schemaOf } from "./schema.ts";
import { type User, userSchema } from "./users.ts";

/**
 * What a grant allows. `read`: get, list. `write`: put, delete, batch, range delete. `admin`:
 * cluster, maintenance, compaction; it is not bound to keys and does not include the others.
 */
export const verbs = ["read", "write", "admin"] as const;
/** A permission. See {@link verbs}. */
export type Verb = (typeof verbs)[number];

/** Verbs on every key that starts with a prefix; the empty prefix is every key. */
export interface Grant {
  readonly prefix: string;
  readonly verbs: readonly Verb[];
}

const grantFields = Type.Object(
  {
    prefix: Type.String({ description: "UTF-8; empty: every key" }),
    verbs: Type.Array(
      Type.Union([Type.Literal("read"), Type.Literal("write"), Type.Literal("admin")]),
      { minItems: 1, maxItems: 16 },
    ),
  },
  { additionalProperties: false },
);

/** The `kv` claim of a token. It's honored only if the signing key has `grants: trusted`. */
export type KvClaim = readonly Grant[];

/** JSON schema of {@link KvClaim}. */
export const kvClaimSchema: JsonSchema<KvClaim> = schemaOf<KvClaim>()(
  Type.Array(grantFields, { maxItems: 64 }),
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

/** How much of each node one client may use. An omitted limit means unlimited. */
export type ClientLimits = { readonly [Name in ClientLimitName]?: number };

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
/** JSON schema of the limits in responses. It allows unknown ones, which a newer node may have. */
export const clientLimitsSchema: JsonSchema<ClientLimits> = schemaOf<ClientLimits>()(
  Type.Object(limitFields, { description: "How much of each node one client may use" }),
);
const limitsResponse = Type.Optional(clientLimitsSchema);

/** Grants verbs to tokens whose claims match, and limits what each of their subjects may use. */
export interface Policy {
  /** The policy's name, for logs and error messages. It's unique in its file. */
  readonly name: string;
  /**
   * Claim → accepted values. Every listed claim must match; a claim that is a list matches if one
   * of its items does. A dot selects a nested claim, but `kubernetes.io.namespace` is first tried
   * as a single name. At least one claim is required, so that no policy matches everyone by
   * accident.
   */
  readonly match: { readonly [claim: string]: string | readonly string[] };
  readonly grants: readonly Grant[];
  /** The limits for each matching client. If several policies match, the highest limit wins. */
  readonly limits?: ClientLimits;
}

/** How much may be stored under a prefix, by all clients together. */
export interface Quota {
  readonly prefix: string;
  /** Maximum number of keys. */
  readonly keys?: number;
  /** Maximum size of keys and encrypted values (about 60 bytes more each), without history. */
  readonly bytes?: number;
}

const quotaFields = {
  prefix: Type.String({ description: "UTF-8; empty: every key" }),
  keys: Type.Optional(Type.Integer({ description: "Maximum number of keys", minimum: 0 })),
  bytes: Type.Optional(
    Type.Integer({ description: "Bytes of keys and their encrypted values", minimum: 0 }),
  ),
};

const matchField = Type.Record(
  Type.String(),
  Type.Union([Type.String(), Type.Array(Type.String(), { minItems: 1 })]),
  { minProperties: 1 },
);

/** Maximum size of the policies file. It parses well within an election timeout. */
export const POLICY_FILE_BYTES_MAX: number = 256 * 1024;

/** The policies file (YAML or JSON). */
export interface PolicyFile {
  readonly policies: readonly Policy[];
  readonly quotas?: readonly Quota[];
  readonly users?: readonly User[];
}

/** JSON schema of {@link PolicyFile}. */
export const policyFileSchema: JsonSchema<PolicyFile> = schemaOf<PolicyFile>()(
  Type.Object(
    {
      policies: Type.Array(
        Type.Object(
          {
            name: Type.String({ minLength: 1, maxLength: 128 }),
            match: matchField,
            grants: Type.Array(grantFields, { maxItems: 256 }),
            limits: Type.Optional(Type.Object(limitFields, { additionalProperties: false })),
          },
          { additionalProperties: false },
        ),
        { maxItems: 4096 },
      ),
      users: Type.Optional(Type.Array(userSchema, { maxItems: 1024 })),
      quotas: Type.Optional(
        Type.Array(Type.Object(quotaFields, { additionalProperties: false }), { maxItems: 64 }),
      ),
    },
    { title: "PolicyFile", additionalProperties: false },
  ),
);

/** Response to `GET /v1/access`: what the token of the request may do. */
export interface AccessResponse {
  /** The token's `sub` claim, or empty if it has none. */
  readonly subject: string;
  readonly issuer: string;
  /** When the token expires (RFC 3339). */
  readonly expiresAt: string;
  /** The token's own grants and those of the policies that match it. */
  readonly grants: readonly Grant[];
  /** The limits of the policies that match the token. */
  readonly limits?: ClientLimits;
}

/** JSON schema of {@link AccessResponse}. */
export const accessResponseSchema: JsonSchema<AccessResponse> = schemaOf<AccessResponse>()(
  Type.Object(
    {
      subject: Type.String({ description: "`sub` of the token; empty when it has none" }),
      issuer: Type.String(),
      expiresAt: Type.String({ format: "date-time", description: "When the token expires" }),
      grants: Type.Array(grantFields, {
        description: "The token's own grants and those of matching policies",
      }),
      limits: limitsResponse,
    },
    { title: "AccessResponse" },
  ),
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

/** Claims of a token, in the form in which policies match them. */
export type Claims = Policy["match"];

/** JSON schema of {@link Claims}. */
export const claimsSchema: JsonSchema<Claims> = Type.Unsafe(matchField);

/** A policy that a node has loaded. */
export interface PolicyInForce extends Policy {
  /** Set if the policy can't match any token. Explains why. */
  readonly warning?: string;
}

/** A quota and its current usage. */
export interface QuotaInForce extends Quota {
  readonly used: { readonly keys: number; readonly bytes: number };
}

/** A key that a node verifies tokens with. */
export interface KeyInForce {
  readonly name: string;
  readonly algorithm: string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  /** Whether this key's tokens may grant themselves anything (`trusted`), or only policies do. */
  readonly grants: "trusted" | "policies";
  /** The key's fingerprint, for comparing nodes. It reveals nothing about a secret. */
  readonly fingerprint: string;
}

/**
 * Response to `GET /v1/access/rules`: all rules, or only those that allow the given verb and key.
 * A filtered response lists only trusted signing keys, since their tokens can grant anything.
 */
export interface AccessRules {
  readonly policies: readonly PolicyInForce[];
  readonly keys: readonly KeyInForce[];
  /** All quotas, regardless of the request's filter. */
  readonly quotas: readonly QuotaInForce[];
}

/** JSON schema of {@link AccessRules}. */
export const accessRulesSchema: JsonSchema<AccessRules> = schemaOf<AccessRules>()(
  Type.Object(
    {
      policies: Type.Array(
        Type.Object({
          name: Type.String(),
          match: matchField,
          grants: Type.Array(grantFields),
          limits: limitsResponse,
          warning: Type.Optional(Type.String({ description: "Why the policy can't match" })),
        }),
      ),
      keys: Type.Array(
        Type.Object({
          name: Type.String(),
          algorithm: Type.String(),
          issuer: Type.String(),
          audiences: Type.Array(Type.String()),
          grants: Type.Union([Type.Literal("trusted"), Type.Literal("policies")], {
            description: "`trusted`: its tokens may grant themselves anything",
          }),
          fingerprint: Type.String({ description: "Equal on nodes that hold the same key" }),
        }),
      ),
      quotas: Type.Array(
        Type.Object({
          ...quotaFields,
          used: Type.Object({ keys: Type.Integer(), bytes: Type.Integer() }),
        }),
        { description: "How much may be stored under each prefix" },
      ),
    },
    { title: "AccessRules" },
  ),
);

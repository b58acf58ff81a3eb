/**
 * Who may do what: verbs on key prefixes, as a token's `kv` claim and the policies file grant them.
 * Everything that is not granted is rejected.
 */
import Type from "typebox";
import { type JsonSchema, schemaOf } from "./schema.ts";

/**
 * What a grant allows. `read`: get, list. `write`: put, delete, batch, range delete. `admin`:
 * cluster, maintenance, compaction; it is not bound to keys and does not include the others.
 */
export const verbs = ["read", "write", "admin"] as const;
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

/** The `kv` claim of a token. Believed only when the signing key is trusted to grant. */
export type KvClaim = readonly Grant[];
export const kvClaimSchema: JsonSchema<KvClaim> = schemaOf<KvClaim>()(
  Type.Array(grantFields, { maxItems: 64 }),
);

export const clientLimitNames = [
  "requestsPerSecond",
  "bytesPerSecond",
  "requestsInFlight",
  "watches",
  "leases",
] as const;
export type ClientLimitName = (typeof clientLimitNames)[number];

/** How much of each node one client may use. What is left out isn't limited. */
export type ClientLimits = { readonly [Name in ClientLimitName]?: number };

function limit(description: string) {
  return Type.Optional(Type.Integer({ description, minimum: 1, maximum: 1_000_000_000 }));
}

const limitFields = {
  requestsPerSecond: limit("Requests a second; as many may come at once"),
  bytesPerSecond: limit("Bytes a second, of request bodies and answers. Watches don't count"),
  requestsInFlight: limit("Requests that have no response yet"),
  watches: limit("Watches that are open"),
  leases: limit("Leases that were created there, one for each write with `ttl`"),
};
/** Of responses: a newer node may know other limits. */
export const clientLimitsSchema: JsonSchema<ClientLimits> = schemaOf<ClientLimits>()(
  Type.Object(limitFields, { description: "How much of each node one client may use" }),
);
const limitsResponse = Type.Optional(clientLimitsSchema);

/** Gives grants to tokens whose claims match, and limits what each of their subjects may use. */
export interface Policy {
  /** For logs and error messages; unique in its file. */
  readonly name: string;
  /**
   * Claim → accepted values; every claim listed must match (a list-valued claim matches when one of
   * its items does). A dot reaches into objects: `kubernetes.io.namespace` is tried as one name
   * first. At least one claim, so that no policy matches everybody by accident.
   */
  readonly match: { readonly [claim: string]: string | readonly string[] };
  readonly grants: readonly Grant[];
  /** For each identity by itself. Where several policies match, the highest limit counts. */
  readonly limits?: ClientLimits;
}

/** How much may be stored under a prefix, whoever writes it. */
export interface Quota {
  readonly prefix: string;
  readonly keys?: number;
  /** Of keys and their encrypted values, which are about 60 bytes longer. History doesn't count. */
  readonly bytes?: number;
}

const quotaFields = {
  prefix: Type.String({ description: "UTF-8; empty: every key" }),
  keys: Type.Optional(Type.Integer({ description: "Keys that may exist", minimum: 0 })),
  bytes: Type.Optional(
    Type.Integer({ description: "Bytes of keys and their encrypted values", minimum: 0 }),
  ),
};

const matchField = Type.Record(
  Type.String(),
  Type.Union([Type.String(), Type.Array(Type.String(), { minItems: 1 })]),
  { minProperties: 1 },
);

/** The policies file (YAML or JSON). */
export interface PolicyFile {
  readonly policies: readonly Policy[];
  readonly quotas?: readonly Quota[];
}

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
      quotas: Type.Optional(
        Type.Array(Type.Object(quotaFields, { additionalProperties: false }), { maxItems: 64 }),
      ),
    },
    { title: "PolicyFile", additionalProperties: false },
  ),
);

/** Answer to `GET /v1/access`: what the token of the request may do. */
export interface AccessResponse {
  /** `sub` of the token; empty when it has none. */
  readonly subject: string;
  readonly issuer: string;
  /** When the token ends, in RFC 3339. */
  readonly expiresAt: string;
  /** Its own and those of the policies that match it. */
  readonly grants: readonly Grant[];
  /** Those of the policies that match it. */
  readonly limits?: ClientLimits;
}

export const accessResponseSchema: JsonSchema<AccessResponse> = schemaOf<AccessResponse>()(
  Type.Object(
    {
      subject: Type.String({ description: "`sub` of the token; empty when it has none" }),
      issuer: Type.String(),
      expiresAt: Type.String({ format: "date-time", description: "When the token ends" }),
      grants: Type.Array(grantFields, {
        description: "Its own and those of the policies that match it",
      }),
      limits: limitsResponse,
    },
    { title: "AccessResponse" },
  ),
);

/** Where people sign in to the console, if they have no token. */
export interface SignInIssuer {
  /** For people. */
  readonly name: string;
  /** Its URL: the `iss` of its tokens. */
  readonly issuer: string;
  /** What it knows the console by. */
  readonly clientId: string;
}

/** Claims of a token, in the form in which policies match them. */
export type Claims = Policy["match"];
export const claimsSchema: JsonSchema<Claims> = Type.Unsafe(matchField);

/** A policy as a node has it in force. */
export interface PolicyInForce extends Policy {
  /** Why it matches nobody. */
  readonly warning?: string;
}

/** A quota, and what is used of it. */
export interface QuotaInForce extends Quota {
  readonly used: { readonly keys: number; readonly bytes: number };
}

/** A key that a node verifies tokens with. */
export interface KeyInForce {
  readonly name: string;
  readonly algorithm: string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  /** `trusted`: its tokens may grant themselves anything. `policies`: only policies grant. */
  readonly grants: "trusted" | "policies";
  /** Says nothing about a secret. */
  readonly fingerprint: string;
}

/**
 * Answer to `GET /v1/access/rules`: all rules, or those that allow what was asked. Of the keys,
 * these are the trusted ones: whoever signs tokens with them decides.
 */
export interface AccessRules {
  readonly policies: readonly PolicyInForce[];
  readonly keys: readonly KeyInForce[];
  /** All of them, whatever was asked. */
  readonly quotas: readonly QuotaInForce[];
}

export const accessRulesSchema: JsonSchema<AccessRules> = schemaOf<AccessRules>()(
  Type.Object(
    {
      policies: Type.Array(
        Type.Object({
          name: Type.String(),
          match: matchField,
          grants: Type.Array(grantFields),
          limits: limitsResponse,
          warning: Type.Optional(Type.String({ description: "Why the policy matches nobody" })),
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

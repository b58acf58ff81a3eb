/** How each member is secured: answer to `GET /v1/cluster/security`. Holds no secrets. */
import Type from "typebox";
import { type ClientLimits, clientLimitsSchema } from "./access.ts";
import { type ValueEncryption, valueEncryptionSchema } from "./operations.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** Clients that a member lists; those that were rejected most come first. */
export const LIMITED_CLIENTS_MAX = 100;

/** A certificate that a node shows to its clients, or to the other members. */
export interface CertificateInUse {
  readonly port: "client" | "peer";
  /** RFC 3339, as `notAfter`. */
  readonly notBefore: string;
  readonly notAfter: string;
  /** How often it was replaced since the node started. */
  readonly renewals: number;
  /** Its files have changed, but can't be used. */
  readonly isStale: boolean;
}

/** The audit log of a node. Counts are since its start. */
export interface AuditInUse {
  readonly entries: number;
  readonly lost: number;
  readonly isFailing: boolean;
  /** The last seal; null: this process has written none. */
  readonly sealed: {
    /** RFC 3339. */
    readonly at: string;
    readonly lines: number;
    readonly hash: string;
  } | null;
}

/** What a client with limits uses of one node. */
export interface LimitedClient {
  readonly subject: string;
  readonly issuer: string;
  readonly limits: ClientLimits;
  /** Requests in flight. */
  readonly requests: number;
  readonly watches: number;
  /** Created there. Some may have ended. */
  readonly leases: number;
  /** Since the node knows the client, as `rejected`. */
  readonly requestsServed: number;
  readonly bytesServed: number;
  readonly rejected: number;
}

/** What a member reports about itself. */
export interface MemberSecurity {
  readonly name: string;
  /** By its own clock, RFC 3339. */
  readonly time: string;
  /** Empty without TLS. */
  readonly certificates: readonly CertificateInUse[];
  /** null: there is none. */
  readonly audit: AuditInUse | null;
  readonly values: ValueEncryption;
  readonly clients: readonly LimitedClient[];
}

export interface ClusterSecurity {
  readonly members: readonly MemberSecurity[];
  /** Members that didn't respond, and why. */
  readonly silent: readonly { readonly name: string; readonly why: string }[];
}

function time(description: string) {
  return Type.String({ format: "date-time", description });
}

const certificateField = Type.Object({
  port: Type.Union([Type.Literal("client"), Type.Literal("peer")]),
  notBefore: time("Start of its validity"),
  notAfter: time("When it expires"),
  renewals: Type.Integer({ description: "How often it was replaced since the node started" }),
  isStale: Type.Boolean({ description: "Its files have changed, but can't be used" }),
});

const auditField = Type.Object({
  entries: Type.Integer({ description: "Since the node started" }),
  lost: Type.Integer({ description: "Entries that found no room" }),
  isFailing: Type.Boolean({ description: "It can't be written now" }),
  sealed: Type.Union([
    Type.Object({ at: time("When it was written"), lines: Type.Integer(), hash: Type.String() }),
    Type.Null(),
  ]),
});

const clientField = Type.Object({
  subject: Type.String(),
  issuer: Type.String(),
  limits: clientLimitsSchema,
  requests: Type.Integer({ description: "In flight" }),
  watches: Type.Integer(),
  leases: Type.Integer({ description: "Created there; some may have ended" }),
  requestsServed: Type.Integer({ description: "Since the node knows the client" }),
  bytesServed: Type.Integer({ description: "Of request bodies and answers" }),
  rejected: Type.Integer({ description: "Requests over a limit" }),
});

export const clusterSecuritySchema: JsonSchema<ClusterSecurity> = schemaOf<ClusterSecurity>()(
  Type.Object(
    {
      members: Type.Array(
        Type.Object({
          name: Type.String(),
          time: time("By the member's own clock"),
          certificates: Type.Array(certificateField, { description: "Empty without TLS" }),
          audit: Type.Union([auditField, Type.Null()], { description: "null: there is none" }),
          values: valueEncryptionSchema,
          clients: Type.Array(clientField, {
            description: "Clients with limits; those that were rejected most come first",
          }),
        }),
      ),
      silent: Type.Array(Type.Object({ name: Type.String(), why: Type.String() }), {
        description: "Members that didn't respond",
      }),
    },
    { title: "ClusterSecurity" },
  ),
);

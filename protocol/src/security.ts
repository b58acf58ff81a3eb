/** Each member's security status: the response to `GET /v1/cluster/security`. Has no secrets. */
import Type from "typebox";
import { type ClientLimits, clientLimitsSchema } from "./access.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";
import { type ValueEncryption, valueEncryptionSchema } from "./status.ts";

/** Maximum number of clients that a member lists. Those with the most rejections come first. */
export const LIMITED_CLIENTS_MAX = 100;

/** A certificate that a node presents to clients or peers. */
export interface CertificateInUse {
  readonly port: "client" | "peer";
  /** Start and end of the validity period (RFC 3339). */
  readonly notBefore: string;
  readonly notAfter: string;
  /** How many times the certificate was replaced since the node started. */
  readonly renewals: number;
  /** Whether the certificate's files have changed, but the new ones can't be used. */
  readonly isStale: boolean;
}

/** The state of a node's audit log. The counters start when the node starts. */
export interface AuditInUse {
  readonly entries: number;
  /** Entries that were dropped because the queue was full. */
  readonly lost: number;
  readonly isFailing: boolean;
  /** The audit log's last seal. Null if this process hasn't written one. */
  readonly sealed: {
    /** When the seal was written (RFC 3339). */
    readonly at: string;
    readonly lines: number;
    readonly hash: string;
  } | null;
}

/** A rate-limited client's usage of one node. */
export interface LimitedClient {
  readonly subject: string;
  readonly issuer: string;
  readonly limits: ClientLimits;
  /** Requests in flight. */
  readonly requests: number;
  readonly watches: number;
  /** Leases created through this node. Some may have expired. */
  readonly leases: number;
  /** Requests served. Like the next two counters, it starts when the node first sees the client. */
  readonly requestsServed: number;
  readonly bytesServed: number;
  readonly rejected: number;
}

/** The security status that a member reports about itself. */
export interface MemberSecurity {
  readonly name: string;
  /** The member's clock (RFC 3339). */
  readonly time: string;
  /** The certificates that the member presents. Empty without TLS. */
  readonly certificates: readonly CertificateInUse[];
  /** The state of the audit log. Null if the audit log is disabled. */
  readonly audit: AuditInUse | null;
  readonly values: ValueEncryption;
  readonly clients: readonly LimitedClient[];
}

/** Response to `GET /v1/cluster/security`. */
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
  lost: Type.Integer({ description: "Entries that were dropped" }),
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
  leases: Type.Integer({ description: "Created through this node; some may have expired" }),
  requestsServed: Type.Integer({ description: "Since the node first saw the client" }),
  bytesServed: Type.Integer({ description: "Of request bodies and responses" }),
  rejected: Type.Integer({ description: "Requests over a limit" }),
});

/** JSON schema of {@link ClusterSecurity}. */
export const clusterSecuritySchema: JsonSchema<ClusterSecurity> = schemaOf<ClusterSecurity>()(
  Type.Object(
    {
      members: Type.Array(
        Type.Object({
          name: Type.String(),
          time: time("By the member's own clock"),
          certificates: Type.Array(certificateField, { description: "Empty without TLS" }),
          audit: Type.Union([auditField, Type.Null()], { description: "null if disabled" }),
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

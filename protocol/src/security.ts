/** Each member's security status: the response to `GET /v1/cluster/security`. Has no secrets. */
import Type from "typebox";
import { clientLimitsSchema } from "./access.ts";
import { flag, integer, nullable, silentMembers } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";
import { valueEncryptionSchema } from "./status.ts";

/** Maximum number of clients that a member lists. Those with the most rejections come first. */
export const LIMITED_CLIENTS_MAX = 100;

function time(description: string) {
  return Type.String({ format: "date-time", description });
}

/** A certificate that a node presents to clients or peers. */
export type CertificateInUse = DocumentOf<typeof certificate>;
const certificate = jsonObject({
  port: Type.Enum(["client", "peer"]),
  notBefore: time("Start of the validity period"),
  notAfter: time("End of the validity period"),
  renewals: integer("How many times the certificate was replaced since the node started"),
  isStale: flag("Whether the certificate's files have changed, but the new ones can't be used"),
});

/** The state of a node's audit log. The counters start when the node starts. */
export type AuditInUse = DocumentOf<typeof audit>;
const audit = jsonObject({
  entries: integer("Entries since the node started"),
  lost: integer("Entries that were dropped because the queue was full"),
  isFailing: flag("Whether the audit log can't be written now"),
  sealed: nullable(
    Type.Object({ at: time("When it was written"), lines: Type.Integer(), hash: Type.String() }),
    "The audit log's last seal. Null if this process hasn't written one",
  ),
});

/** A rate-limited client's usage of one node. */
export type LimitedClient = DocumentOf<typeof limitedClient>;
const limitedClient = jsonObject({
  subject: Type.String(),
  issuer: Type.String(),
  limits: clientLimitsSchema,
  requests: integer("Requests in flight"),
  watches: Type.Integer(),
  leases: integer("Leases created through this node. Some may have expired"),
  requestsServed: integer("Requests served since the node first saw the client"),
  bytesServed: integer("Bytes of request bodies and responses since the node first saw the client"),
  rejected: integer("Requests over a limit since the node first saw the client"),
});

/** The security status that a member reports about itself. */
export type MemberSecurity = DocumentOf<typeof memberSecurity>;
const memberSecurity = jsonObject({
  name: Type.String(),
  time: time("The member's clock"),
  certificates: Type.Array(certificate, { description: "Empty without TLS" }),
  audit: nullable(audit, "The state of the audit log. Null if the audit log is disabled"),
  values: valueEncryptionSchema,
  clients: Type.Array(limitedClient, {
    description: "Clients with limits; those that were rejected most come first",
  }),
});

/** Response to `GET /v1/cluster/security`. */
export type ClusterSecurity = DocumentOf<typeof clusterSecuritySchema>;
export const clusterSecuritySchema = jsonObject(
  { members: Type.Array(memberSecurity), silent: silentMembers },
  { title: "ClusterSecurity" },
);

/** How the members are secured: certificates, encryption, the audit log and clients with limits. */
import {
  type CertificateInUse,
  clusterSecuritySchema,
  type MemberSecurity,
  type ValueEncryption,
} from "@kvcluster/protocol";
import type { ReplicaStatus, Runtime } from "../../replica/index.ts";
import type { Clients } from "../admission/clients.ts";
import type { Audit } from "../audit.ts";
import { keyToJson } from "../kv/keys.ts";
import { type MemberQueries, noParameters, type ReportQuery } from "./member-queries.ts";

/** A certificate and its key, which are replaced while the node runs. */
interface PortCertificate {
  current(): { readonly notBefore: Date; readonly notAfter: Date };
  counters(): { readonly reloads: number; readonly stale: boolean };
}

/** The certificate of each of the node's ports, or null for a port without one. */
export type PortCertificates = Readonly<Record<CertificateInUse["port"], PortCertificate | null>>;

interface SecurityOptions {
  readonly queries: MemberQueries;
  readonly certificates?: PortCertificates;
  readonly audit?: Audit | null;
  readonly clients: Pick<Clients, "limited">;
  readonly runtime: Runtime;
}

const noCertificates: PortCertificates = { client: null, peer: null };

export function certificatesInUse(
  certificates: PortCertificates = noCertificates,
): readonly CertificateInUse[] {
  return (["client", "peer"] as const).flatMap((port) => {
    const certificate = certificates[port];
    if (certificate === null) return [];
    const { notBefore, notAfter } = certificate.current();
    const { reloads: renewals, stale: isStale } = certificate.counters();
    const [from, to] = [notBefore.toISOString(), notAfter.toISOString()];
    return [{ port, notBefore: from, notAfter: to, renewals, isStale }];
  });
}

/** Returns the progress of an encryption key rotation. It's empty unless this node leads. */
function rotationOf(status: ReplicaStatus | undefined): Pick<ValueEncryption, "encryption"> {
  if (status === undefined || status.keyNeeds.length === 0) return {};
  const { reencryption } = status.state.settings;
  const reencryptedKeys = reencryption?.keysDone ?? null;
  const historyRevision = reencryption?.next === null ? reencryption.revision : null;
  const { keyNeeds: keys, unreadable } = status;
  const stuck =
    unreadable === null
      ? {}
      : { unreadable: { ...keyToJson(unreadable.key), reason: unreadable.reason } };
  return { encryption: { keys, reencryptedKeys, historyRevision, ...stuck } };
}

/**
 * Reports which key encrypts values, and any rotation.
 * @param status undefined if no replica
 */
export function valueEncryptionOf(status: ReplicaStatus | undefined): ValueEncryption {
  return {
    keys: status?.state.keys ?? 0,
    sealingKey: status?.state.settings.sealingKey?.id ?? null,
    pendingChanges: status?.pendingChanges ?? [],
    ...rotationOf(status),
  };
}

/** Defines the report of each member's certificates, keys, audit log and limited clients. */
export function securityReport(options: SecurityOptions): ReportQuery<null, MemberSecurity> {
  const { queries, certificates, audit, clients, runtime } = options;
  return queries.defineReport({
    name: "security",
    request: noParameters,
    response: clusterSecuritySchema,
    describe: (node) => ({
      name: node.name,
      time: new Date(runtime.wallMs()).toISOString(),
      certificates: certificatesInUse(certificates),
      audit: audit?.stats() ?? null,
      values: valueEncryptionOf(node.replica()?.status()),
      clients: clients.limited(),
    }),
  });
}

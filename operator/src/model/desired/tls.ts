/** How connections of a KVCluster's nodes are encrypted, and what their certificates name. */

import type { KVCluster, TlsMode } from "../api/types.ts";
import { childNames, NAME_VARIABLE, paths, podHost, podName, type Scheme } from "../names.ts";
import type { Observed } from "../observed.ts";
import { isShard, namesOf, shardNames, storeOf } from "../store.ts";
import type { JsonObject } from "./json.ts";
import { stableHash } from "./stable-hash.ts";

/** Name of the certificate that all nodes show to clients. */
export const CLIENTS_CERTIFICATE = "clients";
/** Name of the client-facing certificate if the user or cert-manager issues it. */
export const FOREIGN_CERTIFICATE = "foreign";

/** `spec.tls.mode`, which defaults to `Operator`. */
export function tlsModeOf({ spec }: KVCluster): TlsMode {
  return spec.tls.mode ?? "Operator";
}

export function hasTls(cluster: KVCluster): boolean {
  return tlsModeOf(cluster) !== "Disabled";
}

/** Returns the nodes' URL scheme. While TLS is being turned on or off, it's plain HTTP. */
export function schemeOf(cluster: KVCluster): Scheme {
  return hasTls(cluster) && !cluster.spec.tls.acceptPlainHttp ? "https" : "http";
}

/** Whether somebody else writes the Secret with the certificate that nodes show to clients. */
export function hasForeignCertificate(cluster: KVCluster): boolean {
  return ["CertManager", "Secret"].includes(tlsModeOf(cluster));
}

/**
 * Returns the certificate Secret that nodes mount: the user's, cert-manager's or the operator's.
 * Each cert-manager issuer gets its own Secret and Certificate. With a shared Secret, nodes would
 * load a new issuer's certificate at once, before clients trust its CA.
 */
export function certificateSecretName(cluster: KVCluster): string {
  const { name } = storeOf(cluster);
  const { secretName, issuerRef } = cluster.spec.tls;
  if (secretName !== undefined) return secretName;
  if (tlsModeOf(cluster) !== "CertManager") return childNames(name).certificateSecret;
  return `${name}-cert-manager-${stableHash(issuerRef).slice(0, 8)}`;
}

/**
 * Returns the TLS mode that is in effect. After a change, it stays `Operator` until no node uses
 * the operator's certificate, because the rolling update may be paused beyond its expiry.
 */
export function usedModeOf(observed: Pick<Observed, "cluster" | "pods" | "shards">): TlsMode {
  const { cluster } = observed;
  const { certificateSecret: own } = namesOf(cluster);
  // If `spec.tls.secretName` names the operator's own Secret, treat it as user-provided.
  const isUsed =
    cluster.spec.tls.secretName !== own &&
    podsOfStore(observed).some(({ certificateSecret }) => certificateSecret === own);
  return isUsed ? "Operator" : tlsModeOf(cluster);
}

/** The pods of a KVCluster and of its shards, which all use its certificate. */
export function podsOfStore(observed: Pick<Observed, "pods" | "shards">): Observed["pods"] {
  const shards = observed.shards?.filter(({ cluster }) => cluster === null || isShard(cluster));
  return [observed, ...(shards ?? [])].flatMap(({ pods }) => pods);
}

/** Reports whether the operator issues the client-facing certificate, or a node still uses it. */
export function needsClientsCertificate(cluster: KVCluster): boolean {
  const { spec, status } = cluster;
  if (tlsModeOf(cluster) === "Operator") return true;
  const isTaken = spec.tls.secretName === namesOf(cluster).certificateSecret;
  return status?.tls?.mode === "Operator" && !isTaken;
}

/** The usual cluster domain. With another, clients omit it or add their hosts to the spec. */
const CLUSTER_DOMAIN = "cluster.local";

/** Returns the host names that every certificate must cover: the Service's and each pod's. */
export function serviceHosts(cluster: KVCluster): readonly string[] {
  const { metadata } = cluster;
  return [`${namesOf(cluster).clientService}.${metadata.namespace}.svc`, podHost(metadata, "*")];
}

/** Returns all host names in an operator-issued certificate. The first is its common name. */
export function certificateHosts(cluster: KVCluster): readonly string[] {
  const { namespace } = cluster.metadata;
  const { clientService } = namesOf(cluster);
  const shards = shardNames(cluster).map((name) => podHost({ namespace, name }, "*"));
  const hosts = [...serviceHosts(cluster), ...shards.slice(1)];
  return [
    clientService,
    `${clientService}.${namespace}`,
    ...hosts,
    ...hosts.map((host) => `${host}.${CLUSTER_DOMAIN}`),
    // Loopback names, for connections through `kubectl port-forward`.
    ...["localhost", "127.0.0.1", "::1"],
    ...cluster.spec.tls.hosts,
  ];
}

/** The maximum `replicas`. All get certificates in advance, so that no new node waits for one. */
export const membersMax = 9;

/** Names of all possible members. Each has a certificate for connections to its peers. */
export function memberNames({ metadata }: KVCluster): readonly string[] {
  return Array.from({ length: membersMax }, (_, ordinal) => podName(metadata.name, ordinal));
}

/** Returns the possible members of all shards. The parent issues their certificates. */
export function certifiedMembers(cluster: KVCluster): readonly string[] {
  return shardNames(cluster).flatMap((name) =>
    memberNames({ ...cluster, metadata: { ...cluster.metadata, name } }),
  );
}

/** Returns the names in a member's certificate. Nodes identify a peer by the URI. */
export function memberHosts(cluster: KVCluster, member: string): readonly string[] {
  return [member, `kvcluster://${cluster.metadata.namespace}/${storeOf(cluster).name}/${member}`];
}

const peerEnvironment: readonly JsonObject[] = [
  {
    name: "KVCLUSTER_PEERS_TLS_CERTIFICATE_FILE",
    value: `${paths.peerTls}/$(${NAME_VARIABLE}).crt`,
  },
  { name: "KVCLUSTER_PEERS_TLS_KEY_FILE", value: paths.peerKey },
  { name: "KVCLUSTER_PEERS_TLS_CA_FILE", value: `${paths.peerTls}/ca.crt` },
];

/**
 * Returns the node's `tls` settings as environment variables. The configuration file can change
 * under a running node, whose preStop hook would then use TLS on a port that is still plain.
 */
export function tlsEnvironment(cluster: KVCluster): readonly JsonObject[] {
  return [...clientEnvironment(cluster), ...peerEnvironment];
}

function clientEnvironment(cluster: KVCluster): readonly JsonObject[] {
  if (!hasTls(cluster)) return [];
  const { tls, etcd } = cluster.spec;
  return [
    { name: "KVCLUSTER_TLS_CERTIFICATE_FILE", value: `${paths.tls}/tls.crt` },
    { name: "KVCLUSTER_TLS_KEY_FILE", value: `${paths.tls}/tls.key` },
    ...(etcd.clientCaCerts === undefined
      ? []
      : [{ name: "KVCLUSTER_TLS_IDENTITY_CA_FILE", value: paths.clientCaCerts }]),
    ...(tls.acceptPlainHttp ? [{ name: "KVCLUSTER_TLS_MODE", value: "accepted" }] : []),
  ];
}

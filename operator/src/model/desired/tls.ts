/** How connections of a KVCluster's nodes are encrypted, and what their certificates name. */

import type { KVCluster, TlsMode } from "../api/types.ts";
import { childNames, NAME_VARIABLE, paths, podHost, podName, type Scheme } from "../names.ts";
import type { Observed } from "../observed.ts";
import { isShard, namesOf, shardNames, storeOf } from "../store.ts";
import type { JsonObject } from "./json.ts";
import { stableHash } from "./stable-hash.ts";

/** Name of the certificate that all nodes show to clients. */
export const CLIENTS_CERTIFICATE = "clients";
/** Name of the one that they show instead if somebody else issues it. */
export const FOREIGN_CERTIFICATE = "foreign";

/** `spec.tls.mode`, which defaults to `Operator`. */
export function tlsModeOf({ spec }: KVCluster): TlsMode {
  return spec.tls.mode ?? "Operator";
}

export function hasTls(cluster: KVCluster): boolean {
  return tlsModeOf(cluster) !== "Disabled";
}

/** While nodes take both, plain HTTP is what all of them understand: also those not yet rolled. */
export function schemeOf(cluster: KVCluster): Scheme {
  return hasTls(cluster) && !cluster.spec.tls.acceptPlainHttp ? "https" : "http";
}

/** Whether somebody else writes the Secret with the certificate that nodes show to clients. */
export function hasForeignCertificate(cluster: KVCluster): boolean {
  return ["CertManager", "Secret"].includes(tlsModeOf(cluster));
}

/**
 * The Secret that nodes mount: of the user, of cert-manager or of the operator. Each issuer of
 * cert-manager has its own, and a Certificate of that name. Nodes would load the certificate of
 * another issuer from the same Secret at once, before clients trust its CA.
 */
export function certificateSecretName(cluster: KVCluster): string {
  const { name } = storeOf(cluster);
  const { secretName, issuerRef } = cluster.spec.tls;
  if (secretName !== undefined) return secretName;
  if (tlsModeOf(cluster) !== "CertManager") return childNames(name).certificateSecret;
  return `${name}-cert-manager-${stableHash(issuerRef).slice(0, 8)}`;
}

/**
 * The mode by which the nodes have their certificates. After a change, it's `Operator` until the
 * last node has given up the operator's: that may be paused for longer than the certificate lives.
 */
export function usedModeOf(observed: Pick<Observed, "cluster" | "pods" | "shards">): TlsMode {
  const { cluster } = observed;
  const { certificateSecret: own } = namesOf(cluster);
  // The user may have taken over the name.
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

/** Whether the operator issues what nodes show to clients, or some still show that. */
export function needsClientsCertificate(cluster: KVCluster): boolean {
  const { spec, status } = cluster;
  if (tlsModeOf(cluster) === "Operator") return true;
  const isTaken = spec.tls.secretName === namesOf(cluster).certificateSecret;
  return status?.tls?.mode === "Operator" && !isTaken;
}

/** A usual cluster domain. Clients elsewhere leave it out, or add their names to the spec. */
const CLUSTER_DOMAIN = "cluster.local";

/** Names that every certificate must have: of the Service, and of each pod. */
export function serviceHosts(cluster: KVCluster): readonly string[] {
  const { metadata } = cluster;
  return [`${namesOf(cluster).clientService}.${metadata.namespace}.svc`, podHost(metadata, "*")];
}

/** Everything that is in a certificate of the operator's. The first is its common name. */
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
    // Of connections that are forwarded to a pod.
    ...["localhost", "127.0.0.1", "::1"],
    ...cluster.spec.tls.hosts,
  ];
}

/** The schema's limit for `replicas`, so that no new node waits for a certificate. */
export const membersMax = 9;

/** Names of all possible members. Each has a certificate for connections to its peers. */
export function memberNames({ metadata }: KVCluster): readonly string[] {
  return Array.from({ length: membersMax }, (_, ordinal) => podName(metadata.name, ordinal));
}

/** The same for all shards. Their parent issues the certificates, into one Secret. */
export function certifiedMembers(cluster: KVCluster): readonly string[] {
  return shardNames(cluster).flatMap((name) =>
    memberNames({ ...cluster, metadata: { ...cluster.metadata, name } }),
  );
}

/** What a member's certificate names. Nodes read the URI. */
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
 * The node's `tls` settings. In its environment, because the file with the others changes under a
 * node that runs: its preStop hook would use TLS on a port that is still plain.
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

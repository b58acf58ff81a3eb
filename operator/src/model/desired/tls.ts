/** How connections of a KVCluster's nodes are encrypted, and what their certificates name. */
import type { KVCluster, TlsMode } from "../api/types.ts";
import { childNames, nameVariable, paths, podHost, podName, type Scheme } from "../names.ts";
import type { Observed, PeerTls } from "../observed.ts";
import type { DesiredInputs } from "./inputs.ts";
import type { JsonObject } from "./json.ts";
import { stableHash } from "./stable-hash.ts";

/** Name of the certificate that all nodes show to clients. */
export const clientsCertificate = "clients";
/** Name of the one that they show instead if somebody else issues it. */
export const foreignCertificate = "foreign";

/** What clusters get that are made without `spec.tls.mode`. */
const newClusterMode: TlsMode = "Operator";

/**
 * Without a mode in the spec, a cluster keeps what it was made with: clients that use plain HTTP
 * must not be cut off by an operator's upgrade. Those of operators before this field have a store
 * and no mode in their status. If the spec names neither the user's Secret nor an issuer any more,
 * the operator issues the certificate.
 */
export function tlsModeOf({ spec, status }: KVCluster): TlsMode {
  const isNew = status?.clusterId === undefined;
  const kept = status?.tls?.mode ?? (isNew ? newClusterMode : "Disabled");
  return spec.tls.mode ?? (kept === "Disabled" ? kept : "Operator");
}

export const hasTls = (cluster: KVCluster): boolean => tlsModeOf(cluster) !== "Disabled";

/** While nodes take both, plain HTTP is what all of them understand: also those not yet rolled. */
export const schemeOf = (cluster: KVCluster): Scheme =>
  hasTls(cluster) && !cluster.spec.tls.acceptPlainHttp ? "https" : "http";

/** Whether somebody else writes the Secret with the certificate that nodes show to clients. */
export const hasForeignCertificate = (cluster: KVCluster): boolean =>
  ["CertManager", "Secret"].includes(tlsModeOf(cluster));

/**
 * The Secret that nodes mount: of the user, of cert-manager or of the operator. Each issuer of
 * cert-manager has its own, and a Certificate of that name. Nodes would load the certificate of
 * another issuer from the same Secret at once, before clients trust its authority.
 */
export function certificateSecretName(cluster: KVCluster): string {
  const { name } = cluster.metadata;
  const { secretName, issuerRef } = cluster.spec.tls;
  if (secretName !== undefined) return secretName;
  if (tlsModeOf(cluster) !== "CertManager") return childNames(name).certificateSecret;
  return `${name}-cert-manager-${stableHash(issuerRef).slice(0, 8)}`;
}

/**
 * The mode by which the nodes have their certificates. After a change, it's `Operator` until the
 * last node has given up the operator's: that may be paused for longer than the certificate lives.
 */
export function usedModeOf({ cluster, pods }: Pick<Observed, "cluster" | "pods">): TlsMode {
  const { certificateSecret: own } = childNames(cluster.metadata.name);
  // The user may have taken over the name.
  const isUsed =
    cluster.spec.tls.secretName !== own &&
    pods.some(({ certificateSecret }) => certificateSecret === own);
  return isUsed ? "Operator" : tlsModeOf(cluster);
}

/** Whether the operator issues what nodes show to clients, or some still show that. */
export function needsClientsCertificate(cluster: KVCluster): boolean {
  const { metadata, spec, status } = cluster;
  if (tlsModeOf(cluster) === "Operator") return true;
  const isTaken = spec.tls.secretName === childNames(metadata.name).certificateSecret;
  return status?.tls?.mode === "Operator" && !isTaken;
}

/** A usual cluster domain. Clients elsewhere leave it out, or add their names to the spec. */
const clusterDomain = "cluster.local";

/** Names that every certificate must have: of the Service, and of each pod. */
export function serviceHosts({ metadata }: KVCluster): readonly string[] {
  const { name, namespace } = metadata;
  const { clientService } = childNames(name);
  return [`${clientService}.${namespace}.svc`, podHost(metadata, "*")];
}

/** Everything that is in a certificate of the operator's. The first is its common name. */
export function certificateHosts(cluster: KVCluster): readonly string[] {
  const { name, namespace } = cluster.metadata;
  const { clientService } = childNames(name);
  const hosts = serviceHosts(cluster);
  return [
    clientService,
    `${clientService}.${namespace}`,
    ...hosts,
    ...hosts.map((host) => `${host}.${clusterDomain}`),
    // Of connections that are forwarded to a pod.
    ...["localhost", "127.0.0.1", "::1"],
    ...cluster.spec.tls.hosts,
  ];
}

/** The schema's limit for `replicas`, so that no new node waits for a certificate. */
const membersMax = 9;

/**
 * Whether nodes are to use TLS among themselves. As with the mode, a cluster keeps what it has if
 * the spec doesn't say. A new one uses TLS.
 */
export const hasPeerTls = ({ spec, status }: KVCluster): boolean =>
  spec.tls.betweenNodes ?? status?.tls?.betweenNodes ?? status?.clusterId === undefined;

/** Whether nodes use TLS among themselves, or still do while it's being switched off. */
export const needsPeerCertificates = (cluster: KVCluster): boolean =>
  hasPeerTls(cluster) || cluster.status?.tls?.betweenNodes === true;

/** All that there can be. */
export const memberNames = ({ metadata }: KVCluster): readonly string[] =>
  Array.from({ length: membersMax }, (_, ordinal) => podName(metadata.name, ordinal));

/** Members that have a certificate for connections among each other. */
export const certifiedMembers = (cluster: KVCluster): readonly string[] =>
  needsPeerCertificates(cluster) ? memberNames(cluster) : [];

/** What a member's certificate names. Nodes read the URI. */
export const memberHosts = ({ metadata }: KVCluster, member: string): readonly string[] => [
  member,
  `kvcluster://${metadata.namespace}/${metadata.name}/${member}`,
];

/**
 * How pods that start now talk to the others. While one of those speaks plain TCP only, both are
 * accepted. The way back is the same, so TLS is switched on or off in up to two rolls.
 */
export function peerTlsOf({ cluster, pods }: Pick<Observed, "cluster" | "pods">): PeerTls | null {
  const present = pods.map(({ peerTls }) => peerTls);
  if (hasPeerTls(cluster)) return present.includes(undefined) ? "accepted" : "required";
  return present.includes("required") ? "accepted" : null;
}

const peerEnvironment = (peerTls: PeerTls): readonly JsonObject[] => [
  {
    name: "KVCLUSTER_PEERS_TLS_CERTIFICATE_FILE",
    value: `${paths.peerTls}/$(${nameVariable}).crt`,
  },
  { name: "KVCLUSTER_PEERS_TLS_KEY_FILE", value: paths.peerKey },
  { name: "KVCLUSTER_PEERS_TLS_CA_FILE", value: `${paths.peerTls}/ca.crt` },
  { name: "KVCLUSTER_PEERS_TLS_MODE", value: peerTls },
];

/**
 * The node's `tls` settings. In its environment, because the file with the others changes under a
 * node that runs: its preStop program would take a port for encrypted that isn't yet.
 */
export const tlsEnvironment = ({
  cluster,
  peerTls = null,
}: DesiredInputs): readonly JsonObject[] => [
  ...clientEnvironment(cluster),
  ...(peerTls === null ? [] : peerEnvironment(peerTls)),
];

function clientEnvironment(cluster: KVCluster): readonly JsonObject[] {
  if (!hasTls(cluster)) return [];
  const { tls, etcd } = cluster.spec;
  return [
    { name: "KVCLUSTER_TLS_CERTIFICATE_FILE", value: `${paths.tls}/tls.crt` },
    { name: "KVCLUSTER_TLS_KEY_FILE", value: `${paths.tls}/tls.key` },
    { name: "KVCLUSTER_TLS_MEMBER_CA_FILE", value: `${paths.tls}/ca.crt` },
    ...(etcd.clientAuthorities === undefined
      ? []
      : [{ name: "KVCLUSTER_TLS_IDENTITY_CA_FILE", value: paths.clientAuthorities }]),
    ...(tls.acceptPlainHttp ? [{ name: "KVCLUSTER_TLS_MODE", value: "accepted" }] : []),
  ];
}

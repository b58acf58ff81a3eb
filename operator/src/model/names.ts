/** Names, labels, ports and paths that operator, pods, charts and documents agree on. */

export const API_GROUP = "kvcluster.io";
export const API_VERSION = "v1alpha1";
/** Field manager of every server-side apply. */
export const FIELD_MANAGER = "kvcluster-operator";
/** Hash of the intent of a child, so that fields taken out of the intent are noticed. */
export const INTENT_ANNOTATION = "kvcluster.io/intent";
/** Label on every child: the KVCluster's name. */
export const CLUSTER_LABEL = "kvcluster.io/cluster";
/** Label on the pods, claims and headless Services of all shards: the parent's name. */
export const STORE_LABEL = "kvcluster.io/store";
/** Label on the pods of a sharded store: the number of their shard. */
export const SHARD_LABEL = "kvcluster.io/shard";
/** On the KVCluster of a shard: the spec that its parent has given it, as JSON. */
export const SPEC_ANNOTATION = "kvcluster.io/given-spec";
/** On a shard's pod template: the last `kubectl rollout restart` of its parent. */
export const PARENT_RESTART_ANNOTATION = "kvcluster.io/parent-restarted-at";
/** Label that tells the two Services apart: `client` or `peers` (with the metrics port). */
export const SERVICE_LABEL = "kvcluster.io/service";
/** On the pod template: hash of `node.yaml`, so that a change rolls. */
export const CONFIG_ANNOTATION = "kvcluster.io/config";
/** On ConfigMap NAME-access: the API server's issuer that the nodes trust. */
export const ISSUER_ANNOTATION = "kvcluster.io/issuer";
/** On pods whose client port takes nothing but TLS. */
export const SCHEME_ANNOTATION = "kvcluster.io/scheme";
/** On the claim that a backup is restored to: uid of the KVCluster. */
export const RESTORE_ANNOTATION = "kvcluster.io/restore-for";
/**
 * On a volume claim that an administrator prepared: `none` says that its volume is empty, so that a
 * new key ring may be made.
 */
export const CONTENTS_ANNOTATION = "kvcluster.io/contents";
/** On volume claims: the part of the status that has to outlive the KVCluster, as JSON. */
export const SAVED_STATUS_ANNOTATION = "kvcluster.io/saved-status";
/**
 * On the claim template, and so on its claims: the storage class that the spec asked for. A claim's
 * own field doesn't show that, because Kubernetes and webhooks fill it in or change it.
 */
export const CLASS_ANNOTATION = "kvcluster.io/requested-storage-class";
/** On the pod template: `kubectl rollout restart` sets it to the current time. */
export const RESTART_ANNOTATION = "kubectl.kubernetes.io/restartedAt";
/** The environment variable with a node's name. */
export const NAME_VARIABLE = "KVCLUSTER_NAME";
/** The container of the node in its pod. */
export const NODE_CONTAINER = "node";
/** The container that restores a backup. */
export const RESTORE_CONTAINER = "restore";
/** The claim template of the first volume generation; a claim is `data-POD`. */
export const CLAIM_TEMPLATE = "data";
/** On the pods and the new claim of a recovery: the request and the data that they are for. */
export const SUBJECT_ANNOTATION = "kvcluster.io/recovery-subject";
/** On the new claim of a recovery, once it is committed: the cluster IDs before and after. */
export const recoveredAnnotations = {
  from: "kvcluster.io/recovered-from",
  to: "kvcluster.io/recovered-as",
} as const;
/** `true` on the claims that a recovery or a removed shard has left. Only people delete them. */
export const SUPERSEDED_LABEL = "kvcluster.io/superseded";
/** The volume with the certificate that nodes show to clients. */
export const TLS_VOLUME = "node-tls";
/** Label on the pods that run `backup-tool`, of all shards: the parent's name. */
export const ARCHIVE_LABEL = "kvcluster.io/archive-of";
/** On the pod that plans a restore: hash of what the spec has asked for. */
export const REQUEST_ANNOTATION = "kvcluster.io/restore-request";
/** On a standby's pods, once it is promoted: the plan that they finish with. */
export const PLAN_ANNOTATION = "kvcluster.io/restore-plan";
export const archiveVolumes = {
  location: "archive",
  recoveryKey: "recovery-key",
  plan: "restore-plan",
} as const;
/** Names of the volumes in a pod that the operator makes; `backup` is in the pod of a restore. */
export const ownVolumes: readonly string[] = [
  CLAIM_TEMPLATE,
  ...["config", "access", "auth", "keyring", "peer", "issuers", "backup", TLS_VOLUME],
  ...["peer-tls", "peer-keys"],
  ...Object.values(archiveVolumes),
];

export const ports = { http: 5000, peer: 5100, metrics: 8000, etcd: 2379 } as const;

export const paths = {
  config: "/etc/kvcluster/config/node.yaml",
  policies: "/etc/kvcluster/access/policies.yaml",
  jwks: "/etc/kvcluster/access/jwks.json",
  /** Of certificates that stand for tokens. */
  clientCaCerts: "/etc/kvcluster/access/client-ca-certs.crt",
  /** Public keys and key sets of foreign issuers, one file each. */
  issuers: "/etc/kvcluster/issuers",
  authSecret: "/etc/kvcluster/secrets/auth/jwt-secret",
  /** In the pod that restores a backup: its file, or the Secret for the download. */
  backup: "/backup",
  /** The archive's volume, or the credentials and the CA of its bucket. */
  archive: "/etc/kvcluster/archive",
  /** Directories in the pods that restore an archive. */
  recoveryKey: "/etc/kvcluster/secrets/recovery",
  plan: "/etc/kvcluster/restore",
  keyRing: "/etc/kvcluster/secrets/keyring/key-ring.json",
  peerSecret: "/etc/kvcluster/secrets/peer/peer-secret",
  /** Of the client port, with `tls.crt`, `tls.key` and `ca.crt`. */
  tls: "/etc/kvcluster/tls",
  /** Of the connections between nodes: `POD.crt` of each, and `ca.crt`. */
  peerTls: "/etc/kvcluster/peer-tls",
  /** The key of this pod's certificate among them. */
  peerKey: "/etc/kvcluster/peer-key/tls.key",
  /** The volume; the data directory is `data` in it, so that a `lost+found` does no harm. */
  volume: "/var/lib/kvcluster",
  dataDir: "/var/lib/kvcluster/data",
} as const;

/** Issuer, audience and `kid`-less HS256 key of administrators' and the operator's tokens. */
export const ADMIN_ISSUER = "kvcluster";

/** `iss` of clients that show a certificate instead of a token. */
export const CERTIFICATE_ISSUER = "client-certificate";

/** On pods: changed to make the kubelet refresh their policies file (plan/secrets/users.ts). */
export const ACCESS_ANNOTATION = "kvcluster.io/access";

/** The Secret with a user's password. */
export function userSecretName(cluster: string, user: string): string {
  return `${cluster}-user-${user}`;
}

/** Names of all children of the KVCluster `name`. */
export interface ChildNames {
  readonly statefulSet: string;
  readonly clientService: string;
  readonly headlessService: string;
  /** `node.yaml`: a change restarts pods. */
  readonly configMap: string;
  /** `policies.yaml`, `jwks.json`: reloaded without a restart. */
  readonly accessConfigMap: string;
  /** key `jwt-secret` */
  readonly authSecret: string;
  /** key `key-ring.json` */
  readonly keyRingSecret: string;
  /** key `peer-secret` */
  readonly peerSecret: string;
  /** The cluster's own CA, with its key. Only the operator reads it. */
  readonly caSecret: string;
  /** keys `tls.crt`, `tls.key`, `ca.crt` */
  readonly certificateSecret: string;
  /** keys `POD.crt` and `POD.key` of each node, and `ca.crt` */
  readonly peerCertificatesSecret: string;
  /** key `ca.crt`: what applications trust. */
  readonly caConfigMap: string;
  readonly serviceAccount: string;
  readonly podDisruptionBudget: string;
  readonly networkPolicy: string;
  readonly serviceMonitor: string;
  readonly prometheusRule: string;
  readonly dashboard: string;
  /** key `recovery-key`. The user creates it for a restore. */
  readonly recoveryKeySecret: string;
  readonly restoreTest: string;
  readonly archiveNetworkPolicy: string;
}

const CRON_JOB_NAME_LENGTH_MAX = 52;

export function childNames(name: string): ChildNames {
  const restoreTest = `${name}-restore-test`;
  return {
    statefulSet: name,
    clientService: name,
    headlessService: `${name}-peers`,
    configMap: `${name}-config`,
    accessConfigMap: `${name}-access`,
    authSecret: `${name}-auth`,
    keyRingSecret: `${name}-keyring`,
    peerSecret: `${name}-peer`,
    caSecret: `${name}-ca`,
    certificateSecret: `${name}-certificate`,
    peerCertificatesSecret: `${name}-peer-certificates`,
    caConfigMap: `${name}-ca`,
    serviceAccount: name,
    podDisruptionBudget: name,
    networkPolicy: name,
    serviceMonitor: name,
    prometheusRule: name,
    dashboard: `${name}-dashboard`,
    recoveryKeySecret: `${name}-recovery-key`,
    restoreTest: restoreTest.length > CRON_JOB_NAME_LENGTH_MAX ? name : restoreTest,
    archiveNetworkPolicy: `${name}-archive-egress`,
  };
}

export const SHARDS_MAX = 16;

/** Name of a shard's KVCluster. Shard 0 is the parent itself. */
export function shardName(parent: string, number: number): string {
  return number === 0 ? parent : `${parent}-s${number}`;
}

/** The parent that a shard of this name would have. Null if no shard can have the name. */
export function parentName(shard: string): string | null {
  return /^(.+)-s[1-9]\d?$/.exec(shard)?.[1] ?? null;
}

/** The pod that writes a backup into the first volume, before there are nodes. */
export function restorePodName(cluster: string): string {
  return `${cluster}-restore`;
}

/** The pod that reads an archive before it is restored. */
export function planPodName(cluster: string): string {
  return `${cluster}-plan`;
}

/** Pod of an ordinal; also the member's name. */
export function podName(cluster: string, ordinal: number): string {
  return `${cluster}-${ordinal}`;
}

/** The pods of a recovery that read a member's volume. */
export function inspectionPodName(member: string): string {
  return `${member}-inspect`;
}

export function salvagePodName(member: string): string {
  return `${member}-salvage`;
}

/**
 * Name of the claim template, and so of the volume in a node's pod: `data`, then `data2` after the
 * first recovery. Without a hyphen, so that no claim of another KVCluster has the same name.
 */
export function claimTemplateName(generation = 1): string {
  return generation === 1 ? CLAIM_TEMPLATE : `${CLAIM_TEMPLATE}${generation}`;
}

/** The inverse of `claimTemplateName`; null for any other name. */
export function generationOfTemplate(name: string): number | null {
  const generation = Number(name.slice(CLAIM_TEMPLATE.length) || 1);
  const isValid = Number.isSafeInteger(generation) && generation >= 1;
  return isValid && claimTemplateName(generation) === name ? generation : null;
}

export function claimName(cluster: string, ordinal: number, generation = 1): string {
  return `${claimTemplateName(generation)}-${podName(cluster, ordinal)}`;
}

/** How clients reach a node. */
export type Scheme = "http" | "https";

/** Without the cluster domain, which no pod needs to know: its resolver adds it. */
export function podHost(
  cluster: { readonly namespace: string; readonly name: string },
  pod: string,
): string {
  return `${pod}.${childNames(cluster.name).headlessService}.${cluster.namespace}.svc`;
}

/** Where a member says that it is reached. */
export function memberAddresses(
  cluster: { readonly namespace: string; readonly name: string },
  pod: string,
  scheme: Scheme,
): { readonly peerAddress: string; readonly clientAddress: string } {
  const host = podHost(cluster, pod);
  return {
    peerAddress: `${host}:${ports.peer}`,
    clientAddress: `${scheme}://${host}:${ports.http}`,
  };
}

/** The ordinal in a pod's name, or null when it is not a pod of this cluster. */
export function ordinalOf(cluster: string, pod: string): number | null {
  const [, digits] = pod.startsWith(`${cluster}-`)
    ? (/^(0|[1-9]\d{0,3})$/.exec(pod.slice(cluster.length + 1)) ?? [])
    : [];
  return digits === undefined ? null : Number(digits);
}

export const INSTANCE_LABEL = "app.kubernetes.io/instance";

/** Labels that select the nodes' pods; immutable once a StatefulSet has them. */
export function selectorLabels(name: string): Readonly<Record<string, string>> {
  return {
    "app.kubernetes.io/name": "kvcluster",
    [INSTANCE_LABEL]: name,
  };
}

export function childLabels(name: string): Readonly<Record<string, string>> {
  return {
    ...selectorLabels(name),
    "app.kubernetes.io/managed-by": "kvcluster-operator",
    [CLUSTER_LABEL]: name,
  };
}

/** Selects all pods and claims of every KVCluster: of nodes and of restores. */
export const POD_SELECTOR = "app.kubernetes.io/name in (kvcluster,kvcluster-restore)";

/** Not selected by Services, the StatefulSet or the PodDisruptionBudget. */
export function restorePodLabels(name: string): Readonly<Record<string, string>> {
  return {
    ...childLabels(name),
    "app.kubernetes.io/name": "kvcluster-restore",
  };
}

/** Names, labels, ports and paths that operator, pods, charts and documents agree on. */

export const API_GROUP = "kvcluster.io";
export const API_VERSION = "v1alpha1";
/** Field manager of every server-side apply. */
export const FIELD_MANAGER = "kvcluster-operator";
/** Annotation with the hash of a child's desired state, which reveals removed fields. */
export const INTENT_ANNOTATION = "kvcluster.io/intent";
/** Label on every child: the KVCluster's name. */
export const CLUSTER_LABEL = "kvcluster.io/cluster";
/** Label on the pods, claims and headless Services of all shards: the parent's name. */
export const STORE_LABEL = "kvcluster.io/store";
/** Label on the pods of a sharded store: the number of their shard. */
export const SHARD_LABEL = "kvcluster.io/shard";
/** Annotation on a shard's KVCluster: the spec that its parent has given it, as JSON. */
export const SPEC_ANNOTATION = "kvcluster.io/given-spec";
/** Annotation that restarts a shard's pods after a `kubectl rollout restart` of its parent. */
export const PARENT_RESTART_ANNOTATION = "kvcluster.io/parent-restarted-at";
/** Label that tells the two Services apart: `client` or `peers` (with the metrics port). */
export const SERVICE_LABEL = "kvcluster.io/service";
/** Annotation on the pod template: the hash of `node.yaml`, so that a change restarts the pods. */
export const CONFIG_ANNOTATION = "kvcluster.io/config";
/** On ConfigMap NAME-access: the API server's issuer that the nodes trust. */
export const ISSUER_ANNOTATION = "kvcluster.io/issuer";
/** Annotation on pods whose client port accepts only TLS. */
export const SCHEME_ANNOTATION = "kvcluster.io/scheme";
/** Annotation on the claim that a backup is restored to: the uid of the KVCluster. */
export const RESTORE_ANNOTATION = "kvcluster.io/restore-for";
/**
 * Annotation on a volume claim that an administrator prepared. `none` declares the volume empty, so
 * that the operator may create a new key ring.
 */
export const CONTENTS_ANNOTATION = "kvcluster.io/contents";
/** On volume claims: the part of the status that has to outlive the KVCluster, as JSON. */
export const SAVED_STATUS_ANNOTATION = "kvcluster.io/saved-status";
/**
 * Annotation on the claim template and its claims: the storage class that the spec requested. A
 * claim's own field doesn't show that, because Kubernetes and webhooks fill it in or change it.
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
/** Annotation on a recovery's pods and claim that names the KVRestore and the source data. */
export const SUBJECT_ANNOTATION = "kvcluster.io/recovery-subject";
/** Annotations on the volume claim that a recovery created: the old and the new cluster ID. */
export const recoveredAnnotations = {
  from: "kvcluster.io/recovered-from",
  to: "kvcluster.io/recovered-as",
} as const;
/** Label on volume claims unused since a recovery or shard removal. The operator keeps them. */
export const SUPERSEDED_LABEL = "kvcluster.io/superseded";
/** Name of the pod volume with the TLS certificate that nodes present to clients. */
export const TLS_VOLUME = "node-tls";
/** Label on the pods that read an archive, of all shards: the parent's name. */
export const ARCHIVE_LABEL = "kvcluster.io/archive-of";
/** Label on pods that write no member's volume, which the members' placement rules ignore. */
export const TASK_LABEL = "kvcluster.io/task";
/** Annotation on a restore's planning pod and its claim: identifies the spec's request. */
export const REQUEST_ANNOTATION = "kvcluster.io/restore-request";
/** Annotation on the pods of a standby that is being promoted: the point to restore up to. */
export const PLAN_ANNOTATION = "kvcluster.io/restore-plan";
/** Annotation on a standby's KVCluster: `Planned` or `Forced`. `kubectl kv promote` sets it. */
export const PROMOTE_ANNOTATION = "kvcluster.io/promote";
/** If "true", a restore or promotion may drop archived writes that can't be restored. */
export const ACCEPT_LOSS_ANNOTATION = "kvcluster.io/accept-loss";
/** Annotation on a KVCluster: `true` stops the nodes, whatever `spec.replicas` says. */
export const HIBERNATE_ANNOTATION = "kvcluster.io/hibernate";
/** Annotation on a generated Secret: the namespace that it was generated in. */
export const ORIGIN_ANNOTATION = "kvcluster.io/generated-in";
/** Velero's labels: it sets the first on all that it restores, and omits what has the second. */
export const veleroLabels = {
  restored: "velero.io/restore-name",
  excluded: "velero.io/exclude-from-backup",
} as const;
export const archiveVolumes = {
  location: "archive",
  recoveryKey: "recovery-key",
  plan: "restore-plan",
} as const;
/** The volume names that the operator uses in its pods. Users' volumes can't have them. */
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
  /** The CAs of client certificates, which clients can use instead of tokens. */
  clientCaCerts: "/etc/kvcluster/access/client-ca-certs.crt",
  /** Public keys and key sets of foreign issuers, one file each. */
  issuers: "/etc/kvcluster/issuers",
  authSecret: "/etc/kvcluster/secrets/auth/jwt-secret",
  /** The backup file, or the Secret for downloading it, in the pod that restores a backup. */
  backup: "/backup",
  /** The archive's volume, or the credentials and the CA of its bucket. */
  archive: "/etc/kvcluster/archive",
  /** Directories in the pods that restore an archive. */
  recoveryKey: "/etc/kvcluster/secrets/recovery",
  plan: "/etc/kvcluster/restore",
  keyRing: "/etc/kvcluster/secrets/keyring/key-ring.json",
  peerSecret: "/etc/kvcluster/secrets/peer/peer-secret",
  /** The client port's TLS directory, with `tls.crt`, `tls.key` and `ca.crt`. */
  tls: "/etc/kvcluster/tls",
  /** The TLS directory for peer connections, with each member's `POD.crt` and `ca.crt`. */
  peerTls: "/etc/kvcluster/peer-tls",
  /** The private key of this pod's peer certificate. */
  peerKey: "/etc/kvcluster/peer-key/tls.key",
  /** The data volume's mount point. The data is in its `data` subdirectory, beside `lost+found`. */
  volume: "/var/lib/kvcluster",
  dataDir: "/var/lib/kvcluster/data",
} as const;

/** The issuer and audience of the HS256 tokens of administrators and the operator. */
export const ADMIN_ISSUER = "kvcluster";

/** The issuer name (`iss`) given to clients that authenticate with a TLS certificate. */
export const CERTIFICATE_ISSUER = "client-certificate";

/** Pod annotation that the operator changes so that the kubelet refreshes the policies file. */
export const ACCESS_ANNOTATION = "kvcluster.io/access";

/** On the access ConfigMap: the spec's users, so that the Secrets of removed ones are found. */
export const USERS_ANNOTATION = "kvcluster.io/users";

/** The `sub` of the operator's tokens, and the `managedBy` of the users that it creates. */
export const OPERATOR_NAME = "kvcluster-operator";

/** The Secret with a user's password. */
export function userSecretName(cluster: string, user: string): string {
  return `${cluster}-user-${user}`;
}

/** The `managedBy` of the users and roles of KVUsers. */
export const KV_USER_MANAGER = "kvcluster-operator/kvuser";

/**
 * The name of a KVUser's user and role. Names in Kubernetes, in `spec.auth` and of hosts have no
 * underscore, so it's unique, no policy lists it, and no host's certificate gets its role.
 */
export function kvUserName(key: { readonly namespace: string; readonly name: string }): string {
  return `kvuser_${key.namespace}_${key.name}`;
}

export function kvUserSecretName(kvUser: string): string {
  return `${kvUser}-kvuser`;
}

/** Names of all children of the KVCluster `name`. */
export interface ChildNames {
  readonly statefulSet: string;
  readonly clientService: string;
  readonly headlessService: string;
  /** The ConfigMap with `node.yaml`. A change restarts the pods. */
  readonly configMap: string;
  /** The ConfigMap with `policies.yaml` and `jwks.json`, which nodes reload without a restart. */
  readonly accessConfigMap: string;
  /** The Secret that signs admin tokens, with the key `jwt-secret`. */
  readonly authSecret: string;
  /** The Secret with the encryption keys, under the key `key-ring.json`. */
  readonly keyRingSecret: string;
  /** The Secret that authenticates peers, with the key `peer-secret`. */
  readonly peerSecret: string;
  /** The cluster's own CA, with its key. Only the operator reads it. */
  readonly caSecret: string;
  /** The client port's certificate Secret, with `tls.crt`, `tls.key` and `ca.crt`. */
  readonly certificateSecret: string;
  /** The peer certificates' Secret, with each node's `POD.crt` and `POD.key`, and `ca.crt`. */
  readonly peerCertificatesSecret: string;
  /** The ConfigMap with the CAs that applications trust, under the key `ca.crt`. */
  readonly caConfigMap: string;
  readonly serviceAccount: string;
  readonly podDisruptionBudget: string;
  readonly networkPolicy: string;
  readonly serviceMonitor: string;
  readonly prometheusRule: string;
  readonly dashboard: string;
  /** The Secret with the key `recovery-key`, which the user creates for a restore. */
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

/** Returns the name of the pod at an ordinal, which is also the member's name. */
export function podName(cluster: string, ordinal: number): string {
  return `${cluster}-${ordinal}`;
}

/** Returns the name of the recovery pod that inspects a member's volume. */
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

/** The URL scheme with which clients reach a node. */
export type Scheme = "http" | "https";

/** Returns a pod's DNS name without the cluster domain, which the resolver adds. */
export function podHost(
  cluster: { readonly namespace: string; readonly name: string },
  pod: string,
): string {
  return `${pod}.${childNames(cluster.name).headlessService}.${cluster.namespace}.svc`;
}

/** Returns the peer and client addresses that a member advertises. */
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

/** Label selector for all node pods, restore pods and volume claims of every KVCluster. */
export const POD_SELECTOR = "app.kubernetes.io/name in (kvcluster,kvcluster-restore)";

/** Returns a restore pod's labels, which no Service, StatefulSet or disruption budget selects. */
export function restorePodLabels(name: string): Readonly<Record<string, string>> {
  return {
    ...childLabels(name),
    "app.kubernetes.io/name": "kvcluster-restore",
  };
}

/** The label with the zone of a Kubernetes node, and of its pods. */
export const ZONE_LABEL = "topology.kubernetes.io/zone";

/**
 * What one reconcile pass observed: the Kubernetes objects, and each node's report about itself. It
 * is one immutable value, and the only input of `plan` besides the operator's defaults.
 */

import type {
  Alarm,
  BackupStatus,
  ClusterStatus,
  NodeStatus,
  RoleInfo,
  ShardsResponse,
  UserInfo,
} from "@kvcluster/protocol";
import type { SavedStatus } from "./api/saved-status.ts";
import type { KVCluster, KVRestore, KVUser, RestoreStatus } from "./api/types.ts";
import type { Difference } from "./desired/difference.ts";
import type { Mutation } from "./desired/webhook-changes.ts";
import type { KubeObject } from "./kube-object.ts";
import type { Scheme } from "./names.ts";

/** The fields of the nodes' StatefulSet that the planner reads. */
export interface ObservedStatefulSet {
  readonly uid: string;
  /** The StatefulSet's `spec.replicas`. */
  readonly replicas: number;
  readonly generation: number;
  readonly observedGeneration: number;
  /** Revision that new pods get; null until the controller has seen the current generation. */
  readonly updateRevision: string | null;
  /** Image of the node container in the template. */
  readonly image: string;
  /** The storage request of the claim template, as a Kubernetes quantity. */
  readonly claimSize: string;
  /** The volume generation of the claim template. Default: 1. */
  readonly volumeGeneration?: number;
  /** The storage class that the claim template's annotation records as requested. */
  readonly requestedClass?: string;
  /** The pod template's `kubectl rollout restart` annotation. */
  readonly restartedAt?: string;
  readonly isDeleting: boolean;
}

/** The fields of a node's pod that the planner reads. */
export interface ObservedPod {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  /** The pod's `controller-revision-hash` label. */
  readonly revision: string;
  readonly ip: string | null;
  /** The Kubernetes node that the pod runs on. */
  readonly nodeName: string | null;
  /** That node's zone, if Kubernetes has labeled the pod with it. */
  readonly zone?: string;
  readonly phase: "Pending" | "Running" | "Succeeded" | "Failed" | "Unknown";
  /** Whether the pod's Ready condition is true. */
  readonly isReady: boolean;
  /** When the Ready condition last changed, or else when the pod was created, in epoch ms. */
  readonly readySince: number;
  /** When a terminating pod's grace period ends, in epoch ms. Null if it isn't being deleted. */
  readonly deletingUntil: number | null;
  /** The node container's startup probe has succeeded: the node has responded once. */
  readonly isStarted: boolean;
  /**
   * The kubelet has stopped reporting: Kubernetes marked the pod as not ready, although its
   * containers were last reported as ready.
   */
  readonly isKubeletSilent: boolean;
  /** Waiting reason (`CrashLoopBackOff`, `ImagePullBackOff`, …) or why it is not scheduled. */
  readonly problem: string | null;
  /** Whether the pod's problem is in a sidecar, while the node's container runs. */
  readonly isSidecarProblem?: boolean;
  readonly image: string;
  /** `https` if the pod's client port accepts only TLS. Default: `http`. */
  readonly scheme?: Scheme;
  /** The Secret with the certificate that the pod's node presents to clients, if any. */
  readonly certificateSecret?: string;
  /** The pod's `ACCESS_ANNOTATION`, which the operator changes to refresh the policies file. */
  readonly accessMark?: string;
  /** When the pod was created, in ms since the epoch. */
  readonly createdAt?: number;
}

/** An expansion of a volume that hasn't finished. */
export interface ObservedResize {
  /** What is being expanded. `infeasible`: Kubernetes has given up on this size. */
  readonly stage: "volume" | "fileSystem" | "infeasible";
  /** Why the latest attempt failed. */
  readonly error?: string;
}

/** A pod that can't be created, because a quota, pod security or a limit range rejects it. */
export interface RejectedPod {
  readonly name: string;
  /** The API server's reason for rejecting the pod, or null if no Event has it. */
  readonly why: string | null;
  /** Since when the pod has been rejected or missing, in ms since the epoch. */
  readonly since: number;
}

/** The pod that restores a backup. */
export interface ObservedRestorePod {
  readonly name: string;
  readonly uid: string;
  /** The hash of the desired state that the pod was created from. */
  readonly intent: string | null;
  /** Whether the pod is being deleted, or belongs to an earlier KVCluster of this name. */
  readonly isLeaving: boolean;
  /** When the pod's grace period ends, in ms since the epoch, if it's being deleted. */
  readonly deletingUntil?: number | null;
  /** Whether a standby's pod has caught up with the archive. */
  readonly isReady?: boolean;
  /** Whether a standby's pod has been given the restore plan for its promotion. */
  readonly hasPlan?: boolean;
  readonly outcome: RestoreOutcome;
}

/** The pod that plans a restore from an archive. */
export interface ObservedPlanPod extends Omit<ObservedRestorePod, "outcome"> {
  /** The hash of the restore settings for which the pod is making a restore plan. */
  readonly request: string | null;
  /** Whether the pod forces a promotion, so that it may fence the old primary at any moment. */
  readonly isForced?: boolean;
  readonly acceptsLoss?: boolean;
  readonly outcome: PlanOutcome;
}

export type PlanOutcome =
  | RestoreOutcome
  /** The pod has worked out what to restore. If the archive is empty, so is the result. */
  | { readonly type: "planned"; readonly result: Omit<RestoreStatus, "mode" | "request"> };

export type RestoreOutcome =
  /** The pod hasn't finished. `problem` is the reason if it can't start. */
  | { readonly type: "running"; readonly problem: string | null }
  /** The restore succeeded. `keys` (a count) and `revision` are null if it was already done. */
  | {
      readonly type: "restored";
      readonly clusterId: string;
      readonly keys: number | null;
      readonly revision: number | null;
      /** `TERM/INDEX` of the last log entry on the volume that a recovery has read, if reported. */
      readonly lastEntry?: string;
      /** Whether the recovery used a member's data or the archive. Absent if the tool reran. */
      readonly newest?: { readonly source: "Member" | "Archive" | "None"; readonly reason: string };
    }
  | { readonly type: "failed"; readonly why: string }
  /** The restore tool has failed, and the kubelet is restarting it. */
  | { readonly type: "retrying"; readonly why: string }
  /** The pod was evicted, or lost with its Kubernetes node. */
  | { readonly type: "disrupted" };

/** What `backup-tool salvage --dry-run` found on a volume. */
export type VolumeContents =
  | { readonly state: "blank" }
  | { readonly state: "damaged"; readonly reason: string }
  | {
      readonly state: "member";
      readonly clusterId: string;
      readonly lastTerm: number;
      readonly lastIndex: number;
    };

export type RecoveryOutcome =
  | RestoreOutcome
  | { readonly type: "inspected"; readonly contents: VolumeContents };

/** A pod that inspects or salvages a member's volume. */
export interface ObservedRecoveryPod extends Omit<ObservedRestorePod, "outcome"> {
  /** The pod's annotation that says which recovery request and which data it works on. */
  readonly subject: string;
  /** When the pod's grace period ends, in ms since the epoch. Null unless it's being deleted. */
  readonly deletingUntil: number | null;
  readonly outcome: RecoveryOutcome;
}

/** The cluster IDs before and after a recovery. */
export interface RecoveredIds {
  readonly from: string;
  readonly to: string;
}

/** The fields of a node's PersistentVolumeClaim that the planner reads. */
export interface ObservedClaim {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  readonly phase: "Pending" | "Bound" | "Lost";
  /** The claim's requested size and its actual capacity, as Kubernetes quantities. */
  readonly requested: string;
  readonly capacity: string | null;
  /** The claim's storage class. Omitted or empty if it has none. */
  readonly storageClassName?: string;
  /** The storage class that the spec named when the StatefulSet created this claim, if it did. */
  readonly requestedClass?: string;
  readonly isDeleting: boolean;
  /** Whether the KVCluster owns the claim, so that both are deleted together. */
  readonly isOwned: boolean;
  /** Whether a deleted KVCluster of this name owns the claim, which is then about to be deleted. */
  readonly hasDeletedOwner?: boolean;
  /** Whether the claim was created to restore this KVCluster's initial backup. */
  readonly isForRestore?: boolean;
  /** Identifies the backup that the claim was created for (`restoreSourceOf`). */
  readonly restoreSource?: string;
  /** The volume generation, parsed from the claim's name. Default: 1. */
  readonly generation?: number;
  /** Whether a recovery has replaced the claim. */
  readonly isSuperseded?: boolean;
  /** Set if a recovery created the volume claim. `recovered` is null until it has succeeded. */
  readonly salvage?: { readonly subject: string; readonly recovered: RecoveredIds | null };
  /** Whether an administrator has declared the claim's volume empty. */
  readonly isEmpty?: boolean;
  /** Whether the claim is unbound and names no volume or data source, so it never held data. */
  readonly isUnprovisioned?: boolean;
  /** Whether its volume was provisioned for this very claim, and not from a snapshot or backup. */
  readonly wasCreatedBlank?: boolean;
  /** What Kubernetes reports about an unfinished expansion. Omitted if it reports nothing. */
  readonly resize?: ObservedResize;
  /** The desired labels and annotations that the claim lacks. */
  readonly lacks?: readonly Difference[];
  /** The copy of the KVCluster's status in the claim's annotation. */
  readonly savedStatus?: SavedStatus;
  /** How the status saved on the claim differs from the current status. */
  readonly unsaved?: readonly Difference[];
  /** When the claim was created, in ms since the epoch. */
  readonly createdAt: number;
}

export type NodePhase =
  | "starting"
  | "blank"
  | "serving"
  | "draining"
  | "corrupt"
  | "removed"
  /** The node's version is too old for its data, which is intact. */
  | "incompatible"
  | "rolledBack";

/** A node's response to the operator's query, or `unreachable` if none came in time. */
export type NodeView =
  | { readonly pod: string; readonly type: "unreachable"; readonly why: string }
  | {
      readonly pod: string;
      readonly type: "responded";
      readonly phase: NodePhase;
      readonly isReady: boolean;
      /** Whether the node is unready only because its shard isn't part of the sharded store. */
      readonly isDetached?: boolean;
      /** Whether another member reaches more shards. As the leader, the node would hand over. */
      readonly missesShards?: boolean;
      /** The response to `GET /v1/shards`. Only the nodes of shard 0 are queried. */
      readonly shards?: ShardsResponse;
      /** The response to `GET /v1/backup`. Only the leader of shard 0 is queried for it. */
      readonly backup?: BackupStatus;
      /** The response to `GET /v1/users`. Only the leader of shard 0 is queried for it. */
      readonly users?: readonly UserInfo[];
      readonly roles?: readonly RoleInfo[];
      /** Why the node isn't ready, from `/readyz`. */
      readonly reasons: readonly string[];
      /** The response to `GET /v1/cluster`. Null if the node is blank or the request failed. */
      readonly status: ClusterStatus | null;
      readonly version: string | null;
      /** What the node itself stores, from `GET /v1/status`. A removed node reports it, too. */
      readonly stored?: Pick<NodeStatus, "clusterId" | "keys" | "revision">;
      /** The state of the encryption keys, which only the leader reports. */
      readonly keys?: ReportedKeys;
      /** The node's alarms, such as a full disk, which make writes fail. Omitted if none. */
      readonly alarms?: readonly Alarm[];
    };

/** Encryption keys, as the leader knows them. */
export interface ReportedKeys {
  /** ID of the key that encrypts new values. */
  readonly sealingKey: string | null;
  /** For each encryption key, the names of the members whose stored values may need it. */
  readonly needs: readonly { readonly id: string; readonly neededBy: readonly string[] }[];
}

/** The API server's token issuers and keys, or why they are unknown. */
export type IssuerView =
  | {
      readonly type: "known";
      /** The issuers, sorted. There are several if API servers differ, as in a migration. */
      readonly issuers: readonly string[];
      readonly jwks: string;
      /** Whether the operator started too recently to be sure it has seen every token issuer. */
      readonly isPartial?: boolean;
    }
  | { readonly type: "unknown"; readonly why: string };

/** Which optional APIs the API server serves now. */
export interface Capabilities {
  readonly serviceMonitor: boolean;
  readonly prometheusRule: boolean;
  /** Whether cert-manager's Certificate kind exists. Checked only if the cluster uses it. */
  readonly certificate?: boolean;
}

/** The non-secret metadata of a key ring. */
export interface ObservedKeyRing {
  /** ID of the key that new values are to be encrypted with. */
  readonly active: string;
  /** The IDs of all encryption keys in the key ring, sorted. */
  readonly keys: readonly string[];
  /** Whether any key in the ring is encrypted by a key service. */
  readonly isWrapped: boolean;
  /** Another controller that manages the key ring's Secret and would undo changes, if any. */
  readonly controller?: string;
  /** When the key ring's Secret was created, in ms since the epoch. */
  readonly createdAt: number;
}

/** The metadata of a generated or user-provided Secret. It never includes the contents. */
export interface ObservedSecret {
  readonly name: string;
  readonly uid: string;
  readonly keys: readonly string[];
  readonly isOwned: boolean;
  /** Whether the Secret's owner is a deleted KVCluster, so it will be garbage-collected. */
  readonly hasDeletedOwner?: boolean;
  /** The desired annotations that the Secret lacks. */
  readonly lacks?: readonly Difference[];
  /** Whether the operator generated the Secret in this namespace, so that it isn't a copy. */
  readonly isGeneratedHere?: boolean;
  /** The key ring's metadata, if the Secret holds a valid key ring. */
  readonly keyRing?: ObservedKeyRing;
  /** Why the Secret's contents are unusable, such as a key ring without an active key. */
  readonly error: string | null;
}

/** The ownership fields of a Secret, which decide whether it's deleted with its KVCluster. */
export type ObservedOwnership = Pick<
  ObservedSecret,
  "name" | "isOwned" | "hasDeletedOwner" | "lacks"
>;

/** The hash of a password, and the ID by which the store reports it. */
export interface PasswordHash {
  readonly hash: string;
  readonly id: string;
}

/** A user's Secret, without the password. */
export interface ObservedPassword {
  /** The `passwordGeneration` that the user's password was made for; 0 if it has no usable one. */
  readonly generation: number;
  /** The hash of the current password, and that of the previous one if it's kept. */
  readonly hashes: readonly PasswordHash[];
  /** Whether the Secret still shows the previous password, until the store accepts the new one. */
  readonly isStaged?: boolean;
}

/** The entries of a KVUser's Secret that lead to the store. Null is an absent entry. */
export type ConnectionData = Readonly<Record<string, string | null>>;

/** A KVUser's Secret: undefined if there is none, and "unknown" if it couldn't be read. */
export type ObservedUserSecret =
  | (ObservedPassword & { readonly connection: ConnectionData })
  | "unmanaged"
  | "unknown"
  | undefined;

/** The KVUsers that name one KVCluster, except those that are being deleted. */
export interface ObservedKVUsers {
  /** Oldest first. */
  readonly valid: readonly KVUser[];
  /** Those that are oversized, or need a newer operator. */
  readonly unreadable: readonly { readonly namespace: string; readonly name: string }[];
  /** The namespaces whose KVUsers the operator sees. Empty means all. */
  readonly watched: readonly string[];
}

/** A CA that clients of a cluster trust. */
export interface ObservedCa {
  /** The fingerprint of the CA's certificate. */
  readonly id: string;
  /** When the CA becomes valid, in ms since the epoch like `notAfter`. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Whether the operator has the CA's private key and can sign with it. */
  readonly hasKey: boolean;
}

/** A certificate of the nodes, without its key. */
export interface ObservedCertificate {
  /**
   * `clients` for the operator's client-facing certificate, `foreign` for one that someone else
   * issues, and otherwise the name of the member that the certificate is for.
   */
  readonly name: string;
  /** When the certificate becomes valid, in ms since the epoch like `notAfter`. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** The `id` of the CA that signed the certificate, or null if no known CA did. */
  readonly issuer: string | null;
  /** The host or member names that the certificate should cover but doesn't. */
  readonly lacks: readonly string[];
}

export interface ObservedCertificates {
  /** The operator's own CAs, including those whose private key is lost. */
  readonly caCerts: readonly ObservedCa[];
  /** The CAs that clients should trust, as PEM. Empty if unknown. */
  readonly caCertsText: string;
  readonly certificates: readonly ObservedCertificate[];
  /** The Secrets in which the operator stores the CAs and the certificates. */
  readonly secrets?: readonly ObservedOwnership[];
  /**
   * Pods created in this period (epoch ms) got their private keys from a Secret that has since been
   * deleted. They must restart to use the reissued certificates.
   */
  readonly formerKeys?: { readonly from: number; readonly until: number };
}

/** The Kubernetes objects named like one shard (other than 0). They may not be ours. */
export interface ObservedShard {
  readonly number: number;
  readonly cluster: KVCluster | null;
  readonly children: readonly KubeObject[];
  readonly pods: readonly ObservedPod[];
  /** The shard's volume claims, of all volume generations. */
  readonly claims: readonly ObservedClaim[];
}

/** The Kubernetes objects and the node responses of one KVCluster. */
export interface Observed {
  readonly cluster: KVCluster;
  /** The time of the observation, in ms since the epoch. */
  readonly now: number;
  /** The live objects with our label by `KIND/NAME`, except Secrets, pods and claims. */
  readonly children: ReadonlyMap<string, KubeObject>;
  /** How webhooks changed the children that this process applied, by `KIND/NAME`. */
  readonly mutations: ReadonlyMap<string, Mutation>;
  readonly secrets: ReadonlyMap<string, ObservedSecret>;
  /** The existing password Secrets, by user. "unmanaged" if the operator doesn't own one. */
  readonly passwords?: ReadonlyMap<string, (ObservedPassword & ObservedOwnership) | "unmanaged">;
  /** The KVUsers, always from the cache. */
  readonly kvUsers?: ObservedKVUsers;
  /**
   * Secrets and volume claims that have one of our names but not our label, as `KIND/NAME`. They're
   * in no other list. Claims are checked only on a fresh read.
   */
  readonly unmanaged: ReadonlySet<string>;
  /** The keys of each ConfigMap that the spec names. A missing ConfigMap has no entry. */
  readonly configMaps: ReadonlyMap<string, readonly string[]>;
  readonly statefulSet: ObservedStatefulSet | null;
  /** The nodes' pods, by ascending ordinal. */
  readonly pods: readonly ObservedPod[];
  /** The pods that the StatefulSet can't create, by ascending ordinal. */
  readonly rejectedPods: readonly RejectedPod[];
  /** Why the API server would reject the replacement of a pod. Only a fresh read finds that out. */
  readonly replacementError?: string;
  /** All volume claims. The planner moves those that nodes don't mount to `inactiveClaims`. */
  readonly claims: readonly ObservedClaim[];
  readonly inactiveClaims?: readonly ObservedClaim[];
  readonly restorePod: ObservedRestorePod | null;
  readonly planPod?: ObservedPlanPod | null;
  /** The claim that `spec.backup` names, unless it is missing or being deleted. */
  readonly archiveClaim?: { readonly accessModes: readonly unknown[] };
  /** The KVRestores that name this cluster, oldest first. */
  readonly restores: readonly KVRestore[];
  readonly recoveryPods: readonly ObservedRecoveryPod[];
  /** The response of each pod that has an address. Empty until the nodes are queried. */
  readonly nodes: readonly NodeView[];
  readonly issuer: IssuerView;
  readonly capabilities: Capabilities;
  /** The other shards' objects. Set only for the parent of a sharded store. */
  readonly shards?: readonly ObservedShard[];
  /** The parent KVCluster, if this cluster is a shard and its parent exists. */
  readonly parent?: KVCluster;
  /** The cluster's CAs and certificates. Omitted by simulations that have none. */
  readonly certificates?: ObservedCertificates;
}

/** The operator's settings that affect the objects that it creates. */
export interface OperatorDefaults {
  /** The image for new clusters whose spec doesn't name one. */
  readonly image: string;
  /** The operator's namespace and pod labels, which the NetworkPolicy admits as a source. */
  readonly operatorNamespace: string;
  readonly operatorLabels: Readonly<Record<string, string>>;
  /** The URL at which `docs/operations/runbooks` is published, if any. */
  readonly runbookBaseUrl?: string;
}

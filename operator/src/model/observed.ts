/**
 * What one reconcile pass observed: the Kubernetes objects, and each node's report about itself. It
 * is one immutable value, and the only input of `plan` besides the operator's defaults.
 */

import type { Alarm, BackupStatus, ClusterStatus, ShardsResponse } from "@kvcluster/protocol";
import type { SavedStatus } from "./api/saved-status.ts";
import type { KVCluster, KVRestore, RestoreStatus } from "./api/types.ts";
import type { Difference } from "./desired/difference.ts";
import type { Mutation } from "./desired/webhook-changes.ts";
import type { KubeObject } from "./kube-object.ts";
import type { Scheme } from "./names.ts";

/** The fields of the nodes' StatefulSet that the planner reads. */
export interface ObservedStatefulSet {
  readonly uid: string;
  /** `spec.replicas` */
  readonly replicas: number;
  readonly generation: number;
  readonly observedGeneration: number;
  /** Revision that new pods get; null until the controller has seen the current generation. */
  readonly updateRevision: string | null;
  /** Image of the node container in the template. */
  readonly image: string;
  /** Storage request in its claim template, a quantity. */
  readonly claimSize: string;
  /** Of its claim template. Default: 1. */
  readonly volumeGeneration?: number;
  /** `classAnnotation` of its claim template. */
  readonly requestedClass?: string;
  /** The annotation of `kubectl rollout restart` in its pod template. */
  readonly restartedAt?: string;
  readonly isDeleting: boolean;
}

/** The fields of a node's pod that the planner reads. */
export interface ObservedPod {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  /** Label `controller-revision-hash`. */
  readonly revision: string;
  readonly ip: string | null;
  /** Kubernetes node it runs on. */
  readonly nodeName: string | null;
  readonly phase: "Pending" | "Running" | "Succeeded" | "Failed" | "Unknown";
  /** Condition Ready. */
  readonly isReady: boolean;
  /** ms since the epoch at which Ready last changed; creation when it has no such condition. */
  readonly readySince: number;
  /** Set while it is being deleted: ms since the epoch at which its grace has run out. */
  readonly deletingUntil: number | null;
  /** The node container was started this often. */
  readonly restarts: number;
  /** The node container's startup probe has succeeded: the node has responded once. */
  readonly isStarted: boolean;
  /**
   * The kubelet has stopped reporting: Kubernetes marked the pod as not ready, although its
   * containers were last reported as ready.
   */
  readonly isKubeletSilent: boolean;
  /** Waiting reason (`CrashLoopBackOff`, `ImagePullBackOff`, …) or why it is not scheduled. */
  readonly problem: string | null;
  /** The problem is another container's, and the node's container runs. */
  readonly isSidecarProblem?: boolean;
  readonly image: string;
  /** `https`: its client port takes nothing but TLS. Left out: `http`. */
  readonly scheme?: Scheme;
  /** Secret with the certificate that its node shows to clients. Left out: none. */
  readonly certificateSecret?: string;
  /** Its `ACCESS_ANNOTATION`. */
  readonly accessMark?: string;
  /** ms since the epoch. */
  readonly createdAt?: number;
}

/** A pod that can't be created, because a quota, pod security or a limit range rejects it. */
export interface RejectedPod {
  readonly name: string;
  /** The API server's response; null if no Event has it. */
  readonly why: string | null;
  /** ms since the epoch. */
  readonly since: number;
}

/** The pod that restores a backup. */
export interface ObservedRestorePod {
  readonly name: string;
  readonly uid: string;
  /** Hash of the intent that it was made from. */
  readonly intent: string | null;
  /** It is being deleted, or belongs to an earlier KVCluster of this name. */
  readonly isLeaving: boolean;
  /** The end of its grace period, in ms since the epoch, while it is being deleted. */
  readonly deletingUntil?: number | null;
  /** A standby's pod has caught up. */
  readonly isReady?: boolean;
  /** A standby's pod has the plan of its promotion. */
  readonly hasPlan?: boolean;
  readonly outcome: RestoreOutcome;
}

/** The pod that plans a restore from an archive. */
export interface ObservedPlanPod extends Omit<ObservedRestorePod, "outcome"> {
  /** Its `REQUEST_ANNOTATION`. */
  readonly request: string | null;
  readonly outcome: PlanOutcome;
}

export type PlanOutcome =
  | RestoreOutcome
  /** The result is empty if the archive is. */
  | { readonly type: "planned"; readonly result: Omit<RestoreStatus, "mode" | "request"> };

export type RestoreOutcome =
  /** `problem`: why it doesn't start. */
  | { readonly type: "running"; readonly problem: string | null }
  /** `keys` and `revision` are missing if an interrupted restore had been complete. */
  | {
      readonly type: "restored";
      readonly clusterId: string;
      readonly keys: number | null;
      readonly revision: number | null;
      /** Only after a salvage, and missing in the same case. */
      readonly newest?: { readonly source: "Member" | "Archive"; readonly reason: string };
    }
  | { readonly type: "failed"; readonly why: string }
  /** It has failed, and the kubelet restarts it. */
  | { readonly type: "retrying"; readonly why: string }
  /** Evicted, or lost with its Kubernetes node. */
  | { readonly type: "disrupted" };

/** What `snapshot-tool salvage --dry-run` found on a volume. */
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
  /** See `subjectAnnotation`. */
  readonly subject: string;
  /** The end of its grace period, in ms since the epoch. Null unless it is being deleted. */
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
  /** Requested and present size, quantities. */
  readonly requested: string;
  readonly capacity: string | null;
  /** Its storage class. Left out or empty: none. */
  readonly storageClassName?: string;
  /** Its `classAnnotation`. Left out: the StatefulSet didn't create it. */
  readonly requestedClass?: string;
  readonly isDeleting: boolean;
  /** It is owned by the KVCluster, so that it goes with it. */
  readonly isOwned: boolean;
  /** A KVCluster of this name that was deleted owns it: it is about to be deleted, too. */
  readonly hasDeletedOwner?: boolean;
  /** It was made for the backup that this KVCluster begins with. */
  readonly isForRestore?: boolean;
  /** Volume generation, from its name. Default: 1. */
  readonly generation?: number;
  /** A recovery has replaced it. */
  readonly isSuperseded?: boolean;
  /** Set if a recovery created it. `recovered` is null until the recovery is committed. */
  readonly salvage?: { readonly subject: string; readonly recovered: RecoveredIds | null };
  /** An administrator says that its volume is empty. */
  readonly isEmpty?: boolean;
  /** It is unbound and names no volume or data source, so it has never held data. */
  readonly isUnprovisioned?: boolean;
  /** Why its volume doesn't grow, as Kubernetes reports it. */
  readonly resizeError?: string;
  /** Labels and annotations that it should have and doesn't. */
  readonly lacks?: readonly Difference[];
  /** The copy of the status in its annotation. */
  readonly savedStatus?: SavedStatus;
  /** How that annotation differs from the current status. */
  readonly unsaved?: readonly Difference[];
  /** ms since the epoch. */
  readonly createdAt: number;
}

export type NodePhase =
  | "starting"
  | "blank"
  | "serving"
  | "draining"
  | "corrupt"
  | "removed"
  /** Its version is older than its data, which is intact. */
  | "incompatible";

/** What the node in a pod responded; `unreachable` when it did not within the time limit. */
export type NodeView =
  | { readonly pod: string; readonly type: "unreachable"; readonly why: string }
  | {
      readonly pod: string;
      readonly type: "responded";
      readonly phase: NodePhase;
      readonly isReady: boolean;
      /** It works, but its pod isn't ready because its shard isn't part of the store. */
      readonly isDetached?: boolean;
      /** `GET /v1/shards`. Only from the nodes of a parent. */
      readonly shards?: ShardsResponse;
      /** `GET /v1/backup`. Only from the leader of shard 0, and only if the spec needs it. */
      readonly backup?: BackupStatus;
      /** Why it is not ready, from `/readyz`. */
      readonly reasons: readonly string[];
      /** `GET /v1/cluster`; null when the node has no identity or the request failed. */
      readonly status: ClusterStatus | null;
      readonly version: string | null;
      /** From the leader only. */
      readonly keys?: ReportedKeys;
      /** Why writes fail on this node. Omitted: there are none. */
      readonly alarms?: readonly Alarm[];
    };

/** Encryption keys, as the leader knows them. */
export interface ReportedKeys {
  /** ID of the key that encrypts new values. */
  readonly sealingKey: string | null;
  /** Names of the members that may need each key. */
  readonly needs: readonly { readonly id: string; readonly neededBy: readonly string[] }[];
}

/** The API server's token issuers and keys, or why they are unknown. */
export type IssuerView =
  | {
      readonly type: "known";
      /** Sorted. Several while API servers differ, as when the control plane migrates. */
      readonly issuers: readonly string[];
      readonly jwks: string;
      /** The process hasn't watched for long enough: there may be issuers that it didn't see. */
      readonly isPartial?: boolean;
    }
  | { readonly type: "unknown"; readonly why: string };

/** Which optional APIs the API server serves now. */
export interface Capabilities {
  readonly serviceMonitor: boolean;
  readonly prometheusRule: boolean;
  /** cert-manager's. Checked only if the cluster uses it. */
  readonly certificate?: boolean;
}

/** What isn't secret about a key ring. */
export interface ObservedKeyRing {
  /** ID of the key that new values are to be encrypted with. */
  readonly active: string;
  /** IDs of all keys, sorted. */
  readonly keys: readonly string[];
  /** A key service has encrypted a key. */
  readonly isWrapped: boolean;
  /** The controller that manages its Secret and would undo a change. Omitted: there is none. */
  readonly controller?: string;
  /** Of its Secret, ms since the epoch. */
  readonly createdAt: number;
}

/** A Secret that the operator made or the spec names: whether it is there, never what is in it. */
export interface ObservedSecret {
  readonly name: string;
  readonly uid: string;
  readonly keys: readonly string[];
  readonly isOwned: boolean;
  /**
   * A deleted KVCluster of this name owns it, so it is deleted unless that reference is removed.
   */
  readonly hasDeletedOwner?: boolean;
  /** Annotations that it should have and doesn't. */
  readonly lacks?: readonly Difference[];
  /** Of one that can be used. */
  readonly keyRing?: ObservedKeyRing;
  /** Why its contents cannot be used, found by observe (a key ring without active key, …). */
  readonly error: string | null;
}

/** What decides whether a Secret is deleted with its KVCluster. */
export type ObservedOwnership = Pick<
  ObservedSecret,
  "name" | "isOwned" | "hasDeletedOwner" | "lacks"
>;

/** A user's Secret, without the password. */
export interface ObservedPassword extends ObservedOwnership {
  /** The `passwordGeneration` that it was generated for; 0 if it has no usable password. */
  readonly generation: number;
  /** The hash of the current password, and that of the previous one if it's kept. */
  readonly hashes: readonly string[];
}

/** A CA that clients of a cluster trust. */
export interface ObservedCa {
  /** Fingerprint. */
  readonly id: string;
  /** ms since the epoch, as `notAfter`. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Whether the operator can sign with it. */
  readonly hasKey: boolean;
}

/** A certificate of the nodes, without its key. */
export interface ObservedCertificate {
  /**
   * `clients`: what all nodes show to clients. `foreign`: what they show instead if somebody else
   * issues it. Otherwise the name of the member that it is for.
   */
  readonly name: string;
  /** ms since the epoch, as `notAfter`. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** `id` of the CA that has signed it; null: none of those that are known. */
  readonly issuer: string | null;
  /** Hosts or the member that it should name and doesn't. */
  readonly lacks: readonly string[];
}

export interface ObservedCertificates {
  /** The operator's own, also those whose key is lost. */
  readonly caCerts: readonly ObservedCa[];
  /** What clients should trust, PEM. Empty: nothing is known. */
  readonly caCertsText: string;
  readonly certificates: readonly ObservedCertificate[];
  /** The Secrets in which the operator stores them. */
  readonly secrets?: readonly ObservedOwnership[];
  /**
   * Pods that were made in this time have keys of a Secret that was deleted since, so their members
   * get no other certificates. They trust the CA of the new ones. ms since the epoch.
   */
  readonly formerKeys?: { readonly from: number; readonly until: number };
}

/** The objects with the name of a further shard. They may belong to somebody else. */
export interface ObservedShard {
  readonly number: number;
  readonly cluster: KVCluster | null;
  readonly children: readonly KubeObject[];
  readonly pods: readonly ObservedPod[];
  /** Of all volume generations. */
  readonly claims: readonly ObservedClaim[];
}

/** The Kubernetes objects and the node responses of one KVCluster. */
export interface Observed {
  readonly cluster: KVCluster;
  /** ms since the epoch. */
  readonly now: number;
  /** Everything but Secrets, pods and claims that carries our label: `KIND/NAME` → live object. */
  readonly children: ReadonlyMap<string, KubeObject>;
  /** What the API server made of children when this process applied them, by the same key. */
  readonly mutations: ReadonlyMap<string, Mutation>;
  readonly secrets: ReadonlyMap<string, ObservedSecret>;
  /** The Secrets of `spec.auth.users` that exist, by user. `unmanaged`: it isn't ours. */
  readonly passwords?: ReadonlyMap<string, ObservedPassword | "unmanaged">;
  /**
   * Secrets and volume claims that have the name of one of ours and not our label: `KIND/NAME`.
   * They are in no other list. Claims are checked only on a fresh read.
   */
  readonly unmanaged: ReadonlySet<string>;
  /** Keys of the ConfigMaps that the spec names, by ConfigMap; absent: it does not exist. */
  readonly configMaps: ReadonlyMap<string, readonly string[]>;
  readonly statefulSet: ObservedStatefulSet | null;
  /** By ordinal, ascending. */
  readonly pods: readonly ObservedPod[];
  /** Of the StatefulSet, by ordinal, ascending. */
  readonly rejectedPods: readonly RejectedPod[];
  /** Of all volume generations. `plan` moves all but the current one to `inactiveClaims`. */
  readonly claims: readonly ObservedClaim[];
  readonly inactiveClaims?: readonly ObservedClaim[];
  readonly restorePod: ObservedRestorePod | null;
  readonly planPod?: ObservedPlanPod | null;
  /** The claim that `spec.backup` names, unless it is missing or being deleted. */
  readonly archiveClaim?: { readonly accessModes: readonly unknown[] };
  /** The KVRestores that name this cluster, oldest first. */
  readonly restores: readonly KVRestore[];
  readonly recoveryPods: readonly ObservedRecoveryPod[];
  /** One for each pod with an address; empty while the store was not asked. */
  readonly nodes: readonly NodeView[];
  readonly issuer: IssuerView;
  readonly capabilities: Capabilities;
  /** Only for the parent of a sharded store. */
  readonly shards?: readonly ObservedShard[];
  /** Only for a further shard, and if it exists. */
  readonly parent?: KVCluster;
  /** Left out by simulations that have no certificates. */
  readonly certificates?: ObservedCertificates;
}

/** The operator's own settings that decide what is made. */
export interface OperatorDefaults {
  /** Image for clusters that name none when they are made. */
  readonly image: string;
  /** Labels of the operator's pods, for the NetworkPolicy's `from`; namespace by its name label. */
  readonly operatorNamespace: string;
  readonly operatorLabels: Readonly<Record<string, string>>;
  /** Where `docs/operations/runbooks` is published. Empty or left out: nowhere. */
  readonly runbookBaseUrl?: string;
}

/**
 * Facts derived once from an observation: the leader, the members and their health, and the pod,
 * claim and node of each ordinal. Steps and conditions read these instead of `Observed`.
 */

import {
  type BackupStatus,
  type ClusterStatus,
  findHistories,
  type Histories,
} from "@kvcluster/protocol";
import type {
  EncryptionStatus,
  KVCluster,
  KVClusterSpec,
  RestoreStatus,
  Retention,
  StorageMoveStatus,
  TlsStatus,
} from "../../api/types.ts";
import type {
  Observed,
  ObservedCertificates,
  ObservedPod,
  ObservedRestorePod,
  ObservedStatefulSet,
  RejectedPod,
} from "../../observed.ts";
import { backupReportOf, whyBackupIsUnusable } from "../archive/report.ts";
import { restoreStatusOf } from "../archive/restore.ts";
import { appliedRetention } from "../children/ownership.ts";
import { replicasOf, wantedReplicas } from "../children/replicas.ts";
import { restoreStateOf } from "../recovery/restore-backup.ts";
import type { RestoreState } from "../recovery/restore-state.ts";
import { type Recovery, recoveryOf } from "../recovery/state.ts";
import { tlsStatusOf } from "../secrets/certificates.ts";
import { encryptionStatusOf } from "../secrets/key-rotation.ts";
import { startErrors } from "../secrets/secrets.ts";
import { type ShardingFacts, shardingOf } from "../sharding/facts.ts";
import { whyCopyIsAttached } from "./copy.ts";
import { type Instance, instancesOf } from "./instances.ts";
import type { Leadership } from "./leader.ts";
import { type MemberFact, membersOf } from "./members.ts";
import { whyPaused } from "./paused.ts";
import { inheritedStatus } from "./recreation.ts";
import { extraMembers, storageMoveOf } from "./storage-move.ts";
import { hasForgottenStore, reportsRollback, storeViewsOf } from "./store-views.ts";
import { type Volumes, volumesOf } from "./volumes.ts";

export interface Quorum {
  readonly voters: number;
  readonly healthy: number;
  /** The number of voters that make a majority. */
  readonly needed: number;
}

export interface Facts {
  readonly cluster: KVCluster;
  /**
   * The effective spec. `replicas` stays above 0 while stopping the nodes would lose data, and
   * includes the extra member of a move to another storage class.
   */
  readonly spec: KVClusterSpec;
  /** The current time, in ms since the epoch. */
  readonly now: number;
  /** False if the plan is made before the nodes are queried. */
  readonly hasQueriedNodes: boolean;
  /** The cluster ID from the status or from the nodes. Null if there is no store yet. */
  readonly clusterId: string | null;
  /** The cluster ID saved on a deleted KVCluster's volume claims, until the status records one. */
  readonly inheritedId: string | null;
  /** The conflicting cluster IDs that nodes report while the status records no cluster ID. */
  readonly conflictingIds: readonly string[];
  /** The cluster status that the leader reported. Null if no leader is known for sure. */
  readonly leaderView: ClusterStatus | null;
  /** Whether a quorum counts for nothing, because its history may lack committed writes. */
  readonly isRolledBack: boolean;
  readonly contradictedBy: Leadership["contradictedBy"];
  /** The two sides, if the nodes that respond have different histories. */
  readonly histories: Histories | null;
  readonly volumes: Volumes;
  /** What a copy still shares with its original, so that it can't be recovered yet. */
  readonly copyErrors: readonly string[];
  /** Whether this shard was rolled back to before it joined, so that it has nothing to recover. */
  readonly hasForgottenStore: boolean;
  /** The members by ordinal, as the leader reports them or else as the status records them. */
  readonly members: readonly MemberFact[];
  readonly quorum: Quorum;
  /** The pod, claim and node state of each ordinal that has a pod or a claim, in order. */
  readonly instances: readonly Instance[];
  readonly statefulSet: ObservedStatefulSet | null;
  readonly rejectedPods: readonly RejectedPod[];
  /** The revision that every pod should have. Null until the controller has reported it. */
  readonly updateRevision: string | null;
  /** When pods were getting private keys from a Secret that has since been deleted, or null. */
  readonly formerKeys: ObservedCertificates["formerKeys"] | null;
  /** Why a pod that starts now would be rejected, hang or fail. No serving pod is stopped then. */
  readonly startErrors: readonly string[];
  /** Whether the API server would reject a new pod. Even a stuck pod is better than none. */
  readonly isReplacementRejected: boolean;
  /** Desired replicas of the StatefulSet. */
  readonly replicas: number;
  readonly whenDeleted: Retention;
  readonly storageMove: StorageMoveStatus | null;
  readonly tls: TlsStatus;
  /** The state of encryption key rotation. Undefined if keys aren't rotated. */
  readonly encryption: EncryptionStatus | undefined;
  readonly restore: RestoreState | null;
  readonly restorePod: ObservedRestorePod | null;
  readonly restoreStatus: RestoreStatus | undefined;
  /** The continuous backup status that the store reports. Null if it's unknown. */
  readonly backup: BackupStatus | null;
  /** Why the backup settings in `spec.backup` aren't applied to the nodes, or null. */
  readonly backupError: string | null;
  readonly recovery: Recovery | null;
  /** Why the operator has paused all changes to this KVCluster. Null if it hasn't. */
  readonly whyPaused: string | null;
  /** Whether the disruption budget must be lowered before a member is added. */
  readonly isBudgetTooHigh?: boolean;
  /** The facts about the shards. Null unless the cluster is the parent of a sharded store. */
  readonly sharding: ShardingFacts | null;
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export function factsOf(observed: Observed): Facts {
  const { cluster, statefulSet } = observed;
  const store = storeViewsOf(observed);
  const instances = instancesOf(observed, store);
  const members = membersOf(cluster, store, instances);
  // Don't run an accepted KVRestore while the store has a quorum again, which can happen by itself.
  const isRolledBack = store.contradictedBy !== null || reportsRollback(observed, store);
  const isDisputed = isRolledBack || instances.some(({ state }) => state === "rolledBack");
  const isServing = (statefulSet?.replicas ?? 0) > 0 && hasRespondingQuorum(members) && !isDisputed;
  const recovery = isServing ? null : recoveryOf(observed);
  const storageMove = storageMoveOf(observed, members);
  const wanted = wantedReplicas(observed, store) + extraMembers(cluster, storageMove);
  const restore = restoreStateOf(observed, store.clusterId);
  const pause = whyPaused(observed);
  return {
    cluster,
    spec: { ...cluster.spec, replicas: wanted, paused: pause !== null },
    whyPaused: pause,
    sharding: shardingOf(observed, store),
    now: observed.now,
    hasQueriedNodes: observed.nodes.length > 0 || observed.pods.every(({ ip }) => ip === null),
    clusterId: store.clusterId,
    inheritedId: inheritedStatus(observed)?.clusterId ?? null,
    conflictingIds: store.conflict,
    leaderView: store.leaderView,
    isRolledBack,
    contradictedBy: store.contradictedBy,
    histories: findHistories(store.views),
    volumes: volumesOf(observed, store, instances),
    copyErrors: whyCopyIsAttached(observed),
    hasForgottenStore: hasForgottenStore(observed, store),
    members,
    quorum: countQuorum(members),
    instances,
    statefulSet,
    rejectedPods: observed.rejectedPods,
    updateRevision: revisionOf(statefulSet),
    formerKeys: observed.certificates?.formerKeys ?? null,
    startErrors: startErrors(observed).concat(observed.replacementError ?? []),
    isReplacementRejected: observed.replacementError !== undefined,
    replicas:
      recovery === null && cluster.status?.copyOf === undefined
        ? replicasOf(observed, store, wanted)
        : 0,
    whenDeleted: appliedRetention(observed),
    storageMove,
    tls: tlsStatusOf(observed),
    encryption: encryptionStatusOf(observed),
    restore,
    restoreStatus: restoreStatusOf(observed, restore),
    backup: backupReportOf(observed),
    backupError: whyBackupIsUnusable(observed),
    restorePod: observed.restorePod,
    recovery,
  };
}

/** Counts the voters among `members`, and how many are healthy. */
export function countQuorum(members: readonly MemberFact[]): Quorum {
  const voters = members.filter(({ isVoter }) => isVoter);
  const healthy = voters.filter(({ isHealthy }) => isHealthy).length;
  return { voters: voters.length, healthy, needed: quorumOf(voters.length) };
}

function hasRespondingQuorum(members: readonly MemberFact[]): boolean {
  const voters = members.filter(({ isVoter }) => isVoter);
  return voters.filter(({ takesPart }) => takesPart).length >= quorumOf(voters.length);
}

/** Reports whether the remaining voters would have a healthy majority without this member. */
export function isSafeWithout({ members }: Facts, removed: MemberFact): boolean {
  const rest = countQuorum(members.filter(({ nodeId }) => nodeId !== removed.nodeId));
  return rest.voters > 0 && rest.healthy >= rest.needed;
}

function revisionOf(statefulSet: ObservedStatefulSet | null): string | null {
  if (statefulSet === null || statefulSet.isDeleting) return null;
  const isSeen = statefulSet.observedGeneration >= statefulSet.generation;
  return isSeen ? statefulSet.updateRevision : null;
}

/** Whether the spec asks for a pod with this ordinal. */
export function isWanted({ spec }: Facts, ordinal: number): boolean {
  return ordinal < spec.replicas;
}

export function memberAt({ members }: Facts, instance: Instance): MemberFact | null {
  return members.find(({ name }) => name === instance.name) ?? null;
}

/** Whether the pod must restart to get the current pod template or TLS private key. */
export function isOutdated(facts: Facts, { pod }: Instance): boolean {
  return (
    facts.updateRevision !== null &&
    pod !== null &&
    (pod.revision !== facts.updateRevision || hasFormerKey(facts, pod))
  );
}

function hasFormerKey({ formerKeys }: Facts, { createdAt = 0 }: ObservedPod): boolean {
  if (formerKeys == null) return false;
  return formerKeys.from <= createdAt && createdAt < formerKeys.until;
}

export function leaderOf({ members }: Facts): MemberFact | null {
  return members.find(({ isLeader }) => isLeader) ?? null;
}

/** Describes a quorum, such as `2 of 3 voters are healthy, 2 are needed`. */
export function describeQuorum({ voters, healthy, needed }: Quorum): string {
  return `${healthy} of ${voters} voters are healthy, ${needed} are needed`;
}

/**
 * The state of a move to another storage class: which members are left, and whether the cluster has
 * an extra member for it. The extra member proves that the class works before any member gives up
 * its volume, and it keeps the number of voters at `spec.replicas` or above throughout.
 */
import type { KVCluster, StorageMoveStatus } from "../../api/types.ts";
import { requestedClassOf } from "../../desired/stateful-set.ts";
import { membersMax } from "../../desired/tls.ts";
import { podName } from "../../names.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import type { MemberFact } from "./members.ts";

/**
 * Whether the spec names a class that the claim doesn't have. A claim that asked for the class
 * counts as having it: if a webhook substitutes another, a new claim would be no different.
 */
function hasWrongClass(cluster: KVCluster, claim: ObservedClaim): boolean {
  const wanted = cluster.spec.storage.storageClassName;
  if (wanted === undefined || claim.requestedClass === requestedClassOf(cluster)) return false;
  return (claim.storageClassName ?? "") !== wanted;
}

/** Whether a claim's storage class is outdated, as the spec has changed or dropped the class. */
export function hasFormerClass(cluster: KVCluster, claim: ObservedClaim): boolean {
  if (cluster.spec.storage.storageClassName !== undefined) return hasWrongClass(cluster, claim);
  return claim.requestedClass !== undefined && claim.requestedClass !== requestedClassOf(cluster);
}

/** Whether the StatefulSet creates new volume claims with the storage class in the spec. */
export function isTemplateCurrent({
  cluster,
  statefulSet,
}: Pick<Observed, "cluster" | "statefulSet">): boolean {
  return (
    statefulSet?.isDeleting === false && statefulSet.requestedClass === requestedClassOf(cluster)
  );
}

/** Returns the state of the move to another storage class, or null if there is none. */
export function storageMoveOf(
  observed: Observed,
  members: readonly MemberFact[],
): StorageMoveStatus | null {
  const { cluster } = observed;
  const { replicas } = cluster.spec;
  const before = cluster.status?.storageMove;
  const misplaced = members.filter(
    ({ instance }) => instance?.claim != null && hasWrongClass(cluster, instance.claim),
  );
  const remaining = misplaced.map(({ name }) => name);
  if (replicas === 0) {
    // The storage move resumes when the cluster wakes from hibernation.
    return before === undefined && remaining.length === 0 ? null : { ...before, remaining };
  }
  const isRegular = ({ ordinal }: MemberFact): boolean => ordinal !== null && ordinal < replicas;
  const isStarted = before?.extraMember !== undefined;
  const voters = members.filter((member) => member.isVoter && isRegular(member));
  // A storage class change keeps its temporary member until all regular members vote again.
  const isFinishing = isStarted && voters.length < replicas;
  if (!misplaced.some(isRegular) && !isFinishing) return null;
  const hasExtra = replicas < membersMax && (isStarted || canStart(observed, members));
  const extraMember = podName(cluster.metadata.name, replicas);
  return hasExtra ? { remaining, extraMember } : { remaining };
}

/**
 * Reports whether the move to a new storage class can start. It must be in the status first, so
 * that the operator checks that the temporary extra member's volume claim name is free.
 */
function canStart(observed: Observed, members: readonly MemberFact[]): boolean {
  const { spec, status } = observed.cluster;
  if (spec.paused || spec.updatePolicy.pause || status?.storageMove === undefined) return false;
  return isTemplateCurrent(observed) && members.some(({ isLeader }) => isLeader);
}

/** How many members run beyond `spec.replicas` during a move to another storage class: 0 or 1. */
export function extraMembers({ spec }: KVCluster, move: StorageMoveStatus | null): number {
  return spec.replicas > 0 && move?.extraMember !== undefined ? 1 : 0;
}

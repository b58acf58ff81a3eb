/** The role and health of each member, from the leader, the member itself and its pod. */
import type { ClusterMember } from "@kvcluster/protocol";
import type { KVCluster, MemberStatus } from "../../api/types.ts";
import { ordinalOf } from "../../names.ts";
import { CAUGHT_UP_LAG_MAX, LAGGING_LAG_MIN } from "../limits.ts";
import type { Instance } from "./instances.ts";
import type { StoreViews } from "./store-views.ts";

export interface MemberFact {
  readonly name: string;
  readonly nodeId: number;
  readonly isVoter: boolean;
  readonly isLeader: boolean;
  /** The ordinal of the member's pod. Null if its name fits no pod of this cluster. */
  readonly ordinal: number | null;
  readonly instance: Instance | null;
  /** The member's addresses as the store reports them. Null if it's known only from the status. */
  readonly addresses: { readonly peer: string; readonly client: string } | null;
  /** How many log entries the member is behind the leader. Null without a leader. */
  readonly lag: number | null;
  /** Whether the member has no node, because the one in its pod has another ID or none. */
  readonly isOrphaned: boolean;
  /** Whether the leader has heard from the member within the last election timeout. */
  readonly isHeard: boolean;
  /** Whether the node responds as this member and takes part in votes, even if it isn't ready. */
  readonly takesPart: boolean;
  /**
   * Whether the member participates, reaches the leader, and has a ready pod that isn't being
   * deleted. A node that the operator has drained isn't ready, but votes like the others.
   */
  readonly isHealthy: boolean;
  readonly isCaughtUp: boolean;
  readonly health: MemberStatus["health"];
}

type Member = Omit<ClusterMember, "incarnation" | "peerAddress" | "clientAddress"> &
  Partial<Pick<ClusterMember, "peerAddress" | "clientAddress">>;

/**
 * The leader's member list, or else the one in the status, because a follower's may be older. A
 * follower's list is used only if the status has none, as when a KVCluster adopts retained claims.
 */
export function membersOf(
  cluster: KVCluster,
  store: StoreViews,
  instances: readonly Instance[],
): readonly MemberFact[] {
  const remembered = rememberedMembers(cluster);
  const reported = remembered.length > 0 ? remembered : (store.newestView?.members ?? []);
  const members: readonly Member[] = store.leaderView?.members ?? reported;
  return members
    .map((member) => factOf(member, { cluster, store, instances }))
    .sort((a, b) => (a.ordinal ?? -1) - (b.ordinal ?? -1) || a.nodeId - b.nodeId);
}

function rememberedMembers({ status }: KVCluster): readonly Member[] {
  return (status?.members ?? []).map(({ name, nodeId, role }) => ({
    id: nodeId,
    name,
    role: role === "learner" ? "learner" : "voter",
  }));
}

interface Surroundings {
  readonly cluster: KVCluster;
  readonly store: StoreViews;
  readonly instances: readonly Instance[];
}

function factOf(member: Member, { cluster, store, instances }: Surroundings): MemberFact {
  const { name, id: nodeId, peerAddress, clientAddress } = member;
  const { leaderView } = store;
  const instance = instances.find((one) => one.name === name) ?? null;
  const node = instance?.node?.type === "responded" ? instance.node : null;
  const takesPart = instance?.state === "joined" && instance.nodeId === nodeId;
  const isLeader = leaderView?.node.id === nodeId;
  const isHeard = isLeader || (leaderView !== null && member.healthy === true);
  const isStaying = instance?.pod?.deletingUntil === null;
  const isFit = node?.phase === "draining" || (node?.phase === "serving" && node.isReady);
  const isHealthy = takesPart && isHeard && isStaying && isFit;
  const lag = lagOf(
    member,
    leaderView?.members.find(({ id }) => id === leaderView.node.id),
  );
  const hasAddresses = peerAddress !== undefined && clientAddress !== undefined;
  return {
    name,
    nodeId,
    isVoter: member.role === "voter",
    isLeader,
    ordinal: ordinalOf(cluster.metadata.name, name),
    instance,
    addresses: hasAddresses ? { peer: peerAddress, client: clientAddress } : null,
    lag,
    isOrphaned: isOrphaned(instance, nodeId),
    isHeard,
    takesPart,
    isHealthy,
    isCaughtUp: isHealthy && lag !== null && lag <= CAUGHT_UP_LAG_MAX,
    health: healthOf({ instance, isHealthy, lag, isKnown: leaderView !== null }),
  };
}

function lagOf(member: Member, leader: Member | undefined): number | null {
  if (leader?.matchIndex === undefined || member.matchIndex === undefined) return null;
  return Math.max(0, leader.matchIndex - member.matchIndex);
}

/**
 * Describes a follower's lag, rounded up to a power of ten. An exact number would change the status
 * in every reconcile, and each write of the status triggers another reconcile.
 */
export function describeLag(lag: number): string {
  let bound = CAUGHT_UP_LAG_MAX;
  while (bound < lag) bound *= 10;
  return `up to ${bound} entries behind the leader`;
}

function isOrphaned(instance: Instance | null, nodeId: number): boolean {
  if (instance === null) return false;
  if (instance.state === "blank" || instance.state === "removed") return true;
  return instance.nodeId !== null && instance.nodeId !== nodeId;
}

interface HealthSources {
  readonly instance: Instance | null;
  readonly isHealthy: boolean;
  readonly lag: number | null;
  /** Whether a leader has reported the members. */
  readonly isKnown: boolean;
}

function healthOf({ instance, isHealthy, lag, isKnown }: HealthSources): MemberStatus["health"] {
  if (instance?.state === "corrupt" || instance?.state === "incompatible") return instance.state;
  if (isHealthy) return (lag ?? 0) > LAGGING_LAG_MIN ? "lagging" : "healthy";
  if (instance?.state === "joined" && !isKnown) return "unknown";
  return "unreachable";
}

/**
 * What shard 0's KVCluster (the parent) knows about the other shards. Membership comes from a shard
 * map confirmed in this reconcile. Without one, each shard keeps its state from the status.
 */
import type { ShardsResponse } from "@kvcluster/protocol";
import type { KVCluster, ShardStatus } from "../../api/types.ts";
import { restoreSpecOf } from "../../desired/archive/location.ts";
import { isEdited } from "../../desired/shard.ts";
import type { KubeObject } from "../../kube-object.ts";
import { SHARDS_MAX, shardName } from "../../names.ts";
import type { Observed, ObservedShard } from "../../observed.ts";
import { hasSharding } from "../../store.ts";
import { inheritedStatus } from "../facts/recreation.ts";
import type { StoreViews } from "../facts/store-views.ts";
import { conditionOf } from "../status/condition.ts";
import { areMembersSettled } from "../status/reasons.ts";

export interface ShardFact extends ObservedShard {
  readonly name: string;
  readonly state: ShardStatus["state"];
  /** Describes a name conflict with objects that this store doesn't own. Null if none. */
  readonly conflict: string | null;
}

export interface ShardingFacts {
  /** Number of shards that the spec asks for. */
  readonly wanted: number;
  /** The shard map that the leader of shard 0 reported, which may be stale. */
  readonly reported: ShardsResponse | null;
  /** The shard map that the store reported, or null unless it's known to be current. */
  readonly map: ShardsResponse | null;
  /** All shards except shard 0, by ascending number. */
  readonly shards: readonly ShardFact[];
  /** The shards that haven't restored the backup yet. No shard may restore it twice. */
  readonly unrestored: readonly number[];
}

const STATES = { filling: "Filling", active: "Active", draining: "Draining" } as const;
const NUMBERS = Array.from({ length: SHARDS_MAX - 1 }, (_, at) => at + 1);
/** A jump of the shard map's version by this much shows that shard 0 rejoined after a recovery. */
const REJOIN_VERSIONS_MIN = 500_000;
const NOTHING = { cluster: null, children: [], pods: [], claims: [] } as const;

/** Whether the shard is part of the store, rather than starting up or being removed. */
export function isJoined({ state }: Pick<ShardStatus, "state">): boolean {
  return state !== "Starting" && state !== "Removing";
}

/** Whether a shard's members run as its spec says, with no change under way. */
export function isSettled(shard: KVCluster | null): boolean {
  if (shard === null || shard.status?.observedGeneration !== shard.metadata.generation)
    return false;
  return areMembersSettled(conditionOf(shard.status, "Progressing")?.reason) && !isEdited(shard);
}

/** Returns the facts about the shards, or null unless the cluster is a sharded store's parent. */
export function shardingOf(observed: Observed, { leaderView }: StoreViews): ShardingFacts | null {
  const { cluster, nodes } = observed;
  if (!hasSharding(cluster)) return null;
  const responses = nodes.filter((node) => node.type === "responded");
  const leader = responses.find(({ status }) => status !== null && status === leaderView);
  const reported = leader?.shards ?? null;
  const isOwn = reported?.shards[0]?.clusterId === leaderView?.clusterId;
  const map =
    reported?.confirmed && isOwn && !hasForgottenShards(cluster, reported) ? reported : null;
  const maps = { map, salvaged: isOwn ? null : reported };
  const shards = NUMBERS.flatMap((number) => factOf(observed, maps, number) ?? []);
  const isRestored = (number: number): boolean =>
    shards.some((one) => one.number === number && one.cluster?.status?.clusterId !== undefined);
  const unrestored = unrestoredBefore(observed).filter(
    (number) => number < (map?.shards.length ?? SHARDS_MAX) && !isRestored(number),
  );
  return { wanted: wantedShards(cluster), reported, map, shards, unrestored };
}

/**
 * Whether the shard map lacks shards that hold data, because shard 0 was recovered from a member
 * that never knew of them. Such a map's version keeps growing, so it may not look outdated.
 */
function hasForgottenShards({ status }: KVCluster, { version, shards }: ShardsResponse): boolean {
  const { mapVersion = 0, mapClusterId, shards: known = [] } = status?.sharding ?? {};
  const mayHaveKeys = (shard: ShardStatus): boolean =>
    isJoined(shard) && (shard.state !== "Draining" || shard.ranges !== 0);
  if (!known.slice(1).some(mayHaveKeys)) return false;
  const isAlone = shards.length === 1 && shards[0]?.clusterId !== mapClusterId;
  return version < mapVersion + (isAlone ? REJOIN_VERSIONS_MIN : 0);
}

function wantedShards({ spec }: KVCluster): number {
  return spec.sharding?.shards ?? 1;
}

function unrestoredBefore(observed: Observed): readonly number[] {
  const { status } = observed.cluster;
  const restore = restoreSpecOf(observed.cluster);
  if (restore === undefined || inheritedStatus(observed) !== null) return [];
  if (status?.clusterId !== undefined) return status.sharding?.unrestored ?? [];
  const count = restore.archive === undefined ? SHARDS_MAX : (status?.restore?.shards ?? 0);
  return NUMBERS.filter((number) => number < count);
}

interface Maps {
  readonly map: ShardsResponse | null;
  /** The shard map that shard 0 reports after a disaster recovery. It may be out of date. */
  readonly salvaged: ShardsResponse | null;
}

function factOf(observed: Observed, { map, salvaged }: Maps, number: number): ShardFact | null {
  const { cluster: parent } = observed;
  const { uid } = parent.metadata;
  const name = shardName(parent.metadata.name, number);
  const seen = observed.shards?.find((one) => one.number === number) ?? { ...NOTHING, number };
  const isOwned = ({ metadata }: KubeObject): boolean =>
    metadata.ownerReferences?.some((owner) => owner.uid === uid) === true;
  const found = {
    ...seen,
    // Count ownerless objects with the shard's names as its own, so they're deleted with it.
    children: seen.children.filter((one) => isOwned(one) || !one.metadata.ownerReferences?.length),
    claims: seen.claims.filter(({ isSuperseded }) => isSuperseded !== true),
  };
  const before = parent.status?.sharding?.shards.find((one) => one.number === number);
  const isWanted = number < wantedShards(parent);
  const isOurs = found.cluster?.spec.shardOf?.uid === uid || found.children.some(isOwned);
  // Adopt a shard whose claims outlived a deleted parent KVCluster, so that it can rejoin.
  const isInherited = !isOurs && found.claims.length > 0 && before?.state !== "Removing";
  const joined =
    joinedState(map, number, before) ?? (isInherited ? joinedState(salvaged, number) : null);
  const hasLeft = before !== undefined && before.state !== "Starting";
  const conflict = findConflict(parent, found, isOurs || hasLeft || joined !== null);
  const fact = { ...found, ...(conflict === null ? {} : NOTHING), name, conflict };
  if (joined !== null) return { ...fact, state: joined };
  const remains = [found.cluster ?? [], found.children, found.pods, found.claims].flat();
  const hasRemains = conflict === null && (isOurs || (hasLeft && remains.length > 0));
  // Finish removing a shard even if the spec wants it back: some of its volumes may be gone.
  const isRemoved = hasLeft || (!isWanted && map !== null);
  if (hasRemains && isRemoved) return { ...fact, state: "Removing" };
  return hasRemains || isWanted ? { ...fact, state: "Starting" } : null;
}

/** Returns a shard's state in the store, or null if it isn't part of the store. */
function joinedState(
  map: ShardsResponse | null,
  number: number,
  before?: ShardStatus,
): ShardStatus["state"] | null {
  if (map === null) return before !== undefined && isJoined(before) ? before.state : null;
  const phase = map.shards[number]?.phase;
  return phase === undefined ? null : STATES[phase];
}

/** Returns a shard's name conflict, if any. @param isKnown whether the store ever had the shard */
function findConflict(
  parent: KVCluster,
  { cluster, children, claims }: ObservedShard,
  isKnown: boolean,
): string | null {
  if (cluster !== null) {
    if (isKnown && cluster.spec.shardOf?.name === parent.metadata.name) return null;
    return `KVCluster ${cluster.metadata.name} isn't a shard of this store: delete it`;
  }
  // Look for an earlier cluster's StatefulSet or volumes, whose data the new shard would serve.
  const others = [
    ...children.flatMap(({ kind, metadata }) =>
      kind === "StatefulSet" ? `statefulset/${metadata.name}` : [],
    ),
    ...claims.flatMap(({ isEmpty, name }) => (isEmpty === true ? [] : `pvc/${name}`)),
  ];
  if (isKnown || others.length === 0) return null;
  return `objects of an earlier cluster exist: delete ${others.join(" ")} to add this shard`;
}

/**
 * What shard 0's KVCluster (the parent) knows about the other shards. Membership comes from a shard
 * map confirmed in this reconcile. Without one, each shard keeps its state from the status.
 */
import { type ShardsResponse, whyKept } from "@kvcluster/protocol";
import type { KVCluster, ShardingStatus, ShardStatus } from "../../api/types.ts";
import { restoreSpecOf } from "../../desired/archive/location.ts";
import { restoreRequestOf } from "../../desired/archive/pods.ts";
import { isEdited } from "../../desired/shard.ts";
import type { KubeObject } from "../../kube-object.ts";
import { SHARDS_MAX, shardName } from "../../names.ts";
import type { Observed, ObservedClaim, ObservedShard } from "../../observed.ts";
import { hasSharding } from "../../store.ts";
import { inheritedStatus } from "../facts/recreation.ts";
import { isBeingDeleted, resumesRestore, type StoreViews } from "../facts/store-views.ts";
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
  /** Identifies the unfinished restore, which an earlier parent may have begun. */
  readonly restore: Pick<ShardingStatus, "restoreTime" | "restoreRequest">;
  /** The shards with objects of this store that the next shard map may lack. */
  readonly transient: NonNullable<ShardingStatus["transient"]>;
  /** The shards of a deleted parent. Adopting them takes a shard map. */
  readonly orphans: readonly ObservedShard[];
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
export function shardingOf(observed: Observed, store: StoreViews): ShardingFacts | null {
  const { cluster, nodes } = observed;
  const { leaderView } = store;
  if (!hasSharding(cluster)) return null;
  const responses = nodes.filter((node) => node.type === "responded");
  const leader = responses.find(({ status }) => status !== null && status === leaderView);
  const reported = leader?.shards ?? null;
  const isOwn = reported?.shards[0]?.clusterId === leaderView?.clusterId;
  const map =
    reported?.confirmed && isOwn && !hasForgottenShards(observed, reported) ? reported : null;
  const recorded = recordedOf(observed, store);
  const isOutdated = !isOwn || (map === null && reported?.confirmed === true);
  const maps = { map, salvaged: isOutdated ? reported : null, recorded };
  const shards = NUMBERS.flatMap((number) => factOf(observed, maps, number) ?? []);
  const isRestored = (number: number): boolean =>
    shards.some((one) => one.number === number && clusterIdOf(one) !== undefined);
  const unrestored = unrestoredBefore(observed, recorded).filter(
    (number) => number < (map?.shards.length ?? SHARDS_MAX) && !isRestored(number),
  );
  const restore = unrestored.length === 0 ? {} : restoreOf(observed, recorded);
  const [wanted, orphans] = [wantedShards(cluster), orphansOf(observed)];
  // After a rollback, no shard counts as leaving, because the map's version may catch up.
  const isRolledBack = isOwn && isOutdated && leaderView?.clusterId === recorded?.mapClusterId;
  const kept = isRolledBack ? [] : (recorded?.transient ?? []);
  const transient =
    map === null ? kept : shards.flatMap((shard) => toTransient(shard, wanted, recorded));
  return { wanted, reported, map, shards, unrestored, restore, transient, orphans };
}

function orphansOf({ cluster: parent, shards = [] }: Observed): readonly ObservedShard[] {
  return shards.filter(
    ({ cluster }) =>
      isShardOf(parent, cluster) && cluster?.spec.shardOf?.uid !== parent.metadata.uid,
  );
}

/** Returns `status.sharding`, or what a deleted parent of the same store has saved of it. */
function recordedOf(observed: Observed, { clusterId }: StoreViews): ShardingStatus | undefined {
  const saved = inheritedStatus(observed);
  if (saved === null) return observed.cluster.status?.sharding;
  return (clusterId ?? saved.clusterId) === saved.clusterId ? saved.sharding : undefined;
}

/** Returns a shard's cluster ID, which its claims still have after its KVCluster was deleted. */
export function clusterIdOf({ cluster, claims }: ObservedShard): string | undefined {
  const saved = claims.find((one) => one.savedStatus && !isBeingDeleted(one))?.savedStatus;
  return cluster?.status?.clusterId ?? saved?.clusterId;
}

function toTransient(
  shard: ShardFact,
  wanted: number,
  recorded?: ShardingStatus,
): ShardingFacts["transient"] {
  const { number, state, conflict } = shard;
  if (isJoined(shard) ? number < wanted && state !== "Draining" : conflict !== null) return [];
  // Until a new shard has its KVCluster, the claims with its names are somebody else's.
  if (state === "Starting") return shard.cluster === null ? [] : [{ number }];
  const clusterId = clusterIdOf(shard);
  const proof = state === "Removing" ? { emptyClaims: emptyClaimsOf(shard, recorded) } : {};
  return [{ number, ...(clusterId === undefined ? {} : { clusterId }), ...proof }];
}

/** Whether the status expects that a shard map may lack a shard. Only such a shard is drained. */
export function isTransient({ status }: KVCluster, number: number): boolean {
  return status?.sharding?.transient?.some((one) => one.number === number) === true;
}

/**
 * Whether the shard map may lack shards that hold data, because shard 0 was rolled back, or was
 * recovered from a member that never knew of them. Such a map's version keeps growing, so it may
 * not look outdated.
 */
function hasForgottenShards({ cluster, shards = [] }: Observed, map: ShardsResponse): boolean {
  const recorded = cluster.status?.sharding;
  if (recorded === undefined) return false;
  const withKeys = recorded.shards
    .slice(1)
    .filter((shard) => isJoined(shard) && (shard.state !== "Draining" || shard.ranges !== 0));
  const missing = withKeys.filter(({ number }) => number >= map.shards.length);
  if (missing.some(({ number }) => !isTransient(cluster, number))) return true;
  if (!isOlder(map, recorded)) return false;
  if (withKeys.length > 0) return true;
  // A recreated parent inherits the map's version but no list of shards, so it checks the claims.
  const hasClaims = shards.some(({ claims }) => claims.some((one) => one.isSuperseded !== true));
  return hasClaims && map.shards[0]?.clusterId === recorded.mapClusterId;
}

function isOlder({ version, shards }: ShardsResponse, recorded: ShardingStatus): boolean {
  const { mapVersion, mapClusterId } = recorded;
  const isAlone = shards.length === 1 && shards[0]?.clusterId !== mapClusterId;
  return version < mapVersion + (isAlone ? REJOIN_VERSIONS_MIN : 0);
}

function wantedShards({ spec }: KVCluster): number {
  return spec.sharding?.shards ?? 1;
}

function unrestoredBefore(observed: Observed, recorded?: ShardingStatus): readonly number[] {
  const { status } = observed.cluster;
  const restore = restoreSpecOf(observed.cluster);
  if (restore === undefined) return [];
  if (inheritedStatus(observed) !== null)
    return resumesRestore(observed) ? (recorded?.unrestored ?? []) : [];
  if (status?.clusterId !== undefined) return status.sharding?.unrestored ?? [];
  const count = restore.archive === undefined ? SHARDS_MAX : (status?.restore?.shards ?? 0);
  return NUMBERS.filter((number) => number < count);
}

function restoreOf(observed: Observed, recorded?: ShardingStatus): ShardingFacts["restore"] {
  const { cluster } = observed;
  // The spec may still change until shard 0 is restored.
  const isDecided = cluster.status?.clusterId !== undefined || resumesRestore(observed);
  const {
    restoreTime = cluster.metadata.creationTimestamp,
    restoreRequest = restoreRequestOf(cluster),
  } = (isDecided && recorded) || {};
  return { restoreTime, ...(restoreRequest === undefined ? {} : { restoreRequest }) };
}

interface Maps {
  readonly recorded: ShardingStatus | undefined;
  readonly map: ShardsResponse | null;
  /** The shard map that shard 0 reports after a recovery or a rollback. It may be out of date. */
  readonly salvaged: ShardsResponse | null;
}

/** Whether a KVCluster is a shard of this parent, or of an earlier one with its name. */
function isShardOf(parent: KVCluster, cluster: KVCluster | null): boolean {
  return cluster?.spec.shardOf?.name === parent.metadata.name;
}

/** Whether a shard's own objects record that it may have joined a store, and so may have keys. */
export function hasJoined({ cluster, claims }: ObservedShard): boolean {
  return cluster?.spec.shardOf?.joined === true || claims.some((one) => one.savedStatus?.joined);
}

/** Returns the claims that a leaving shard has confirmed to be empty since it was asked. */
function emptyClaimsOf(
  { cluster, number }: ShardFact,
  recorded?: ShardingStatus,
): readonly string[] {
  if (cluster === null || cluster.metadata.deletionTimestamp !== undefined)
    return recorded?.transient?.find((one) => one.number === number)?.emptyClaims ?? [];
  const { emptyClaims = [], observedGeneration } = cluster.status ?? {};
  return observedGeneration === cluster.metadata.generation ? emptyClaims : [];
}

/** Returns the claims that keep a shard from being deleted, although the shard map lacks it. */
export function keptClaims(
  { number, claims }: ShardFact,
  transient: ShardingFacts["transient"] = [],
): readonly ObservedClaim[] {
  const { emptyClaims = [] } = transient.find((one) => one.number === number) ?? {};
  return claims.filter(({ uid, isDeleting: isNamed, isUnprovisioned }) => {
    const holds = isUnprovisioned || emptyClaims.includes(uid) ? "blank" : "unknown";
    return whyKept({ type: "shardVolume", holds, isNamed, keys: null }) !== null;
  });
}

/** Whether these are the objects of a starting or leaving shard that a current map lacks. */
function isLeftOver(parent: KVCluster, shard: ObservedShard, { map, recorded }: Maps): boolean {
  if (map === null || recorded === undefined || isOlder(map, recorded)) return false;
  const { number, cluster, claims } = shard;
  const known = recorded.transient?.find((one) => one.number === number);
  if (cluster === null && (known === undefined || claims.length === 0)) return false;
  if (cluster !== null && !isShardOf(parent, cluster)) return false;
  const saved = claims.flatMap(({ savedStatus }) => savedStatus ?? []);
  if (known?.clusterId !== undefined) {
    const ids = cluster === null ? saved.map(({ clusterId }) => clusterId) : [clusterIdOf(shard)];
    return ids.every((id) => id === undefined || id === known.clusterId);
  }
  // Shard 0's claims may have been rolled back with its map, so the shard must confirm that it has
  // no keys: it has neither joined nor restored a backup.
  if (hasJoined(shard) || cluster?.spec.bootstrap.restore !== undefined) return false;
  return saved.every(({ joined }) => joined === false);
}

function factOf(observed: Observed, maps: Maps, number: number): ShardFact | null {
  const { map, salvaged } = maps;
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
  // A deleted parent's starting shard is deleted, too. It has no keys, and can start over.
  const hasLeft =
    (before !== undefined && before.state !== "Starting") ||
    (!isOurs && isLeftOver(parent, found, maps));
  const isUnwanted = !isWanted && map !== null;
  const isKnown = isOurs || hasLeft || joined !== null;
  const conflict = findConflict(parent, found, isKnown);
  const fact = { ...found, ...(conflict === null ? {} : NOTHING), name, conflict };
  if (joined !== null) return { ...fact, state: joined };
  const remains = [found.cluster ?? [], found.children, found.pods, found.claims].flat();
  const hasRemains = conflict === null && (isOurs || (hasLeft && remains.length > 0));
  // Finish removing a shard even if the spec wants it back: some of its volumes may be gone.
  if (hasRemains && (hasLeft || isUnwanted)) return { ...fact, state: "Removing" };
  // List a shard that the map can't account for even if the spec doesn't want it, to report it.
  const isStray =
    map !== null && conflict !== null && (hasJoined(found) || isShardOf(parent, found.cluster));
  return hasRemains || isWanted || isStray ? { ...fact, state: "Starting" } : null;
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

/**
 * Returns a shard's name conflict, if any.
 * @param isKnown whether the store ever had the shard
 */
function findConflict(parent: KVCluster, shard: ObservedShard, isKnown: boolean): string | null {
  const { cluster, children, claims } = shard;
  const warning = hasJoined(shard)
    ? "it may have keys, but the shard map lacks it. If shard 0 was rolled back, put its latest " +
      "volumes back. Otherwise, "
    : "";
  if (cluster !== null) {
    if (isKnown && isShardOf(parent, cluster)) return null;
    return `${warning}KVCluster ${cluster.metadata.name} isn't a shard of this store: delete it`;
  }
  // Look for an earlier cluster's StatefulSet or volumes, whose data the new shard would serve.
  const others = [
    ...children.flatMap(({ kind, metadata }) =>
      kind === "StatefulSet" ? `statefulset/${metadata.name}` : [],
    ),
    ...claims.flatMap(({ isEmpty, name }) => (isEmpty === true ? [] : `pvc/${name}`)),
  ];
  if (isKnown || others.length === 0) return null;
  const purpose = shard.number < wantedShards(parent) ? " to add this shard" : "";
  return `${warning}objects of an earlier cluster exist: delete ${others.join(" ")}${purpose}`;
}

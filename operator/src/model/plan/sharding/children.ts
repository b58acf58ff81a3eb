/**
 * Creates, updates and deletes the KVClusters of the shards other than 0. A new spec reaches a
 * shard only after all earlier shards have settled with it, so a bad one stops at the first.
 */
import type { KVCluster, KVClusterSpec } from "../../api/types.ts";
import { restoreSpecOf } from "../../desired/archive/location.ts";
import { buildShard, givenSpec, isEdited, shardSpec, waitingSpec } from "../../desired/shard.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import { API_GROUP, API_VERSION } from "../../names.ts";
import type { ObservedShard } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { stopPods } from "../children/replicas.ts";
import type { Facts } from "../facts/facts.ts";
import { restartedAtOf } from "../facts/recreation.ts";
import { type Grace, hasLasted } from "../facts/symptoms.ts";
import { SHARD_REMOVED_AFTER_MS } from "../limits.ts";
import { conditionOf } from "../status/condition.ts";
import {
  clusterIdOf,
  hasJoined,
  isJoined,
  isSettled,
  keptClaims,
  type ShardFact,
  type ShardingFacts,
} from "./facts.ts";
import { joiningShards } from "./joining.ts";

export interface Parent {
  readonly facts: Facts;
  readonly sharding: ShardingFacts;
  /** The image that shard 0 runs. */
  readonly image: string;
  /** Whether shard 0 matches its spec. */
  readonly isSettled: boolean;
}

export function removalGrace({ name }: ShardFact): Grace {
  return { symptom: `ShardRemoved/${name}`, ms: SHARD_REMOVED_AFTER_MS };
}

/** The proof must also be in the parent's status, where it outlives the shard's KVCluster. */
function isProvenEmpty({ facts, sharding }: Parent, shard: ShardFact): boolean {
  const records = [sharding.transient, facts.cluster.status?.sharding?.transient];
  return records.every((transient) => keptClaims(shard, transient).length === 0);
}

export function planShardChildren(parent: Parent): readonly KubeAction[] {
  const actions: KubeAction[] = [];
  let hasTurn = parent.isSettled;
  for (const shard of parent.sharding.shards) {
    // Postpone a shard's removal during hibernation, when no node can confirm the shard map.
    const isStopping = parent.facts.cluster.spec.replicas === 0 && shard.cluster !== null;
    const isRemoved = shard.state === "Removing" && !isStopping && isProvenEmpty(parent, shard);
    const planned = isRemoved ? planRemoval(parent, shard) : planSpec(parent, shard, hasTurn);
    actions.push(...planned);
    if (isJoined(shard)) hasTurn &&= planned.length === 0 && isSettled(shard.cluster);
  }
  const { spec, cluster } = parent.facts;
  if (spec.replicas > 0 && cluster.status?.copyOf === undefined) return actions;
  return [...actions, ...parent.sharding.orphans.flatMap(stopOrphan)];
}

/**
 * Stops a deleted parent's shard for a hibernation. It can't be adopted without a shard map, so its
 * StatefulSet is deleted instead of scaled. The shard recreates it once it's adopted.
 */
function stopOrphan({ children, pods, claims }: ObservedShard): readonly KubeAction[] {
  // Only its pod keeps a claim that is being deleted from losing its data.
  if (claims.some(({ isDeleting }) => isDeleting)) return [];
  const sets = children.filter(({ kind }) => kind === "StatefulSet");
  if (sets.length === 0) return stopPods(pods);
  return sets
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .map((object) => ({ type: "deleteShardObject", object, why: "the store hibernates" }));
}

function planSpec(parent: Parent, shard: ShardFact, hasTurn: boolean): readonly KubeAction[] {
  const { cluster: live, name, conflict } = shard;
  if (conflict !== null || live?.metadata.deletionTimestamp !== undefined) return [];
  // Wait for the shard map before creating a shard, as the map may show that it already exists.
  const isDue = (hasTurn && parent.sharding.map !== null) || isFollower(parent, shard);
  // A shard that has left only its claims starts again, to show that they're empty.
  const isAsked =
    shard.state === "Removing" &&
    parent.sharding.map !== null &&
    keptClaims(shard, parent.sharding.transient).length > 0;
  const mayStart = isAsked || (isDue && isAnnounced(parent, shard));
  if (live === null && !isJoined(shard) && !mayStart) return [];
  const wanted = wantedSpec(parent, shard);
  const given = live === null ? null : givenSpec(live);
  const isUrgent = wanted.replicas === 0 || !isJoined(shard) || needsCorrection(live, given);
  const waiting =
    given === null ? { ...wanted, updatePolicy: { pause: true } } : waitingSpec(given, wanted);
  const spec = hasTurn || isUrgent ? wanted : waiting;
  if (live !== null && canonicalJson(spec) === canonicalJson(given) && !isEdited(live)) return [];
  const object = buildShard(parent.facts.cluster, name, spec);
  return [{ type: "writeShard", object, uid: live?.metadata.uid ?? null }];
}

/** Whether a shard belongs to a standby, whose shards exist before shard 0 has a map. */
function isFollower({ facts, sharding }: Parent, { number }: ShardFact): boolean {
  return facts.restore?.work?.isFollowing === true && sharding.unrestored.includes(number);
}

/** Whether the status lists a shard as "Starting". A shard is created only after that. */
function isAnnounced({ facts }: Parent, { number }: ShardFact): boolean {
  const { shards = [] } = facts.cluster.status?.sharding ?? {};
  return shards.some((one) => one.number === number && one.state === "Starting");
}

/** Whether a shard is stopped or stuck, so that it gets a new spec without waiting its turn. */
function needsCorrection(live: KVCluster | null, given: KVClusterSpec | null): boolean {
  const available = conditionOf(live?.status, "Available");
  if (given?.replicas === 0 || given?.shardOf?.leaving || available?.reason === "Recovering")
    return true;
  // A shard that only lacks a member or space isn't stuck, or it would get an untested spec.
  const task = conditionOf(live?.status, "Progressing")?.reason ?? "";
  const isWorking =
    available?.status === "True" &&
    ["WaitingForNodes", "Replacing", "GrowingVolumes"].includes(task);
  return conditionOf(live?.status, "Stalled")?.status === "True" && !isWorking;
}

/** Returns `spec.shardOf.joined`. It's set before a shard joins, and stays while it has data. */
function mayHaveKeys(parent: Parent, shard: ShardFact): boolean {
  const { sharding } = parent;
  if (isJoined(shard) || joiningShards(sharding, parent.isSettled).includes(shard)) return true;
  return hasJoined(shard) && (sharding.map === null || clusterIdOf(shard) !== undefined);
}

function wantedSpec(parent: Parent, shard: ShardFact): KVClusterSpec {
  const { facts, sharding, image } = parent;
  const { cluster } = facts;
  const { name, uid, creationTimestamp } = cluster.metadata;
  const { number, cluster: live } = shard;
  const kept = live?.status?.clusterId === undefined ? undefined : live.spec.shardOf?.restoreTime;
  const restoreTime = kept ?? sharding.restore.restoreTime ?? creationTimestamp;
  const restartedAt = restartedAtOf(facts);
  const restore = restoreSpecOf(cluster);
  // Keep the shard's `bootstrap.restore` until shard 0 is restored, as the plan may still change.
  const isUndecided =
    cluster.status?.clusterId === undefined && live?.spec.bootstrap.restore?.archive !== undefined;
  const isUnrestored = isUndecided || sharding.unrestored.includes(number);
  const fromBackup = restore !== undefined && isUnrestored ? { restore } : {};
  // Leave `spec.bootstrap` as it is once the shard has a cluster ID, as it has no effect then.
  const bootstrap = live?.status?.clusterId === undefined ? fromBackup : live.spec.bootstrap;
  const shardOf = {
    name,
    uid,
    number,
    joined: mayHaveKeys(parent, shard),
    ...(shard.state === "Removing" && { leaving: true }),
    ...(bootstrap.restore === undefined ? {} : { restoreTime }),
    ...(restartedAt === undefined ? {} : { restartedAt }),
  };
  return shardSpec(cluster, { shardOf, bootstrap, image });
}

/** Deletes a shard's objects, its KVCluster first, so that nothing recreates the others. */
function planRemoval({ facts, sharding }: Parent, shard: ShardFact): readonly KubeAction[] {
  const { cluster, now } = facts;
  const isDue = hasLasted({ live: cluster.status, now }, removalGrace(shard));
  if (sharding.map === null || !isDue) return [];
  const why = `shard ${shard.number} has left the store`;
  const kind = { apiVersion: `${API_GROUP}/${API_VERSION}`, kind: "KVCluster" };
  const remove = (objects: ShardFact["children"]): readonly KubeAction[] =>
    objects
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .map((object) => ({ type: "deleteShardObject", object, why }));
  if (shard.cluster !== null) return remove([{ ...kind, metadata: shard.cluster.metadata }]);
  const sets = shard.children.filter((object) => object.kind === "StatefulSet");
  if (sets.length > 0) return remove(sets);
  if (shard.pods.length > 0) {
    // Force-delete pods on lost machines, which would otherwise stay Terminating.
    return shard.pods
      .filter(({ deletingUntil }) => deletingUntil === null || now > deletingUntil)
      .map(({ name: pod, uid, deletingUntil }) => {
        return { type: "deletePod", pod, uid, force: deletingUntil !== null, why };
      });
  }
  const claims = shard.claims
    .filter(({ isDeleting }) => !isDeleting)
    .map(({ name, uid }): KubeAction => {
      if (cluster.spec.storage.retention.whenScaled === "Retain") {
        return { type: "supersedeClaim", claim: name, uid };
      }
      const metadata = { namespace: cluster.metadata.namespace, name, uid };
      const object = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
      return { type: "deleteShardObject", object, why };
    });
  return [...claims, ...remove(shard.children)];
}

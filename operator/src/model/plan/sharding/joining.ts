/**
 * When new shards join the store. A shard first records `joined` in its spec and on its claims, so
 * that it's kept even if shard 0 is rolled back and the parent is deleted right after the request.
 */
import { conditionOf } from "../status/condition.ts";
import { isJoined, type ShardFact, type ShardingFacts } from "./facts.ts";

/**
 * Returns the new shards that are ready to join.
 * @param isSettled whether shard 0 is settled
 */
export function joiningShards(sharding: ShardingFacts, isSettled: boolean): readonly ShardFact[] {
  const { map, shards, wanted } = sharding;
  // Add new shards only once shard 0 runs the latest spec, which proves that the spec works.
  if (map === null || !isSettled) return [];
  const added = shards.filter((shard) => shard.number < wanted && !isJoined(shard));
  // Add new shards together, so that they get even shares and no range moves twice.
  if (!added.every((shard) => isHealthy(shard) || isStuck(shard))) return [];
  return added.filter(isHealthy).filter(({ number }, at) => number === map.shards.length + at);
}

/** Whether a shard has recorded `joined`. A webhook may remove the annotation from its claims. */
export function isCleared({ cluster, claims }: ShardFact): boolean {
  const saved = claims.flatMap(({ savedStatus }) => savedStatus ?? []);
  const isSaved = saved.length === 0 || saved.some(({ joined }) => joined);
  return cluster?.spec.shardOf?.joined === true && isSaved;
}

/** Whether a new shard's members are healthy. Its pods aren't ready until it has joined. */
function isHealthy({ state, cluster, pods }: ShardFact): boolean {
  if (state !== "Starting" || cluster === null) return false;
  const { clusterId, leader, members = [], observedGeneration } = cluster.status ?? {};
  return (
    clusterId !== undefined &&
    leader !== undefined &&
    observedGeneration === cluster.metadata.generation &&
    members.length === cluster.spec.replicas &&
    members.every(({ role, health }) => role !== "learner" && health === "healthy") &&
    pods.every(({ problem, deletingUntil }) => problem === null && deletingUntil === null)
  );
}

function isStuck({ conflict, cluster }: ShardFact): boolean {
  const { status, observedGeneration } = conditionOf(cluster?.status, "Degraded") ?? {};
  const isCurrent = observedGeneration === cluster?.metadata.generation;
  return conflict !== null || (status === "True" && isCurrent);
}

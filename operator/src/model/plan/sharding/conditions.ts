/** What the shards add to the conditions and Events of their parent. Each message names a shard. */
import type { Condition, KVCluster, KVClusterStatus } from "../../api/types.ts";
import type { EventIntent } from "../action.ts";
import { deletionCommand } from "../facts/volumes.ts";
import { DEGRADED_AFTER_MS, STUCK_AFTER_MS, stallsAfterMs } from "../limits.ts";
import { conditionOf, type Finding, type Problem } from "../status/condition.ts";
import type { AvailableReason, ProgressingReason } from "../status/reasons.ts";
import { event } from "../steps/step.ts";
import { isJoined, isSettled, keptClaims, type ShardFact, type ShardingFacts } from "./facts.ts";
import { isAvailable } from "./status.ts";

type Progress = Finding<ProgressingReason>;

/** The reasons of an Available condition that mean that a running shard has lost its leader. */
const WITHOUT_LEADER: readonly AvailableReason[] = [
  "QuorumLost",
  "RecoveryRequired",
  "NoLeader",
  "Recovering",
  "DataLost",
];
const NEEDS_SHARD_0 = "without shard 0, no shard serves writes or linearizable reads";

function about({ number, name }: Pick<ShardFact, "number" | "name">, message: string): string {
  return `shard ${number} (${name}): ${message}`;
}

/** Returns a shard's condition, or null if its status doesn't reflect its current spec yet. */
function reportOf({ cluster }: ShardFact, type: Condition["type"]): Condition | null {
  const condition = conditionOf(cluster?.status, type);
  return condition?.observedGeneration === cluster?.metadata.generation ? condition : null;
}

function whyUnavailable(shard: ShardFact): string {
  const own = conditionOf(shard.cluster?.status, "Available");
  return about(shard, own?.status === "False" ? own.message : "shard 0 can't reach its leader");
}

function unavailableOf(sharding: ShardingFacts): readonly ShardFact[] {
  return sharding.shards.filter((shard) => isJoined(shard) && !isAvailable(sharding, shard));
}

/** Computes the store's Available condition, True if all shards are available. `own`: shard 0's. */
export function findStoreAvailable(
  sharding: ShardingFacts,
  own: Finding<AvailableReason>,
): Finding<AvailableReason> {
  if (own.reason === "Hibernated" || !sharding.shards.some(isJoined)) return own;
  const messages = unavailableOf(sharding).map(whyUnavailable);
  if (own.status !== "True" || messages.length === 0) {
    const effect = WITHOUT_LEADER.includes(own.reason) ? [NEEDS_SHARD_0] : [];
    return { ...own, message: [`shard 0: ${own.message}`, ...effect, ...messages].join("; ") };
  }
  return { status: "False", reason: "ShardUnavailable", message: messages.join("; ") };
}

export function findShardProblems(parent: KVCluster, sharding: ShardingFacts): readonly Problem[] {
  const reason = "ShardDegraded";
  const down = unavailableOf(sharding);
  const problems = sharding.shards.flatMap((shard): Problem | readonly Problem[] => {
    if (shard.conflict !== null && sharding.map !== null) {
      const message = about(shard, shard.conflict);
      return { reason, message, stallsAfterMs: stallsAfterMs.rejected };
    }
    if (shard.state === "Removing") return findKept(parent, sharding, shard);
    const [stalled, degraded] = [reportOf(shard, "Stalled"), reportOf(shard, "Degraded")];
    const all: readonly Problem[] =
      degraded?.status === "True" ? [{ reason, message: about(shard, degraded.message) }] : [];
    if (stalled?.status === "True") {
      // Delay marking the whole store as Stalled, as a spec fix takes time to reach the shard.
      const message = about(shard, stalled.message);
      return [{ reason, message, stallsAfterMs: DEGRADED_AFTER_MS }, ...all];
    }
    if (all.length > 0) return all;
    if (!down.includes(shard) || !isSettled(shard.cluster)) return [];
    const grace = { symptom: `ShardUnreachable/${shard.name}`, ms: DEGRADED_AFTER_MS };
    return { reason, message: whyUnavailable(shard), grace, stallsAfterMs: stallsAfterMs.slow };
  });
  return [...problems, ...findMapProblems(sharding)];
}

function findKept(
  parent: KVCluster,
  { map, transient }: ShardingFacts,
  shard: ShardFact,
): readonly Problem[] {
  const claims = keptClaims(shard, transient);
  if (map === null || claims.length === 0) return [];
  const message = about(
    shard,
    "it may have keys, but the shard map lacks it. If shard 0 was rolled back, put its latest " +
      `volumes back. To give the keys up: ${deletionCommand(parent, claims)}`,
  );
  const grace = { symptom: `DataKept/${shard.name}`, ms: STUCK_AFTER_MS };
  return [{ reason: "DataKept", message, grace, stallsAfterMs: stallsAfterMs.rejected }];
}

function findMapProblems({ map, reported }: ShardingFacts): readonly Problem[] {
  const lasting = (symptom: string, message: string): readonly Problem[] => {
    const grace = { symptom, ms: STUCK_AFTER_MS };
    return [{ reason: "ReshardingBlocked", message, grace, stallsAfterMs: stallsAfterMs.slow }];
  };
  if (map === null) {
    const message =
      "shard 0 has an older shard map than before, so no shard is added or deleted: keep all " +
      "volumes, and see docs/operations/sharding.md";
    return reported?.confirmed === true ? lasting("MapOutdated", message) : [];
  }
  if (map.move !== null || map.shards.some(({ available }) => !available)) return [];
  const stuck = map.ranges.find(({ shard }) => map.shards[shard]?.phase === "draining");
  if (stuck === undefined) return [];
  const what = `shard ${stuck.shard}`;
  const remedy = "raise spec.storage.size, delete keys, or revert spec.sharding";
  const message = `the keys of ${what} don't move: the target may lack disk space; ${remedy}`;
  return lasting(`NoMove/${map.version}`, message);
}

/** Describes the progress of the shards other than 0, or returns null if all match their spec. */
export function findShardProgress(sharding: ShardingFacts, replicas: number): Progress | null {
  const { shards, map, orphans } = sharding;
  if (replicas === 0) {
    const stopping = [...shards.filter((one) => isJoined(one) || one.cluster), ...orphans];
    const names = new Set(stopping.flatMap(({ pods }) => pods.map(({ name }) => name)));
    const message = `waiting for ${[...names].join(", ")} to stop`;
    return names.size === 0 ? null : { status: "True", reason: "Hibernated", message };
  }
  const changes = shards.flatMap((shard) => {
    const change = describeChange(sharding, shard);
    return change === null ? [] : [about(shard, change)];
  });
  if (map === null) changes.push("waiting for shard 0 to confirm the shard map");
  const isGrowing = (shard: ShardFact): boolean =>
    reportOf(shard, "Progressing")?.reason === "GrowingVolumes";
  const busy = shards.filter((one) => isJoined(one) && (!isSettled(one.cluster) || isGrowing(one)));
  const message = [...changes, ...busy.map((one) => about(one, describeWork(one)))].join("; ");
  if (changes.length > 0) return { status: "True", reason: "Resharding", message };
  if (busy.length === 0) return null;
  if (busy.every(isGrowing)) return { status: "True", reason: "GrowingVolumes", message };
  const isPaused = busy.every((one) => reportOf(one, "Progressing")?.reason === "RollPaused");
  return isPaused
    ? { status: "False", reason: "RollPaused", message }
    : { status: "True", reason: "UpdatingShards", message };
}

function describeWork(shard: ShardFact): string {
  const waiting = shard.cluster === null ? "waiting to be created" : "applying its spec";
  return shard.conflict ?? reportOf(shard, "Progressing")?.message ?? waiting;
}

function describeChange({ map, wanted }: ShardingFacts, shard: ShardFact): string | null {
  switch (shard.state) {
    case "Starting":
      // Without the shard map, hide name conflicts: the volume claims may be this store's own.
      return map === null && shard.conflict !== null ? null : describeWork(shard);
    case "Filling":
      return "receiving its share of the keys";
    case "Active":
      return shard.number < wanted ? null : "about to drain";
    case "Draining":
      return map?.ranges.every((range) => range.shard !== shard.number)
        ? "drained; it serves its history for spec.sharding.retainSeconds"
        : "draining";
    case "Removing":
      return "it has left the store, and is deleted once it confirms that it has no keys";
  }
}

export function shardEvents(
  { sharding: before }: KVClusterStatus,
  { sharding: now }: KVClusterStatus,
): readonly EventIntent[] {
  const changed = (now?.shards.slice(1) ?? []).filter(
    ({ name, state }) => before?.shards.find((one) => one.name === name)?.state !== state,
  );
  const gone = (before?.shards.slice(1) ?? []).filter(
    ({ name }) => now?.shards.some((one) => one.name === name) !== true,
  );
  const hasNewLosses = now?.losses !== undefined && now.losses !== before?.losses;
  const loss =
    "the recovery may have lost writes, or parts of transactions: see `kubectl kv shards`";
  return [
    ...(hasNewLosses ? [event("WritesLost", loss)] : []),
    ...changed.map((shard) => event("ShardChanged", about(shard, shard.state.toLowerCase()))),
    ...gone.map((shard) => event("ShardChanged", about(shard, "deleted"))),
  ];
}

/** Computes the complete status. It equals the live one if nothing has changed. */

import { statusLimits } from "../../api/status-schema.ts";
import type { KVClusterStatus, MemberStatus } from "../../api/types.ts";
import { selectorLabels } from "../../names.ts";
import { backupConditions, backupStatusOf, findDemotionProblems } from "../archive/status.ts";
import type { ChildrenPlan } from "../children/children.ts";
import { findAlarms } from "../facts/availability.ts";
import { type Facts, leaderOf } from "../facts/facts.ts";
import { lacksCopies } from "../facts/lost-quorum.ts";
import type { MemberFact } from "../facts/members.ts";
import { restartedAtOf } from "../facts/recreation.ts";
import { missingOf, replacementsOf, replacingOf } from "../facts/replacement.ts";
import { COPIES_MISSING, hasLasted, leaderless, recordSymptoms } from "../facts/symptoms.ts";
import { removalGrace } from "../sharding/children.ts";
import { findShardProblems, findStoreAvailable } from "../sharding/conditions.ts";
import { shardingStatusOf } from "../sharding/status.ts";
import type { StepsOutcome } from "../steps/steps.ts";
import { findAvailable, isLeaderless } from "./available.ts";
import { type Finding, toCondition } from "./condition.ts";
import { type DegradedSources, findDegraded, findProblems } from "./degraded.ts";
import { findProgressing } from "./progressing.ts";
import type { AvailableReason, ProgressingReason } from "./reasons.ts";
import { findObstacles, findStalled, findStalledWork } from "./stalled.ts";

export interface StatusSources {
  readonly outcome: StepsOutcome;
  readonly children: ChildrenPlan;
  readonly image: string;
  /** The progress of the shards other than shard 0. Null or omitted if they are idle. */
  readonly shardProgress?: Finding<ProgressingReason> | null;
}

export function statusOf(facts: Facts, sources: StatusSources): KVClusterStatus {
  const { cluster, clusterId, members, spec, statefulSet, instances } = facts;
  const { outcome, children, image, shardProgress = null } = sources;
  const sharding = facts.sharding && shardingStatusOf(facts, facts.sharding);
  const available = findAvailable(facts, children);
  const backup = backupStatusOf(facts);
  const version = versionOf(facts);
  const restartedAt = restartedAtOf(facts);
  const leader = leaderOf(facts);
  const replacements = replacementsOf(facts);
  const replacing = replacingOf(facts);
  const blocked = blockedOf(outcome).concat(facts.restore?.override ?? []);
  const mutated = mutatedOf(children);
  const readyReplicas = instances.filter(({ pod }) => pod?.isReady === true).length;
  return {
    observedGeneration: cluster.metadata.generation,
    ...conditionsOf(facts, { available, outcome, children }, shardProgress),
    ...(sharding && { sharding }),
    ...(clusterId === null ? {} : { clusterId }),
    ...lineageOf(cluster.status ?? {}),
    history: facts.volumes.history,
    ...(facts.volumes.emptyClaims && { emptyClaims: facts.volumes.emptyClaims }),
    image,
    ...(restartedAt === undefined ? {} : { restartedAt }),
    ...(backup && { backup }),
    ...(facts.restoreStatus && { restore: facts.restoreStatus }),
    ...(isDemoted(facts) && { demoted: true }),
    tls: facts.tls,
    ...(facts.encryption === undefined ? {} : { encryption: facts.encryption }),
    ...(version === null ? {} : { currentVersion: version }),
    ...(leader === null ? {} : { leader: leader.name }),
    members: members.map((member) => ({
      ...toMemberStatus(facts, member),
      ...toMissing(facts, member, available),
    })),
    memberCount: members.length,
    replicas: statefulSet?.replicas ?? 0,
    readyReplicas,
    whenDeleted: facts.whenDeleted,
    ready: `${readyReplicas}/${spec.replicas}`,
    selector: Object.entries(selectorLabels(cluster.metadata.name))
      .map(([label, value]) => `${label}=${value}`)
      .join(","),
    ...(replacements.length === 0 ? {} : { replacements }),
    ...(replacing.length === 0 ? {} : { replacing }),
    ...(facts.storageMove === null ? {} : { storageMove: facts.storageMove }),
    ...(blocked.length === 0 ? {} : { blocked }),
    ...(mutated.length === 0 ? {} : { mutated }),
  };
}

/** Copies the status fields about the origin of the data from the old status to the new one. */
function lineageOf({ recoveredFrom, volumeGeneration, copyOf }: KVClusterStatus): KVClusterStatus {
  return {
    ...(copyOf === undefined ? {} : { copyOf }),
    ...(recoveredFrom === undefined ? {} : { recoveredFrom }),
    ...(volumeGeneration === undefined ? {} : { volumeGeneration }),
  };
}

function conditionsOf(
  facts: Facts,
  sources: DegradedSources,
  shardProgress: Finding<ProgressingReason> | null,
): Pick<KVClusterStatus, "conditions" | "symptoms"> {
  const { cluster, now, sharding, spec } = facts;
  const { outcome } = sources;
  const available = sharding ? findStoreAvailable(sharding, sources.available) : sources.available;
  const removed = sharding?.shards.filter(({ state }) => state === "Removing") ?? [];
  const history = { live: cluster.status ?? {}, generation: cluster.metadata.generation, now };
  const suspected = [
    ...findProblems(facts, sources),
    ...(sharding && spec.replicas > 0 ? findShardProblems(cluster, sharding) : []),
  ];
  const problems = suspected.filter(
    ({ grace }) => grace === undefined || hasLasted(history, grace),
  );
  const own = findProgressing(facts, sources);
  const progressing = storeProgress(own, shardProgress);
  const ready = findReady(available, progressing);
  const obstacles =
    ready.status === "True" ? [] : findObstacles(problems, outcome, restartedAtOf(facts));
  const hasWork = ready.status !== "True" && !isDone(own);
  const stalled = (hasWork ? findStalledWork : findStalled)(obstacles, history);
  const isStalled = stalled.finding.status === "True";
  return {
    conditions: [
      toCondition("Available", available, history),
      toCondition(
        "Progressing",
        isStalled ? { ...progressing, status: "False" } : progressing,
        history,
      ),
      toCondition("Degraded", findDegraded(problems), history),
      toCondition("Ready", ready, history),
      toCondition("Stalled", stalled.finding, history),
      ...backupConditions(facts),
    ],
    ...recordSymptoms(history, [
      ...removed.map((shard) => removalGrace(shard).symptom),
      ...stalled.symptoms,
      ...(isLeaderless(facts) ? [leaderless.symptom] : []),
      ...(lacksCopies(facts) ? [COPIES_MISSING] : []),
      ...suspected.flatMap(({ grace }) => grace?.symptom ?? []),
    ]),
  };
}

function isDone({ status, reason }: Finding<ProgressingReason>): boolean {
  return status === "False" && ["AsSpecified", "Hibernated"].includes(reason);
}

/** Chooses between the progress of shard 0 and that of the other shards. */
function storeProgress(
  own: Finding<ProgressingReason>,
  others: Finding<ProgressingReason> | null,
): Finding<ProgressingReason> {
  if (others === null) return own;
  if (own.reason === "GrowingVolumes") {
    return others.status === "True" && others.reason !== own.reason ? others : own;
  }
  return isDone(own) ? others : own;
}

function isDemoted(facts: Facts): boolean {
  const hasAlarm = findAlarms(facts).some(({ reason }) => reason === "Demoted");
  return hasAlarm || findDemotionProblems(facts).length > 0;
}

function blockedOf({ pending }: StepsOutcome): readonly string[] {
  return [
    ...new Set(pending.flatMap((result) => (result.type === "blocked" ? [result.event] : []))),
  ];
}

function mutatedOf({ mutated }: ChildrenPlan): readonly string[] {
  return mutated
    .slice(0, statusLimits.mutated)
    .map((text) => text.slice(0, statusLimits.mutatedCharacters));
}

function toMemberStatus({ cluster }: Facts, member: MemberFact): MemberStatus {
  const { name, nodeId, isVoter, isLeader, health, instance } = member;
  const reported = instance?.node?.type === "responded" ? instance.node.version : null;
  const before = cluster.status?.members?.find((one) => one.nodeId === nodeId)?.version;
  const version = reported ?? before ?? null;
  return {
    name,
    nodeId,
    role: isLeader ? "leader" : isVoter ? "voter" : "learner",
    health,
    ...(version === null ? {} : { version }),
  };
}

/** Returns a member's `missing` status. It's reset during a quorum loss, to delay replacement. */
function toMissing(
  facts: Facts,
  member: MemberFact,
  { reason }: Finding<AvailableReason>,
): Pick<MemberStatus, "missing"> {
  const hasNoQuorum = reason === "QuorumLost" || reason === "RecoveryRequired";
  const missing = hasNoQuorum ? null : missingOf(facts, member);
  return missing === null ? {} : { missing };
}

/** Returns the version that all nodes run, or the previous version while they differ. */
function versionOf({ cluster, instances }: Facts): string | null {
  const versions = instances.flatMap(({ node, pod }) =>
    pod !== null && node?.type === "responded" && node.version !== null ? [node.version] : [],
  );
  const isOne = versions.length > 0 && new Set(versions).size === 1;
  return isOne ? (versions[0] ?? null) : (cluster.status?.currentVersion ?? null);
}

/** Progressing reasons that count as Ready. They include pauses, so that deployments don't hang. */
const settled: ReadonlySet<string> = new Set<ProgressingReason>([
  "AsSpecified",
  "Hibernated",
  "Standby",
  "Paused",
  "RollPaused",
]);

/**
 * The condition Ready: the spec is applied and the store serves. Helm, Flux, Argo CD and
 * `kubectl wait` wait for it (kstatus). It summarizes Available and Progressing.
 */
function findReady(
  available: Finding<AvailableReason>,
  progressing: Finding<ProgressingReason>,
): Finding<AvailableReason | ProgressingReason> {
  const isAsWanted =
    available.status === "True" || ["Hibernated", "Standby"].includes(available.reason);
  if (!isAsWanted) return available;
  const isSettled = progressing.status === "False" && settled.has(progressing.reason);
  return { ...progressing, status: isSettled ? "True" : "False" };
}

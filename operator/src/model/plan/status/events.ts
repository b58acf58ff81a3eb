/**
 * Events about changes of the status. They are derived from the difference between two statuses,
 * and recorded before the new one is written. So a crash loses none, and a repeated one is merged.
 */

import type { KVClusterStatus, MemberStatus } from "../../api/types.ts";
import type { EventIntent } from "../action.ts";
import { backupEvents } from "../archive/status.ts";
import type { Facts } from "../facts/facts.ts";
import { recoveryEvents } from "../recovery/report.ts";
import { shardEvents } from "../sharding/conditions.ts";
import { event } from "../steps/step.ts";
import type { StepsOutcome } from "../steps/steps.ts";
import { conditionOf } from "./condition.ts";
import { describeMutated } from "./progressing.ts";
import { areMembersSettled, type EventReason } from "./reasons.ts";

export function statusEventsOf(
  facts: Facts,
  status: KVClusterStatus,
  outcome: StepsOutcome,
): readonly EventIntent[] {
  const before = facts.cluster.status ?? {};
  return [
    ...specEvents(facts),
    ...restoreEvents(facts, before),
    ...backupEvents(facts, status),
    ...recoveryEvents(facts),
    ...(facts.leaderView === null ? [] : membershipEvents(facts, before, status)),
    ...availabilityEvents(before, status),
    ...degradedEvents(before, status),
    ...stalledEvents(before, status),
    ...progressEvents(before, status),
    ...blockedEvents(before, outcome),
    ...mutationEvents(before, status),
    ...keyEvents(before, status),
    ...moveEvents(before, status),
    ...shardEvents(before, status),
  ];
}

/** Returns the Events that are recorded once for each change of the spec. */
function specEvents({ cluster }: Facts): readonly EventIntent[] {
  const { replicas } = cluster.spec;
  if (cluster.status?.observedGeneration === cluster.metadata.generation) return [];
  if (replicas === 0 || replicas % 2 === 1) return [];
  const survived = replicas / 2 - 1;
  const note = `${replicas} nodes tolerate as many failures as ${replicas - 1} (${survived})`;
  return [event("EvenReplicas", `${note}: use an odd number of replicas`)];
}

/** Returns the Events about a restore, in the reconcile that records the cluster ID. */
function restoreEvents({ restorePod }: Facts, before: KVClusterStatus): readonly EventIntent[] {
  const outcome = restorePod?.outcome;
  if (outcome?.type !== "restored" || before.clusterId !== undefined) return [];
  const { clusterId, keys, revision } = outcome;
  const content =
    keys === null ? "" : ` with ${keys} keys, which continues at revision ${revision}`;
  return [event("Restored", `restored the backup as cluster ${clusterId}${content}`)];
}

function membershipEvents(
  { members, leaderView }: Facts,
  before: KVClusterStatus,
  status: KVClusterStatus,
): readonly EventIntent[] {
  const known = before.members ?? [];
  const now = status.members ?? [];
  const events = now.flatMap((member) => {
    const lag = members.find(({ nodeId }) => nodeId === member.nodeId)?.lag ?? null;
    return memberEvents(member, { lag, voters: countVoters(now), known });
  });
  const gone = known
    .filter(({ nodeId }) => now.every((member) => member.nodeId !== nodeId))
    .map(({ name, nodeId }) =>
      event("MemberRemoved", `removed ${name} (node ${nodeId}); members left: ${now.length}`),
    );
  const isNewLeader = status.leader !== undefined && status.leader !== before.leader;
  const note = `${status.leader} is the leader in term ${leaderView?.node.term}`;
  return [...events, ...gone, ...(isNewLeader ? [event("LeaderChanged", note)] : [])];
}

function countVoters(members: readonly MemberStatus[]): number {
  return members.filter(({ role }) => role !== "learner").length;
}

interface MemberContext {
  /** How many entries the member is behind the leader. Null if the leader didn't report it. */
  readonly lag: number | null;
  readonly voters: number;
  readonly known: readonly MemberStatus[];
}

function memberEvents(member: MemberStatus, news: MemberContext): readonly EventIntent[] {
  const { name, nodeId, role } = member;
  const before = news.known.find((one) => one.nodeId === nodeId);
  const who = `${name} (node ${nodeId})`;
  const lag = news.lag === null ? "" : `, ${news.lag} entries behind the leader`;
  const admitted = event("MemberAdmitted", `${who} was added as a learner${lag}`);
  const promoted = event(
    "MemberPromoted",
    `${who} was promoted to voter${lag}; voters: ${news.voters}`,
  );
  if (before !== undefined) {
    return before.role === "learner" && role !== "learner" ? [promoted] : [];
  }
  if (role === "learner") return [admitted];
  // Founding members start as voters. For a later voter, emit both "added" and "promoted" Events.
  if (news.known.length === 0) return [event("MemberAdmitted", `${who} is a voter`)];
  return [event("MemberAdmitted", `${who} was added as a learner`), promoted];
}

function availabilityEvents(
  before: KVClusterStatus,
  status: KVClusterStatus,
): readonly EventIntent[] {
  const was = conditionOf(before, "Available");
  const is = conditionOf(status, "Available");
  if (is === null || was?.reason === is.reason) return [];
  if (is.reason === "QuorumLost") return [event("QuorumLost", is.message)];
  if (is.reason === "RecoveryRequired") return [event("RecoveryRequired", is.message)];
  if (is.reason === "DataLost") return [event("DataLost", is.message)];
  if (is.reason === "Hibernated") return [event("Hibernated", is.message)];
  const hasLeader = ["QuorumHealthy", "NoEndpoints", "WritesRejected", "ShardUnavailable"].includes(
    is.reason,
  );
  const wasLost = was?.reason === "QuorumLost" || was?.reason === "RecoveryRequired";
  const isBack = hasLeader || is.reason === "NoLeader";
  if (wasLost && isBack) return [event("QuorumRegained", is.message)];
  const isFirst = was === null || was.reason === "NotBootstrapped";
  if (!hasLeader || !isFirst) return [];
  return [event("Bootstrapped", `cluster ${status.clusterId}: ${status.leader} is the leader`)];
}

/** Reasons of Degraded that no other Event reports. */
const DEGRADED_EVENTS: readonly EventReason[] = [
  "ForeignData",
  "Misconfigured",
  "MemberRolledBack",
  "DataKept",
  "ClaimDeleted",
  "MemberCorrupt",
  "MemberIncompatible",
  "MemberLost",
  "PodFailing",
  "Replaced",
  "Demoted",
  "DiskFull",
  "WritesFailing",
  "VolumeFailing",
  "ObjectFailing",
  "ShardDegraded",
  "ReshardingBlocked",
];

function degradedEvents(before: KVClusterStatus, status: KVClusterStatus): readonly EventIntent[] {
  const was = conditionOf(before, "Degraded")?.reason;
  const is = conditionOf(status, "Degraded");
  const error = DEGRADED_EVENTS.find((reason) => reason === is?.reason);
  return error === undefined || error === was ? [] : [event(error, is?.message ?? "")];
}

function stalledEvents(before: KVClusterStatus, status: KVClusterStatus): readonly EventIntent[] {
  const stalled = conditionOf(status, "Stalled");
  const isNew = stalled?.status === "True" && conditionOf(before, "Stalled")?.status !== "True";
  return isNew ? [event("Stalled", stalled.message)] : [];
}

const ROLLS: ReadonlySet<string> = new Set(["Rolling", "RollPaused", "RollFailing"]);
const SCALES: ReadonlySet<string> = new Set(["ScalingUp", "ScalingDown", "ScaleDownBlocked"]);

function progressEvents(before: KVClusterStatus, status: KVClusterStatus): readonly EventIntent[] {
  const was = conditionOf(before, "Progressing")?.reason ?? "";
  const is = conditionOf(status, "Progressing");
  if (is === null || was === is.reason) return [];
  const { reason, message } = is;
  const isOwnEvent = reason === "ScalingUp" || reason === "ScalingDown" || reason === "Restoring";
  if (isOwnEvent) return [event(reason, message)];
  if (reason === "Rolling" && !ROLLS.has(was)) return [event("RollStarted", message)];
  if (!areMembersSettled(reason)) return [];
  if (ROLLS.has(was)) return [event("RollDone", message)];
  return SCALES.has(was) ? [event("ScalingDone", message)] : [];
}

/** Returns an Event for each new reason that blocks one of the operator's planned changes. */
function blockedEvents(before: KVClusterStatus, { pending }: StepsOutcome): readonly EventIntent[] {
  const reported = new Set(before.blocked);
  return pending.flatMap((result) => {
    if (result.type !== "blocked" || reported.has(result.event)) return [];
    reported.add(result.event);
    return [event(result.event, result.message)];
  });
}

/** Returns Events for a change of the active encryption key, and for deleted keys. */
function keyEvents(
  { encryption: before }: KVClusterStatus,
  { encryption: now }: KVClusterStatus,
): readonly EventIntent[] {
  if (before === undefined || now === undefined) return [];
  const present = new Set([now.activeKey, ...now.olderKeys.map(({ id }) => id)]);
  const deleted = before.olderKeys.filter(({ id }) => !present.has(id)).map(({ id }) => id);
  const replaced = `${now.activeKey} replaces ${before.activeKey} once every node has it`;
  const isRotated = now.activeKey !== before.activeKey;
  return [
    ...(isRotated ? [event("EncryptionKeyRotated", replaced)] : []),
    ...(deleted.length > 0 ? [event("EncryptionKeysDeleted", deleted.join(", "))] : []),
  ];
}

/** Returns an Event when a move to another storage class starts or ends. */
function moveEvents(
  { storageMove: before }: KVClusterStatus,
  { storageMove: now }: KVClusterStatus,
): readonly EventIntent[] {
  if (before === undefined && now !== undefined) {
    return [event("MoveStarted", `${now.remaining.join(", ")} will move to another storage class`)];
  }
  const isDone = before !== undefined && now === undefined;
  return isDone ? [event("MoveDone", "no member is left to move to another storage class")] : [];
}

/** Returns an Event when a mutating webhook makes a new change. */
function mutationEvents(
  { mutated: reported = [] }: KVClusterStatus,
  { mutated = [] }: KVClusterStatus,
): readonly EventIntent[] {
  if (mutated.every((one) => reported.includes(one))) return [];
  return [event("ObjectsMutated", describeMutated(mutated))];
}

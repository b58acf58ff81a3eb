/** Computes the condition Progressing: what the operator is doing or waiting for. */

import type { Facts } from "../facts/facts.ts";
import { describeInstance } from "../facts/instances.ts";
import { describeGrowingVolumes } from "../facts/object-health.ts";
import type { StepsOutcome } from "../steps/steps.ts";
import { isBeyondRepair } from "./available.ts";
import { conditionOf, type Finding } from "./condition.ts";
import type { DegradedSources } from "./degraded.ts";
import type { ProgressingReason } from "./reasons.ts";
import { describeStopped } from "./rollback.ts";

type Progress = Finding<ProgressingReason>;

export function findProgressing(facts: Facts, sources: DegradedSources): Progress {
  const { children } = sources;
  const progress = findProgress(facts, sources);
  if (children.mutated.length === 0) return progress;
  return { ...progress, message: `${progress.message}; ${describeMutated(children.mutated)}` };
}

/** Describes fields that a webhook changed. Such changes are intended, so they aren't an error. */
export function describeMutated(mutated: readonly string[]): string {
  return `changed by a mutating webhook: ${mutated.join(", ")}`;
}

function findProgress(facts: Facts, { available, outcome, children }: DegradedSources): Progress {
  const { act, pending } = outcome;
  const { spec } = facts;
  const stopped = act === null && available.status === "True" ? describeStopped(facts) : null;
  if (stopped !== null) return { status: "False", reason: "MemberRolledBack", message: stopped };
  if (spec.paused) {
    return {
      status: "False",
      reason: "Paused",
      message: `${facts.whyPaused}: the operator makes no changes`,
    };
  }
  if (spec.replicas === 0) return findHibernation(facts);
  if (available.reason === "Standby") return { ...available, reason: "Standby" };
  if (act !== null) return { status: "True", reason: act.reason, message: act.message };
  if (isBeyondRepair(available)) {
    return { status: "False", reason: "RecoveryRequired", message: available.message };
  }
  const blocked = findPending("False", pending, "blocked") ?? findPending("True", pending, "wait");
  if (blocked !== null) return blocked;
  if (children.actions.length > 0) {
    const message = `updating ${children.actions.length} Kubernetes objects`;
    return { status: "True", reason: "Repairing", message };
  }
  return findAwaited(facts);
}

/** Builds the Progressing condition from the planner steps that are waiting, or are blocked. */
function findPending(
  status: Progress["status"],
  pending: StepsOutcome["pending"],
  type: StepsOutcome["pending"][number]["type"],
): Progress | null {
  const results = pending.filter((result) => result.type === type);
  const [first] = results;
  if (first === undefined) return null;
  return { status, reason: first.reason, message: results.map((r) => r.message).join("; ") };
}

/** Describes the work that a hibernated cluster has left, so that it doesn't count as Ready. */
function describeUnfinished(facts: Facts): string | null {
  const { spec, recovery, restore, inheritedId, sharding } = facts;
  if (recovery !== null) return `waiting for KVRestore ${recovery.request.metadata.name}`;
  if (restore?.type === "blocked") return restore.why;
  const { restore: wanted } = spec.bootstrap;
  const isStandby = wanted?.archive?.follow === true && wanted.archive.promote === undefined;
  const hasData = restore === null || inheritedId !== null;
  const isDone = hasData && (sharding?.unrestored.length ?? 0) === 0;
  // Without `spec.bootstrap`, a restore is certain only once shard 0 was restored from the archive.
  if ((wanted === undefined && !hasData) || isStandby || isDone) return null;
  const field = wanted === undefined ? "spec.backup" : "spec.bootstrap";
  return `the restore hasn't finished: keep ${field}, and end the hibernation`;
}

function findHibernation(facts: Facts): Progress {
  const running = facts.instances.filter(({ pod }) => pod !== null);
  const reason = "Hibernated";
  const unfinished = describeUnfinished(facts);
  if (unfinished !== null) return { status: "True", reason, message: unfinished };
  if (running.length === 0) return { status: "False", reason, message: "all nodes are stopped" };
  const names = running.map(({ name }) => name).join(", ");
  return { status: "True", reason, message: `waiting for ${names} to stop` };
}

/** Reports what the cluster waits for, such as starting nodes, when the operator is idle. */
function findAwaited(facts: Facts): Progress {
  const { members, cluster, spec, statefulSet, updateRevision } = facts;
  const away = members.filter(
    ({ isHealthy, instance }) => !isHealthy || instance?.pod?.isReady !== true,
  );
  if (away.length === 0 && statefulSet !== null && updateRevision === null) {
    // Until Kubernetes observes the update, it's unknown which pods are outdated.
    const message = "waiting for Kubernetes to observe the updated StatefulSet";
    return { status: "True", reason: "Repairing", message };
  }
  const growing = describeGrowingVolumes(facts);
  if (away.length === 0 && growing.length > 0) {
    return { status: "True", reason: "GrowingVolumes", message: growing.join("; ") };
  }
  if (away.length === 0) {
    const message = `${members.length} of ${spec.replicas} nodes are voters and ready`;
    return { status: "False", reason: "AsSpecified", message };
  }
  const names = away.map(({ instance, name }) =>
    instance === null ? `pod ${name} does not exist yet` : describeInstance(instance),
  );
  const before = conditionOf(cluster.status, "Progressing")?.reason;
  const reason = CONTINUING.find((one) => one === before) ?? "WaitingForNodes";
  return { status: "True", reason, message: `waiting: ${names.join("; ")}` };
}

/** Reasons of the Progressing condition that are kept until the new pods are ready. */
const CONTINUING: readonly ProgressingReason[] = ["Rolling", "Replacing", "ScalingUp"];

/**
 * Restores from an archive, and standbys. One pod makes a plan, and `status.restore` records it
 * before any pod uses it. Shard 0 is restored first. Its cluster ID makes the plan final, and only
 * then do the other shards get it. So all shards are restored with the same plan.
 */
import type { KVCluster, RestoreStatus } from "../../api/types.ts";
import {
  type ArchiveRestore,
  archiveRestoreOf,
  hasLocation,
} from "../../desired/archive/location.ts";
import { requestOf } from "../../desired/archive/pods.ts";
import { ACCEPT_LOSS_ANNOTATION, planPodName, restorePodName, shardName } from "../../names.ts";
import type { Observed, ObservedPlanPod, ObservedRestorePod } from "../../observed.ts";
import { hasSharding, isShard } from "../../store.ts";
import { inheritedStatus } from "../facts/recreation.ts";
import { isBeingDeleted } from "../facts/store-views.ts";
import { DISCARDING, type RestoreState } from "../recovery/restore-state.ts";
import { startErrors } from "../secrets/secrets.ts";
import { conditionOf } from "../status/condition.ts";
import { keyAdvice } from "./advice.ts";
import { whyShardVolumesBlock, whyVolumesBlock } from "./old-volumes.ts";
import { backupReportOf } from "./report.ts";
import { timelineAdvice } from "./timeline.ts";

/** Errors of the restore tool that retries can't fix until a person intervenes. */
const LASTING_CODE =
  /^(TIMELINE_\w+|FENCE_FAILED|ARCHIVE_INCOMPLETE|ARCHIVE_KEY_MISSING|RECOVERY_KEY_INVALID|NEWER_VERSION)$/;

/** Returns the code of a pod's error, or "". The tool ends with `CODE: message`. */
function errorCodeOf(pod: ObservedRestorePod | ObservedPlanPod | null): string {
  if (pod === null || pod.isLeaving || !("why" in pod.outcome)) return "";
  return /^(\w+): /.exec(pod.outcome.why)?.[1] ?? "";
}

/** Returns what may get past the plan pod's error, unless that pod was already allowed it. */
function overrideOf(
  pod: ObservedPlanPod | null,
  restore: ArchiveRestore,
): RestoreState["override"] {
  const code = errorCodeOf(pod);
  if (code === "FENCE_FAILED" || code === "TIMELINE_AMBIGUOUS")
    return restore.promote === undefined || pod?.isForced ? undefined : "NeedsForce";
  const isLatest = restore.toTime === undefined && restore.toRevision === undefined;
  const isLoss = isLatest && (code === "ARCHIVE_INCOMPLETE" || code === "ARCHIVE_GAP");
  return isLoss && !pod?.acceptsLoss ? "NeedsAcceptLoss" : undefined;
}

/** Returns the restore plan in the status, or null if the requested restore has changed. */
function currentPlan(cluster: KVCluster, restore: ArchiveRestore): RestoreStatus | null {
  const recorded = cluster.status?.restore;
  if (recorded?.request !== requestOf(cluster, restore)) return null;
  return recorded.mode === "Follow" && restore.promote !== undefined ? null : recorded;
}

/**
 * Whether a standby's plan must leave the status before a pod may fence the primary. If the
 * promotion is then withdrawn, the standby needs a new plan. The pod that makes it looks for the
 * fence, and finishes the promotion if it finds one. So a withdrawal never leaves no primary.
 */
function mustForgetPlan({ status }: KVCluster, { promote }: ArchiveRestore): boolean {
  return promote !== undefined && status?.restore?.mode === "Follow" && "plan" in status.restore;
}

/** Reports whether a store may start empty, because there is no backup to restore. */
export function mayStartBlank(cluster: KVCluster): boolean {
  const restore = archiveRestoreOf(cluster);
  if (restore === null) return cluster.spec.bootstrap.restore === undefined;
  return currentPlan(cluster, restore)?.mode === "Blank";
}

/** Removes `readOnlyReason` from the restore status once all shards are writable again. */
function withoutPastDemotion(
  observed: Observed,
  recorded: RestoreStatus | undefined,
): RestoreStatus | undefined {
  const isWritable = backupReportOf(observed)?.shards.every(({ demotion }) => demotion === "none");
  if (recorded === undefined || isWritable !== true) return recorded;
  const { readOnlyReason: _, ...rest } = recorded;
  return rest;
}

/** Computes the KVCluster's `status.restore`: the progress of a restore from the archive. */
export function restoreStatusOf(
  observed: Observed,
  state: RestoreState | null,
): RestoreStatus | undefined {
  const { cluster, planPod } = observed;
  const restore = archiveRestoreOf(cluster);
  const recorded = withoutPastDemotion(observed, cluster.status?.restore);
  if (recorded !== undefined && restore !== null && mustForgetPlan(cluster, restore)) {
    const { plan: _, ...rest } = recorded;
    return rest;
  }
  if (restore === null || state?.work?.isPlanning !== true) return recorded;
  const request = requestOf(cluster, restore);
  if (planPod?.outcome.type !== "planned" || planPod.request !== request) return recorded;
  const { result } = planPod.outcome;
  if (result.plan === undefined) return { mode: "Blank", request };
  const isFinal = !restore.follow || result.lostSecondsMax !== undefined;
  if (!isFinal && restore.promote !== undefined) return recorded;
  return { ...result, mode: isFinal ? "Restore" : "Follow", request };
}

/** Returns the state of a new KVCluster's archive restore, or null if its nodes should start. */
export function archiveStateOf(observed: Observed, restore: ArchiveRestore): RestoreState | null {
  const { cluster, claims, statefulSet, nodes } = observed;
  const retained = claims.filter((one) => !one.isForRestore && !isBeingDeleted(one));
  const obstacle = whyVolumesBlock(observed, restore);
  if (obstacle !== null) return { type: "blocked", why: obstacle };
  if (mayStartBlank(cluster) || inheritedStatus(observed) !== null) return null;
  if (statefulSet !== null || retained.length > 0) {
    // Existing volumes prevent a restore, unless every node reports that it has no data.
    const areBlank = nodes.every((node) => node.type === "responded" && node.phase === "blank");
    const isOpen = restore.ifEmpty === "StartBlank" && currentPlan(cluster, restore) === null;
    const mustCheck = nodes.length > 0 && areBlank && isOpen && !isShard(cluster);
    return mustCheck && hasLocation(restore) ? planning(observed, restore) : null;
  }
  if (!hasLocation(restore)) {
    const why = "spec.bootstrap.restore.archive has no location: set its s3, or spec.backup";
    return { type: "blocked", why };
  }
  const awaited = [
    ...claims.filter(isBeingDeleted).map(({ name }) => `waiting for claim ${name} to be deleted`),
    ...startErrors(observed),
  ];
  if (awaited.length > 0) return { type: "waiting", why: awaited.join("; ") };
  return isShard(cluster) ? shardStateOf(observed, restore) : parentStateOf(observed, restore);
}

function parentStateOf(observed: Observed, restore: ArchiveRestore): RestoreState {
  const { cluster, claims, restorePod } = observed;
  const current = currentPlan(cluster, restore);
  if (current?.plan === undefined) {
    const isUsed = claims.length > 0 || restorePod !== null;
    if (!isUsed || cluster.status?.restore?.mode === "Follow") return planning(observed, restore);
    return DISCARDING;
  }
  const { shards = 1, mode, plan } = current;
  if (shards > 1 && !hasSharding(cluster)) {
    return { type: "blocked", why: `the archive has ${shards} shards: set spec.sharding` };
  }
  const obstacle = whyShardVolumesBlock(observed);
  if (obstacle !== null) return { type: "blocked", why: obstacle };
  return mode === "Follow" ? following(observed, restore) : restoring(observed, restore, plan);
}

function shardStateOf(observed: Observed, restore: ArchiveRestore): RestoreState {
  const { clusterId, restore: recorded } = observed.parent?.status ?? {};
  const { plan, shards = 0, mode } = recorded ?? {};
  const isIncluded = (observed.cluster.spec.shardOf?.number ?? 0) < shards;
  if (clusterId !== undefined && mode === "Restore" && plan !== undefined && isIncluded) {
    return restoring(observed, restore, plan);
  }
  if (restore.follow && restore.promote === undefined) return following(observed, restore);
  const why = "waiting for shard 0 to be restored";
  return { type: "running", why, work: { isFollowing: restore.follow } };
}

function planning({ cluster, planPod = null }: Observed, restore: ArchiveRestore): RestoreState {
  const isFollowing = restore.follow && cluster.status?.restore?.mode === "Follow";
  const task =
    restore.promote === "Planned"
      ? "is waiting for the primary's demotion (`kubectl kv demote`, or set promote: Forced)"
      : "is reading the archive";
  const state = describePod(cluster, planPod, {
    name: planPodName(cluster.metadata.name),
    task,
  });
  const override = overrideOf(planPod, restore);
  const advice =
    override === "NeedsAcceptLoss"
      ? `. To accept an earlier point, annotate the KVCluster with ${ACCEPT_LOSS_ANNOTATION}=true`
      : timelineAdvice(restore, errorCodeOf(planPod));
  const work = { isPlanning: !mustForgetPlan(cluster, restore), isFollowing };
  return { ...state, why: `${state.why}${advice}`, override, work };
}

function restoring(observed: Observed, { follow }: ArchiveRestore, plan: string): RestoreState {
  const name = restorePodName(observed.cluster.metadata.name);
  const state = describePod(observed.cluster, observed.restorePod, {
    name,
    task: "is restoring the archive",
  });
  return { ...state, work: { plan, isFollowing: follow } };
}

function following(
  { cluster, restorePod, shards = [] }: Observed,
  restore: ArchiveRestore,
): RestoreState {
  const { name } = cluster.metadata;
  const work = { isFollowing: true };
  if (restorePod?.isReady !== true || restorePod.isLeaving) {
    // A standby's pod retries errors without exiting, so point to its log and a likely fix.
    const key = keyAdvice(cluster, restore, "ARCHIVE_KEY_MISSING");
    const task = `hasn't caught up with the archive (see its log; for ARCHIVE_KEY_MISSING, ${key})`;
    return { ...describePod(cluster, restorePod, { name: restorePodName(name), task }), work };
  }
  const count = Math.min(cluster.status?.restore?.shards ?? 1, cluster.spec.sharding?.shards ?? 1);
  const behind = shards.slice(0, count - 1).flatMap(({ number, cluster: shard }) => {
    const available = conditionOf(shard?.status, "Available");
    if (available?.reason === "Standby") return [];
    return available?.message ?? `waiting for ${shardName(name, number)} to be created`;
  });
  if (behind.length > 0) return { type: "running", why: behind.join("; "), work };
  const all = cluster.status?.restore?.shards ?? 1;
  const part = count < all ? `${count} of the ${all} shards (raise spec.sharding.shards) of ` : "";
  const why =
    `the standby has caught up with ${part}the archive, ` +
    "and serves nothing until it is promoted";
  return { type: "standby", why, work };
}

function describePod(
  cluster: KVCluster,
  pod: ObservedRestorePod | ObservedPlanPod | null,
  { name, task }: { readonly name: string; readonly task: string },
): RestoreState {
  if (pod?.isLeaving) return { type: "running", why: `waiting for pod ${name} to be deleted` };
  const outcome = pod?.outcome;
  if (outcome?.type === "failed" || outcome?.type === "retrying") {
    const remedy =
      outcome.type === "failed"
        ? "fix the cause, then delete the pod to retry"
        : "it retries by itself, or at once if you delete it";
    const type = LASTING_CODE.test(errorCodeOf(pod)) ? "blocked" : "failed";
    const restore = archiveRestoreOf(cluster);
    const key = restore && keyAdvice(cluster, restore, outcome.why);
    return { type, why: `pod ${name}: ${outcome.why}; ${key ? `${key}; ` : ""}${remedy}` };
  }
  const problem = outcome?.type === "running" && outcome.problem ? `: ${outcome.problem}` : "";
  return { type: "running", why: `pod ${name} ${task}${problem}` };
}

/** Creates and deletes the pods and the volume claim that restore a store from an archive. */

import { whyKept } from "@kvcluster/protocol";
import { archiveRestoreOf } from "../../desired/archive/location.ts";
import {
  buildArchiveRestorePod,
  buildFollowerPod,
  buildPlanPod,
  restoreSourceOf,
} from "../../desired/archive/pods.ts";
import type { DesiredInputs } from "../../desired/inputs.ts";
import { buildRestoreClaim } from "../../desired/restore.ts";
import type { KubeObject } from "../../kube-object.ts";
import { INTENT_ANNOTATION } from "../../names.ts";
import type { Observed, ObservedPlanPod, ObservedRestorePod } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { isUnusedRestore } from "../facts/volumes.ts";
import { STUCK_AFTER_MS } from "../limits.ts";
import type { ArchiveWork } from "../recovery/restore-state.ts";

type LivePod = ObservedRestorePod | ObservedPlanPod;

export function planArchiveObjects(
  observed: Observed,
  inputs: DesiredInputs,
  work: ArchiveWork,
): readonly KubeAction[] {
  const { cluster, claims, planPod = null, restorePod, now } = observed;
  // Delete an outdated claim only once its restore pod is gone and can't report success anymore.
  if (work.isDiscarding && restorePod === null) {
    return [...syncPod(planPod, null, now), ...discardClaims(observed)];
  }
  const restore = archiveRestoreOf(cluster);
  if (restore === null || cluster.spec.replicas === 0) {
    return [planPod, restorePod].flatMap((pod) => syncPod(pod, null, now));
  }
  const { plan } = work;
  const planning = syncPod(planPod, work.isPlanning ? buildPlanPod(inputs, restore) : null, now);
  const follower = work.isFollowing ? buildFollowerPod(inputs, restore) : null;
  if (plan !== undefined && restorePod !== null && canFinish(restorePod, follower)) {
    const { name: pod, uid, hasPlan } = restorePod;
    return hasPlan ? planning : [{ type: "promoteFollower", pod, uid, plan }, ...planning];
  }
  const pod = plan === undefined ? follower : buildArchiveRestorePod(inputs, restore, plan);
  const claim = pod === null || claims.length > 0 ? [] : [createRestoreClaim(inputs)];
  return [...planning, ...claim, ...syncPod(restorePod, pod, now)];
}

/** Whether a standby's pod is running and up to date, so that it can finish the restore. */
function canFinish(live: ObservedRestorePod, follower: KubeObject | null): boolean {
  return isCurrent(live, follower) && !live.isLeaving && live.outcome.type === "running";
}

function isCurrent(live: LivePod, wanted: KubeObject | null): boolean {
  return live.intent === wanted?.metadata.annotations?.[INTENT_ANNOTATION];
}

/**
 * Creates, replaces or deletes a pod.
 * @param wanted null: there should be none
 */
export function syncPod(
  live: LivePod | null,
  wanted: KubeObject | null,
  now: number,
): readonly KubeAction[] {
  if (live === null) return wanted === null ? [] : [create(wanted)];
  const remove = (why: string, force = false): readonly KubeAction[] => [
    { type: "deletePod", pod: live.name, uid: live.uid, force, why },
  ];
  if (live.isLeaving) {
    // After a deletion with --cascade=orphan, nothing else deletes the pod.
    if (live.deletingUntil == null) return remove("it belongs to an earlier KVCluster");
    const isStuck = now - live.deletingUntil > STUCK_AFTER_MS;
    return isStuck ? remove("its Kubernetes node doesn't respond", true) : [];
  }
  if (wanted === null) return remove("it is no longer needed");
  if (live.outcome.type === "disrupted") return remove("it was evicted");
  return isCurrent(live, wanted) ? [] : remove("the spec has changed");
}

function discardClaims(observed: Observed): readonly KubeAction[] {
  const { cluster, claims } = observed;
  const own = claims.filter((claim) => {
    const holds = isUnusedRestore(observed, claim) ? "backup" : "unknown";
    return whyKept({ type: "volume", holds, isNamed: false }) === null;
  });
  return own.map(({ name, uid }) => {
    const metadata = { namespace: cluster.metadata.namespace, name, uid };
    const object = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
    return { type: "deleteChild", object, why: "its restore is outdated" };
  });
}

export function createRestoreClaim(inputs: DesiredInputs): KubeAction {
  return create(buildRestoreClaim(inputs, restoreSourceOf(inputs.cluster)));
}

export function create(object: KubeObject): KubeAction {
  return { type: "apply", object, isNew: true, why: "created" };
}

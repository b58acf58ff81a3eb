/**
 * The number of replicas of the StatefulSet: `spec.replicas`, but enough for every member's pod. It
 * shrinks only after the leader has reported the members, or to 0 for hibernation.
 */

import { ordinalOf } from "../../names.ts";
import type { Observed, ObservedClaim, ObservedPod } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import type { StoreViews } from "../facts/store-views.ts";

/**
 * Returns `spec.replicas`, except that no node stops while only its pod keeps its data alive. A
 * member whose volume claim is being deleted is replaced first.
 */
export function wantedReplicas(observed: Observed, store: StoreViews): number {
  const { cluster, claims, pods } = observed;
  if (cluster.spec.replicas > 0) return cluster.spec.replicas;
  // Keep pods for members that are being replaced, so each rejoins before the next pod stops.
  const replaced = cluster.status?.replacing ?? [];
  const names = [...namesIn(store), ...rememberedIn(observed), ...replaced];
  const isHeld = claims.some(({ isDeleting, ordinal }) => {
    const pod = pods.find((one) => one.ordinal === ordinal);
    return isDeleting && pod?.deletingUntil === null && names.includes(pod.name);
  });
  return isHeld ? firstFree(observed, names) : 0;
}

/** Returns the StatefulSet's replica count: `wanted`, or more while members need more pods. */
export function replicasOf(observed: Observed, store: StoreViews, wanted: number): number {
  const { statefulSet } = observed;
  // Scale straight to 0 pods if that is wanted. The members and their data are kept.
  if (wanted === 0) return 0;
  if (store.leaderView !== null) return Math.max(wanted, firstFree(observed, namesIn(store)));
  const names = [...namesIn(store), ...rememberedIn(observed)];
  const floor = Math.max(wanted, firstFree(observed, names));
  const live = statefulSet?.replicas ?? 0;
  // Before the bootstrap, run as many pods as the spec says, plus any whose volume may have data.
  if (store.clusterId === null)
    return Math.max(floor, firstFreeClaim(observed.claims.filter(mayHoldData)));
  // When scaling up, start a pod for every existing claim, because any of them may belong to a
  // member that the status doesn't list, for example one added just before the operator crashed.
  return Math.max(floor, live, floor > live ? firstFreeClaim(observed.claims) : 0);
}

/** Stops pods for a hibernation if they have no StatefulSet that could be scaled to 0. */
export function stopPods(pods: readonly ObservedPod[]): readonly KubeAction[] {
  const why = "the store hibernates";
  return pods
    .filter(({ deletingUntil }) => deletingUntil === null)
    .map(({ name, uid }) => ({ type: "deletePod", pod: name, uid, force: false, why }));
}

function mayHoldData({ isUnprovisioned }: ObservedClaim): boolean {
  return isUnprovisioned !== true;
}

function rememberedIn({ cluster }: Observed): readonly string[] {
  return (cluster.status?.members ?? []).map(({ name }) => name);
}

function namesIn({ leaderView, views }: StoreViews): readonly string[] {
  const reported = leaderView === null ? views : [leaderView];
  return reported.flatMap(({ members }) => members.map(({ name }) => name));
}

/** Returns the number of pods that the members recorded in the status need. */
export function rememberedNodes(observed: Observed): number {
  return firstFree(observed, rememberedIn(observed));
}

function firstFree({ cluster }: Observed, names: readonly string[]): number {
  const ordinals = names.map((name) => ordinalOf(cluster.metadata.name, name) ?? -1);
  return Math.max(-1, ...ordinals) + 1;
}

function firstFreeClaim(claims: readonly ObservedClaim[]): number {
  return Math.max(-1, ...claims.map(({ ordinal }) => ordinal)) + 1;
}

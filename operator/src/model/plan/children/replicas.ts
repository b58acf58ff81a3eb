/**
 * How many pods the StatefulSet is to have: what is asked for, but never fewer than hold a member.
 * It shrinks only on the leader's word of who the members are; or to nothing, when asked to.
 */

import { ordinalOf } from "../../names.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import type { StoreViews } from "../facts/store-views.ts";

/**
 * `spec.replicas`, except that no node stops while its pod is all that keeps its data: a member
 * whose volume claim is being deleted is replaced before.
 */
export function wantedReplicas(observed: Observed, store: StoreViews): number {
  const { cluster, claims, pods } = observed;
  if (cluster.spec.replicas > 0) return cluster.spec.replicas;
  // Whoever was replaced has to be back before the next one can be.
  const replaced = cluster.status?.replacing ?? [];
  const names = [...namesIn(store), ...rememberedIn(observed), ...replaced];
  const isHeld = claims.some(({ isDeleting, ordinal }) => {
    const pod = pods.find((one) => one.ordinal === ordinal);
    return isDeleting && pod?.deletingUntil === null && names.includes(pod.name);
  });
  return isHeld ? firstFree(observed, names) : 0;
}

/** @param wanted what `wantedReplicas` returns */
export function replicasOf(observed: Observed, store: StoreViews, wanted: number): number {
  const { statefulSet } = observed;
  // Hibernation: every node goes, the members and their data stay.
  if (wanted === 0) return 0;
  if (store.leaderView !== null) return Math.max(wanted, firstFree(observed, namesIn(store)));
  const names = [...namesIn(store), ...rememberedIn(observed)];
  const floor = Math.max(wanted, firstFree(observed, names));
  const live = statefulSet?.replicas ?? 0;
  // Bootstrap waits for every pod. One that found no room must go when the spec is corrected.
  if (store.clusterId === null)
    return Math.max(floor, firstFreeClaim(observed.claims.filter(mayHoldData)));
  // Whoever has a claim may be a member that nobody remembers: of a cluster that was deleted, or
  // admitted just before the operator died. When pods are made anyway, each of them starts.
  return Math.max(floor, live, floor > live ? firstFreeClaim(observed.claims) : 0);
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

/** Nodes that the store's members needed when they were last known. */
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

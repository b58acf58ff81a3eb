/** The rules of the Eviction API (kubernetes, pkg/registry/core/pod/storage/eviction.go). */
import { at } from "../../src/kube/client/decode-json.ts";
import type { KubeObject } from "../../src/model/index.ts";
import { SimKubeError } from "./error.ts";
import type { SimKubernetes, SimPod } from "./kubernetes.ts";

/**
 * Checks an eviction against a disruption budget.
 * @throws SimKubeError disruptionBudget
 */
export function admitEviction(
  { pods, statefulSet }: SimKubernetes,
  pod: SimPod,
  budget: KubeObject | undefined,
): void {
  if (budget === undefined || !pod.isRunning || pod.deletingUntil !== null) return;
  const expected = statefulSet?.replicas ?? 0;
  const unavailableMax = at(budget, "spec", "maxUnavailable");
  const desired = typeof unavailableMax === "number" ? Math.max(0, expected - unavailableMax) : 0;
  const healthy = pods.filter((one) => one.isReady && one.deletingUntil === null).length;
  if (healthy > desired) return;
  const isAlwaysAllowed = at(budget, "spec", "unhealthyPodEvictionPolicy") === "AlwaysAllow";
  // A budget that needs no healthy pod doesn't count as met.
  if (!pod.isReady && (isAlwaysAllowed || (healthy >= desired && desired > 0))) return;
  throw new SimKubeError("disruptionBudget", `${healthy} pods are healthy, ${desired} are needed`);
}

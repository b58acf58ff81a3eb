/** Creates the pods and the claim that a recovery needs, commits it, and cleans up after it. */
import type { DesiredInputs } from "../../desired/inputs.ts";
import { buildInspectionPod, buildSalvageClaim, buildSalvagePod } from "../../desired/restore.ts";
import type { KubeObject } from "../../kube-object.ts";
import { INTENT_ANNOTATION } from "../../names.ts";
import type { Observed, ObservedRecoveryPod } from "../../observed.ts";
import { compareQuantities } from "../../quantity.ts";
import type { KubeAction } from "../action.ts";
import type { Recovery, Salvage } from "./state.ts";
import { currentGeneration, generationOf } from "./volume-generation.ts";

interface WantedPod {
  readonly subject: string;
  readonly object: KubeObject;
}

/** Plans the pods and claim of a quorum recovery. If `recovery` is null, it only cleans up. */
export function planRecovery(
  observed: Observed,
  inputs: DesiredInputs,
  recovery: Recovery | null,
): readonly KubeAction[] {
  if (recovery === null) return [...planPods(observed, []), ...supersedeOldClaims(observed)];
  const { inspections, salvage } = recovery;
  // A copy's archive would be the original's.
  const skipArchive =
    recovery.request.spec.salvage.skipArchive || observed.cluster.status?.copyOf !== undefined;
  const wanted = inspections.map(
    (job): WantedPod => ({ ...job, object: buildInspectionPod(inputs, job) }),
  );
  // Create the recovery pod only after the inspection pods are gone, to fit a one-pod quota.
  if (salvage?.target != null && inspections.length === 0) {
    wanted.push({ ...salvage, object: buildSalvagePod(inputs, { ...salvage, skipArchive }) });
  }
  return [
    ...forceStop(observed),
    ...(salvage === null ? [] : planTarget(inputs, recovery, salvage)),
    ...planPods(observed, wanted),
  ];
}

/** Force-deletes pods on lost machines, which stay Terminating and keep their volumes attached. */
function forceStop({ pods, recoveryPods, now }: Observed): readonly KubeAction[] {
  return [...pods, ...recoveryPods]
    .filter(({ deletingUntil }) => deletingUntil !== null && now > deletingUntil)
    .map(({ name, uid }) => {
      const why = "its kubelet doesn't respond";
      return { type: "deletePod", pod: name, uid, force: true, why };
    });
}

function planTarget(
  inputs: DesiredInputs,
  { request }: Recovery,
  salvage: Salvage,
): readonly KubeAction[] {
  const { target, result } = salvage;
  if (target === null) return [create(buildSalvageClaim(inputs, { ...salvage, request }))];
  const { name: claim, uid } = target;
  if (result !== null) {
    const recovered = { from: request.spec.salvage.clusterId, to: result.clusterId };
    return [{ type: "commitRecovery", claim, uid, recovered }];
  }
  const { size } = inputs.cluster.spec.storage;
  const isTooSmall = (compareQuantities(target.requested, size) ?? 0) < 0;
  return isTooSmall && target.phase === "Bound" ? [{ type: "resizeClaim", claim, size }] : [];
}

function planPods({ recoveryPods }: Observed, wanted: readonly WantedPod[]): readonly KubeAction[] {
  const deletions = recoveryPods.flatMap((pod): readonly KubeAction[] => {
    const why = pod.isLeaving ? null : whyObsolete(pod, wanted);
    const { name, uid } = pod;
    return why === null ? [] : [{ type: "deletePod", pod: name, uid, force: false, why }];
  });
  const missing = wanted.filter(({ object }) =>
    recoveryPods.every(({ name }) => name !== object.metadata.name),
  );
  return [...deletions, ...missing.map(({ object }) => create(object))];
}

/** Returns why a recovery pod should be deleted, or null if it's still needed. */
function whyObsolete(pod: ObservedRecoveryPod, wanted: readonly WantedPod[]): string | null {
  const match = wanted.find(
    ({ object, subject }) => object.metadata.name === pod.name && subject === pod.subject,
  );
  if (match === undefined) return "the recovery no longer needs it";
  const { type } = pod.outcome;
  if (type === "inspected" || type === "restored") return null;
  if (type === "disrupted") return "it was evicted";
  const isCurrent = pod.intent === match.object.metadata.annotations?.[INTENT_ANNOTATION];
  return isCurrent ? null : "the spec has changed";
}

function supersedeOldClaims(observed: Observed): readonly KubeAction[] {
  const generation = currentGeneration(observed);
  return (observed.inactiveClaims ?? [])
    .filter((claim) => generationOf(claim) < generation)
    .filter(({ isSuperseded, isDeleting }) => isSuperseded !== true && !isDeleting)
    .map(({ name, uid }) => ({ type: "supersedeClaim", claim: name, uid }));
}

function create(object: KubeObject): KubeAction {
  return {
    type: "apply",
    object,
    isNew: true,
    why: "created",
  };
}

/**
 * Reconciles the Kubernetes objects of a KVCluster: applies those that are missing or differ,
 * deletes those that are no longer wanted, and resizes claims. It sends no request to the store, so
 * an outage of the store doesn't block it.
 */

import { childKey, desiredChildren } from "../../desired/children.ts";
import { issuerErrors, knownIssuer } from "../../desired/config/access-config-map.ts";
import { caCertsToPublish } from "../../desired/config/ca-config-map.ts";
import { policyErrors } from "../../desired/config/policies.ts";
import { differencesFrom } from "../../desired/difference.ts";
import type { Outage } from "../../desired/inputs.ts";
import { valueAt } from "../../desired/json.ts";
import { additionsTo } from "../../desired/pod/additions.ts";
import { patchErrors } from "../../desired/pod/patch.ts";
import { mountErrors } from "../../desired/pod/volumes.ts";
import { evictionsMax } from "../../desired/pod-disruption-budget.ts";
import { describeMutation, isAccepted } from "../../desired/webhook-changes.ts";
import type { KubeObject } from "../../kube-object.ts";
import type { Observed, ObservedClaim, OperatorDefaults } from "../../observed.ts";
import { compareQuantities } from "../../quantity.ts";
import { isShard, namesOf, storeOf } from "../../store.ts";
import type { KubeAction } from "../action.ts";
import { withUsableBackup } from "../archive/report.ts";
import { findObjectProblems, whyUnroutable } from "../facts/object-health.ts";
import { restartedAtOf } from "../facts/recreation.ts";
import { planRecovery } from "../recovery/objects.ts";
import { planRestore } from "../recovery/restore-backup.ts";
import type { RestoreState } from "../recovery/restore-state.ts";
import type { Recovery } from "../recovery/state.ts";
import { currentGeneration } from "../recovery/volume-generation.ts";
import { certManagerErrors, planCertificates } from "../secrets/certificates.ts";
import { findKeptKeys, keyRotationErrors, planKeyRotation } from "../secrets/key-rotation.ts";
import { planSecrets, secretErrors } from "../secrets/secrets.ts";
import { planAccessRefresh, planPasswords, userErrors } from "../secrets/users.ts";
import type { Problem } from "../status/condition.ts";
import { allQuotas, unwatchedErrors } from "../users/admission.ts";
import { nameConflicts } from "./name-conflicts.ts";
import { configMapErrors } from "./named-config-maps.ts";
import { mutatedClaims, planOwnership, planSavedStatus } from "./ownership.ts";
import { rememberedNodes, stopPods } from "./replicas.ts";
import { immutableDifference, keepIdentity, withIdentityOf } from "./stateful-set-identity.ts";
import { sizeErrors, withVolumeSize } from "./volume-size.ts";

/** The planner's decisions that shape the child objects, such as the number of replicas. */
export interface ChildrenWants {
  /** The desired replicas of the StatefulSet. */
  readonly replicas: number;
  readonly image: string;
  /** The last known number of voters. */
  readonly voters: number;
  readonly outage?: Outage;
  readonly restore: RestoreState | null;
  readonly recovery: Recovery | null;
}

export interface ChildrenPlan {
  readonly actions: readonly KubeAction[];
  /** Actions that only set annotations. The status conditions don't depend on their success. */
  readonly bookkeeping?: readonly KubeAction[];
  /** Errors that only the user can fix. Each message explains how. */
  readonly errors: readonly string[];
  /** Objects that a mutating webhook changed as they were applied, with what it changed. */
  readonly mutated: readonly string[];
  /** Why the client Service can't reach the pods. Null or omitted if it can. */
  readonly whyUnroutable?: string | null;
  /** Problems that Kubernetes reports about the KVCluster's objects, such as a Service. */
  readonly problems?: readonly Problem[];
  /** Whether the disruption budget must be lowered before a member is added. */
  readonly isBudgetTooHigh?: boolean;
}

export type ChildrenPlanner = (
  observed: Observed,
  defaults: OperatorDefaults,
  wants: ChildrenWants,
) => ChildrenPlan;

export const planOwnChildren: ChildrenPlanner = (observed, defaults, wants) => {
  const { capabilities } = observed;
  const cluster = withVolumeSize(observed);
  const conflicts = nameConflicts(observed);
  // Add no pods while someone else's object has a name that the operator needs, since they could
  // mount it. If the StatefulSet is missing, recreate it with the recorded number of nodes.
  const live = observed.statefulSet?.replicas ?? rememberedNodes(observed);
  const allowed = conflicts.length > 0 ? Math.min(wants.replicas, live) : wants.replicas;
  // The budget counts from the StatefulSet's replicas, so fewer of them would allow more evictions.
  const isTooHigh = isBudgetTooHigh(observed, wants);
  const replicas = isTooHigh ? Math.max(allowed, live) : allowed;
  const caCerts = caCertsToPublish(observed);
  const known = { cluster, capabilities, issuer: knownIssuer(observed), caCerts, defaults };
  const quotas = allQuotas(observed);
  const inputs = { ...known, ...wants, replicas, quotas, restartedAt: restartedAtOf(observed) };
  // Hold back the StatefulSet until the backup is restored to the first node's volume. A
  // hibernation still stops the pods that an earlier KVCluster has left.
  const isRestoring = wants.restore !== null || isRestoreUnrecorded(observed);
  const isStopping = isRestoring && cluster.spec.replicas === 0 && wants.replicas === 0;
  const isScaledToZero = isStopping && observed.statefulSet !== null;
  const isHeldBack = (isRestoring && !isScaledToZero) || (replicas === 0 && wants.replicas > 0);
  const isWanted = ({ kind }: KubeObject): boolean => !isHeldBack || kind !== "StatefulSet";
  const desired = desiredChildren({ ...inputs, cluster: withUsableBackup(observed, cluster) })
    .filter((object) => isWanted(object) && !startsCopy(observed, object))
    .map((object) => keepIdentity(observed, object));
  const foreign = foreignChildren(observed, desired).map(
    (child) => `${child} belongs to another controller: rename one of the two`,
  );
  return {
    actions: [
      ...planChildren(observed, desired),
      ...(isStopping && !isScaledToZero ? stopPods(observed.pods) : []),
      ...planRestore(observed, { inputs, state: wants.restore }),
      ...planRecovery(observed, inputs, wants.recovery),
    ],
    bookkeeping: [...planSavedStatus(observed), ...planAccessRefresh(observed)],
    errors: [
      ...conflicts,
      ...secretErrors(observed),
      ...certManagerErrors(observed),
      ...keyRotationErrors(observed),
      ...configMapErrors(observed),
      ...issuerErrors(observed),
      ...userErrors(observed),
      ...unwatchedErrors(observed),
      ...policyErrors(cluster),
      ...mountErrors(cluster),
      ...patchErrors(cluster),
      ...sizeErrors(observed),
      ...foreign,
    ],
    mutated: [...mutatedChildren(observed, desired), ...mutatedClaims(observed)],
    whyUnroutable: whyUnroutable(observed),
    problems: [...findObjectProblems(observed), ...findKeptKeys(observed)],
    isBudgetTooHigh: isTooHigh,
  };
};

/**
 * Whether the live disruption budget allows more evictions than the store survives, now and at its
 * desired size. That lasts only if an update of the budget fails.
 */
function isBudgetTooHigh(observed: Observed, { voters, replicas, outage }: ChildrenWants): boolean {
  const { cluster, children, mutations } = observed;
  const key = `PodDisruptionBudget/${namesOf(cluster).podDisruptionBudget}`;
  const budget = children.get(key);
  const size = cluster.spec.replicas;
  if (budget === undefined || !isOurs(observed, budget) || mutations.has(key)) return false;
  const live = valueAt(budget, "spec", "maxUnavailable");
  if (typeof live !== "number" || replicas === 0) return false;
  const limits = [evictionsMax(voters, size, outage?.stuckPods), evictionsMax(size, size)];
  return limits.every((limit) => typeof limit === "number" && live > limit);
}

/** Whether an object would let a copy's restored pods start, or test the original's archive. */
function startsCopy({ cluster, pods, statefulSet }: Observed, object: KubeObject): boolean {
  if (cluster.status?.copyOf === undefined) return false;
  const mayHavePods = pods.length > 0 || (statefulSet?.replicas ?? 0) > 0;
  const isConfig = childKey(object) === `ConfigMap/${namesOf(cluster).configMap}`;
  return object.kind === "CronJob" || (isConfig && mayHavePods);
}

/** Whether a restore has finished, but an edit of the spec would still discard it. */
function isRestoreUnrecorded({ cluster, restorePod }: Observed): boolean {
  return restorePod?.outcome.type === "restored" && cluster.status?.clusterId === undefined;
}

/** Reports whether these actions may change the StatefulSet's pod template. */
export function touchesStatefulSet(actions: readonly KubeAction[]): boolean {
  return actions.some((action) => action.type === "apply" && action.object.kind === "StatefulSet");
}

/**
 * Plans the actions on all children.
 * @param desired the children, in creation order
 */
export function planChildren(
  observed: Observed,
  desired: readonly KubeObject[],
): readonly KubeAction[] {
  return [
    ...(isShard(observed.cluster) ? [] : planAllSecrets(observed)),
    ...desired.flatMap((object) => planChild(observed, object)),
    ...planRemovals(observed, desired),
    ...planOwnership(observed),
    // Resize volume claims last, so that a rejected resize blocks no other action.
    ...planResizes(observed),
  ];
}

function planAllSecrets(observed: Observed): readonly KubeAction[] {
  const planners = [planSecrets, planCertificates, planKeyRotation, planPasswords];
  return planners.flatMap((planner) => planner(observed));
}

/** The uid of the controller of an object; null when it has none. */
function controllerOf({ metadata }: KubeObject): string | null {
  return metadata.ownerReferences?.find(({ controller }) => controller === true)?.uid ?? null;
}

function isOurs({ cluster }: Observed, live: KubeObject): boolean {
  return controllerOf(live) === storeOf(cluster).uid;
}

/**
 * Returns the children, as `KIND/NAME`, whose names are taken by objects with another controller.
 * They're left alone. Those of a deleted KVCluster of this name disappear within seconds.
 */
export function foreignChildren(
  observed: Observed,
  desired: readonly KubeObject[],
): readonly string[] {
  return desired.map(childKey).filter((key) => {
    const live = observed.children.get(key);
    return live !== undefined && isForeign(observed, live);
  });
}

/** Describes the children that never match the desired state, because a webhook mutates them. */
function mutatedChildren(
  { children, mutations }: Observed,
  desired: readonly KubeObject[],
): readonly string[] {
  return desired.flatMap((object) => {
    const live = children.get(childKey(object));
    const mutation = mutations.get(childKey(object));
    if (live === undefined || mutation === undefined) return [];
    const differences = differencesFrom(object, live);
    const isLasting = differences.length > 0 && isAccepted(mutation, object, differences);
    return isLasting ? [describeMutation(object, mutation)] : [];
  });
}

function isForeign(observed: Observed, live: KubeObject): boolean {
  return controllerOf(live) !== null && !isOurs(observed, live);
}

function isDeleting({ metadata }: KubeObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}

function planChild(observed: Observed, object: KubeObject): readonly KubeAction[] {
  const live = observed.children.get(childKey(object));
  if (live === undefined) return [{ type: "apply", object, isNew: true, why: "created" }];
  // Don't update an object that has another owner, or that is being deleted.
  if (isForeign(observed, live) || isDeleting(live)) return [];
  const differences = differencesFrom(object, live);
  const [first] = differences;
  if (first === undefined) return [];
  if (isAccepted(observed.mutations.get(childKey(object)), object, differences)) return [];
  const replacement = planReplacement(observed, object, live);
  if (replacement !== null) return replacement;
  const overwrite = additionsTo(object, live)?.patch;
  const why = first.message;
  return [{ type: "apply", object, ...(overwrite === undefined ? {} : { overwrite }), why }];
}

/** Recreates an object if an immutable field differs. */
function planReplacement(
  observed: Observed,
  object: KubeObject,
  live: KubeObject,
): readonly KubeAction[] | null {
  if (object.kind === "StatefulSet") {
    const why = immutableDifference(object, live);
    const { uid } = live.metadata;
    if (why === null || uid === undefined) return null;
    // After a recovery, delete the old StatefulSet with its pods, which still use the old volumes.
    if ((observed.statefulSet?.volumeGeneration ?? 1) < currentGeneration(observed)) {
      return [{ type: "deleteChild", object: live, why: "a recovery replaced its volumes" }];
    }
    // Apply mutable fields first, because recreating the StatefulSet may stay blocked for long.
    const changes = planChild(observed, withIdentityOf(live, object));
    return changes.length > 0 ? changes : [{ type: "orphanStatefulSet", uid, object, why }];
  }
  const address = valueAt(live, "spec", "clusterIP");
  if (valueAt(object, "spec", "clusterIP") !== "None" || address === "None") return null;
  return [{ type: "deleteChild", object: live, why: `spec.clusterIP is ${address}, wanted None` }];
}

/** Returns the children that the spec or a missing CRD can disable, as `KIND/NAME`. */
function optionalChildren({ cluster, capabilities }: Observed): readonly string[] {
  const names = namesOf(cluster);
  return [
    `NetworkPolicy/${names.networkPolicy}`,
    `NetworkPolicy/${names.archiveNetworkPolicy}`,
    `CronJob/${names.restoreTest}`,
    `ConfigMap/${names.dashboard}`,
    ...(capabilities.serviceMonitor ? [`ServiceMonitor/${names.serviceMonitor}`] : []),
    ...(capabilities.prometheusRule ? [`PrometheusRule/${names.prometheusRule}`] : []),
  ];
}

function planRemovals(observed: Observed, desired: readonly KubeObject[]): readonly KubeAction[] {
  const wanted = new Set(desired.map(childKey));
  return optionalChildren(observed).flatMap((key): readonly KubeAction[] => {
    const live = observed.children.get(key);
    if (wanted.has(key) || live === undefined) return [];
    if (!isOurs(observed, live) || isDeleting(live)) return [];
    return [{ type: "deleteChild", object: live, why: "disabled in the spec" }];
  });
}

function planResizes({ cluster, claims }: Observed): readonly KubeAction[] {
  const { size } = cluster.spec.storage;
  return claims
    .filter(({ isDeleting: isDeleted, phase }) => !isDeleted && phase === "Bound")
    .filter((claim) => isResizable(claim, size))
    .map(({ name }) => ({ type: "resizeClaim", claim: name, size }));
}

/** Whether a claim needs a resize. Its request may shrink only to a size above its capacity. */
function isResizable({ requested, capacity }: ObservedClaim, size: string): boolean {
  const change = compareQuantities(size, requested) ?? 0;
  if (change >= 0) return change > 0;
  return capacity !== null && (compareQuantities(size, capacity) ?? 0) > 0;
}

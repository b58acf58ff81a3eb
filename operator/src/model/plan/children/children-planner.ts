/** The children of a KVCluster, put right: what the planner asks of `desired/` and `children`. */

import { desiredChildren } from "../../desired/children.ts";
import { issuerFaults, knownIssuer } from "../../desired/config/access-config-map.ts";
import { caCertsToPublish } from "../../desired/config/ca-config-map.ts";
import { policyFaults } from "../../desired/config/policy-error.ts";
import { mountFaults } from "../../desired/pod/mount-error.ts";
import type { KubeObject, Observed, OperatorDefaults } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { findObjectProblems, whyUnroutable } from "../facts/object-health.ts";
import { restartedAtOf } from "../facts/recreation.ts";
import type { RestoreState } from "../facts/restore-state.ts";
import { planRecovery } from "../recovery/objects.ts";
import type { Recovery } from "../recovery/state.ts";
import { certManagerFaults } from "../secrets/certificates.ts";
import { keyRotationFaults } from "../secrets/key-rotation.ts";
import { secretFaults } from "../secrets/secrets.ts";
import type { Problem } from "../status/problem.ts";
import { foreignChildren, mutatedChildren, planChildren } from "./children.ts";
import { nameConflicts } from "./name-conflicts.ts";
import { configMapFaults } from "./named-config-maps.ts";
import { mutatedClaims, planSavedStatus } from "./ownership.ts";
import { rememberedNodes } from "./replicas.ts";
import { planRestore } from "./restore-objects.ts";
import { keepIdentity } from "./stateful-set-identity.ts";
import { sizeFaults, withVolumeSize } from "./volume-size.ts";

/** What the planner decides about the children. */
export interface ChildrenWants {
  /** Of the StatefulSet. */
  readonly replicas: number;
  readonly image: string;
  /** Voters of the store as last known. */
  readonly voters: number;
  readonly restore: RestoreState | null;
  readonly recovery: Recovery | null;
}

export interface ChildrenPlan {
  readonly actions: readonly KubeAction[];
  /** Actions that only save the status. No condition waits for them. */
  readonly bookkeeping?: readonly KubeAction[];
  /** What the operator cannot put right, in words that say what to do. */
  readonly faults: readonly string[];
  /** Objects that a mutating webhook changed as they were applied, with what it changed. */
  readonly mutated: readonly string[];
  /** Why the Service for clients can't reach the pods. Null or omitted: it can. */
  readonly whyUnroutable?: string | null;
  /** Objects that don't work, as Kubernetes reports them. */
  readonly problems?: readonly Problem[];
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
  // No new node starts on what others have made. A store that lost its StatefulSet, or whose
  // StatefulSet is made again, gets it all the same: without one, no pod comes back.
  const live = observed.statefulSet?.replicas ?? rememberedNodes(observed);
  const replicas = conflicts.length > 0 ? Math.min(wants.replicas, live) : wants.replicas;
  const caCerts = caCertsToPublish(observed);
  const known = { cluster, capabilities, issuer: knownIssuer(observed), caCerts, defaults };
  const inputs = { ...known, ...wants, replicas, restartedAt: restartedAtOf(observed) };
  // The nodes start when the first one has the backup's data.
  const isHeldBack = wants.restore !== null || (replicas === 0 && wants.replicas > 0);
  const isWanted = ({ kind }: KubeObject): boolean => !isHeldBack || kind !== "StatefulSet";
  const desired = desiredChildren(inputs)
    .filter(isWanted)
    .map((object) => keepIdentity(observed, object));
  const foreign = foreignChildren(observed, desired).map(
    (child) => `${child} belongs to another controller: rename one of the two`,
  );
  return {
    actions: [
      ...planChildren(observed, desired),
      ...planRestore(observed, { inputs, state: wants.restore }),
      ...planRecovery(observed, inputs, wants.recovery),
    ],
    bookkeeping: planSavedStatus(observed),
    faults: [
      ...conflicts,
      ...secretFaults(observed),
      ...certManagerFaults(observed),
      ...keyRotationFaults(observed),
      ...configMapFaults(observed),
      ...issuerFaults(observed),
      ...policyFaults(cluster),
      ...mountFaults(cluster),
      ...sizeFaults(observed),
      ...foreign,
    ],
    mutated: [...mutatedChildren(observed, desired), ...mutatedClaims(observed)],
    whyUnroutable: whyUnroutable(observed),
    problems: findObjectProblems(observed),
  };
};

/** Whether the template of the pods may be another one after these actions. */
export function touchesStatefulSet(actions: readonly KubeAction[]): boolean {
  return actions.some((action) => action.type === "apply" && action.object.kind === "StatefulSet");
}

/**
 * The planner: a pure function from an observation to the next safe actions. Kubernetes objects are
 * reconciled first. Then the first step that can act does (steps/steps.ts). At most one action
 * changes the store's members or shards. Only the changes to its users come after that.
 */

import type { Observed, OperatorDefaults } from "../observed.ts";
import type { Action, Plan } from "./action.ts";
import { type ChildrenPlanner, planOwnChildren, touchesStatefulSet } from "./children/children.ts";
import { withCopyStatus } from "./facts/copy.ts";
import { withEffectiveSpec } from "./facts/effective-spec.ts";
import { type Facts, factsOf, isOutdated } from "./facts/facts.ts";
import { outageOf } from "./facts/outage.ts";
import { withInheritedStatus } from "./facts/recreation.ts";
import { requeueMs } from "./limits.ts";
import { planRequests } from "./recovery/requests.ts";
import { withCurrentGeneration } from "./recovery/volume-generation.ts";
import { planUsers } from "./secrets/users.ts";
import { spreadLeader } from "./sharding/leaders.ts";
import { planShards, type ShardsPlan } from "./sharding/plan.ts";
import { findAvailable } from "./status/available.ts";
import { conditionOf } from "./status/condition.ts";
import { statusEventsOf } from "./status/events.ts";
import { findProgressing } from "./status/progressing.ts";
import { areMembersSettled } from "./status/reasons.ts";
import type { StatusSources } from "./status/status.ts";
import { statusOf } from "./status/status.ts";
import { runSteps } from "./steps/steps.ts";
import { storeForUsers } from "./users/kv-users.ts";

/**
 * Decides the next actions and the status of one KVCluster. Pure: the same input gives the same
 * plan. A paused cluster gets a status but no actions.
 */
export function plan(observed: Observed, defaults: OperatorDefaults): Plan {
  return createPlanner(planOwnChildren)(observed, defaults);
}

/** Creates the planner. `planChildren` plans the Kubernetes objects, and tests replace it. */
export function createPlanner(
  planChildren: ChildrenPlanner,
): (observed: Observed, defaults: OperatorDefaults) => Plan {
  return (everything, defaults) => {
    const inherited = withInheritedStatus(withCurrentGeneration(everything));
    const observed = withEffectiveSpec(withCopyStatus(inherited));
    const { cluster } = observed;
    if (cluster.metadata.deletionTimestamp !== undefined) {
      const status = cluster.status ?? {};
      return {
        actions: [],
        events: [],
        statusEvents: [],
        status,
        requeueAfterMs: requeueMs.settled,
      };
    }
    const facts = factsOf(observed);
    const image = imageOf(observed, facts, defaults);
    const { replicas, quorum, restore, recovery } = facts;
    // If retained volumes hold a cluster, assume a voter, so that evictions are still limited.
    const voters = Math.max(quorum.voters, facts.inheritedId === null ? 0 : 1);
    const wants = { replicas, image, voters, outage: outageOf(facts), restore, recovery };
    const children = planChildren(observed, defaults, wants);
    const current = withoutStaleRevision(facts, touchesStatefulSet(children.actions));
    const outcome = runSteps({ ...current, isBudgetTooHigh: children.isBudgetTooHigh === true });
    const shards = planSharding(observed, facts, { outcome, children, image });
    const kept = imageToKeep(image, current);
    const status = statusOf(facts, {
      outcome,
      children,
      image: kept,
      shardProgress: shards.progress,
    });
    // Before the nodes are queried, they all appear unreachable, so no Events are recorded.
    const statusEvents = facts.hasQueriedNodes ? statusEventsOf(facts, status, outcome) : [];
    const acts: readonly Action[] = outcome.act?.actions ?? shards.requests;
    const requests = planRequests(facts, observed.restores);
    const { bookkeeping = [] } = children;
    const users = facts.recovery === null ? planUsers(observed) : [];
    const actions = facts.spec.paused
      ? []
      : [...requests, ...children.actions, ...bookkeeping, ...shards.actions, ...acts, ...users];
    return {
      actions,
      events: outcome.act?.events ?? [],
      statusEvents,
      status,
      requeueAfterMs: requeueOf(actions, status),
      forUsers: storeForUsers(observed, facts),
    };
  };
}

/** Plans sharding: a parent manages its shards, and each shard chooses where its leader runs. */
function planSharding(observed: Observed, facts: Facts, sources: StatusSources): ShardsPlan {
  const { sharding } = facts;
  const nothing = { actions: [], requests: [], progress: null };
  if (sharding === null && observed.parent === undefined) return nothing;
  const available = findAvailable(facts, sources.children);
  const isSettled = areMembersSettled(findProgressing(facts, { ...sources, available }).reason);
  if (sharding !== null) return planShards({ facts, sharding, image: sources.image, isSettled });
  return isSettled ? { ...nothing, requests: spreadLeader(facts, observed.parent) } : nothing;
}

/**
 * Chooses the nodes' image. The operator's default applies only until the store exists, so an
 * upgrade restarts no pod, but can still fix a default that kept a new cluster from starting.
 */
function imageOf(
  { cluster, statefulSet, restorePod }: Observed,
  facts: Facts,
  defaults: OperatorDefaults,
): string {
  const isNew = !hasStore(facts) && restorePod === null;
  const kept = isNew ? undefined : (cluster.status?.image ?? statefulSet?.image);
  return cluster.spec.image ?? kept ?? defaults.image;
}

function hasStore({ clusterId, inheritedId }: Facts): boolean {
  return clusterId !== null || inheritedId !== null;
}

/** The image to record in the status. One that never ran isn't recorded: it may be a typo. */
function imageToKeep(image: string, facts: Facts): string {
  const { cluster, instances, updateRevision } = facts;
  const runs = instances.some(
    (instance) => instance.pod?.isStarted === true && !isOutdated(facts, instance),
  );
  const isProven = !hasStore(facts) || (updateRevision !== null && runs);
  return isProven ? image : (cluster.status?.image ?? image);
}

/** Hides the StatefulSet's update revision while its template changes, so no pod restarts yet. */
function withoutStaleRevision(facts: Facts, isChanging: boolean): Facts {
  return isChanging ? { ...facts, updateRevision: null } : facts;
}

function requeueOf(actions: readonly Action[], status: Plan["status"]): number {
  if (actions.length > 0) return requeueMs.acted;
  if (conditionOf(status, "Progressing")?.status === "True") return requeueMs.waiting;
  if (conditionOf(status, "Available")?.reason === "Standby") return requeueMs.settled;
  if (conditionOf(status, "Available")?.status !== "True") return requeueMs.waiting;
  if (status.sharding?.move !== undefined) return requeueMs.waiting;
  if (conditionOf(status, "Degraded")?.status === "True") return requeueMs.degraded;
  const backup = [conditionOf(status, "Archiving"), conditionOf(status, "Restorable")];
  if (backup.some((one) => one !== null && one.status !== "True" && one.reason !== "NotConfigured"))
    return requeueMs.degraded;
  return requeueMs.settled;
}

/** The planner's timeouts, grace periods and lag thresholds. */

/** The most entries that a caught-up member may lag: the default of `promotionGapMax`. */
export const CAUGHT_UP_LAG_MAX = 100;
/** A member that is more entries behind than this is lagging, and would delay a failover. */
export const LAGGING_LAG_MIN = 10_000;
/** A pod that isn't ready after this time is stuck, even if it reports no problem. */
export const STUCK_AFTER_MS = 120_000;
/** Grace period for an unscheduled pod, since the scheduler may see it before its volume claim. */
export const UNSCHEDULED_AFTER_MS = 10_000;
/** How long a member must be down to make the cluster Degraded. Less counts as a restart. */
export const DEGRADED_AFTER_MS = 60_000;
/**
 * The status counts the time that a member has been missing in 10 s steps, to limit status writes.
 * One reconcile adds at most 60 s, however long ago the previous one was.
 */
export const MISSING_STEP_MS = 10_000;
export const MISSING_STEP_MS_MAX = 60_000;
/** A pod of the new revision that isn't ready after this time stops the rolling update. */
export const ROLL_READY_WITHIN_MS = 300_000;
/**
 * A pod that isn't ready receives no new connections after this time: the endpoints of the Service
 * and the rules on every Kubernetes node have been updated.
 */
export const OUT_OF_SERVICE_AFTER_MS = 5_000;
/** Time limit for Kubernetes to provide a load balancer or a volume, or to grow a volume. */
export const PROVISIONED_WITHIN_MS = 300_000;
/** How long each kind of problem may last before the Stalled condition becomes True. */
export const stallsAfterMs = {
  /** How long a rejected object or a missing Secret is tolerated before reporting Stalled. */
  rejected: 60_000,
  /** The wait before Stalled for a crashing container or a failing image pull: four retries. */
  failing: 120_000,
  /** Delay before setting Stalled for problems that an autoscaler, reboot or issuer may fix. */
  slow: 300_000,
  /** How long until the Stalled condition is set if the same action keeps having no effect. */
  repeated: 600_000,
} as const;
/**
 * How long a KVRestore waits for pods that are ready but don't respond to the operator. Pods on a
 * lost machine turn unready sooner, so any that stay ready show that the store has a quorum.
 */
export const READY_PODS_WAIT_MS = 300_000;
/**
 * A shard's KVCluster is deleted this long after it has left the shard map. By then its pods are
 * out of the Service, and any earlier request to add the shard has expired.
 */
export const SHARD_REMOVED_AFTER_MS = 20_000;
/** The period over which member replacements count toward the daily limit. */
export const REPLACEMENTS_WINDOW_MS = 86_400_000;

/** Delay until the next reconcile in ms, for each outcome of the current one. */
export const requeueMs = {
  acted: 1_000,
  waiting: 2_000,
  degraded: 10_000,
  settled: 30_000,
} as const;

/** The entry point to a pass: which clusters get one, and what comes of it. */
import type {
  KVCluster,
  KVClusterStatus,
  Observed,
  OperatorDefaults,
  Plan,
} from "../model/index.ts";
import type { Failure } from "./failure.ts";
import { isManagedBy, otherOperatorEvent } from "./operator-class.ts";
import { Pass } from "./pass.ts";
import type { Clock, ClusterKey, KubePort, MembersPort } from "./ports.ts";

/** `plan` of the model. Pure. */
export type Planner = (observed: Observed, defaults: OperatorDefaults) => Plan;

export interface ReconcileParts {
  readonly kube: KubePort;
  readonly members: MembersPort;
  readonly clock: Clock;
  readonly plan: Planner;
  /** Clusters of another class are left alone. */
  readonly operatorClass: string;
  readonly defaults: OperatorDefaults;
}

export type ReconcileResult =
  /**
   * The resource is gone or going; its children go with it (owner references). Or it is managed by
   * another operator.
   */
  | { readonly type: "gone" }
  | {
      readonly type: "reconciled";
      readonly cluster: KVCluster;
      /** As it should be now, whether or not it could be written. */
      readonly status: KVClusterStatus;
      /** What was carried out, in few words, in order. */
      readonly done: readonly string[];
      /** Not empty: try again with backoff, not after `requeueAfterMs`. */
      readonly failures: readonly Failure[];
      readonly requeueAfterMs: number;
      /** Instead of the backoff after failures: all of them pass, and not soon. */
      readonly retryAfterMs?: number;
    };

/** Never throws: what goes wrong is a failure in the result. */
export async function reconcile(parts: ReconcileParts, key: ClusterKey): Promise<ReconcileResult> {
  const cluster = await parts.kube.cluster(key);
  if (cluster === null || cluster.metadata.deletionTimestamp !== undefined) {
    parts.members.forget(key);
    return { type: "gone" };
  }
  if (!isManagedBy(parts.operatorClass, cluster)) {
    parts.members.forget(key);
    const event = otherOperatorEvent(parts.operatorClass, cluster);
    if (event !== null) await parts.kube.recordEvent(cluster, event);
    return { type: "gone" };
  }
  return await new Pass(parts, cluster).run();
}

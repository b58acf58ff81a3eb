/** Holds a reconcile's latest view of the cluster, and the actions and status planned from it. */
import {
  type EventIntent,
  hasNewAlarm,
  hasNewEvidence,
  type KVCluster,
  type NodeView,
  type Observed,
  type Plan,
} from "../model/index.ts";
import { isStoreAction } from "./action-kinds.ts";
import { ClusterLost, describeAction } from "./failure.ts";
import { isManagedBy } from "./operator-class.ts";
import type { KubeView, ReadMode, ReconcileOptions } from "./ports.ts";

export class Decision {
  readonly #options: ReconcileOptions;
  #cluster: KVCluster;
  #observed: Observed | null = null;
  #plan: Plan | null = null;
  #isFresh = false;
  #events: readonly EventIntent[] = [];

  constructor(options: ReconcileOptions, cluster: KVCluster) {
    this.#options = options;
    this.#cluster = cluster;
  }

  get cluster(): KVCluster {
    return this.#cluster;
  }

  /** The current plan, or null if planning wasn't possible. The status is then left as it is. */
  get plan(): Plan | null {
    return this.#plan;
  }

  /** The Events to record. Each new plan of a reconcile replaces those of the previous plan. */
  get events(): readonly EventIntent[] {
    return this.#events;
  }

  /** Whether the planned status has a new alarm, or new evidence for deleting data. */
  get needsFreshRead(): boolean {
    if (this.#plan === null) return false;
    const [live, planned] = [this.#cluster.status, this.#plan.status];
    return hasNewAlarm(live, planned) || hasNewEvidence(live, planned);
  }

  make(view: KubeView, nodes: readonly NodeView[], mode: ReadMode = "cached"): Plan {
    this.#isFresh = mode === "fresh";
    const plan = this.#planOn({ ...view, nodes, now: this.#options.clock.now() });
    assertOneStoreAction(plan);
    this.#events = [...plan.statusEvents, ...plan.events];
    return plan;
  }

  /** Discards the current plan and observed state, so that the status is left as it is. */
  drop(): void {
    this.#observed = null;
    this.#plan = null;
    this.#events = [];
  }

  /**
   * Reads the cluster again.
   * @throws ClusterLost
   */
  async refresh(): Promise<KVCluster> {
    const { kube, operatorClass } = this.#options;
    const { metadata } = this.#cluster;
    const found = await kube.cluster(metadata, "fresh");
    if (found === null || found.metadata.uid !== metadata.uid) throw new ClusterLost();
    if (found.metadata.deletionTimestamp !== undefined) throw new ClusterLost();
    if (!isManagedBy(operatorClass, found)) throw new ClusterLost();
    this.#cluster = found;
    return found;
  }

  /**
   * Rereads the KVCluster and replans its status. Actions are left to the next reconcile, and so is
   * an alarm that only the new plan has, because the other objects may come from the caches.
   */
  async renew(): Promise<void> {
    const cluster = await this.refresh();
    if (this.#observed === null) return;
    this.#events = this.#planOn({ ...this.#observed, cluster }).statusEvents;
    if (this.needsFreshRead && !this.#isFresh) this.drop();
  }

  #planOn(observed: Observed): Plan {
    this.#observed = observed;
    this.#plan = this.#options.plan(observed, this.#options.defaults);
    return this.#plan;
  }
}

function assertOneStoreAction(plan: Plan): void {
  const actions = plan.actions.filter(({ type }) => type !== "updateUsers");
  const at = actions.findIndex(isStoreAction);
  const action = actions[at];
  if (action === undefined || at === actions.length - 1) return;
  throw new Error(`the plan has an action after ${describeAction(action)}`);
}

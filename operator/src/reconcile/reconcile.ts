/**
 * One reconcile pass over one KVCluster: observe, plan, execute, write the status. A pass is
 * level-triggered and keeps no state: if the process is killed between two writes, the next pass
 * continues from what it observes (docs/adr/0004-operator-pass.md).
 *
 * The order keeps it safe. Kubernetes objects are repaired from the caches before the nodes are
 * queried, so an unavailable store never blocks a repair. Irreversible actions and all requests to
 * the store are planned on a fresh read, and so is a status that raises an alarm. At most one action
 * changes its members or shards in a pass. The status is written even if actions failed.
 */

import {
  conditionOf,
  type KVCluster,
  type KVClusterStatus,
  type NodeView,
  type ObservedPod,
  trustedCaCerts,
} from "../model/index.ts";
import { isRepair } from "./action-kinds.ts";
import { ActionRunner } from "./action-runner.ts";
import { Decision } from "./decision.ts";
import { Attempts, ClusterLost, type Failure, isRejection } from "./failure.ts";
import { isManagedBy, otherOperatorEvent } from "./operator-class.ts";
import type { ClusterKey, KubeView, ReconcileOptions, StoreAccess } from "./ports.ts";
import { StatusWriter } from "./status-writer.ts";
import { UsersPass, type UsersResult } from "./users-pass.ts";

/** The outcome of a reconcile, from which the controller schedules the next one. */
export type ReconcileResult =
  /**
   * There is nothing to reconcile: the KVCluster is deleted or terminating, or another operator
   * manages it.
   */
  | { readonly type: "gone"; readonly userFailures?: readonly Failure[] }
  | {
      readonly type: "reconciled";
      readonly cluster: KVCluster;
      /** The computed status, whether or not it could be written. */
      readonly status: KVClusterStatus;
      /** The executed actions, described briefly, in order. */
      readonly done: readonly string[];
      /** The failures. If there are any, the pass is retried with backoff, not `requeueAfterMs`. */
      readonly failures: readonly Failure[];
      /** The failures of KVUsers. They cause no backoff. */
      readonly userFailures?: readonly Failure[];
      readonly requeueAfterMs: number;
      /** A fixed retry delay, used in place of backoff if the failures take a while to clear. */
      readonly retryAfterMs?: number;
    };

/** Runs one reconcile pass. It never throws: errors are returned as failures in the result. */
export async function reconcile(
  options: ReconcileOptions,
  key: ClusterKey,
): Promise<ReconcileResult> {
  const cluster = await options.kube.cluster(key);
  if (cluster === null || cluster.metadata.deletionTimestamp !== undefined) {
    options.members.forget(key);
    const { failures } = await new UsersPass(options, key, null).run();
    return { type: "gone", ...(failures.length > 0 && { userFailures: failures }) };
  }
  if (!isManagedBy(options.operatorClass, cluster)) {
    options.members.forget(key);
    const event = otherOperatorEvent(options.operatorClass, cluster);
    if (event !== null) await options.kube.recordEvent(cluster, event);
    return { type: "gone" };
  }
  return await new Pass(options, cluster).run();
}

/** Delay until the next reconcile after an irreversible action, such as deleting a pod. */
const REQUEUE_AFTER_CHANGE_MS = 1_000;

/** Delay before retrying an action that was rejected for now, such as an eviction. */
const RETRY_REJECTION_MS = 5_000;

export class Pass {
  readonly #options: ReconcileOptions;
  readonly #attempts = new Attempts();
  readonly #decision: Decision;
  readonly #writer: StatusWriter;
  readonly #runner: ActionRunner;
  #access: StoreAccess | null = null;

  constructor(options: ReconcileOptions, cluster: KVCluster) {
    const { kube, members, clock, operatorClass } = options;
    const attempts = this.#attempts;
    const decision = new Decision(options, cluster);
    this.#options = options;
    this.#decision = decision;
    this.#writer = new StatusWriter({ kube, clock, operatorClass, decision, attempts });
    this.#runner = new ActionRunner({
      kube,
      members,
      clock,
      decision,
      attempts,
      writer: this.#writer,
    });
  }

  async run(): Promise<ReconcileResult> {
    const attempts = this.#attempts;
    const writer = this.#writer;
    try {
      const failure = await attempts.make("record the operator's class", () => writer.claim());
      if (failure === null) await attempts.make("observe the cluster", () => this.#work());
      await attempts.make("write the status", () => writer.publish());
    } catch (error) {
      if (error instanceof ClusterLost) return { type: "gone" };
      throw error;
    }
    return this.#result(await this.#reconcileUsers());
  }

  async #reconcileUsers(): Promise<UsersResult> {
    const [store, access] = [this.#decision.plan?.forUsers, this.#access];
    if (store === undefined || access === null) return { done: [], failures: [] };
    return await new UsersPass(this.#options, store.cluster.metadata, { ...store, access }).run();
  }

  async #work(): Promise<void> {
    const decision = this.#decision;
    const runner = this.#runner;
    const seen = await this.#options.kube.observe(decision.cluster);
    const repairs = decision.make(seen, []).actions.filter(isRepair);
    await runner.execute(repairs, null);
    const access = await this.#askNodes(seen);
    if (access === null) return decision.drop();
    const { actions } = decision.make(seen, access.nodes);
    const isRoutine = runner.remaining(actions).every(isRepair) && !decision.needsFreshRead;
    if (isRoutine) await runner.execute(actions, access);
    else await this.#workOnFreshRead(access);
  }

  async #workOnFreshRead(cached: StoreAccess): Promise<void> {
    // If a read fails, an alarm from the caches must not be written.
    if (this.#decision.needsFreshRead) this.#decision.drop();
    let access: StoreAccess | null = cached;
    let now = await this.#readFresh();
    // A pod that the cache didn't show wasn't queried, and would count as unreachable.
    if (now.pods.some((pod) => pod.ip !== null && !wasAsked(cached, pod))) {
      access = await this.#askNodes(now);
      if (access === null) return this.#decision.drop();
      now = await this.#readFresh();
    }
    const nodes = responsesOf(access, now.pods);
    const { actions } = this.#decision.make(now, nodes, "fresh");
    await this.#runner.execute(actions, { ...access, pods: now.pods, nodes });
  }

  async #readFresh(): Promise<KubeView> {
    return await this.#options.kube.observe(await this.#decision.refresh(), "fresh");
  }

  /**
   * Queries each node's state. If the admin secret doesn't exist yet, no pod does, so none is
   * asked.
   * @returns null if the whole query failed. An unreachable node is a normal result.
   */
  async #askNodes(view: KubeView): Promise<StoreAccess | null> {
    const { kube, members } = this.#options;
    const { cluster } = this.#decision;
    const known = { pods: view.pods, caCerts: trustedCaCerts(view) };
    let access: StoreAccess = { ...known, nodes: [], secret: new Uint8Array() };
    const failure = await this.#attempts.make("query the nodes", async () => {
      const secret = await kube.adminSecret(cluster);
      if (secret === null) return;
      const nodes = await members.queryNodes(cluster, { ...known, secret });
      access = { ...known, secret, nodes };
    });
    this.#access = failure === null ? access : null;
    return this.#access;
  }

  #result(users: UsersResult): ReconcileResult {
    const { plan, cluster } = this.#decision;
    const hasChangedMuch = this.#runner.hasChangedMuch || users.done.length > 0;
    const { failures } = this.#attempts;
    const isHeldBack = failures.length > 0 && failures.every((one) => this.#isHarmless(one));
    const plannedMs = plan?.requeueAfterMs ?? REQUEUE_AFTER_CHANGE_MS;
    return {
      type: "reconciled",
      cluster,
      status: this.#writer.status(),
      done: [...this.#runner.done, ...users.done],
      failures,
      userFailures: users.failures,
      ...(isHeldBack ? { retryAfterMs: RETRY_REJECTION_MS } : {}),
      requeueAfterMs: hasChangedMuch ? Math.min(plannedMs, REQUEUE_AFTER_CHANGE_MS) : plannedMs,
    };
  }

  /**
   * Reports whether a failed action should be retried without exponential backoff, so that an
   * object that the operator may never be allowed to write doesn't slow down other work.
   */
  #isHarmless(failure: Failure): boolean {
    if (isRejection(failure)) return true;
    const progressing = conditionOf(this.#decision.plan?.status, "Progressing");
    const isUnderWay = progressing?.status === "True" && progressing.reason !== "Repairing";
    return isUnderWay && this.#runner.isNonBlocking(failure);
  }
}

function wasAsked({ pods }: StoreAccess, { uid, ip }: ObservedPod): boolean {
  return pods.some((pod) => pod.uid === uid && pod.ip === ip);
}

/** A response is valid only for the pod that was queried, not for a new pod of the same name. */
function responsesOf(access: StoreAccess, pods: readonly ObservedPod[]): readonly NodeView[] {
  return access.nodes.filter((node) =>
    pods.some((pod) => pod.name === node.pod && wasAsked(access, pod)),
  );
}

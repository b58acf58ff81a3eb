/**
 * A simulated operator that reconciles like the real one. It repairs Kubernetes objects from a
 * stale cache, plans everything else on a fresh read, and writes the status only if the KVCluster
 * is unchanged. It may crash after any write.
 */
import { isDeepStrictEqual } from "node:util";
import type { NodeView, Observed, OperatorDefaults } from "../../src/model/observed.ts";
import type { Action, EventIntent, Plan } from "../../src/model/plan/action.ts";
import { hasNewEvidence } from "../../src/model/plan/facts/volumes.ts";
import type { KubeView } from "../../src/reconcile/index.ts";
import { defaults } from "../model/plan.ts";
import { Violation } from "./rules.ts";
import type { World } from "./world.ts";

export type Planner = (observed: Observed, defaults: OperatorDefaults) => Plan;

export interface PassOptions {
  /** How many changes the operator's caches lag behind. */
  readonly lateBy?: number;
  /** The probability that a node's response is lost. */
  readonly unreachable?: number;
  /** The probability that the operator dies after a write. */
  readonly death?: number;
  /** Injects a reconciler bug: irreversible actions are planned from the cache. */
  readonly neverFresh?: boolean;
}

class Death extends Error {}

const storeTypes: ReadonlySet<Action["type"]> = new Set<Action["type"]>([
  ...(["bootstrap", "addMember", "removeMember"] as const),
  ...(["transferLeadership", "drainNode", "updateAddresses"] as const),
]);

export class SimOperator {
  readonly events: EventIntent[] = [];
  statusWrites = 0;
  actions = 0;
  readonly #world: World;
  readonly #plan: Planner;
  #options: PassOptions = {};
  #done = new Set<string>();
  readonly #reported = new Set<string>();

  constructor(world: World, plan: Planner) {
    this.#world = world;
    this.#plan = plan;
  }

  pass(options: PassOptions = {}): void {
    this.#options = options;
    try {
      this.#run();
    } catch (error) {
      if (!(error instanceof Death)) throw error;
    }
  }

  #run(): void {
    const world = this.#world;
    this.#done = new Set();
    this.#reported.clear();
    const { lateBy = 0, unreachable = 0, neverFresh = false } = this.#options;
    const cached = world.observeLate(lateBy);
    const first = this.#decide(cached, []);
    const ok = this.#execute(first.actions.filter(isRepair));
    const nodes = world.nodes.queryNodes(cached.pods, unreachable);
    let view = cached;
    let last = this.#decide(view, nodes);
    const isRoutine =
      last.actions.every(isRepair) && !hasNewEvidence(view.cluster.status, last.status);
    if (ok && !isRoutine && !neverFresh) {
      view = world.observe();
      const fresh = nodes.filter((node) => isSamePod(node, cached, view));
      last = this.#decide(view, fresh);
      const plan = last;
      this.#execute(plan.actions, () => this.#publish(view, fresh, plan));
      this.#publish(view, fresh, last);
      return;
    }
    if (ok) this.#execute(last.actions, () => this.#publish(view, nodes, last));
    this.#publish(view, nodes, last);
  }

  /** Returns the time on the operator's clock, which may be wrong. */
  #now(): number {
    return this.#world.now + this.#world.clockErrorMs;
  }

  #decide(view: KubeView, nodes: readonly NodeView[]): Plan {
    const plan = this.#plan({ ...view, nodes, now: this.#now() }, defaults);
    for (const event of [...plan.statusEvents, ...plan.events]) {
      const key = `${event.reason} ${event.note}`;
      if (!this.#reported.has(key)) this.events.push(event);
      this.#reported.add(key);
    }
    const asked = plan.actions.filter(({ type }) => storeTypes.has(type));
    const last = plan.actions.findLast(({ type }) => type !== "updateUsers");
    if (asked.length > 1) throw new Violation("two store actions in a plan");
    if (asked[0] !== undefined && last !== asked[0]) {
      throw new Violation("a store action is not the last");
    }
    if (view.cluster.spec.paused && plan.actions.length > 0) {
      throw new Violation("a paused cluster is changed");
    }
    return plan;
  }

  /**
   * Executes actions.
   * @param publish writes the status; called before a member is replaced
   */
  #execute(actions: readonly Action[], publish: () => void = () => {}): boolean {
    for (const action of actions) {
      const key = JSON.stringify(action);
      if (this.#done.has(key)) continue;
      this.#done.add(key);
      if (action.type === "removeMember" && action.isReplacement) publish();
      this.#maybeDie();
      try {
        this.#world.execute(action);
        this.actions += 1;
      } catch (error) {
        if (error instanceof Violation) throw error;
        this.#world.log.push(`  failed: ${String(error)}`);
        return false;
      }
      this.#maybeDie();
    }
    return true;
  }

  #maybeDie(): void {
    const { death = 0 } = this.#options;
    if (!this.#world.random.chance(death)) return;
    this.#world.log.push("  the operator dies");
    throw new Death();
  }

  #publish(view: KubeView, nodes: readonly NodeView[], plan: Plan): void {
    this.#maybeDie();
    const world = this.#world;
    if (isDeepStrictEqual(plan.status, view.cluster.status ?? {})) return;
    this.statusWrites += 1;
    if (world.writeStatus(view.cluster, plan.status)) return;
    const { cluster } = world;
    const again = this.#plan({ ...view, cluster, nodes, now: this.#now() }, defaults);
    if (!hasNewEvidence(cluster.status, again.status)) world.writeStatus(cluster, again.status);
  }
}

/**
 * Whether an action may run on a stale cache, as in `reconcile/action-kinds.ts`. Applying a
 * StatefulSet may not, because that could scale it down and remove a member's pod.
 */
function isRepair(action: Action): boolean {
  return action.type === "apply" && action.object.kind !== "StatefulSet";
}

function isSamePod(node: NodeView, cached: KubeView, fresh: KubeView): boolean {
  const before = cached.pods.find(({ name }) => name === node.pod);
  const now = fresh.pods.find(({ name }) => name === node.pod);
  return before !== undefined && before.uid === now?.uid;
}

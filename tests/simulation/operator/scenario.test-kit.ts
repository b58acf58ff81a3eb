/** Runs scripted user actions and failures against the simulated operator until it settles. */
import assert from "node:assert/strict";
import type { KVCluster, KVClusterSpec } from "../../../operator/src/model/index.ts";
import type { Planner, ReconcileResult } from "../../../operator/src/reconcile/index.ts";
import { createRandom } from "../../../operator/testing/world/random.ts";
import { World } from "../../../operator/testing/world/world.ts";
import {
  type CacheKind,
  type Kill,
  OperatorProcess,
  type ProcessOptions,
} from "./operator-process.test-kit.ts";

/** One event of a scenario. The cluster settles after each one. */
export type Step = (world: World) => void;

export interface RunOptions {
  readonly kill?: Kill | null;
  readonly lateBy?: number;
  /** The seed for the random lag of the caches. */
  readonly seed?: number;
  readonly worldSeed?: number;
  readonly plan?: Planner;
}

export interface Run {
  readonly world: World;
  /** Every write that the operator made, in order. */
  readonly writes: readonly string[];
  readonly wasKilled: boolean;
}

/** How many reconciliations without a write count as settled. A pod restart takes several. */
const QUIET_PASSES = 8;
const PASSES_MAX = 600;

/** A simulated Kubernetes with an operator, which restarts without its memory when it's killed. */
export class Stage {
  readonly world: World;
  wasKilled = false;
  readonly #options: ProcessOptions;
  readonly #lateBy: number;
  readonly #writes: string[] = [];
  #process: OperatorProcess;

  constructor({ kill = null, lateBy = 0, seed = 11, worldSeed = 7, plan }: RunOptions = {}) {
    this.world = new World(worldSeed);
    const random = createRandom(seed);
    this.#lateBy = lateBy;
    this.#options = { lateBy, random, ...(plan === undefined ? {} : { plan }) };
    this.#process = new OperatorProcess(this.world, { ...this.#options, kill });
  }

  get writes(): readonly string[] {
    return [...this.#writes, ...this.#process.writes];
  }

  /** Reconciles once and advances time. `kill` names a write at which the operator dies. */
  async pass(kill: Kill | null = null): Promise<ReconcileResult | "killed"> {
    if (kill !== null) this.#restart(kill);
    const result = await this.#process.pass();
    if (result === "killed") this.wasKilled = true;
    if (result === "killed") this.#restart(null);
    assert.deepEqual(this.world.violations.map(String), []);
    this.world.tick();
    return result;
  }

  /** Reconciles and advances time `count` times. */
  async passes(count: number): Promise<void> {
    for (let pass = 0; pass < count; pass += 1) await this.pass();
  }

  freeze(kind: CacheKind): void {
    this.#process.freeze(kind);
  }

  #restart(kill: Kill | null): void {
    this.#writes.push(...this.#process.writes);
    this.#process = new OperatorProcess(this.world, { ...this.#options, kill });
  }

  /** Runs reconciles and advances time until the operator has nothing left to write or do. */
  async settle(what: string): Promise<void> {
    let quiet = 0;
    let last: ReconcileResult | "killed" = "killed";
    for (let passes = 0; passes < PASSES_MAX; passes += 1) {
      const before = this.writes.length;
      last = await this.pass();
      quiet = this.writes.length === before && isAtRest(last) ? quiet + 1 : 0;
      if (quiet >= QUIET_PASSES + this.#lateBy) return;
    }
    const reported = last === "killed" || last.type === "gone" ? last : { ...last, cluster: null };
    const recent = this.writes.slice(-20).join("; ");
    assert.fail(`${what} does not settle: ${JSON.stringify(reported, null, 1)} after ${recent}`);
  }
}

/** Runs a scenario in a new, empty simulation. */
export async function run(steps: readonly Step[], options: RunOptions = {}): Promise<Run> {
  const stage = new Stage(options);
  for (const [index, step] of steps.entries()) {
    step(stage.world);
    await stage.settle(`step ${index}`);
  }
  const { world, writes, wasKilled } = stage;
  return { world, writes, wasKilled };
}

const undisturbedRuns = new Map<readonly Step[], Promise<Run>>();

/** Runs a scenario without faults, once per process. Callers must not change the result. */
export function runUndisturbed(steps: readonly Step[]): Promise<Run> {
  const result = undisturbedRuns.get(steps) ?? run(steps);
  undisturbedRuns.set(steps, result);
  return result;
}

function isAtRest(result: ReconcileResult | "killed"): boolean {
  if (result === "killed") return false;
  if (result.type === "gone") return true;
  const { failures, status } = result;
  const progressing = status.conditions?.find(({ type }) => type === "Progressing");
  // Progressing is also False while a repair or action is stuck, so check for those too.
  const isRepeating = status.conditions?.some(({ message }) => message.includes("had no effect"));
  const isBusy = isRepeating === true || progressing?.reason === "Repairing";
  return failures.length === 0 && progressing?.status === "False" && !isBusy;
}

/** Returns the final state for comparison, without IDs, versions and times, which vary by run. */
export function endState(world: World): object {
  const { children, secrets } = world;
  const cluster = world.findCluster();
  const { members, bootstraps } = world.store;
  return {
    bootstraps,
    members: members.map(({ name, role }) => `${name} ${role}`).toSorted(),
    children: Object.fromEntries(
      [...children.entries()].toSorted().map(([key, object]) => [key, withoutIds(object)]),
    ),
    secrets: [...secrets.values()].map(({ name, isOwned }) => `${name} ${isOwned}`).toSorted(),
    ...(world.view().statefulSet === null ? {} : { replicas: world.view().statefulSet?.replicas }),
    pods: world.view().pods.map(({ name, revision, isReady }) => `${name} ${revision} ${isReady}`),
    claims: world.view().claims.map(({ name, isOwned }) => `${name} ${isOwned}`),
    status: cluster === null ? null : statusOf(cluster),
  };
}

function statusOf({ status = {} }: KVCluster): object {
  const { conditions, members, ready, replicas, readyReplicas, image, selector } = status;
  return {
    conditions: conditions?.map(({ type, status: value, reason }) => `${type} ${value} ${reason}`),
    members: members?.map(({ name, health }) => `${name} ${health}`).toSorted(),
    hasClusterId: status.clusterId !== undefined,
    ...{ ready, replicas, readyReplicas, image, selector },
  };
}

const idFields: ReadonlySet<string> = new Set(["uid", "resourceVersion", "filledIn"]);

function withoutIds(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutIds);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .filter(([name]) => !idFields.has(name))
      .map(([name, inner]) => [name, withoutIds(inner)]),
  );
}

/** Returns a stage on which a KVCluster with this spec has been created and has settled. */
export async function install(
  spec: Partial<KVClusterSpec> = {},
  options: RunOptions = {},
): Promise<Stage> {
  const stage = new Stage(options);
  stage.world.create(spec);
  await stage.settle("install");
  return stage;
}

export function conditionOf({ world }: Stage, type: string): { status: string; message: string } {
  const found = world.cluster.status?.conditions?.find((one) => one.type === type);
  return found ?? assert.fail(`no condition ${type}`);
}

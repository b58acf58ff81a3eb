/** Helpers for tests of a cluster's lifecycle in a simulated world without random faults. */
import type { Condition, KVClusterSpec } from "../../src/model/api/types.ts";
import { createPlanner } from "../../src/model/plan/plan.ts";
import { makeCluster, planStatefulSetOnly } from "../model/plan.ts";
import { secretsOf } from "../model/scene.ts";
import { SimOperator } from "./operator.ts";
import { World } from "./world.ts";

const planner = createPlanner(planStatefulSetOnly);

export interface Life {
  readonly world: World;
  readonly operator: SimOperator;
}

export function run({ world, operator }: Life, passes: number, ticksAfterEach = 1): void {
  for (let pass = 0; pass < passes; pass++) {
    operator.pass();
    for (let tick = 0; tick < ticksAfterEach; tick++) world.tick();
  }
}

/** Creates a simulated Kubernetes that already has a KVCluster and its Secrets. */
export function createWorld(seed: number, spec: Partial<KVClusterSpec>): World {
  const world = new World(seed);
  for (const [name, secret] of secretsOf(makeCluster(spec))) world.secrets.set(name, secret);
  world.create(spec);
  return world;
}

export function begin(spec: Partial<KVClusterSpec> = {}): Life {
  const world = createWorld(1, spec);
  world.writes = 0;
  const life = { world, operator: new SimOperator(world, planner) };
  run(life, 60);
  return life;
}

export function condition({ world }: Life, type: Condition["type"]): string {
  const found = world.cluster.status?.conditions?.find((one) => one.type === type);
  return `${found?.status} ${found?.reason}`;
}

/** Returns the Events that were recorded since the last call. */
export function takeEvents({ operator }: Life): readonly string[] {
  return operator.events.splice(0).map(({ reason, note }) => `${reason}: ${note}`);
}

export function reasons(events: readonly string[]): readonly string[] {
  return [...new Set(events.map((text) => text.slice(0, text.indexOf(":"))))];
}

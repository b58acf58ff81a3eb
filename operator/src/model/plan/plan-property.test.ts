/**
 * Tests the planner in random simulations. No safety rule may be broken, whatever users, machines
 * and disks do (`world.ts` checks each executed action). Once the faults stop, the cluster must
 * converge to its spec, and then nothing more may be written.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { isLong, seed } from "../../../../tests/budget.test-kit.ts";
import { defaults, makeSpec, planStatefulSetOnly } from "../../../testing/model/plan.ts";
import {
  deleteKeptClaims,
  faultsWithMoves,
  heal,
  setStorageClass,
  strike,
} from "../../../testing/world/faults.ts";
import { createWorld } from "../../../testing/world/lifecycle.ts";
import { type PassOptions, type Planner, SimOperator } from "../../../testing/world/operator.ts";
import { Violation } from "../../../testing/world/rules.ts";
import type { World } from "../../../testing/world/world.ts";
import { createPlanner } from "./plan.ts";
import { conditionOf } from "./status/condition.ts";

const STEPS = 80;
const SETTLE_PASSES_MAX = 1000;

const planner = createPlanner(planStatefulSetOnly);

interface Life {
  readonly world: World;
  readonly operator: SimOperator;
}

function begin(seed: number, plan: Planner): Life {
  const { storage } = makeSpec();
  const whenScaled = seed % 3 === 0 ? "Retain" : "Delete";
  const retention = { ...storage.retention, whenScaled } as const;
  const world = createWorld(seed, { storage: { ...storage, retention } });
  return { world, operator: new SimOperator(world, plan) };
}

function suffer({ world, operator }: Life, options: PassOptions = {}): void {
  const { random } = world;
  for (let step = 0; step < STEPS; step++) {
    if (random.chance(0.25)) strike(world);
    const lateBy = random.chance(0.4) ? random.below(random.pick([6, 60])) : 0;
    operator.pass({ lateBy, unreachable: 0.03, death: 0.03, ...options });
    // The status must never advise a recovery, since these runs never lose a majority's data.
    assert.notEqual(conditionOf(world.cluster.status, "Available")?.reason, "RecoveryRequired");
    for (let ticks = random.below(5); ticks > 0; ticks--) world.tick();
  }
}

/** Runs reconciles without faults until nothing is planned any more. */
function settle({ world, operator }: Life, plan: Planner): void {
  let quiet = 0;
  for (let pass = 0; pass < SETTLE_PASSES_MAX; pass++) {
    const view = world.observe();
    const nodes = world.nodes.queryNodes(view.pods, 0);
    const next = plan({ ...view, nodes, now: world.now }, defaults);
    const isSame = isDeepStrictEqual(next.status, world.cluster.status);
    const isQuiet =
      isSame && next.actions.length === 0 && next.events.length + next.statusEvents.length === 0;
    quiet = isQuiet ? quiet + 1 : 0;
    if (quiet > 5 && isAsSpecified(world)) return;
    operator.pass();
    const says = (text: string): boolean =>
      next.status.conditions?.some(({ message }) => message.includes(text)) === true;
    // Act as a user: scale up if the status advises it, as for a lone node whose claim was deleted.
    if (says("Set spec.replicas to 3")) world.editSpec({ replicas: 3 });
    deleteKeptClaims(world);
    world.tick(says("in the last 24 h") ? 4 * 3_600_000 : 10_000);
  }
  assert.fail(`not settled: ${describe(world)}`);
}

function isAsSpecified({ cluster, store, kubernetes }: World): boolean {
  const { replicas, image, storage } = cluster.spec;
  const isRetaining = storage.retention.whenScaled === "Retain";
  if (kubernetes.statefulSet?.replicas !== replicas) return false;
  if (replicas === 0) return kubernetes.pods.length === 0;
  const names = store.voters().map(({ name }) => name);
  const wanted = Array.from({ length: replicas }, (_, i) => `demo-${i}`);
  return (
    isDeepStrictEqual([...names].sort(), wanted) &&
    store.members.length === replicas &&
    kubernetes.pods.length === replicas &&
    (isRetaining || kubernetes.claims.length === replicas) &&
    kubernetes.pods.every((pod) => pod.isReady && pod.image === image)
  );
}

function describe(world: World): string {
  return JSON.stringify(
    {
      spec: world.cluster.spec.replicas,
      status: world.cluster.status,
      members: world.store.members,
      leader: world.store.leader,
      set: world.kubernetes.statefulSet,
      pods: world.kubernetes.pods,
      claims: world.kubernetes.claims,
    },
    null,
    1,
  );
}

/** `SEED=132 WORLDS=1 node …` replays one simulation and prints it. */
const worlds = Number(process.env["WORLDS"] || (isLong ? 2_000 : 40));
const seeds = Array.from({ length: worlds }, (_, i) => seed + i);

test("random simulations break no safety rule, and each converges to its spec and stays there", () => {
  for (const one of seeds) {
    const life = begin(one, planner);
    try {
      suffer(life);
      heal(life.world, life.world.random.pick([0, 1, 2, 3, 3, 5]));
      settle(life, planner);
    } catch (error) {
      if (worlds === 1) console.log(life.world.log.slice(-120).join("\n"));
      throw new Error(`seed ${one}`, { cause: error });
    }
  }
});

test("a move to another storage class breaks no safety rule in random simulations, and finishes", () => {
  for (const one of seeds.slice(0, Math.ceil(worlds / 10))) {
    const life = begin(one, planner);
    const { world, operator } = life;
    try {
      world.editSpec({ image: "kv:1" });
      settle(life, planner);
      // Inject faults rarely, because a move to another storage class takes many reconciles.
      for (let step = 0; step < 3 * STEPS; step++) {
        if (world.random.chance(0.08)) strike(world, faultsWithMoves);
        operator.pass({ lateBy: world.random.pick([0, 0, 3, 30]), unreachable: 0.01, death: 0.03 });
        for (let ticks = world.random.below(3); ticks > 0; ticks--) world.tick();
      }
      setStorageClass(world, "fast");
      heal(world, world.random.pick([1, 2, 3, 3, 5]));
      settle(life, planner);
      const classes = world.kubernetes.pods.map(
        ({ ordinal }) => world.kubernetes.claimAt(ordinal)?.storageClass?.storageClassName,
      );
      assert.deepEqual(new Set(classes), new Set(["fast"]));
    } catch (error) {
      if (worlds === 1) console.log(world.log.slice(-120).join("\n"));
      throw new Error(`seed ${one}`, { cause: error });
    }
  }
});

test("the simulations are strict enough to catch decisions that are based only on a stale cache", () => {
  assert.throws(() => {
    for (let one = 0; one < 100; one++) suffer(begin(one, planner), { neverFresh: true });
  }, Violation);
});

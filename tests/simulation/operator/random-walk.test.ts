/**
 * Runs the whole operator through random events. Users edit the spec and delete objects, machines
 * and volumes fail, quotas and webhooks interfere, caches lag, clocks jump and the operator is
 * killed. In the end, the cluster must match the last spec.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { makeSpec } from "../../../operator/testing/model/plan.ts";
import { accidents, repairMachines, strike } from "../../../operator/testing/world/faults.ts";
import { createRandom, type Random } from "../../../operator/testing/world/random.ts";
import { seed as firstSeed, isLong } from "../../budget.test-kit.ts";
import { disturb, repairObjects } from "./object-faults.test-kit.ts";
import { randomKill } from "./operator-process.test-kit.ts";
import { endState, run, Stage } from "./scenario.test-kit.ts";

/** `SEED=17 WALKS=1 node …` replays one random run. */
const walks = Number(process.env["WALKS"] || (isLong ? 300 : 2));
const seeds = Array.from({ length: walks }, (_, i) => firstSeed + i);
const EDITS = 6;
/** The images to pick from. Pods with a broken one don't start until the next spec edit. */
const IMAGES = ["kv:1", "kv:2", "kv:3", "kv:1", "kv:2", "broken:1", "huge:1", "mute:1"];

function enabled(random: Random): { enabled: boolean; labels: Record<string, string> } {
  return {
    enabled: random.chance(0.5),
    labels: {},
  };
}

/** Returns a random valid spec. It names an image, or the cluster would keep its previous one. */
function randomSpec(random: Random): KVClusterSpec {
  const whenDeleted = random.pick(["Retain", "Delete"] as const);
  return makeSpec({
    replicas: random.below(6),
    image: random.pick(IMAGES),
    repair: { enabled: true, replaceAfterSeconds: 60, replacementsPerDayMax: 100 },
    storage: { size: "1Gi", retention: { whenDeleted, whenScaled: "Delete" } },
    resources: random.chance(0.5) ? {} : { limits: { memory: `${256 + random.below(4)}Mi` } },
    logLevel: random.pick(["info", "debug"] as const),
    service: {
      type: random.pick(["ClusterIP", "NodePort"] as const),
      allowPlainHttp: true,
      annotations: random.chance(0.5) ? { team: "shop" } : {},
      labels: {},
    },
    networkPolicy: { enabled: random.chance(0.5), clients: [] },
    monitoring: {
      serviceMonitor: { ...enabled(random), interval: "30s" },
      prometheusRule: enabled(random),
      dashboard: enabled(random),
    },
    updatePolicy: { pause: random.chance(0.2) },
    paused: random.chance(0.1),
  });
}

function lastSpec(random: Random): KVClusterSpec {
  return {
    ...randomSpec(random),
    // Ends with at least two nodes, because a lone node can't recover from a deleted claim.
    replicas: 2 + random.below(4),
    image: "kv:4",
    updatePolicy: { pause: false },
    paused: false,
  };
}

test("after random events, the cluster equals a fresh install of the last spec", async () => {
  for (const seed of seeds) {
    const random = createRandom(seed);
    const stage = new Stage({ lateBy: random.below(6), seed });
    stage.world.create(randomSpec(random));
    for (let edit = 0; edit < EDITS; edit += 1) {
      const passes = random.below(12);
      for (let pass = 0; pass < passes; pass += 1) {
        if (random.chance(0.1)) strike(stage.world, accidents);
        if (random.chance(0.1)) disturb(stage.world, random);
        await stage.pass(randomKill(random));
      }
      stage.world.editSpec(randomSpec(random));
    }
    const spec = lastSpec(random);
    repairMachines(stage.world);
    repairObjects(stage.world, random);
    stage.world.editSpec(spec);
    await stage.settle(`walk ${seed}`);
    const fresh = await run([(world) => world.create(spec)]);
    assert.deepEqual(endState(stage.world), endState(fresh.world), `walk ${seed}`);
  }
});

/**
 * Runs the whole operator on sharded stores with random faults, outages, bad edits and user actions
 * on any shard. The simulation checks the safety rules (testing/world/).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  correctKeptPods,
  faultsWithMoves,
  heal,
  repairMachines,
  setStorageClass,
  strike,
} from "../../../operator/testing/world/faults.ts";
import { badImages, failedWrites, outages } from "../../../operator/testing/world/outages.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { seed as firstSeed, isLong } from "../../budget.test-kit.ts";
import { disturb, repairObjects } from "./object-faults.test-kit.ts";
import { condition, loseQuorum, ShardedStage, sharded, unshard } from "./shards.test-kit.ts";

/** `SEED=17 WALKS=1 node …` replays one random run. */
const walks = Number(process.env["WALKS"] || (isLong ? 40 : 1));
const repair = { enabled: true, replaceAfterSeconds: 60, replacementsPerDayMax: 100 };

type Change = (stage: ShardedStage, shard: World) => void;

async function forEachSeed(walk: (stage: ShardedStage) => Promise<void>): Promise<void> {
  for (let seed = firstSeed; seed < firstSeed + walks; seed += 1) {
    const stage = new ShardedStage({ seed, lateBy: seed % 4 });
    try {
      await walk(stage);
    } catch (error) {
      if (walks === 1) console.log(stage.parent.log.join("\n"), stage.describe());
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
}

function anyShard({ world, parent }: ShardedStage): World {
  return parent.random.pick(world.shards.filter((shard) => shard.findCluster() !== null));
}

const reshard: Change = ({ parent }) => {
  const shards = parent.random.pick([0, 1, 2, 2, 3, 3]);
  if (shards === 0) unshard(parent);
  else parent.editSpec(sharded(shards));
};

const deleteChild: Change = ({ parent }, shard) => {
  parent.log.push(`user deletes the KVCluster of ${shard.name}, if it is a child`);
  if (shard !== parent) shard.deleteResource();
};

const changeRetention: Change = ({ parent }) => {
  const pick = () => parent.random.pick(["Retain", "Delete"] as const);
  const retention = { whenDeleted: pick(), whenScaled: pick() };
  parent.editSpec({ storage: { ...parent.cluster.spec.storage, retention } });
};

/** Recreates a sharded store's KVCluster, so it must find its shards from the shard map. */
const recreateParent: Change = ({ parent, world }) => {
  const { spec, status, metadata } = parent.cluster;
  if (status?.observedGeneration !== metadata.generation || status.sharding?.unrestored) return;
  const claims = world.shards.flatMap(({ kubernetes }) => kubernetes.claims);
  if (claims.some(({ isDeleting }) => isDeleting)) return;
  const isDeleted = status.whenDeleted === "Retain" && parent.random.chance(0.5);
  parent.log.push(`user ${isDeleted ? "deletes" : "orphans"} and recreates the parent`);
  if (isDeleted) parent.delete();
  else parent.orphan();
  assert.deepEqual(
    claims.filter(({ isDeleting }) => isDeleting),
    [],
  );
  for (let tick = 0; tick < 4; tick += 1) parent.tick();
  parent.create({ ...spec, bootstrap: {} });
};

/** Deletes unused shards that a deleted KVCluster left behind, as the status advises. */
function discardLeftovers({ parent, world }: ShardedStage): void {
  const { status, metadata } = parent.cluster;
  if (metadata.uid === "uid-demo-1") return;
  for (const shard of world.shards.filter((one) => !world.map.names(one))) {
    const isListed = status?.sharding?.shards.some(({ name }) => name === shard.name);
    const isAdvised = new RegExp(`\\(${shard.name}\\): [^;]*: delete`).test(
      condition(parent, "Degraded"),
    );
    if (isListed ? isAdvised : condition(parent, "Ready").startsWith("True")) world.discard(shard);
  }
}

const edits: readonly Change[] = [
  ...[reshard, reshard, reshard, deleteChild, changeRetention, recreateParent],
  (_, shard) => shard.restartPods(),
];

const fault: Change = (_, shard) => strike(shard);

const faults: readonly Change[] = [
  ...[fault, fault, fault, fault],
  (_, shard) => strike(shard, faultsWithMoves),
  (_, shard) => disturb(shard, shard.random),
  (_, shard) => shard.editSpec({ image: `${shard.random.pick(badImages)}:1` }),
  ({ parent }) => parent.editSpec({ replicas: parent.random.pick([0, 3]) }),
  ({ parent }) => heal(parent, 3),
];

async function wander(
  stage: ShardedStage,
  changes: readonly Change[],
  steps: number,
): Promise<void> {
  const { random } = stage.parent;
  stage.isErratic = true;
  stage.world.map.unreliability = 0.2;
  for (let step = 0; step < steps; step += 1) {
    random.pick(changes)(stage, anyShard(stage));
    for (let rounds = random.pick([0, 1, 2, 5, 15]); rounds > 0; rounds -= 1) await stage.round();
  }
  stage.isErratic = false;
  stage.world.map.unreliability = 0;
}

async function begin(stage: ShardedStage): Promise<void> {
  const { random } = stage.parent;
  const spec = { ...sharded(2 + random.below(2)), repair };
  if (random.chance(0.3)) stage.restore(2 + random.below(2), spec);
  else stage.parent.create(spec);
  await wander(stage, [deleteChild], 6);
  await stage.settle();
}

test("after random spec edits and faults, the store settles with the number of shards in its final spec", () =>
  forEachSeed(async (stage) => {
    const { parent, world } = stage;
    await begin(stage);
    await wander(stage, [...edits, ...faults], 24);
    for (const shard of world.shards) {
      repairMachines(shard);
      repairObjects(shard, shard.random);
    }
    if (parent.cluster.spec.storage.storageClassName === "missing")
      setStorageClass(parent, "standard");
    heal(parent, 3);
    await stage.settle(() => {
      world.shards.forEach(correctKeptPods);
      discardLeftovers(stage);
    });
  }));

test("randomly chosen shards recover from a lost quorum while the user keeps editing the KVCluster", () =>
  forEachSeed(async (stage) => {
    const { parent, world } = stage;
    await begin(stage);
    await wander(stage, [reshard], 2);
    const lost = world.shards.filter((one) => world.map.names(one) && parent.random.chance(0.6));
    lost.forEach(loseQuorum);
    await stage.until(() => lost.every(({ recovery }) => recovery.commits > 0));
    await wander(stage, edits, 5);
    await stage.settle(() => discardLeftovers(stage));
  }));

test("a Kubernetes write that keeps failing for any shard is reported in the parent KVCluster's conditions", () =>
  forEachSeed(async (stage) => {
    const { parent, world } = stage;
    parent.create(sharded(2));
    await stage.settle();
    const causes = (): string[] =>
      world.shards
        .slice(0, 2)
        .flatMap(failedWrites)
        .map(({ source }) => source);
    for (let outage = 0; outage < 3; outage += 1) {
      parent.random.pick(Object.values(outages))(anyShard(stage));
      let lasting = causes();
      for (let round = 0; round < 30; round += 1) {
        await stage.round();
        lasting = round < 4 ? causes() : lasting.filter((cause) => causes().includes(cause));
      }
      const reported = [condition(parent, "Available"), condition(parent, "Degraded")]
        .filter((text, at) => text.startsWith(at === 0 ? "False" : "True"))
        .join("\n");
      for (const cause of lasting) assert.match(reported, new RegExp(cause));
    }
  }));

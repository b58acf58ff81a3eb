/** Tests whole stores and their archive in simulated time, with scripted faults only. */
import assert from "node:assert/strict";
import { posix } from "node:path";
import { test } from "node:test";
import { segmentName } from "../../../node/src/archive/names.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import type { Site } from "./site.test-kit.ts";
import { Sites } from "./sites.test-kit.ts";
import { type BranchingScenario, World } from "./world.test-kit.ts";

const system = await loadSystem(shippedSource);

interface Stage {
  readonly world: World;
  readonly sites: Sites;
  /** The simulation's original store, which has already uploaded a full backup. */
  readonly first: Site;
}

async function play(change: Partial<BranchingScenario>, script: (stage: Stage) => Promise<void>) {
  const world = new World(system, 1, { votersWanted: 1, clockErrorMs: 0, ...change });
  const sites = new Sites(world);
  await world.play(async () => script({ world, sites, first: await sites.found() }));
  assert.ifError(world.violation);
}

function pathsOf({ contents }: World, part: string): readonly string[] {
  return [...contents.objects.keys()].filter((path) => path.includes(part));
}

test("a cloned store's shard 0 uploads no backups if the archive has newer data for another shard than the clone", () =>
  play({ shards: 2 }, async ({ world, sites, first }) => {
    const log = `${first.leader(0)?.archiver.report()?.directory}/log/`;
    first.crash(first.nodes.filter(({ volume }) => volume.shard === 0));
    const origin = first.snapshot();
    const shard = first.leader(1) ?? assert.fail();
    const { lastIndex } = shard.replica.status().raft;
    const isAhead = (path: string): boolean =>
      (segmentName.read(posix.basename(path))?.last ?? 0) > lastIndex;
    const shardLog = `${shard.archiver.report()?.directory}/log/`;
    await sites.require(first, "shard 1", () => pathsOf(world, shardLog).some(isAhead));
    first.destroy();
    const before = pathsOf(world, log);

    const copy = sites.add(origin);
    await sites.require(copy, "a stop", () => copy.hasStopped);
    // Compare only the additions, because retention may delete old segments meanwhile.
    const added = pathsOf(world, log).filter((path) => !before.includes(path));
    assert.deepEqual(added, []);
  }));

test("a shard's leader uploads its latest shard state record again if the archive bucket has lost it", () =>
  play({ shards: 2 }, async ({ world, sites, first }) => {
    const states = `${first.leader(1)?.archiver.report()?.directory}/states/`;
    await sites.require(
      first,
      "the samples",
      () => first.status()?.shards.every(({ lagMs }) => lagMs === 0) === true,
    );
    const path = pathsOf(world, states).at(-1) ?? assert.fail();
    world.contents.objects.delete(path);
    await sites.require(first, "the sample", () => world.contents.objects.has(path));
  }));

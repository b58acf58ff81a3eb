/** Tests whole stores and their archive in simulated time, with scripted faults only. */
import assert from "node:assert/strict";
import { posix } from "node:path";
import { test } from "node:test";
import { createId, markerPath, segmentName } from "../../../node/src/archive/names.ts";
import { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { PREFIXES } from "./client-record.test-kit.ts";
import type { Site } from "./site.test-kit.ts";
import { Sites } from "./sites.test-kit.ts";
import { type BranchingScenario, NO_CIPHER, World } from "./world.test-kit.ts";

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

/** Restarts a site with only one of its shards. */
function runOnly(site: Site, shard: number): void {
  site.crash();
  site.start(site.volumes.filter((one) => one.shard === shard));
}

/** Waits until a shard has uploaded all the revisions that it has. */
function uploaded({ sites }: Stage, site: Site, shard: number): Promise<void> {
  return sites.require(site, `the upload of shard ${shard}`, () => {
    const status = site.leader(shard)?.archiver.status();
    return status?.isRestorable === true && status.archivedRevision === status.revision;
  });
}

async function write({ sites }: Stage, site: Site, shard: 0 | 1): Promise<void> {
  await sites.require(site, "a write", () => site.write(PREFIXES[shard]));
}

/**
 * Checks a restore of the latest point.
 * @returns why it stops, or "" if it has all writes
 */
function restoreLatest({ world, sites: { points } }: Stage): Promise<string> {
  return world.pause(async () => {
    const [store = assert.fail()] = await new system.archive.Timelines(world.contents).readAll();
    return (await points.checkLatest(store))?.message ?? "";
  });
}

test("writes stay restorable while an idle shard is down, after a restart and beyond the retention period", () => {
  const { archiver } = new World(system, 1, {}).scenario;
  return play({ shards: 2, archiver: { ...archiver, retentionMs: 1000 } }, async (stage) => {
    const { world, sites, first } = stage;
    await write(stage, first, 1);
    for (const shard of [0, 1]) await uploaded(stage, first, shard);
    runOnly(first, 0);
    await write(stage, first, 0);
    await world.sleep(20_000_000);
    await write(stage, first, 0);
    await uploaded(stage, first, 0);
    assert.equal(await restoreLatest(stage), "");
    const lagMs = () => first.leader(0)?.archiver.storePoint()?.lagMs ?? assert.fail();
    assert.ok(lagMs() >= 20_000);
    first.start();
    await sites.require(first, "the store's point", () => lagMs() === 0);
  });
});

test("a restore names the writes that it would drop if a shard that is down hasn't archived its own", () =>
  play({ shards: 2 }, async (stage) => {
    const { first } = stage;
    first.bucket.isFaulty = true;
    first.bucket.beginOutage(1_000_000);
    await write(stage, first, 1);
    runOnly(first, 0);
    await write(stage, first, 0);
    await uploaded(stage, first, 0);
    assert.match(await restoreLatest(stage), /changes of shard 1\. .* writes: 1 on shard 0/);
  }));

test("a shard that restarts while shard 0 is down uploads the writes that it has acknowledged", () =>
  play({ shards: 2 }, async (stage) => {
    const { sites, first } = stage;
    first.bucket.isFaulty = true;
    first.bucket.beginOutage(1_000_000);
    await write(stage, first, 1);
    runOnly(first, 1);
    await uploaded(stage, first, 1);
    assert.match(await restoreLatest(stage), /writes: 1 on shard 1/);
    first.start();
    await sites.require(first, "all writes", async () => (await restoreLatest(stage)) === "");
  }));

test("a restore doesn't mix a clone's shard 0 with the original's writes on a shard that the clone doesn't run", () =>
  play({ shards: 2 }, async (stage) => {
    const { world, sites, first } = stage;
    const home = `${first.leader(0)?.archiver.report()?.directory}/`;
    const [origin, before] = [first.snapshot(), pathsOf(world, home)];
    await write(stage, first, 1);
    await uploaded(stage, first, 1);
    first.destroy();
    // The original's shard 0 didn't reach the bucket after it was copied.
    for (const path of pathsOf(world, home))
      if (!before.includes(path)) world.contents.objects.delete(path);
    const copy = sites.add(origin);
    runOnly(copy, 0);
    for (let count = 0; count < 3; count += 1) await write(stage, copy, 0);
    await uploaded(stage, copy, 0);
    assert.match(await restoreLatest(stage), /writes: 1 on shard 1/);
  }));

test("a revision that a leader takes before its archiver starts isn't trusted for a shard that is down", () =>
  play({ shards: 2 }, async (stage) => {
    const { world, first } = stage;
    await uploaded(stage, first, 0);
    const { revision } = first.leader(0)?.replica.status().state ?? assert.fail();
    runOnly(first, 0);
    while (first.leader(0) === undefined) await world.sleep(100);
    const home = first.leader(0) ?? assert.fail();
    // Like a lease's end, this isn't held until the archive is checked.
    const key = Buffer.from(PREFIXES[0]);
    first.record.expect(PREFIXES[0], first.wallMs);
    const put = { type: "put", key, value: key, condition: { type: "none" } } as const;
    await home.ask(() => home.replica.propose(put, home.replica.deadline(1000)));
    assert.equal(home.archiver.report()?.limits, undefined);
    await uploaded(stage, first, 0);
    assert.deepEqual(Object.values(home.archiver.report()?.limits ?? {}), [revision]);
  }));

test("a restore from a store that keeps writing waits until all shards have archived the earlier writes", () =>
  play({ shards: 2, thinkUs: 20_000 }, async ({ world, sites, first }) => {
    const { awaitEnd, findLoss, Timelines, tracer } = system.archive;
    first.startClients();
    await sites.require(
      first,
      "a loss",
      async () => (await restoreLatest({ world, sites, first })) !== "",
    );
    const archive = { store: world.contents, cipher: NO_CIPHER };
    const trace = tracer({ archive, createEngine: async () => new MemoryEngine() });
    const [listed = assert.fail()] = await new Timelines(world.contents).readAll();
    const store = await awaitEnd(
      {
        ...{ archive, target: { type: "latest" }, nowMs: () => world.wallMs },
        trace: (...request) => world.pause(() => trace(...request)),
        sleep: (ms) => world.sleep(1000 * ms),
      },
      listed,
    );
    assert.equal(findLoss(store), null);
    for (const { ranges } of listed.shards)
      assert.ok((store.periods.at(-1)?.to.revision ?? 0) >= (ranges.at(-1)?.revision ?? 0));
  }));

test("a store doesn't take its archive for another history after many restarts that uploaded nothing", () =>
  play({ shards: 1 }, async (stage) => {
    const { world, sites, first } = stage;
    const connect = first.bucket.connect.bind(first.bucket);
    const put = () => Promise.reject(new system.archive.ArchiveError("AccessDenied", "read-only"));
    first.bucket.connect = (client) => ({ ...connect(client), put });
    for (let restarts = 0; restarts < 20; restarts += 1) {
      runOnly(first, 0);
      await write(stage, first, 0);
      await world.sleep(200_000);
    }
    first.bucket.connect = connect;
    runOnly(first, 0);
    await uploaded(stage, first, 0);
    await sites.require(first, "all writes", async () => (await restoreLatest(stage)) === "");
  }));

test("a copy's claim doesn't stop a running store whose leader changes before it has seen that claim", () =>
  play({ shards: 1, votersWanted: 3 }, async ({ world, sites, first }) => {
    const followers = () =>
      first.nodes.filter((one) => one.replica.status().raft.role === "follower");
    await sites.require(first, "the voters", () => followers().length === 2);
    await world.sleep(1_000_000);
    const leader = first.leader(0) ?? assert.fail();
    const { directory } = leader.archiver.report() ?? assert.fail();
    first.crash([leader]);
    first.isCopied = true;
    const claim = { type: "claimed", timeMs: 1, id: createId(9, () => 0.5), index: 0 } as const;
    await world.contents.put(markerPath(directory, claim), new Uint8Array(0));
    await sites.require(first, "a decision", () => first.hasStopped || first.timelines.length > 1);
    assert.equal(first.hasStopped, false);
  }));

test("a follower that loses its link to another shard's leader knows that it shouldn't lead", () =>
  play({ shards: 2, votersWanted: 3 }, async ({ world, sites, first }) => {
    const followers = () =>
      first.nodes.filter((one) => one.replica.status().raft.role === "follower");
    await sites.require(first, "the voters", () => followers().length === 4);
    const { host } = followers().find(({ volume }) => volume.shard === 1)?.volume ?? assert.fail();
    const home = first.leader(0)?.volume.host ?? assert.fail();
    first.network.block(host, home);
    first.network.block(home, host);
    await world.sleep(8_000_000);
    const worse = first.nodes.filter(({ shards }) => shards?.betterConnected().length !== 0);
    assert.deepEqual(
      worse.map(({ volume }) => volume.host),
      [host],
    );
  }));

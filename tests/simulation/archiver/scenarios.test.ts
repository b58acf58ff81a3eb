/** Tests the real archiver and replicas in simulated time, with scripted faults only. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { optionsWith } from "../../../bench/scale/timeouts.ts";
import { VirtualCluster } from "../../../bench/scale/virtual-cluster.ts";
import {
  type Archive,
  ArchiveError,
  Archiver,
  type ArchiverOptions,
  type Destination,
  fullPath,
  listSegments,
  NO_BYTES,
  Timelines,
} from "../../../node/src/archive/index.ts";
import { ArchivedState } from "../../../node/src/backup/restore/archived-state.ts";
import { MemoryStore } from "../../../node/testing/archive/memory-store.ts";
import { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import { ShardMachine } from "../../../node/testing/mvcc/shard-machine.ts";
import { SIMULATED_STORAGE } from "../../../node/testing/storage/simulated.ts";
import { startTrio } from "../three-nodes.test-kit.ts";
import { MemberKeys } from "./keys.test-kit.ts";

const DAY_MS = 86_400_000;
const LATEST = { type: "latest" } as const;
const OPTIONS: ArchiverOptions = {
  ...{ intervalMs: 5000, objectBytes: 2 ** 20, checkpointMs: 60_000, scanMs: 3_600_000 },
  ...{ fullEntriesMax: 1e7, retentionMs: 14 * DAY_MS, fullBackupsMin: 3, graceMs: DAY_MS },
  ...{ name: "", namespace: "" },
};

class ArchivedCluster implements Archive {
  readonly store = new MemoryStore();
  readonly cipher: Archive["cipher"] = {
    seal: (_, plain) => plain,
    open: async (_, sealed) => sealed,
  };
  readonly requests = { put: 0, get: 0, list: 0, delete: 0 };
  readonly cluster: VirtualCluster;
  readonly keys: MemberKeys;
  clockErrorMs = 0;
  /** Called after an object is stored. The put's response waits for it. */
  onPut = (_path: string): Promise<void> => Promise.resolve();

  constructor(cluster: VirtualCluster, keys = new MemberKeys([])) {
    this.keys = keys;
    this.cluster = cluster;
  }

  /**
   * Starts continuous backups on a node.
   * @param tickMs raise it to simulate days faster
   */
  start(at: number, options: Partial<ArchiverOptions> = {}, tickMs = 100): Archiver {
    const { runtime, ...parts } = this.cluster.partsOf(at);
    const archiver = new Archiver({
      ...{ ...parts, clusterId: "1".repeat(32), shard: 0, keys: this.keys },
      options: { ...OPTIONS, ...options },
      destination: this.#destination(),
      runtime: {
        ...runtime,
        every: (_, task) => runtime.every(tickMs, task),
        wallMs: () => runtime.wallMs() + this.clockErrorMs,
      },
      log: { info: () => undefined, warn: () => undefined },
    });
    archiver.start();
    return archiver;
  }

  async pass(ms: number): Promise<void> {
    const { time } = this.cluster;
    for (const endUs = time.nowUs + ms * 1000; time.nowUs < endUs; time.step())
      await new Promise((resolve) => process.nextTick(resolve));
  }

  list() {
    return new Timelines(this.store).select(null, LATEST);
  }

  #destination(): Destination {
    const { store, cipher, requests } = this;
    const count = <T>(call: keyof typeof requests, response: T): T => {
      requests[call] += 1;
      return response;
    };
    return {
      cipher,
      store: {
        put: (path, bytes) => count("put", store.put(path, bytes)).then(() => this.onPut(path)),
        get: (path) => count("get", store.get(path)),
        list: (path) => count("list", store.list(path)),
        delete: (path) => count("delete", store.delete(path)),
      },
      recoverableKeys: () => [],
      nextFullMs: (timeMs) => timeMs + DAY_MS,
    };
  }
}

async function startSingle(keys = new MemberKeys([])): Promise<ArchivedCluster> {
  const timeouts = optionsWith({
    tickMs: 5000,
    electionTimeoutMs: 50_000,
    heartbeatIntervalMs: 5000,
  });
  const options = { ...timeouts, historyCheckMs: 60_000, oldKeyRetentionMs: 0 };
  const cluster = new VirtualCluster({
    nodes: 1,
    roundTripUs: 400,
    options,
    storage: SIMULATED_STORAGE,
    seed: 1,
    keys: () => keys,
  });
  await cluster.elect();
  return new ArchivedCluster(cluster, keys);
}

test("a backup stays restorable when an old and a new leader upload overlapping parts of the log", async () => {
  const cluster = await startTrio();
  const archive = new ArchivedCluster(cluster);
  const archivers = cluster.living.map((at) => archive.start(at, { intervalMs: 200 }));
  for (const puts of [3, 4, 5]) {
    await archive.pass(1000);
    await cluster.write(puts);
  }
  const old = await cluster.elect();
  archivers[old]?.stop();
  cluster.kill(old, true);
  const leader = await cluster.elect();
  await archive.pass(1000);
  await cluster.write(3);
  await archive.pass(100);
  await cluster.write(3);
  await Promise.all([
    archivers[leader]?.execute("full", archive.cluster.replica(0).deadline(1000)),
    archive.pass(1000),
  ]);
  await cluster.write(7);
  await archive.pass(1000);

  const { home, periods } = await archive.list();
  const segments = await Array.fromAsync(listSegments(archive, home, { after: 0, last: 1e6 }));
  assert.ok(segments.some(({ first }, at) => first <= (segments[at - 1]?.last ?? 0)));
  assert.ok(
    home.fulls.some(({ index }) =>
      segments.some(({ first, last }) => first <= index && index < last),
    ),
  );
  assert.deepEqual(
    periods.map(({ from, to }) => [from.revision, to.revision]),
    [[1, 26]],
  );
  const restore = async (...request: Parameters<ArchivedState["advance"]>) => {
    const state = new ArchivedState({ archive, createEngine: async () => new MemoryEngine() });
    await state.advance(...request);
    return state.built.machine.summary;
  };
  for (const full of home.fulls) {
    const catalog = { ...home, fulls: [full] };
    for (let { revision } = full; revision <= 26; revision += 1)
      assert.equal((await restore(catalog, { type: "revision", revision })).revision, revision);
    assert.equal(
      (await restore(catalog, LATEST)).hash,
      cluster.replica(leader).status().state.hash,
    );
  }

  const lost = segments.filter(({ revision }) => revision > 10);
  for (const path of archive.store.objects.keys())
    if (lost.some(({ id }) => path.endsWith(id))) archive.store.objects.delete(path);
  assert.equal((await restore((await archive.list()).home, LATEST)).revision, 19);
});

test("an idle archiver makes a bounded number of requests per day", async (t) => {
  const archive = await startSingle();
  const archiver = archive.start(0, {}, 5000);
  await archive.pass(DAY_MS);
  t.diagnostic(JSON.stringify(archive.requests));
  const { put, list, ...others } = archive.requests;
  assert.ok(put < 1500 && list < 5100, `${put} puts, ${list} listings`);
  assert.ok(others.get + others.delete < 5);
  const [period] = archiver.status()?.periods ?? [];
  assert.ok(period && period.to.timeMs - period.from.timeMs > DAY_MS - 180_000);
});

test("the backup status has a bounded size after 10,000 backups", async () => {
  const archive = await startSingle();
  for (let round = 0; round < 10; round += 1) await archive.cluster.write(1000);
  for (let index = 1; index <= 10_000; index += 1) {
    const full = { index, revision: index, timeMs: index, parts: 0, bytes: 0, id: `${index}.a` };
    await archive.store.put(fullPath("11111111", full), NO_BYTES);
  }
  // Lists each fake backup's directory as empty, to avoid 10,000 scans of all objects.
  const list = archive.store.list.bind(archive.store);
  archive.store.list = (path) => (path.endsWith(".a") ? new MemoryStore().list(path) : list(path));
  const archiver = archive.start(0, { fullBackupsMin: 20_000 });
  await archive.pass(10_000);
  const report = archiver.report();
  assert.deepEqual([report?.status.periods.length, report?.status.fullBackups.length], [10, 10]);
  assert.ok(JSON.stringify(report).length < 3000);
});

test("retention doesn't delete a backup that runs for longer than the grace period", async () => {
  const archive = await startSingle();
  const archiver = archive.start(0, { scanMs: 1000, graceMs: 1000 });
  await archive.pass(10_000);
  const response = Promise.withResolvers<void>();
  archive.onPut = (path) => (path.includes("/parts/") ? response.promise : Promise.resolve());
  await Promise.all([
    archiver.execute("full", archive.cluster.replica(0).deadline(10_000)),
    archive.pass(10_000),
  ]);
  response.resolve();
  await archive.pass(10_000);
  const { fulls, manifests } = (await archive.list()).home;
  assert.deepEqual([fulls.length, manifests.length], [2, 2]);
});

test("a replaced encryption key is needed until its last backup has been deleted", async () => {
  const ring = ["k1"];
  const archive = await startSingle(new MemberKeys(ring));
  const options = { retentionMs: 0, fullBackupsMin: 1, graceMs: 300_000, scanMs: 60_000 };
  const archiver = archive.start(0, options, 5000);
  await archive.pass(60_000);
  ring.push("k2");
  await archive.pass(300_000);
  archive.keys.retireOlderKeys();
  await archive.pass(120_000);
  await Promise.all([
    archiver.execute("full", archive.cluster.replica(0).deadline(10_000)),
    archive.pass(200_000),
  ]);
  assert.deepEqual(archiver.status()?.keysNeeded, ["k1", "k2"]);
  await archive.pass(300_000);
  assert.deepEqual(archiver.status()?.keysNeeded, ["k2"]);
});

test("a demoted store can't add a shard, because the new shard would accept writes", () => {
  const home = new ShardMachine(0);
  const map = { ...new ShardMachine(0, 3).state.map, version: 2 };
  for (const [step, count] of [
    [{ type: "demote" }, 2],
    [{ type: "promote", clearsFence: false }, 3],
  ] as const) {
    home.apply({ type: "archive", step });
    home.step({ type: "configure", shard: 0, map });
    assert.equal(home.state.map.shards.length, count);
  }
});

test("a backup that was taken while the clock was a year ahead doesn't delay the next scheduled backup", async () => {
  const archive = await startSingle();
  const archiver = archive.start(0);
  for (const errorMs of [365 * DAY_MS, 0]) {
    archive.clockErrorMs = errorMs;
    await archive.pass(10_000);
  }
  assert.ok(
    Number(archiver.status()?.nextFullMs) <= archive.cluster.partsOf(0).runtime.wallMs() + DAY_MS,
  );
});

for (const [code, withinMs] of [
  ["QuotaExceeded", 60_000],
  ["InternalError", 1_500_000],
] as const) {
  test(`if a full bucket rejects uploads with ${code}, expired backups are deleted without waiting for the grace period`, async () => {
    const archive = await startSingle();
    const archiver = archive.start(0, { retentionMs: 0, fullBackupsMin: 2 }, 1000);
    await archive.pass(20_000);
    for (let round = 0; round < 3; round += 1)
      await Promise.all([
        archiver.execute("full", archive.cluster.replica(0).deadline(10_000)),
        archive.pass(20_000),
      ]);
    const { store } = archive;
    const [put, { size }] = [store.put.bind(store), store.objects];
    const error = new ArchiveError(code, "bucket b: no");
    store.put = (path, bytes) =>
      store.objects.size >= size ? Promise.reject(error) : put(path, bytes);
    await archive.cluster.write(1);
    await archive.pass(withinMs);
    assert.equal((await archive.list()).home.manifests.length, 2);
    assert.partialDeepStrictEqual(archiver.status(), { isRestorable: true, archivedRevision: 2 });
  });
}

test("a leader notices with its next upload that the bucket was emptied", async () => {
  const archive = await startSingle();
  const archiver = archive.start(0, {}, 1000);
  await archive.pass(20_000);
  archive.store.objects.clear();
  await archive.cluster.write(1);
  await archive.pass(20_000);
  const { periods, home } = await archive.list();
  assert.deepEqual([periods[0]?.from.revision, archiver.status()?.periods], [2, periods]);
  assert.ok(home.markers.some(({ type }) => type === "confirmed"));
});

test("a full backup that doesn't fit into the bucket leaves no parts behind", async () => {
  const archive = await startSingle();
  const archiver = archive.start(0, {}, 1000);
  await archive.pass(20_000);
  const full = new ArchiveError("ENOSPC", "/archive: no space left on device");
  archive.onPut = (path) => (path.includes("/parts/") ? Promise.reject(full) : Promise.resolve());
  await Promise.all([
    archiver.execute("full", archive.cluster.replica(0).deadline(10_000)),
    archive.pass(200_000),
  ]);
  const { directories } = await archive.store.list("11111111/parts");
  assert.ok(directories.length <= 2, "the first backup, and at most the running one");
});

for (const kind of ["full", "parts", "log"]) {
  test(`if the bucket loses new objects in ${kind}/, the archiver reports it and doesn't upload backups endlessly`, async () => {
    const archive = await startSingle();
    let manifests = 0;
    archive.onPut = async (path) => {
      if (path.includes("/full/")) manifests += 1;
      if (path.includes(`/${kind}/`)) await archive.store.delete(path);
    };
    const archiver = archive.start(0, { retentionMs: 0, fullBackupsMin: 1, graceMs: 0 }, 1000);
    await archive.pass(300_000);
    assert.ok(manifests <= 5, `${manifests} full backups`);
    assert.equal(archiver.status()?.problems[0]?.code, "ARCHIVE_LISTING_INCOMPLETE");
    assert.equal(archive.requests.delete, 0);
    archive.onPut = () => Promise.resolve();
    await archive.pass(300_000);
    assert.deepEqual([archiver.status()?.problems, archiver.status()?.isRestorable], [[], true]);
  });
}

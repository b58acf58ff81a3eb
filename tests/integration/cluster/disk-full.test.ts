/**
 * Tests a node whose disk is full. With a reserve (the default), it rejects writes in time and
 * keeps running. Without one, it exits with a clear message. It recovers once there is space.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { ROCKS_DEFAULTS, RocksEngine } from "../../../node/src/storage/engine/rocksdb.ts";
import { isLong } from "../../budget.test-kit.ts";
import { runScenario, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import type { Settings, TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const MIB = 1_048_576;
/** Enough puts to write about 64 MiB, which is the size of the disk reserve. */
const FLOOD_PUTS_MAX = 1_000;
const ENDED_BY_FULL_DISK = { code: 1, signal: null };

/** A small, separate file system. Only root can mount one. */
class SmallDisk {
  readonly path = mkdtempSync(join(tmpdir(), "kvcluster-disk-"));
  readonly #ballast = join(this.path, "lost+found");
  #isMounted = false;
  readonly #removeAtExit = (): void => this.remove();

  constructor() {
    process.once("exit", this.#removeAtExit);
  }

  mount(bytes: number): void {
    const options = `size=${bytes},mode=0700`;
    execFileSync("mount", ["-t", "tmpfs", "-o", options, "kvcluster-test", this.path]);
    this.#isMounted = true;
    mkdirSync(this.#ballast);
  }

  get data(): string {
    return join(this.path, "data");
  }

  /** Fills the disk until at most `freeBytes` are free. The node is writing at the same time. */
  fill(freeBytes: number): void {
    const { bavail, bsize } = statfsSync(this.path);
    const bytes = Math.max(0, bavail * bsize - freeBytes);
    try {
      writeFileSync(join(this.#ballast, "ballast"), Buffer.alloc(bytes, 1));
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
    }
  }

  empty(): void {
    rmSync(join(this.#ballast, "ballast"));
  }

  remove(): void {
    process.off("exit", this.#removeAtExit);
    if (this.#isMounted) execFileSync("umount", ["--lazy", this.path]);
    rmSync(this.path, { recursive: true, force: true });
  }
}

type DiskScenario = (
  parts: { readonly cluster: TestCluster; readonly node: TestNode; readonly disk: SmallDisk },
  t: TestContext,
) => Promise<void>;

interface DiskSettings {
  readonly diskBytes: number;
  readonly freeBytesMin: number;
  readonly log?: Settings[string];
}

/** Defines a test on a cluster in which `node-2` has a small disk. */
function diskTest(
  name: string,
  { diskBytes, freeBytesMin, log = {} }: DiskSettings,
  scenario: DiskScenario,
): void {
  test(name, { timeout: 180_000 }, async (t) => {
    if (process.getuid?.() !== 0) {
      t.skip("only root may mount a file system");
      return;
    }
    const disk = new SmallDisk();
    try {
      disk.mount(diskBytes);
      const run = (cluster: TestCluster): Promise<void> =>
        scenario({ cluster, node: cluster.node("node-2"), disk }, t);
      const settings = { storage: { freeBytesMin }, log };
      await runScenario(t, run, { settings, dataDirs: { "node-2": disk.data } });
    } finally {
      disk.remove();
    }
  });
}

/**
 * Writes until a put is rejected.
 * @returns the number of puts, and the error
 */
async function flood(client: KVStoreClient): Promise<readonly [number, Error]> {
  const value = Buffer.alloc(64 * 1024, 1);
  for (let puts = 0; puts < FLOOD_PUTS_MAX; puts += 1) {
    try {
      await client.set(`flood/${puts}`, value);
    } catch (error) {
      assert.ok(error instanceof Error);
      return [puts, error];
    }
  }
  assert.fail("the flood was never stopped");
}

diskTest(
  "a node whose disk is full ends and says so; with space it recovers",
  { diskBytes: 48 * MIB, freeBytesMin: 0 },
  async ({ cluster, node, disk }, t) => {
    const load = await startLoad(cluster, { valueBytes: 4_000 });
    await load.progresses();
    const ending = node.ends();
    disk.fill(256 * 1024);
    assert.deepEqual(await ending, ENDED_BY_FULL_DISK);
    assert.match(node.log(), /disk full[^"]*; free space or expand the volume, then restart/);
    await load.progresses(100);
    disk.empty();
    await cluster.start(node);
    await load.progresses();
    t.diagnostic(await verify(cluster, load));
  },
);

diskTest(
  "a node at its disk reserve rejects writes, and one writer can't use up the space of others",
  { diskBytes: 256 * MIB, freeBytesMin: 64 * MIB },
  async ({ cluster, node, disk }, t) => {
    const load = await startLoad(cluster, { client: cluster.client(cluster.others(node)) });
    await load.progresses();
    const client = cluster.at(node);
    await client.set("reserve/before", "x");
    disk.fill(60 * MIB);
    const rejection = await eventually("writes are rejected", async () => {
      try {
        await client.set("reserve/during", "x");
        return null;
      } catch (error) {
        return error instanceof Error ? error : null;
      }
    });
    assert.match(rejection.message, /OVERLOADED: disk almost full: .* are kept in reserve/);
    const alarms = async (): Promise<readonly string[]> =>
      ((await client.status()).alarms ?? []).map(({ code }) => code);
    assert.deepEqual(await alarms(), ["DISK_FULL"]);
    assert.equal((await client.get("reserve/before"))?.text(), "x", "reads go on");
    assert.equal((await client.delete("reserve/before")).deleted, 1, "deletes go on");
    await load.progresses();
    disk.empty();
    await eventually("writes are taken again", () => client.set("reserve/after", "x"));
    assert.deepEqual(await alarms(), []);

    // A client that floods the disk is rejected while there is still space for others.
    const options = { endpoints: [node.clientAddress], limits: { attemptsMax: 1 } };
    const greedy = cluster.connect(options, "greedy");
    await greedy.set("flood/first", "x");
    disk.fill(120 * MIB);
    const [puts, stopped] = await flood(greedy);
    assert.match(stopped.message, /OVERLOADED: the disk is almost full, and greedy has recently/);
    assert.deepEqual(await alarms(), ["DISK_LOW"]);
    t.diagnostic(`stopped after ${puts} puts of 64 KiB`);
    assert.equal((await greedy.get("flood/first"))?.text(), "x", "it reads");
    assert.equal((await greedy.delete("flood/first")).deleted, 1, "it makes room");
    await load.progresses(500);
    disk.empty();
    await eventually("the flood is let in again", () => greedy.set("flood/again", "x"));
    t.diagnostic(await verify(cluster, load));
  },
);

if (isLong) {
  diskTest(
    "a node without space for a snapshot rejects it, lives, and catches up with space",
    {
      diskBytes: 160 * MIB,
      freeBytesMin: 64 * MIB,
      log: { snapshotCatchupEntries: 50, snapshotCatchupEntriesMax: 100, trimEntries: 20 },
    },
    async ({ cluster, node, disk }, t) => {
      const load = await startLoad(cluster, { mix: "inserts", valueBytes: 36_000 });
      await load.progresses(300);
      await node.kill();
      await load.progresses(300);
      await load.stop();
      disk.fill(20 * MIB);
      node.start();
      await eventually("it rejects a snapshot", async () => /rejected a snapshot/.test(node.log()));
      disk.empty();
      await cluster.isReady(node);
      t.diagnostic(await verify(cluster, load));
    },
  );
}

test("a bulk load that fills the disk reports the error, and frees its space afterwards", async (t) => {
  if (process.getuid?.() !== 0) {
    t.skip("only root may mount a file system");
    return;
  }
  const disk = new SmallDisk();
  t.after(() => disk.remove());
  disk.mount(7 * MIB);
  const engine = await RocksEngine.open(disk.data, ROCKS_DEFAULTS);
  const loader = engine.createLoader();
  const load = (): void => {
    for (let n = 0; n < 100; n += 1) loader.put(Uint8Array.of(n), Buffer.alloc(MIB / 8));
    loader.finish();
  };
  assert.throws(load, { code: "DISK_FULL" });
  // RocksDB may report the full disk once more.
  await Promise.allSettled([engine.close()]);
  rmSync(disk.data, { recursive: true });
  const { bavail, bsize } = statfsSync(disk.path);
  assert.equal(bavail * bsize, 7 * MIB);
});

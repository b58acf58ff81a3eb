/**
 * Three nodes whose disks are filled by puts, one of them smaller than the others. The store must
 * reject puts before any node ends, accept deletes, free their space by itself and take puts again.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { runScenario, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { PowerLossDisk } from "../linearizability/power-loss-disk.test-kit.ts";

const MIB = 1_048_576;
const DISK_BYTES = { "node-1": 320 * MIB, "node-2": 320 * MIB, "node-3": 288 * MIB } as const;
const VALUE = Buffer.alloc(MIB / 2, "v");
/** More than this can't fit, so a store that takes it doesn't protect its disk. */
const PUTS_MAX = DISK_BYTES["node-1"] / VALUE.length;
const ROUNDS = 2;
/** Each round stores so many at least: more than fit if what was deleted still took its space. */
const PUTS_MIN = 50;
/** The log keeps a part of what was deleted. */
const FREE_AGAIN_MIB = 160;

/** Whether the store took a value. */
async function isTaken(client: KVStoreClient, key: string): Promise<boolean> {
  try {
    await client.set(key, VALUE);
    return true;
  } catch (error) {
    assert.match(String(error), /OVERLOADED/);
    return false;
  }
}

/** Puts until one is rejected. @returns how many were accepted */
async function fill(client: KVStoreClient): Promise<number> {
  for (let puts = 0; puts < PUTS_MAX; puts += 1) {
    const key = `fill/${puts}`;
    if (puts >= PUTS_MIN && !(await isTaken(client, key))) return puts;
    // Files that are merged need space for a while, in which the store may reject.
    if (puts < PUTS_MIN) await eventually(`there is space for ${key}`, () => isTaken(client, key));
  }
  return assert.fail("no put was rejected");
}

function freeMiB(cluster: TestCluster): readonly number[] {
  return cluster.nodes.map(({ dataDir }) => {
    const { bavail, bsize } = statfsSync(dataDir);
    return Math.round((bavail * bsize) / MIB);
  });
}

test("a store that filled its disks takes deletes, frees their space and takes puts", {
  timeout: 600_000,
}, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-full-"));
  const disks: PowerLossDisk[] = [];
  try {
    const dataDirs: Record<string, string> = {};
    for (const [name, bytes] of Object.entries(DISK_BYTES)) {
      mkdirSync(join(directory, name));
      const disk = new PowerLossDisk(join(directory, name), bytes);
      disks.push(disk);
      dataDirs[name] = disk.data;
    }
    const scenario = async (cluster: TestCluster): Promise<void> => {
      const client = cluster.at(await cluster.leader());
      for (let round = 1; round <= ROUNDS; round += 1) {
        const puts = await fill(client);
        t.diagnostic(`round ${round}: ${puts} puts, free ${freeMiB(cluster).join(" ")} MiB`);
        const { deleted } = await client.deleteRange({ prefix: "fill/" });
        assert.ok(deleted >= puts);
        await eventually("their space is free", () => {
          return freeMiB(cluster).every((free) => free > FREE_AGAIN_MIB);
        });
        t.diagnostic(`free ${freeMiB(cluster).join(" ")} MiB`);
      }
      await hashesAgree(cluster);
    };
    await runScenario(t, scenario, { dataDirs });
  } finally {
    for (const disk of disks) disk.remove();
    rmSync(directory, { recursive: true, force: true });
  }
});

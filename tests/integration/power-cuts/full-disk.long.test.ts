/**
 * Fills the disks of three nodes, one of which has a smaller disk. The store must reject puts
 * before any node crashes, accept deletes, free their space by itself, and then accept puts again.
 */
import assert from "node:assert/strict";
import { mkdirSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { runScenario, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { PowerLossDisk } from "../linearizability/power-loss-disk.test-kit.ts";

const MIB = 1_048_576;
const DISK_BYTES = { "node-1": 320 * MIB, "node-2": 320 * MIB, "node-3": 288 * MIB } as const;
const VALUE = Buffer.alloc(MIB / 2, "v");
/** More puts than this can't fit, so a store that accepts them doesn't protect its disk. */
const PUTS_MAX = DISK_BYTES["node-1"] / VALUE.length;
const ROUNDS = 2;
/** The minimum puts per round. This many fit only if the deleted values' space was freed. */
const PUTS_MIN = 50;
/** The free space expected after the deletes. The Raft log still holds some deleted values. */
const FREE_AGAIN_MIB = 160;

/** Puts a value, and reports whether the store accepted it. */
async function isTaken(client: KVStoreClient, key: string): Promise<boolean> {
  try {
    await client.set(key, VALUE);
    return true;
  } catch (error) {
    assert.match(String(error), /OVERLOADED/);
    return false;
  }
}

/**
 * Puts until one is rejected.
 * @returns how many were accepted
 */
async function fill(client: KVStoreClient): Promise<number> {
  for (let puts = 0; puts < PUTS_MAX; puts += 1) {
    const key = `fill/${puts}`;
    if (puts >= PUTS_MIN && !(await isTaken(client, key))) return puts;
    // Merging files temporarily needs extra space, so the store may reject puts for a while.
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

test("a store with full disks accepts deletes, frees their space, and accepts puts again", {
  timeout: 600_000,
}, async (t) => {
  const directory = makeDirectory();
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
  }
});

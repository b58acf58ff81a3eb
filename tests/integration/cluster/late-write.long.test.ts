/**
 * Tests that a timed-out write never overwrites a newer one. The requests wait in the socket
 * buffers of processes that are paused for longer than the requests' deadline.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type KVStoreClient, UnknownOutcomeError } from "@kvcluster/client";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { pause } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const TIMEOUT_MS = 1_000;
/** The margin after a request's deadline that docs/api.md documents. */
const MARGIN_MS = 1_000;
const KEYS = Array.from({ length: 20 }, (_, number) => `late/${number}`);

/** Writes every key, and returns when all outcomes are unknown and every deadline has passed. */
async function writeInVain(client: KVStoreClient, value: string): Promise<void> {
  const writes = KEYS.map((key) => client.set(key, value, { timeoutMs: TIMEOUT_MS }));
  for (const outcome of await Promise.allSettled(writes)) {
    assert.ok(outcome.status === "rejected" && outcome.reason instanceof UnknownOutcomeError);
  }
  await pause(MARGIN_MS);
}

async function writeAll(client: KVStoreClient, value: string): Promise<void> {
  await Promise.all(KEYS.map((key) => client.set(key, value)));
}

/** Checks that the newer values remain once a resumed node has handled its queued requests. */
async function assertNewestWon(cluster: TestCluster, resumed: TestNode): Promise<void> {
  await cluster.client().set("late/after", "x");
  await cluster.at(resumed).set("late/after", "y", { timeoutMs: 30_000 });
  const entries = await Promise.all(KEYS.map((key) => cluster.client().get(key)));
  const values = new Set(entries.map((entry) => entry?.text()));
  assert.deepEqual([...values], ["newer"], "a write that was given up overwrote a newer one");
}

for (const role of ["follower", "leader"] as const) {
  test(
    `a timed-out write that was queued at a paused ${role} doesn't overwrite a newer value when it resumes`,
    DEADLINE,
    onShared(async (cluster) => {
      const leader = await cluster.leader();
      const others = cluster.others(leader);
      const stopped = role === "leader" ? leader : others[0];
      assert.ok(stopped !== undefined);
      await writeAll(cluster.at(stopped), "first");
      stopped.pause();
      await writeInVain(cluster.at(stopped), "given up");
      const heir = await cluster.leader(cluster.others(stopped));
      await writeAll(cluster.at(heir), "newer");
      stopped.resume();
      await assertNewestWon(cluster, stopped);
    }),
  );
}

test(
  "a write that waited while all nodes were paused never overwrites a newer one",
  DEADLINE,
  onShared(async (cluster) => {
    const leader = await cluster.leader();
    const [follower, ...others] = cluster.others(leader);
    assert.ok(follower !== undefined);
    await writeAll(cluster.at(follower), "first");
    for (const node of cluster.nodes) node.pause();
    await writeInVain(cluster.at(follower), "given up");
    for (const node of [leader, ...others]) node.resume();
    await writeAll(cluster.at(await cluster.leader([leader, ...others])), "newer");
    follower.resume();
    await assertNewestWon(cluster, follower);
  }),
);

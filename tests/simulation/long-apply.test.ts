/** Readiness and leadership while members apply one entry for a long time, as for a large delete. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { Storage } from "../../node/src/replica/index.ts";
import { startTrio } from "./three-nodes.test-kit.ts";

const LIMITS = { healthCheckMs: 100, healthTimeoutMs: 400, diskStallMs: 1000 } as const;
const STEP_MS = 50;

/** Holds back a member's applies. Its storage reports progress until `hang` is called. */
function delayApplies(trio: VirtualCluster, at: number): { hang(): void; finish(): void } {
  const { storage, runtime } = trio.partsOf(at);
  const apply = storage.apply.bind(storage);
  const held: Parameters<Storage["apply"]>[] = [];
  let hungAtMs: number | null = null;
  storage.apply = (...request: Parameters<Storage["apply"]>) => void held.push(request);
  Object.defineProperty(storage, "progressAtMs", { get: () => hungAtMs ?? runtime.monotonicMs() });
  return {
    hang: () => {
      hungAtMs = runtime.monotonicMs();
    },
    finish: () => {
      storage.apply = apply;
      for (const request of held) apply(...request);
    },
  };
}

async function startLongApply() {
  const trio = await startTrio(LIMITS);
  const leader = await trio.elect();
  await trio.time.pass(1000 * LIMITS.healthTimeoutMs);
  const applies = trio.living.map((at) => delayApplies(trio, at));
  // Some tests end before this write does.
  trio.put(leader, "long", Uint8Array.of(1)).catch(() => undefined);
  return { trio, leader, applies, followers: trio.living.filter((at) => at !== leader) };
}

function readyMembers(trio: VirtualCluster): readonly number[] {
  return trio.living.filter((at) => trio.replica(at).status().ready);
}

test("members stay ready and keep their leader while a long apply makes progress", async () => {
  const { trio, leader, applies } = await startLongApply();
  const term = trio.term();
  const requests: Promise<unknown>[] = [];
  for (let step = 0; step * STEP_MS < 3 * LIMITS.diskStallMs; step += 1) {
    const replica = trio.replica(step % 3);
    requests.push(trio.put(step % 3, "other", Uint8Array.of(step)));
    requests.push(replica.readBarrier(replica.deadline(60_000)));
    await trio.time.pass(1000 * STEP_MS);
    assert.deepEqual([readyMembers(trio), trio.leader(), trio.term()], [[0, 1, 2], leader, term]);
  }
  assert.ok((trio.replica(leader).stalenessMs() ?? 0) > 2 * LIMITS.diskStallMs);
  for (const { finish } of applies) finish();
  await trio.time.pass(1000 * LIMITS.diskStallMs);
  await Promise.all(requests);
  assert.deepEqual([readyMembers(trio), trio.term()], [[0, 1, 2], term]);
});

test("a leader whose long apply stops making progress becomes unready and hands over", async () => {
  const { trio, leader, followers, applies } = await startLongApply();
  await trio.time.pass(1000 * LIMITS.diskStallMs);
  applies[leader]?.hang();
  await trio.time.pass(1000 * (LIMITS.diskStallMs + LIMITS.healthTimeoutMs + STEP_MS));
  assert.deepEqual(readyMembers(trio), followers);
  assert.notEqual(trio.leader(), leader);
});

test("a member that loses its peers during a long apply becomes unready", async () => {
  const { trio, followers } = await startLongApply();
  await trio.time.pass(1000 * LIMITS.diskStallMs);
  for (const at of followers) trio.kill(at, false);
  await trio.time.pass(1000 * (LIMITS.healthTimeoutMs + STEP_MS));
  assert.deepEqual(readyMembers(trio), []);
});

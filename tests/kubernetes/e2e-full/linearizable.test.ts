/**
 * Checks one history of concurrent clients for linearizability while the operator scales and rolls
 * the store, and machines are drained and lost.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inflict, undo } from "../harness/lab.test-kit.ts";
import { Load } from "../harness/load.test-kit.ts";
import { evenOverZones } from "../harness/placement.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { timed } from "../harness/waiting.test-kit.ts";

let store: Store;
const stage = setStage("linearizable", {
  prepare: async (it) => {
    store = it.store("kv");
    await store.create({ podTemplate: evenOverZones(store.name) });
    await store.settles();
  },
});

/** The minimum number of writes for the run to be meaningful. */
const WRITES_MIN = 3_000;
const READS_MIN = 3_000;
/** How many writes must succeed while a node is down. That takes longer than an election. */
const WRITES_WITHOUT_A_NODE = 500;

async function drain(node: string): Promise<void> {
  try {
    await store.drain(node);
  } finally {
    await stage().kube.kubectl(["uncordon", node]);
  }
  await store.settles();
}

async function lose(fault: "kill" | "cut", node: string, load: Load): Promise<void> {
  await store.isSpread();
  await inflict(fault, node);
  await load.progresses(WRITES_WITHOUT_A_NODE);
  await undo(node);
  await store.settles(240_000);
}

test("the history stays linearizable through scaling, rolling updates, drains and node loss", {
  timeout: 1_200_000,
}, async (t) => {
  const nodes = (await store.pods()).map(({ spec }) => spec.nodeName ?? assert.fail());
  // The clients' machine never fails. The leader may be on any machine.
  const spared = nodes[0] ?? assert.fail();
  const victims = [...new Set(nodes)].filter((node) => node !== spared);
  const load = await Load.start(store, {
    image: stage().images.client,
    pods: ["kv-0", "kv-1", "kv-2"],
    awayFrom: victims,
  });
  const [first = assert.fail(), second = first] = victims;
  const steps: readonly (readonly [string, () => Promise<void>])[] = [
    ["scaled to 5 s", () => store.resize(5)],
    ["leader's pod deleted s", () => store.killLeader()],
    ["scaled to 3 s", () => store.resize(3)],
    ["rolled s", () => store.roll()],
    ["drained s", () => drain(first)],
    ["node without power s", () => lose("kill", second, load)],
    ["node cut off s", () => lose("cut", first, load)],
  ];
  const stats: Record<string, number> = {};
  for (const [what, act] of steps) stats[what] = (await timed(act)).seconds;
  await load.progresses();
  const { violationCount, violations, ordinary, acknowledged, ...counts } = await load.verify();
  stage().measure(t, { ...stats, ...counts, violations: violationCount });
  assert.ok(counts.writes >= WRITES_MIN, `${counts.writes} writes`);
  assert.ok(counts.responded - counts.writes >= READS_MIN, `${counts.responded} responses`);
});

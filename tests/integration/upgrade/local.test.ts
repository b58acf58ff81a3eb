/**
 * Upgrades a loaded store of real processes node by node, takes it back, and upgrades it again. No
 * request may fail, and no acknowledged write may be lost.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { ConstantMoves } from "../harness/constant-moves.test-kit.ts";
import { startLoad, stopLoad } from "../harness/load.test-kit.ts";
import { type Settings, shippedProgram, type TestNode } from "../harness/node.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { describeOperation, type Operation } from "../linearizability/operation.test-kit.ts";
import { ProductClient } from "../linearizability/product-client.test-kit.ts";
import { checkWorkload } from "../linearizability/read-back.test-kit.ts";
import type { Workload } from "../linearizability/workload.test-kit.ts";
import { bundledNode, type Release, tooOld, upgrades } from "./releases.test-kit.ts";

const DEADLINE = { timeout: 1_200_000 };
/** Check state hashes often, to detect a divergence between nodes of different releases. */
const settings = { replica: { hashCheckMs: 200 }, raft: { electionTimeoutMs: 3_000 } };
/** More writes than there are between two checkpoints of the state hash. */
const WRITES_PER_CHECK = 1100;

interface Scene {
  readonly store: ShardedStore;
  readonly load: Workload;
  /** Moves a part of the load's keys between the shards. Null if there's only one. */
  readonly moves: ConstantMoves | null;
  readonly older: Release;
  readonly newer: Release;
}

function programOf(release: Release): string {
  return release.name === "current" ? shippedProgram() : bundledNode(release);
}

async function restart(node: TestNode, release: Release, more: Settings = {}): Promise<void> {
  assert.deepEqual(await node.terminate(), { code: 0, signal: null }, node.logTail());
  node.start(more, programOf(release));
}

/** Restarts nodes in turn, and then lets the store serve with the releases that it has. */
async function roll(
  { store, load, moves }: Scene,
  nodes: readonly TestNode[],
  to: { readonly release: Release; readonly settings?: Settings },
): Promise<void> {
  for (const node of nodes) {
    await restart(node, to.release, to.settings);
    await store.shard(0).isReady(node);
    await load.progresses();
  }
  await moves?.progresses(2);
  for (const node of store.nodes) {
    assert.equal((await store.shard(0).at(node).readiness()).phase, "serving", node.logTail());
    assert.doesNotMatch(node.log(), /corrupt:|serves nothing|without a verdict/);
  }
}

async function allUse({ store }: Scene, { featureVersion }: Release): Promise<boolean> {
  const statuses = await Promise.all(store.nodes.map((node) => store.shard(0).at(node).status()));
  return statuses.every((status) => status.featureVersion === featureVersion);
}

/** Upgrades every node while the feature version is held, and takes all of them back. */
async function thereAndBack(scene: Scene): Promise<void> {
  const { store, older, newer } = scene;
  const held = { replica: { featureVersionMax: older.featureVersion } };
  // Go shard by shard, so that whole shards of different releases work together.
  for (const { nodes } of store.shards)
    await roll(scene, nodes, { release: newer, settings: held });
  assert.ok(await allUse(scene, older), "the feature version wasn't held");
  for (const { nodes } of store.shards) await roll(scene, nodes, { release: older });
}

/** Upgrades without a limit. One old node in any shard keeps the whole store at its version. */
async function upgradeAndFinalize(scene: Scene): Promise<void> {
  const { store, older, newer } = scene;
  await roll(scene, store.nodes.slice(1).toReversed(), { release: newer });
  // Let the two releases compare their state hashes.
  for (let writes = 0; writes < WRITES_PER_CHECK; writes += 100) await scene.load.progresses(100);
  assert.ok(await allUse(scene, older), "the feature version was raised too early");
  const upgraded = store.shard(0).at(store.shard(0).node("node-2"));
  const useNewCommand = () => upgraded.deleteRange({ prefix: "unused/" }, { timeoutMs: WAIT_MS });
  if (newer.name === "next") await assert.rejects(useNewCommand(), { code: "UPGRADE_PENDING" });
  await roll(scene, store.nodes.slice(0, 1), { release: newer });
  await eventually("every node uses the new feature version", () => allUse(scene, newer));
  await useNewCommand();
}

/** Takes one node back too late. It must say why it doesn't serve, and keep its data. */
async function goBackTooLate({ store, load, older, newer }: Scene): Promise<void> {
  const node = store.nodes.at(-1) ?? assert.fail();
  await restart(node, older);
  const { phase, reasons } = await eventually(`${node.name} is incompatible`, async () => {
    const readiness = await store.shard(0).at(node).readiness();
    return readiness.phase === "incompatible" && readiness;
  });
  assert.match(reasons.join(), tooOld(older, newer), phase);
  await load.progresses();
  await restart(node, newer);
  await store.shard(0).isReady(node);
  await load.progresses();
}

/** Whether a read was rightly rejected. The load sometimes asks for a revision in the future. */
function readsFuture({ request, outcome, calledAt }: Operation, load: Workload): boolean {
  if (outcome.type !== "failed" || outcome.code !== "REVISION_IN_FUTURE") return false;
  const at = "at" in request ? request.at : null;
  if (at === null || at <= load.base.revision) return false;
  return !load.operations.some(({ outcome: other, returnedAt }) => {
    if (other.type !== "ok" || returnedAt >= calledAt) return false;
    return other.response.type === "written" && other.response.revision >= at;
  });
}

async function verify({ store, load }: Scene): Promise<string> {
  await stopLoad(load);
  const failed = load.operations.filter(
    (one) => one.outcome.type !== "ok" && !readsFuture(one, load),
  );
  assert.deepEqual(failed.map(describeOperation), []);
  const nodes = store.nodes.map((node) => new ProductClient(store.shard(0).client([node])));
  const { violations } = await checkWorkload(load, { nodes, others: store.client() });
  assert.deepEqual(violations.slice(0, 5), []);
  for (const shard of store.shards) await hashesAgree(shard);
  return `${load.operations.length} requests, ${load.written} writes: none failed or was lost`;
}

async function play(store: ShardedStore, older: Release, newer: Release): Promise<string> {
  const isSharded = store.shards.length > 1;
  await (isSharded ? store.start() : store.form());
  // The next release's new command is a range delete, which the contended load would send.
  const mix = newer.name === "next" ? "inserts" : "contended";
  const client = store.client({ timeoutMs: WAIT_MS });
  const load = await startLoad(store.shard(0), { client, mix, timeoutMs: WAIT_MS });
  const partOf = (n: number): string =>
    mix === "inserts" ? `load/${load.base.revision}c${n}` : `load/${n}/`;
  if (isSharded) await store.move(partOf(0), 1);
  const moves = isSharded ? new ConstantMoves(store, [partOf(1)], new Random(seed)) : null;
  const scene = { store, load, moves, older, newer };
  try {
    await load.progresses();
    await thereAndBack(scene);
    await upgradeAndFinalize(scene);
    if (newer.featureVersion > older.featureVersion) await goBackTooLate(scene);
  } finally {
    await Promise.all([moves?.[Symbol.asyncDispose](), load.stop()]);
  }
  return await verify(scene);
}

for (const { title, releases } of upgrades) {
  for (const [shape, shards] of Object.entries({ "an unsharded": 1, "a sharded": 2 })) {
    test(`${shape} store is upgraded ${title}, and back`, DEADLINE, async (t) => {
      const [older, newer] = await releases();
      // Build both programs first, because a build blocks this process and with it the load.
      const [program = ""] = [older, newer].map(programOf);
      const sharding = shards === 1 ? { sharding: { shard: -1 } } : {};
      const store = new ShardedStore(shards, { program, settings: { ...settings, ...sharding } });
      t.after(() => store.destroy());
      await store.check(async () => t.diagnostic(await play(store, older, newer)));
    });
  }
}

test("a shard that is too old for the store's feature version can't join", DEADLINE, async (t) => {
  const [older, newer] = await (upgrades.at(-1) ?? assert.fail()).releases();
  const store = new ShardedStore(2, { nodes: 1, program: programOf(newer) });
  t.after(() => store.destroy());
  await store.check(async () => {
    await store.shard(0).form();
    const isRaised = async (shard: number): Promise<boolean> =>
      (await store.via(shard).status()).featureVersion === newer.featureVersion;
    await eventually("the store uses the new feature version", () => isRaised(0));
    const node = await store.shard(1).addProcess();
    await node.kill();
    node.start({}, programOf(older));
    await store.shard(1).form();
    const message = /s1-node-1 supports feature version \d+, the store uses \d+: upgrade/;
    await assert.rejects(store.configure(), { message });
    await restart(node, newer);
    await store.shard(1).isReady(node);
    await store.configure();
    await eventually("the shard uses the new feature version", () => isRaised(1));
  });
});

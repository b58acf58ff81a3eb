/** Volumes go back in time, or are restored and copied together with their objects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { SAVED_STATUS_ANNOTATION, veleroLabels } from "../../../operator/src/model/names.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { deleteKeptClaims } from "../../../operator/testing/world/faults.ts";
import type { LoggedDisk } from "../../../operator/testing/world/logs.ts";
import { RollbackStage } from "./rollbacks.test-kit.ts";
import { condition, sharded } from "./shards.test-kit.ts";

/** Returns a Ready store, and the moment at which it became Ready. */
async function start(
  spec: Partial<KVClusterSpec>,
  isLegacy = false,
): Promise<[RollbackStage, number]> {
  const stage = new RollbackStage(1, { isLegacy });
  stage.parent.create(spec);
  return [stage, await stage.ready()];
}

function revert(
  { world, parent }: RollbackStage,
  ordinals: readonly number[],
  moment: number,
): void {
  for (const ordinal of ordinals)
    world.rollBack(parent, parent.kubernetes.claimAt(ordinal) ?? assert.fail(), moment);
}

function loseMachine({ parent: { kubernetes } }: RollbackStage, ordinal: number): void {
  kubernetes.nodes.set(kubernetes.podAt(ordinal)?.nodeName ?? assert.fail(), kubernetes.now);
}

/** Checks that no claim is deleted, and that the store reports a problem instead of Ready. */
async function assertKept(stage: RollbackStage, problem: RegExp): Promise<void> {
  const claims = stage.world.claims();
  await stage.wait(4);
  assert.deepEqual(
    claims.filter(({ isDeleting }) => isDeleting).map(({ name }) => name),
    [],
  );
  assert.match(condition(stage.parent, "Ready"), /^False/);
  assert.match(condition(stage.parent, "Degraded"), problem);
}

/** Grows a store to three members, and reverts the first to when it was alone. */
async function withOldFounder(isLegacy = false): Promise<RollbackStage> {
  const [stage, alone] = await start({ replicas: 1 }, isLegacy);
  stage.parent.editSpec({ replicas: 3 });
  await stage.ready();
  revert(stage, [0], alone);
  // It elects itself before the others reach it.
  for (const pod of stage.parent.kubernetes.pods) Object.assign(pod, { isUp: false, startsIn: 8 });
  return stage;
}

test("a member that was rolled back is replaced only after a person has deleted its claim", async () => {
  const stage = await withOldFounder();
  await assertKept(
    stage,
    /^True MemberRolledBack: .*delete pvc data-demo-0 .*--skip demo-1,demo-2/,
  );
  assert.match(condition(stage.parent, "Available"), /^True/);
  deleteKeptClaims(stage.parent);
  await stage.ready();
});

test("a member that was rolled back is replaced automatically if it has accepted no write since", async () => {
  const stage = await withOldFounder();
  const disk = stage.parent.kubernetes.claimAt(0)?.disk as LoggedDisk;
  const { log: previous } = disk;
  const index = previous.index + 1;
  const epoch = { term: previous.epochs.length + 1, id: 7, firstIndex: index, startedAtMs: 0 };
  disk.log = { ...previous, previous, index, epochs: [...previous.epochs, epoch] };
  disk.isRolledBack = true;
  await stage.ready();
  assert.equal(stage.parent.cluster.status?.replacements?.length, 1);
});

test("a recovery gives up a serving quorum only if it skips those members", async () => {
  const stage = await withOldFounder();
  const { recovery } = stage.parent;
  await stage.wait(3);
  recovery.request("careless");
  await stage.round();
  assert.equal(recovery.get("careless").status?.phase, "Failed");
  recovery.request("recovery", { skipMembers: ["demo-1", "demo-2"] });
  await stage.ready();
  assert.equal(recovery.get().status?.source, "demo-0");
});

test("a recovery stops if its source goes back in time after the inspection", async () => {
  const [stage, moment] = await start({});
  const { recovery, kubernetes } = stage.parent;
  stage.leaveAlone(3);
  revert(stage, [1, 2], 0);
  await stage.wait(3);
  recovery.request("recovery");
  await stage.until(() => recovery.get().status?.source !== undefined);
  revert(stage, [0], moment);
  await assertKept(stage, /demo-0 has changed since it was inspected/);
  assert.equal(kubernetes.claimAt(0)?.name, "data-demo-0");
});

test("the operator follows neither of two leaders of 0.1.0, which don't stop", async () => {
  await assertKept(await withOldFounder(true), /^True RecoveryRequired: .*two histories/);
});

for (const isLegacy of [false, true]) {
  test(`a rolled-back leader doesn't get unreachable members deleted (0.1.0: ${isLegacy})`, async () => {
    const stage = await withOldFounder(isLegacy);
    for (const ordinal of [1, 2]) loseMachine(stage, ordinal);
    await assertKept(stage, isLegacy ? /delete pvc|kv recover/ : /^True RecoveryRequired/);
  });

  test(`a lost member is kept if the others may have been rolled back unnoticed (0.1.0: ${isLegacy})`, async () => {
    const [stage, moment] = await start({}, isLegacy);
    stage.leaveAlone(3);
    loseMachine(stage, 2);
    revert(stage, [0, 1], moment);
    await assertKept(stage, /ReplacementBlocked: .*delete pvc data-demo-2/);
    deleteKeptClaims(stage.parent);
    await stage.ready();
  });

  test(`a lost leader and a corrupt member are replaced automatically (0.1.0: ${isLegacy})`, async () => {
    const [stage] = await start({}, isLegacy);
    loseMachine(stage, 0);
    await stage.ready();
    (stage.parent.kubernetes.claimAt(1)?.disk ?? assert.fail()).isCorrupt = true;
    await stage.ready();
    assert.equal(stage.parent.cluster.status?.replacements?.length, 2);
  });
}

test("restored volumes of different moments are reported, and a recovery keeps the chosen history", async () => {
  const [stage, moment] = await start({});
  const { parent } = stage;
  stage.leaveAlone(3);
  revert(stage, [0, 1], moment);
  stage.restoreObjects();
  parent.kubernetes.unschedulableFrom = 2;
  await stage.wait(1);
  parent.kubernetes.unschedulableFrom = 100;
  await assertKept(
    stage,
    /^True RecoveryRequired: .*keep that of demo-2 instead, add --skip demo-0,demo-1/,
  );
  parent.recovery.request("recovery", { skipMembers: ["demo-0", "demo-1"] });
  await stage.ready();
  assert.equal(parent.recovery.get().status?.source, "demo-2");
  assert.match(parent.recovery.get().status?.histories ?? "", /two histories/);
});

test("a KVCluster that Velero restores before its claims waits for them", async () => {
  const [stage] = await start({});
  const { parent } = stage;
  const { status, spec } = parent.cluster;
  stage.restoreObjects();
  parent.replaceSpec(spec, { labels: { [veleroLabels.restored]: "monday" } });
  const claims = parent.kubernetes.claims.splice(0);
  await stage.wait(1);
  assert.equal(parent.kubernetes.statefulSet, null);
  parent.kubernetes.claims = claims;
  await stage.ready();
  assert.equal(parent.cluster.status?.clusterId, status?.clusterId);
});

test("a shard with keys is kept although a current shard map lacks it after a drain", async () => {
  const [stage] = await start({ ...sharded(2), replicas: 1 });
  const { parent, world } = stage;
  parent.editSpec(sharded(1));
  const full = world.moments.length - 1;
  await stage.until(() => parent.cluster.status?.sharding?.shards[1]?.state === "Draining");
  stage.leaveAlone(20);
  world.rollBack(world.shards[1], world.shards[1].kubernetes.claimAt(0) ?? assert.fail(), full);
  await assertKept(stage, /^True DataKept: shard 1 .*delete pvc data-demo-s1-0/);
  deleteKeptClaims(parent);
  await stage.ready();
});

for (const shards of [1, 2]) {
  test(`a copy from another namespace starts no node until it's a store of its own (${shards} shards)`, async () => {
    const [stage] = await start({ replicas: 1, ...(shards > 1 && sharded(shards)) });
    const { parent, world } = stage;
    const { spec } = parent.cluster;
    stage.restoreObjects();
    parent.editSpec({
      backup: clusterWith({ backup: { s3: { url: "s3://b/p" } } }).spec.backup ?? assert.fail(),
    });
    for (const claim of world.claims()) {
      const saved = claim.annotations?.[SAVED_STATUS_ANNOTATION] ?? assert.fail();
      claim.annotations = { [SAVED_STATUS_ANNOTATION]: saved.replace('"test"', '"shop"') };
    }
    for (const [name, secret] of parent.secrets)
      parent.secrets.set(name, { ...secret, isGeneratedHere: false });
    const copied = world.claims().map(({ disk }) => ({ disk, index: disk?.matchIndex }));
    await assertKept(
      stage,
      /copy of the store in namespace shop.*remove spec.backup.*kv recover demo/,
    );
    parent.recovery.request();
    await stage.wait(1);
    assert.equal(parent.recovery.get().status?.phase, "Pending");
    parent.replaceSpec(spec);
    if (shards > 1) {
      await assertKept(stage, /delete secret demo-peer/);
      parent.secrets.delete("demo-peer");
      await stage.until(() => condition(parent, "Degraded").includes("kv recover demo-s1"));
      world.shards[1].recovery.request();
    }
    await stage.ready();
    assert.equal(parent.cluster.status?.copyOf, undefined);
    for (const { disk, index } of copied)
      assert.equal(disk?.matchIndex, index, "a node has run on a copy");
  });
}

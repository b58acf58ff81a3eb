/** The parent of a sharded store is deleted and recreated while its shards change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SAVED_STATUS_ANNOTATION } from "../../../operator/src/model/names.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { condition, installed, ShardedStage, sharded } from "./shards.test-kit.ts";

type Deletion = "delete" | "orphan";

const small = { ...sharded(2), replicas: 1 };

function recreate({ parent }: ShardedStage, deletion: Deletion, changes = {}): void {
  const { spec } = parent.cluster;
  parent[deletion]();
  for (let tick = 0; tick < 12; tick += 1) parent.tick();
  parent.create({ ...spec, ...changes });
}

/** Starts to add shard 2, which is bootstrapped but can't join. */
async function starting(): Promise<ShardedStage> {
  const stage = await installed(small);
  const [parent, , last] = stage.world.shards;
  parent.editSpec(sharded(3));
  await stage.until(() => last.findCluster()?.status?.clusterId !== undefined);
  last.nodes.rejectsOperator = true;
  await stage.pass(last);
  await stage.wait(1);
  last.nodes.rejectsOperator = false;
  assert.equal(stage.world.map.names(last), false);
  return stage;
}

async function leaving(state: "Draining" | "Removing"): Promise<ShardedStage> {
  const stage = await installed(small);
  stage.parent.editSpec(sharded(1));
  await stage.until(() => stage.parent.cluster.status?.sharding?.shards[1]?.state === state);
  await stage.pass(stage.parent);
  return stage;
}

/** Starts a restore, and stops once shard 0 is restored and shard 1 has begun. */
async function restoring(archive?: object): Promise<ShardedStage> {
  const stage = new ShardedStage();
  const [parent, child] = stage.world.shards;
  if (archive === undefined) stage.restore(2, small);
  else {
    const backup = { s3: { url: "s3://backups/demo" } };
    const { spec } = clusterWith({ backup, bootstrap: { restore: { archive } } });
    parent.restore.archive.shards = 2;
    stage.world.map.restore(2);
    parent.create({ ...small, backup: spec.backup ?? assert.fail(), bootstrap: spec.bootstrap });
  }
  child.restore.archive.error = "the backup is unreachable";
  await stage.until(() => child.restore.observe() !== null && parent.store.leader !== null);
  await stage.wait(1);
  child.restore.archive.error = null;
  return stage;
}

const sources = {
  "a file": undefined,
  "the archive": {},
  "a revision in the archive": { toRevision: 5 },
};

for (const deletion of ["delete", "orphan"] as const) {
  for (const shards of [2, 3]) {
    test(`a parent that is recreated (${deletion}) with ${shards} shards takes care of a third one that was starting`, async () => {
      const stage = await starting();
      recreate(stage, deletion, sharded(shards));
      await stage.settle();
    });
  }

  for (const state of ["Draining", "Removing"] as const) {
    test(`a parent that is recreated (${deletion}) deletes a shard that was ${state}`, async () => {
      const stage = await leaving(state);
      recreate(stage, deletion);
      await stage.settle();
    });
  }

  for (const [name, archive] of Object.entries(sources)) {
    test(`a parent that is recreated (${deletion}) resumes the restore of ${name}`, async () => {
      const stage = await restoring(archive);
      const [parent, child] = stage.world.shards;
      const { restoreTime } = child.cluster.spec.shardOf ?? {};
      recreate(stage, deletion);
      await stage.until(() => child.findCluster()?.status?.clusterId !== undefined);
      assert.equal(child.cluster.spec.shardOf?.restoreTime, restoreTime);
      await stage.settle();
      assert.equal(child.restore.restoredWith, parent.restore.restoredWith);
    });
  }
}

test("a parent that is recreated without its unfinished restore asks for it, and then resumes it", async () => {
  const stage = await restoring();
  const { bootstrap } = stage.parent.cluster.spec;
  recreate(stage, "delete", { bootstrap: {} });
  await stage.wait(3);
  assert.match(condition(stage.parent, "Degraded"), /^True RestoreFailed: .*only some shards/);
  stage.parent.editSpec({ bootstrap });
  await stage.settle();
});

test("a parent that is recreated with another backup doesn't mix it with the unfinished restore", async () => {
  const stage = await restoring({ toRevision: 5 });
  const { bootstrap } = clusterWith({
    bootstrap: { restore: { archive: { toRevision: 4 } } },
  }).spec;
  recreate(stage, "delete", { bootstrap });
  await stage.wait(3);
  assert.match(condition(stage.parent, "Progressing"), /the volumes of an earlier store exist/);
  assert.equal(stage.world.shards[1].store.bootstraps, 0);
});

test("a recreated parent leaves the claims of another cluster that have a removed shard's names", async () => {
  const stage = await leaving("Removing");
  const claim = stage.world.shards[1].kubernetes.claimAt(0) ?? assert.fail();
  claim.annotations = { [SAVED_STATUS_ANNOTATION]: '{"clusterId":"other"}' };
  recreate(stage, "delete");
  await stage.wait(3);
  assert.match(condition(stage.parent, "Ready"), /^True/);
  assert.equal(claim.isDeleting, false);
});

test("a recreated parent leaves a draining shard's claims if shard 0 has gone back to an older shard map", async () => {
  const stage = await leaving("Draining");
  const { map, shards } = stage.world;
  const claim = shards[1].kubernetes.claimAt(0) ?? assert.fail();
  recreate(stage, "delete");
  map.current = { ...map.current, version: 0, shards: [] };
  await stage.wait(3);
  assert.equal(claim.isDeleting, false);
});

for (const shards of [2, 3]) {
  test(`a parent that is recreated with ${shards} shards takes care of a third one that its claims don't record yet`, async () => {
    const stage = await installed(small);
    const [parent, , last] = stage.world.shards;
    parent.editSpec(sharded(3));
    await stage.until(() => last.findCluster() !== null);
    recreate(stage, "orphan", sharded(shards));
    await stage.settle();
  });
}

/** Checks that the parent has deleted nothing of a shard, and doesn't count as Ready. */
async function assertKept(stage: ShardedStage, number: 1 | 2, problem: RegExp): Promise<void> {
  const { kubernetes } = stage.world.shards[number];
  const claim = kubernetes.claimAt(0) ?? assert.fail();
  await stage.wait(4);
  assert.equal(claim.isDeleting, false);
  assert.match(condition(stage.parent, "Ready"), /^False/);
  assert.match(condition(stage.parent, "Degraded"), problem);
}

for (const deletion of ["delete", "orphan"] as const) {
  test(`a recreated parent (${deletion}) keeps a shard if shard 0 and its claim go back to when it was starting`, async () => {
    const stage = await starting();
    const { map, parent } = stage.world;
    const claim = parent.kubernetes.claimAt(0) ?? assert.fail();
    const [older, annotations] = [map.current, claim.annotations ?? {}];
    await stage.settle();
    recreate(stage, deletion);
    map.current = older;
    claim.annotations = annotations;
    await assertKept(stage, 2, /shard 2/);
  });

  test(`a recreated parent (${deletion}) keeps a shard if shard 0 goes back to a drain that was canceled`, async () => {
    const stage = await leaving("Draining");
    const { map, parent } = stage.world;
    const older = map.current;
    map.isFull = true;
    parent.editSpec(sharded(2));
    await stage.until(() => map.current.shards[1]?.phase === "filling");
    map.isFull = false;
    await stage.settle();
    // The balancer has moved ranges since.
    map.current = { ...map.current, version: map.current.version + 10 };
    await stage.settle();
    recreate(stage, deletion, sharded(1));
    map.current = older;
    await assertKept(stage, 1, /older shard map/);
  });

  test(`a recreated parent (${deletion}) reports that shard 0 has forgotten a shard, and doesn't advise deleting it`, async () => {
    const stage = await installed(small);
    const { map } = stage.world;
    recreate(stage, deletion);
    map.current = { ...map.current, version: 0, shards: [] };
    await assertKept(stage, 1, /older shard map/);
  });
}

test("a recreated parent keeps and reports a shard that was added again after the removal that its claims record", async () => {
  const stage = await leaving("Removing");
  const { map, parent } = stage.world;
  const claim = parent.kubernetes.claimAt(0) ?? assert.fail();
  const [older, annotations] = [map.current, claim.annotations ?? {}];
  await stage.settle();
  parent.editSpec(sharded(2));
  await stage.settle();
  recreate(stage, "orphan", sharded(1));
  map.current = older;
  claim.annotations = annotations;
  await assertKept(stage, 1, /KVCluster demo-s1 /);
});

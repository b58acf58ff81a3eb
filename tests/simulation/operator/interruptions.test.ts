/** A restore, a promotion or a recovery is interrupted by an edit or by a hibernation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { condition, installed, loseQuorum, ShardedStage, sharded } from "./shards.test-kit.ts";

type Bootstrap = KVClusterSpec["bootstrap"];

const small = { ...sharded(2), replicas: 1 };
const s3 = { url: "s3://backups/other" };

function file(path: string): Bootstrap {
  const persistentVolumeClaim = { claimName: "backups", path };
  return { restore: { persistentVolumeClaim, timeoutSeconds: 600 } };
}

function archive(fields: object): Bootstrap {
  return clusterWith({ bootstrap: { restore: { archive: { s3, ...fields } } } }).spec.bootstrap;
}

function restoring(bootstrap: Bootstrap): ShardedStage {
  const stage = new ShardedStage();
  stage.restore(2, small);
  stage.parent.restore.archive.shards = 2;
  stage.parent.editSpec({ bootstrap });
  return stage;
}

/** Runs until shard 0's volume has the backup, which the operator hasn't seen yet. */
async function written(bootstrap: Bootstrap): Promise<ShardedStage> {
  const stage = restoring(bootstrap);
  await stage.until(() => stage.parent.restore.observe()?.outcome.type === "restored");
  return stage;
}

async function hibernate(stage: ShardedStage): Promise<void> {
  const { parent } = stage;
  parent.annotate({ ...parent.cluster.metadata.annotations, "kvcluster.io/hibernate": "true" });
  await stage.wait(2);
}

async function wake(stage: ShardedStage): Promise<void> {
  const { parent } = stage;
  parent.annotate({ ...parent.cluster.metadata.annotations, "kvcluster.io/hibernate": "false" });
  await stage.settle();
}

function podsOf({ world }: ShardedStage): readonly string[] {
  return world.shards.flatMap(({ kubernetes }) => kubernetes.pods.map(({ name }) => name));
}

const edits = [
  ["a file to another", file("a"), file("b"), /\/b$/],
  ["a file to an archive", file("a"), archive({ toRevision: 4 }), /^4 at/],
  ["an archive to a file", archive({ toRevision: 5 }), file("b"), /\/b$/],
  ["a revision to another", archive({ toRevision: 5 }), archive({ toRevision: 4 }), /^4 at/],
] as const;

for (const [name, before, after, expected] of edits) {
  test(`all shards get the new backup if bootstrap changes from ${name} as shard 0 finishes`, async () => {
    const stage = await written(before);
    stage.parent.editSpec({ bootstrap: after });
    await stage.settle();
    for (const { restore } of stage.world.shards.slice(0, 2))
      assert.match(restore.restoredWith ?? "", expected);
  });
}

test("a new restore pod doesn't keep the backup that a deleted one has written", async () => {
  const stage = await written(file("a"));
  const { restore } = stage.parent;
  restore.deletePod(restore.observe()?.uid ?? "");
  stage.parent.editSpec({ bootstrap: file("b") });
  await stage.settle();
  assert.match(restore.restoredWith ?? "", /\/b$/);
});

test("a store doesn't start with a part of the backup if bootstrap is removed as shard 0 finishes", async () => {
  const stage = await written(file("a"));
  const claim = stage.parent.kubernetes.claimAt(0) ?? assert.fail();
  stage.parent.editSpec({ bootstrap: {} });
  await stage.until(() => claim.isDeleting || stage.parent.kubernetes.pods.length > 0);
  assert.ok(claim.isDeleting);
});

const restores = {
  "a restore from a file": file("a"),
  "a restore from an archive": archive({}),
  "a promotion": archive({ follow: true, promote: "Forced" }),
};

for (const [name, bootstrap] of Object.entries(restores)) {
  test(`a store that hibernates during ${name} isn't Ready until that has finished`, async () => {
    const stage = await written(bootstrap);
    await hibernate(stage);
    assert.match(condition(stage.parent, "Ready"), /^False Hibernated: .* keep spec.bootstrap/);
    await wake(stage);
    await hibernate(stage);
    assert.match(condition(stage.parent, "Ready"), /^True Hibernated/);
  });
}

test("a hibernated standby is Ready, unless it's to be promoted", async () => {
  const stage = restoring(archive({ follow: true }));
  await stage.until(() => condition(stage.parent, "Ready").startsWith("True Standby"));
  await hibernate(stage);
  assert.match(condition(stage.parent, "Ready"), /^True Hibernated/);
  stage.parent.annotate({ "kvcluster.io/promote": "Forced" });
  await hibernate(stage);
  assert.match(condition(stage.parent, "Ready"), /^False Hibernated/);
  await wake(stage);
});

test("a store that hibernates during a recovery isn't Ready while that uses the volumes", async () => {
  const stage = await installed({ replicas: 3 });
  const { parent } = stage;
  loseQuorum(parent);
  await stage.until(() => parent.recovery.observePods().length > 0);
  parent.annotate({ "kvcluster.io/hibernate": "true" });
  await stage.until(() => condition(parent, "Ready").startsWith("True"));
  assert.equal(parent.recovery.commits, 1);
  await wake(stage);
});

test("a parent that is recreated in hibernation stops the orphaned shards, and adopts them later", async () => {
  const stage = await installed(small);
  const { parent } = stage;
  const { spec } = parent.cluster;
  parent.orphan();
  parent.create(spec);
  // Shard 0 stops before it has confirmed the shard map.
  parent.nodes.rejectsOperator = true;
  await hibernate(stage);
  parent.nodes.rejectsOperator = false;
  assert.deepEqual(podsOf(stage), []);
  assert.match(condition(parent, "Ready"), /^True Hibernated/);
  await wake(stage);
  await hibernate(stage);
  assert.match(condition(parent, "Ready"), /^True Hibernated/);
});

for (const hasStatefulSets of [true, false]) {
  test(`hibernation stops the orphaned pods that block a restore (StatefulSets: ${hasStatefulSets})`, async () => {
    const stage = await installed(small);
    const { parent, shards } = stage.world;
    const { spec, status } = parent.cluster;
    parent.orphan();
    if (!hasStatefulSets) for (const shard of shards) shard.deleteChild(shard.statefulSetKey);
    parent.create({ ...spec, bootstrap: archive({ toRevision: 5 }) });
    await stage.wait(1);
    await hibernate(stage);
    assert.deepEqual(podsOf(stage), []);
    assert.match(condition(parent, "Ready"), /^False Hibernated: .* an earlier store exist/);
    parent.annotate(undefined);
    await stage.wait(1);
    assert.deepEqual(podsOf(stage), []);
    parent.editSpec({ bootstrap: {} });
    await stage.settle();
    assert.equal(parent.cluster.status?.clusterId, status?.clusterId);
  });
}

test("a shard is still to be restored if spec.backup is removed after shard 0 was restored from it", async () => {
  const stage = new ShardedStage();
  const [parent, child] = stage.world.shards;
  const { backup = assert.fail() } = clusterWith({ backup: { s3 } }).spec;
  stage.restore(2, { ...small, backup });
  parent.restore.archive.shards = 2;
  parent.editSpec({ bootstrap: {} });
  await stage.until(() => parent.cluster.status?.clusterId !== undefined);
  const { backup: _, ...spec } = parent.cluster.spec;
  parent.replaceSpec(spec);
  await stage.wait(3);
  assert.deepEqual(parent.cluster.status?.sharding?.unrestored, [1]);
  assert.match(condition(parent, "Degraded"), /shard 1 .* has no location: .* spec.backup/);
  await hibernate(stage);
  assert.match(condition(parent, "Ready"), /^False Hibernated: the restore hasn't finished/);
  parent.editSpec({ backup });
  await wake(stage);
  assert.equal(child.restore.restoredWith, parent.restore.restoredWith);
});

/** Requests the promotion of a standby, and stops once the pod exists that fences the primary. */
async function promoting(mode: "Planned" | "Forced"): Promise<ShardedStage> {
  const stage = restoring(archive({ follow: true }));
  const { parent } = stage;
  await stage.until(() => condition(parent, "Ready").startsWith("True Standby"));
  parent.annotate({ "kvcluster.io/promote": mode });
  await stage.until(() => parent.restore.observePlanPod() !== null);
  return stage;
}

for (const [mode, ticks] of [
  ["Forced", 0],
  ["Forced", 3],
  ["Planned", 3],
] as const) {
  test(`a promotion (${mode}) that may have fenced the primary finishes if it's withdrawn after ${ticks} ticks`, async () => {
    const stage = await promoting(mode);
    const { parent } = stage;
    parent.restore.archive.isDemoted = mode === "Planned";
    for (let tick = 0; tick < ticks; tick += 1) parent.tick();
    parent.annotate(undefined);
    await stage.wait(2);
    assert.equal(parent.cluster.status?.restore?.mode, "Restore");
    await stage.settle();
  });
}

for (const [mode, losesPod] of [
  ["Planned", false],
  ["Planned", true],
  ["Forced", true],
] as const) {
  test(`a promotion (${mode}) finishes if it's withdrawn right after its fence${losesPod ? ", and its pod is deleted" : ""}`, async () => {
    const stage = await promoting(mode);
    const { parent } = stage;
    parent.restore.archive.isDemoted = mode === "Planned";
    parent.restore.tick();
    const pod = parent.restore.observePlanPod() ?? assert.fail();
    assert.deepEqual([parent.restore.fence, pod.outcome.type], [mode.toLowerCase(), "running"]);
    parent.annotate(undefined);
    if (losesPod) parent.restore.deletePod(pod.uid);
    await stage.wait(2);
    assert.equal(parent.cluster.status?.restore?.mode, "Restore");
    await stage.settle();
  });
}

test("a promotion can be withdrawn while it waits for the demotion, or by deleting its pod", async () => {
  for (const mode of ["Planned", "Forced"] as const) {
    const stage = await promoting(mode);
    const { parent } = stage;
    parent.annotate(undefined);
    // The pod hasn't reached the archive yet.
    parent.restore.fence = undefined;
    if (mode === "Forced") parent.restore.deletePod(parent.restore.observePlanPod()?.uid ?? "");
    await stage.wait(2);
    assert.match(condition(parent, "Ready"), /^True Standby/);
  }
});

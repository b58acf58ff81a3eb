/** Restores from an archive, and standbys, with an operator that is killed now and then. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { draw, isLong } from "../../budget.test-kit.ts";
import { condition, ShardedStage, sharded } from "./shards.test-kit.ts";

function archiving(archive?: object): Partial<KVClusterSpec> {
  const { backup, bootstrap } = clusterWith({
    backup: { s3: { url: "s3://backups/demo" } },
    bootstrap: archive ? { restore: { archive } } : {},
  }).spec;
  assert.ok(backup);
  return { backup, bootstrap, replicas: 1 };
}

/** Creates a store that restores from a backup archive with `shards` shards. */
function begin(shards: number, spec: Partial<KVClusterSpec>, seed = 1): ShardedStage {
  const stage = new ShardedStage({ seed });
  stage.parent.restore.archive.shards = shards;
  if (shards > 1) stage.world.map.restore(shards);
  stage.parent.create(spec);
  return stage;
}

function reaches(stage: ShardedStage, pattern: RegExp): Promise<void> {
  return stage.until(() => pattern.test(condition(stage.parent, "Progressing")));
}

/** Asserts that only the first `count` shards were restored, using the plan in the status. */
async function assertRestored(stage: ShardedStage, count: number, pattern: RegExp): Promise<void> {
  await stage.settle();
  const { plan } = stage.parent.cluster.status?.restore ?? {};
  assert.match(plan ?? "none", pattern);
  for (const [number, { restore }] of stage.world.shards.entries()) {
    assert.equal(restore.restoredWith, number < count ? plan : undefined);
    assert.deepEqual([restore.observe(), restore.observePlanPod()], [null, null]);
  }
}

async function losePods(stage: ShardedStage): Promise<void> {
  stage.isErratic = true;
  for (let round = 0; round < 25; round += 1) {
    await stage.round();
    for (const { restore, random } of stage.world.shards) {
      const pod = random.chance(0.5) ? restore.observe() : restore.observePlanPod();
      if (pod !== null && random.chance(0.3)) restore.deletePod(pod.uid);
    }
  }
  stage.isErratic = false;
}

test("a new store with a backup archive starts empty only after it has confirmed that the archive holds no backup", async () => {
  const stage = begin(0, { ...archiving(), ...sharded(2) });
  stage.parent.restore.archive.error = "AccessDenied: no";
  await stage.wait(3);
  assert.match(condition(stage.parent, "Stalled"), /^True RestoreFailed: .*AccessDenied: no/);
  assert.equal(stage.parent.kubernetes.statefulSet, null);
  stage.parent.restore.archive.error = null;
  await assertRestored(stage, 0, /none/);
});

test("all shards are restored to the same planned point, whichever restore pods are lost", async () => {
  for (let seed = 1; seed <= (isLong ? 6 : 3); seed += 1) {
    const count = 1 + (seed % 3);
    const stage = begin(count, { ...archiving(), ...sharded(3) }, seed);
    await losePods(stage);
    await assertRestored(stage, count, /^latest/);
  }
});

test("restoring a backup of a sharded store fails until spec.sharding is set", async () => {
  const stage = begin(2, archiving());
  await reaches(stage, /^False RestoreFailed: the archive has 2 shards/);
  stage.parent.editSpec(sharded(2));
  await assertRestored(stage, 2, /^latest/);
});

test("changing the restore target discards the unfinished restore and its claim", async () => {
  const stage = begin(1, archiving({ toRevision: 5 }));
  const { restore, kubernetes } = stage.parent;
  await stage.until(() => restore.observe() !== null);
  restore.archive.error = "ARCHIVE_DAMAGED: a segment";
  await reaches(stage, /^False RestoreFailed: pod demo-restore: ARCHIVE_DAMAGED/);
  const claim = kubernetes.claimAt(0)?.uid;
  restore.archive.error = null;
  stage.parent.editSpec(archiving({ toRevision: 4 }));
  await assertRestored(stage, 1, /^4 /);
  assert.notEqual(kubernetes.claimAt(0)?.uid, claim);
});

test("retained volumes take precedence over the archive, and don't need the bucket", async () => {
  const stage = begin(0, { ...archiving(), ...sharded(2) });
  await stage.settle();
  const { parent } = stage;
  const { spec, status } = parent.cluster;
  Object.assign(parent.restore.archive, { shards: 2, error: "ECONNREFUSED: down" });
  parent.delete();
  await stage.wait(1);
  parent.create(spec);
  await assertRestored(stage, 0, /none/);
  assert.equal(parent.cluster.status?.clusterId, status?.clusterId);
});

test("if backups are enabled before the first bootstrap, the store starts empty only if the archive is empty", async () => {
  for (const shards of [0, 1]) {
    const stage = begin(shards, { replicas: 1 });
    await stage.until(() => stage.parent.kubernetes.statefulSet !== null);
    stage.parent.editSpec(archiving());
    await reaches(stage, shards === 0 ? /AsSpecified/ : /spec.backup names a backup/);
    assert.equal(stage.parent.store.bootstraps, 1 - shards);
  }
});

test("every shard of a standby store follows the archive, and a promotion reuses the running restore pods", async () => {
  const stage = begin(3, { ...archiving({ follow: true }), ...sharded(3) });
  const [parent, , last] = stage.world.shards;
  await reaches(stage, /^False Standby/);
  assert.match(condition(parent, "Ready"), /^True Standby/);
  assert.equal(await stage.round(), 0);
  last.restore.archive.error = "down";
  await reaches(stage, /^True Restoring: pod demo-s2-restore hasn't caught up/);
  last.restore.archive.error = null;
  parent.editSpec(archiving({ follow: true, promote: "Planned" }));
  await stage.wait(2);
  assert.match(condition(parent, "Progressing"), /waiting for the primary's demotion/);
  parent.restore.archive.isDemoted = true;
  await assertRestored(stage, 3, /^planned/);
  assert.equal(parent.log.filter((line) => /"apply".*Pod.*-restore/.test(line)).length, 3);
  assert.equal(parent.cluster.status?.restore?.lostSecondsMax, 0);
});

test("a standby's pending promotion can be switched from planned to forced, even if the primary's shard count changed", async () => {
  const shardCounts = [
    [2, 3],
    [3, 2],
    [3, 3],
    [1, 1],
  ] as const;
  for (const [seed, [from, to]] of draw([...shardCounts.entries()], 2)) {
    const stage = begin(to, { ...archiving({ follow: true }), ...sharded(3) }, seed);
    const { parent } = stage;
    parent.restore.archive.shards = from;
    await losePods(stage);
    await reaches(stage, /^False Standby/);
    parent.restore.archive.shards = to;
    parent.editSpec(archiving({ follow: true, promote: "Planned" }));
    await stage.wait(1);
    parent.editSpec(archiving({ follow: true, promote: "Forced" }));
    await losePods(stage);
    await assertRestored(stage, to, /^forced/);
    assert.equal(parent.cluster.status?.restore?.lostSecondsMax, 7);
  }
});

function deleteClaims(shard: ShardedStage["parent"]): void {
  shard.mayLoseData = true;
  for (const claim of shard.kubernetes.claims) claim.isDeleting = true;
}

test("a former primary becomes a standby only once all of its shards' volume claims are deleted", async () => {
  const stage = begin(0, { ...archiving(), ...sharded(2) });
  await stage.settle();
  const [parent, second] = stage.world.shards;
  parent.delete();
  await stage.wait(1);
  Object.assign(parent.restore.archive, { shards: 2, isDemoted: true });
  parent.create({ ...archiving({ follow: true, promote: "Planned" }), ...sharded(2) });
  for (const shard of [parent, second]) {
    await stage.wait(2);
    assert.match(
      condition(parent, "Progressing"),
      new RegExp(`delete pvc/data-${shard.kubernetes.name}-0`),
    );
    assert.deepEqual(parent.cluster.status?.blocked, ["RestoreBlocked"]);
    assert.deepEqual(
      [parent.kubernetes.statefulSet, parent.restore.observePlanPod()],
      [null, null],
    );
    deleteClaims(shard);
  }
  await reaches(stage, /^True Restoring: pod demo-restore is restoring/);
});

test("if shard 0 is restored from a backup, the operator doesn't combine it with other shards' old volumes", async () => {
  const stage = begin(0, { ...archiving(), ...sharded(2) });
  await stage.settle();
  const { parent } = stage;
  const { spec } = parent.cluster;
  parent.delete();
  deleteClaims(parent);
  await stage.wait(1);
  parent.restore.archive.shards = 2;
  parent.create(spec);
  await reaches(stage, /^False RestoreFailed: shard 0 has no volumes.* delete pvc\/data-demo-s1-0/);
});

test("a promotion that the archive rejects is reported as blocked", async () => {
  const stage = begin(1, archiving({ follow: true, promote: "Forced" }));
  stage.parent.restore.archive.error = "TIMELINE_REPLACED: another standby was promoted";
  await reaches(stage, /^False RestoreFailed: .*TIMELINE_REPLACED/);
  assert.deepEqual(stage.parent.cluster.status?.blocked, ["RestoreBlocked"]);
});

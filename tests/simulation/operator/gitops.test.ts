/** A store's life in Git: after every round, a sync applies the manifest again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { condition, loseQuorum, ShardedStage, sharded } from "./shards.test-kit.ts";

/** The sync owns the whole spec, and recreates the KVCluster if it's missing. */
class SyncedStage extends ShardedStage {
  manifest: KVClusterSpec;
  /** Whether the sync also removes annotations, as `kubectl replace` does. */
  replaces = false;

  constructor(spec: Partial<KVClusterSpec>) {
    super();
    this.parent.create(spec);
    this.manifest = this.parent.cluster.spec;
  }

  override async round(): Promise<number> {
    const { parent, manifest } = this;
    if (parent.findCluster() === null) parent.create(manifest);
    if (!isDeepStrictEqual(parent.cluster.spec, manifest)) parent.replaceSpec(manifest);
    if (this.replaces && parent.cluster.metadata.annotations) parent.annotate(undefined);
    return await super.round();
  }

  commit(changes: Partial<KVClusterSpec>): void {
    this.manifest = { ...this.manifest, ...changes };
  }

  reaches(pattern: RegExp): Promise<void> {
    return this.until(() => pattern.test(condition(this.parent, "Progressing")));
  }

  /** Identifies every shard's store and pods, so that a restore or a restart shows. */
  get identity(): readonly unknown[] {
    return this.world.shards.map((shard) => [
      shard.findCluster()?.status?.clusterId,
      shard.kubernetes.pods.map(({ uid }) => uid),
    ]);
  }
}

function archiving(archive?: object): Partial<KVClusterSpec> {
  const { backup, bootstrap } = clusterWith({
    backup: { s3: { url: "s3://backups/demo" } },
    bootstrap: archive ? { restore: { archive } } : {},
  }).spec;
  assert.ok(backup);
  return { backup, bootstrap, replicas: 1 };
}

/** Starts a store whose archive has two shards. */
function fromArchive(archive: object): SyncedStage {
  const stage = new SyncedStage({ ...archiving(archive), ...sharded(2) });
  stage.parent.restore.archive.shards = 2;
  stage.world.map.restore(2);
  return stage;
}

async function promoted(): Promise<SyncedStage> {
  const stage = fromArchive({ follow: true });
  await stage.reaches(/^False Standby/);
  stage.parent.annotate({ "kvcluster.io/promote": "Planned" });
  await stage.reaches(/waiting for the primary's demotion/);
  stage.parent.restore.archive.isDemoted = true;
  await stage.settle();
  return stage;
}

test("an annotation promotes a standby, and no later manifest demotes it", async () => {
  const stage = await promoted();
  const { identity } = stage;
  stage.replaces = true;
  for (const archive of [{ follow: true }, undefined, { follow: true }]) {
    stage.commit(archiving(archive));
    await stage.settle();
    assert.deepEqual(stage.identity, identity);
  }
});

test("a forced promotion wins over a planned one, whichever of them is in the manifest", async () => {
  for (const [promote, annotated] of [
    ["Planned", "Forced"],
    ["Forced", "Planned"],
  ] as const) {
    const stage = fromArchive({ follow: true, promote });
    stage.parent.annotate({ "kvcluster.io/promote": annotated });
    await stage.reaches(/AsSpecified/);
    assert.equal(stage.parent.cluster.status?.restore?.lostSecondsMax, 7);
  }
});

test("a promotion whose plan is recorded finishes, even if a sync removes the request", async () => {
  const stage = fromArchive({ follow: true });
  await stage.reaches(/^False Standby/);
  stage.parent.annotate({ "kvcluster.io/promote": "Forced" });
  await stage.until(() => stage.parent.cluster.status?.restore?.mode === "Restore");
  stage.replaces = true;
  stage.parent.restore.deletePod(stage.parent.restore.observe()?.uid ?? "");
  await stage.settle();
  const plan = stage.parent.cluster.status?.restore?.plan;
  for (const { restore } of stage.world.shards.slice(0, 2))
    assert.equal(restore.restoredWith, plan);
});

test("a promoted store that is recreated from its old manifest starts once bootstrap is removed", async () => {
  const stage = await promoted();
  const { clusterId } = stage.parent.cluster.status ?? {};
  stage.parent.delete();
  await stage.reaches(/a standby never starts on the volumes .* remove spec.bootstrap$/);
  // The CRD lets `follow` be removed in exactly this state.
  const { blocked, restore } = stage.parent.cluster.status ?? {};
  assert.deepEqual([blocked, restore], [["RestoreBlocked"], undefined]);
  stage.commit(archiving());
  await stage.settle();
  assert.equal(stage.parent.cluster.status?.clusterId, clusterId);
});

test("an annotation hibernates all shards, although the manifest sets replicas", async () => {
  const stage = new SyncedStage({ replicas: 3, ...sharded(2) });
  await stage.settle();
  const members = stage.parent.cluster.status?.members?.map(({ nodeId }) => nodeId);
  stage.parent.annotate({ "kvcluster.io/hibernate": "true" });
  await stage.reaches(/^False Hibernated/);
  await stage.wait(2);
  assert.match(condition(stage.parent, "Ready"), /^True Hibernated/);
  for (const { kubernetes } of stage.world.shards) assert.deepEqual(kubernetes.pods, []);
  stage.parent.annotate({ "kvcluster.io/hibernate": "false" });
  await stage.settle();
  assert.deepEqual(
    stage.parent.cluster.status?.members?.map(({ nodeId }) => nodeId),
    members,
  );
});

test("a finished restore never runs again, whatever bootstrap says later", async () => {
  const stage = fromArchive({ toRevision: 5 });
  await stage.settle();
  const { identity } = stage;
  const { restore } = stage.parent.cluster.status ?? {};
  const children = new Map(stage.parent.children);
  const file = { persistentVolumeClaim: { claimName: "backups", path: "a" }, timeoutSeconds: 600 };
  for (const changes of [
    archiving({ toRevision: 4 }),
    archiving(),
    { bootstrap: { restore: file } },
  ]) {
    stage.commit(changes);
    await stage.settle();
    assert.deepEqual(stage.identity, identity);
    assert.deepEqual(stage.parent.cluster.status?.restore, restore);
    assert.deepEqual(stage.parent.children, children);
  }
});

/** Loses the quorum of a new store. Returns the function that recreates its KVRestore. */
async function recovering(stage: SyncedStage): Promise<() => void> {
  const { recovery } = stage.parent;
  await stage.settle();
  loseQuorum(stage.parent);
  const { spec } = recovery.restores[0] ?? assert.fail("no KVRestore");
  const recreate = (): void => {
    recovery.cancel();
    recovery.request("recovery", spec.salvage);
  };
  recreate();
  return recreate;
}

for (const reason of ["Stopping", "Inspecting", "Salvaging", "Starting", "Recovered"]) {
  test(`a KVRestore that a sync recreates at ${reason} recovers the store exactly once`, async () => {
    const stage = new SyncedStage({ replicas: 3 });
    const { recovery } = stage.parent;
    const recreate = await recovering(stage);
    await stage.until(() => recovery.get().status?.conditions?.[0]?.reason === reason);
    recreate();
    await stage.settle();
    assert.deepEqual([recovery.commits, recovery.get().status?.phase], [1, "Succeeded"]);
  });
}

test("a finished KVRestore that is recreated during the next outage doesn't run", async () => {
  const stage = new SyncedStage({ replicas: 3 });
  const { recovery } = stage.parent;
  const recreate = await recovering(stage);
  await stage.settle();
  loseQuorum(stage.parent);
  recreate();
  await stage.wait(3);
  assert.deepEqual([recovery.commits, recovery.get().status?.phase], [1, "Succeeded"]);
});

test("a recovery finishes if its KVRestore is pruned after the commit", async () => {
  const stage = new SyncedStage({ replicas: 3 });
  const { recovery } = stage.parent;
  await recovering(stage);
  await stage.until(() => recovery.commits === 1);
  recovery.cancel();
  await stage.settle();
  assert.notEqual(stage.parent.cluster.status?.recoveredFrom, undefined);
});

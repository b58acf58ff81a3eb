/** Scripted scenarios for sharded stores. Shards have one node unless a test needs more. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Observed, plan } from "../../../operator/src/model/index.ts";
import { shardEvents } from "../../../operator/src/model/plan/sharding/conditions.ts";
import type { Planner } from "../../../operator/src/reconcile/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { makeSpec } from "../../../operator/testing/model/plan.ts";
import { badImages } from "../../../operator/testing/world/outages.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { draw } from "../../budget.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";
import {
  condition,
  installed,
  loseQuorum,
  ShardedStage,
  sharded,
  unshard,
} from "./shards.test-kit.ts";

const small = { ...sharded(2), replicas: 1 };

function retain(parent: World, changes: object): void {
  const { storage } = parent.cluster.spec;
  parent.editSpec({ storage: { ...storage, retention: { ...storage.retention, ...changes } } });
}

function imageOf({ kubernetes }: World): string | undefined {
  return kubernetes.statefulSet?.image;
}

function isRolling({ kubernetes: { pods, statefulSet } }: World): boolean {
  const updated = pods.filter((pod) => pod.isReady && pod.revision === statefulSet?.revision);
  return updated.length !== statefulSet?.replicas;
}

function stateOf({ parent }: ShardedStage, number: number): string | undefined {
  return parent.cluster.status?.sharding?.shards.find((one) => one.number === number)?.state;
}

test("a sharded store with TLS grows, shrinks, and grows again despite retained volumes", async () => {
  const stage = await installed({ replicas: 1, tls: { ...makeSpec().tls, mode: "Operator" } });
  const [parent, , last] = stage.world.shards;
  retain(parent, { whenScaled: "Retain" });
  for (const shards of [3, 2, 3]) {
    parent.editSpec(sharded(shards));
    await stage.settle();
  }
  retain(parent, { whenScaled: "Delete" });
  unshard(parent);
  await stage.settle();
  assert.deepEqual(
    last.view().claims.map(({ name }) => name),
    ["data-demo-s2-0"],
  );
  assert.equal(last.children.size, 0);
  assert.equal(parent.cluster.status?.sharding, undefined);
});

test("a broken image is rolled out only to shard 0, a good one shard by shard, and shard leaders spread over machines", async () => {
  const stage = new ShardedStage();
  const { parent, shards } = stage.world;
  for (const machine of [3, 4, 5]) parent.kubernetes.nodes.delete(`node-${machine}`);
  parent.create(sharded(3));
  await stage.settle();
  for (const bad of draw(badImages, 8)) {
    const good = imageOf(parent);
    parent.editSpec({ image: `${bad}:1` });
    await stage.wait(7);
    assert.deepEqual(shards.map(imageOf), [`${bad}:1`, good, good]);
    parent.editSpec({ image: `kv:${bad}` });
    await stage.settle(() => assert.ok(shards.filter(isRolling).length <= 1));
  }
  for (const { store, nodes, kubernetes } of shards) {
    const pod = kubernetes.pods.find(({ nodeName }) => nodeName === "node-0") ?? assert.fail();
    store.lead(nodes.diskOf(pod)?.nodeId ?? null);
  }
  await stage.settle();
  const machines = parent.cluster.status?.sharding?.shards.map(({ leaderNode }) => leaderNode);
  assert.deepEqual(machines?.sort(), ["node-0", "node-1", "node-2"]);
});

test("a shard with a missing pod doesn't get a new image until the shards before it have been updated", async () => {
  const stage = await installed({
    ...sharded(2),
    repair: { ...makeSpec().repair, enabled: false },
  });
  const [parent, child] = stage.world.shards;
  child.kubernetes.unschedulableFrom = 2;
  child.kubernetes.deletePod(child.kubernetes.podAt(2) ?? assert.fail());
  await stage.wait(9);
  assert.match(condition(parent, "Stalled"), /^True ShardDegraded: shard 1 \(demo-s1\)/);
  parent.editSpec({ image: "broken:1" });
  await stage.wait(2);
  assert.equal(imageOf(child), "kv:1");
});

test("the parent reports all problems of a stalled shard, not only the one that stalls it", async () => {
  const stage = await installed({ ...small, replicas: 2 });
  const [parent, child] = stage.world.shards;
  Object.assign(child.kubernetes.claimAt(0)?.disk ?? assert.fail(), { alarm: "WRITES_FAILING" });
  child.kubernetes.unschedulableFrom = 1;
  child.kubernetes.deletePod(child.kubernetes.podAt(1) ?? assert.fail());
  await stage.wait(9);
  assert.match(condition(child, "Stalled"), /^True/);
  assert.match(condition(parent, "Degraded"), /demo-s1-0: WRITES_FAILING/);
});

test("a new shard doesn't join the store while a rollout of a bad image is stuck on shard 0", async () => {
  const stage = await installed(small);
  stage.parent.editSpec(sharded(3));
  await stage.until(() => stage.world.shards[2].findCluster() !== null);
  stage.parent.editSpec({ image: "gated:1" });
  await stage.wait(4);
  assert.equal(stateOf(stage, 2), "Starting");
});

test("the parent KVCluster's conditions report a shard whose keys can't be moved away, and a shard that lost its data", async () => {
  const stage = await installed(small);
  const [parent, child] = stage.world.shards;
  stage.world.map.isFull = true;
  parent.editSpec(sharded(1));
  await stage.wait(4);
  assert.match(condition(parent, "Progressing"), /^True Resharding: shard 1 .*: draining/);
  assert.match(condition(parent, "Degraded"), /^True ReshardingBlocked: the keys of shard 1/);
  parent.restartPods();
  parent.editSpec(sharded(2));
  stage.world.map.isFull = false;
  await stage.until(() => condition(parent, "Progressing").startsWith("True UpdatingShards"));
  await loseShard(stage, child);
  assert.match(condition(parent, "Available"), /^False ShardUnavailable: shard 1 \(demo-s1\)/);
  assert.match(condition(parent, "Progressing"), /all nodes are blank, but store demo has this/);
});

async function loseShard(stage: ShardedStage, shard: World): Promise<void> {
  shard.mayLoseData = true;
  shard.deleteResource();
  shard.deleteChild(shard.statefulSetKey);
  Object.assign(shard.kubernetes, { pods: [], claims: [] });
  await stage.wait(3);
}

test("a sharded KVCluster that is recreated without spec.sharding empties its extra shards before removing them", async () => {
  for (const remove of ["delete", "orphan"] as const) {
    const stage = await installed(small);
    stage.parent[remove]();
    await stage.wait(1);
    stage.parent.create({ replicas: 1 });
    await stage.settle();
  }
});

test("a shard's leftover objects are deleted if the store is recreated with fewer shards after an orphaning delete", async () => {
  const stage = await installed(small);
  stage.parent.orphan();
  stage.parent.create({ ...small, ...sharded(1) });
  for (let pass = 0; pass < 20; pass += 1) {
    await stage.pass(stage.parent);
    stage.parent.tick();
  }
  await stage.settle();
});

test("hibernation also stops a shard that is being removed", async () => {
  const stage = await installed(small);
  stage.parent.editSpec(sharded(1));
  await stage.until(() => stateOf(stage, 1) === "Removing");
  stage.parent.editSpec({ replicas: 0 });
  await stage.until(() => condition(stage.parent, "Progressing").startsWith("False Hibernated"));
  assert.deepEqual(
    stage.world.shards.flatMap(({ kubernetes }) => kubernetes.pods),
    [],
  );
});

test("deleting a sharded KVCluster is rejected until all its shards have applied a change to whenDeleted: Retain", async () => {
  const stage = await installed(small);
  const [parent, child] = stage.world.shards;
  retain(parent, { whenDeleted: "Delete" });
  await stage.pass(parent);
  retain(parent, { whenDeleted: "Retain" });
  child.forbid = () => "a webhook is down";
  for (const shard of [parent, parent, child, parent]) await stage.pass(shard);
  assert.throws(() => parent.delete(), /hasn't applied whenDeleted/);
});

async function restored(): Promise<ShardedStage> {
  const stage = new ShardedStage();
  stage.restore(2, small);
  await stage.settle();
  return stage;
}

test("a restored shard keeps its volume claims even if its KVCluster is recreated and the store is then deleted", async () => {
  const stage = await restored();
  const [parent, child] = stage.world.shards;
  parent.editSpec({ replicas: 0 });
  await stage.wait(2);
  child.deleteResource();
  await stage.wait(2);
  parent.delete();
  assert.equal(child.kubernetes.claimAt(0)?.isDeleting, false);
});

test("after the store's KVCluster is recreated, a lost shard isn't restored from the store's original backup", async () => {
  const stage = await restored();
  const [parent, child] = stage.world.shards;
  const { spec } = parent.cluster;
  parent.orphan();
  parent.create(spec);
  await loseShard(stage, child);
  assert.match(condition(parent, "Available"), /^False ShardUnavailable/);
});

test("shard 0 can be recovered if it loses its quorum just after a shard was added, before the status lists that shard", async () => {
  const stage = new ShardedStage();
  const [parent, child] = stage.world.shards;
  parent.create({ ...small, replicas: 2 });
  await stage.until(() => stage.world.map.names(child));
  loseQuorum(parent);
  parent.tick();
  await stage.settle();
});

test("shard 0 rejoins the store if the store's KVCluster is recreated right after shard 0 recovers its quorum", async () => {
  const stage = await installed({ ...small, replicas: 2 });
  const { parent } = stage;
  loseQuorum(parent);
  await stage.until(() => parent.cluster.status?.recoveredFrom !== undefined);
  parent.delete();
  await stage.wait(1);
  parent.create(small);
  await stage.settle();
});

test("no shard is deleted when shard 0 is recovered from a member whose shard map doesn't list the other shards", async () => {
  const stage = await installed({ ...small, replicas: 2 });
  const { parent, map } = stage.world;
  loseQuorum(parent);
  parent.tick();
  // Give the surviving node a shard map that lists no shards but has a higher version.
  map.salvaged = { ...map.current, shards: [], version: map.current.version + 1 };
  await stage.settle();
  assert.equal(map.salvaged, null);
});

/** Destroys all volumes of a shard, and waits until its nodes are back, blank. */
async function loseVolumes(stage: ShardedStage, shard: World): Promise<void> {
  shard.mayLoseData = true;
  for (const { ordinal } of shard.kubernetes.claims) loseVolume(ordinal)(shard);
  await stage.until(() => condition(shard, "Available").startsWith("False DataLost"));
}

async function assertNoSurvivor(stage: ShardedStage, shard: World, abandon: boolean) {
  shard.recovery.request("rejected", { abandon });
  await stage.until(() => shard.recovery.get("rejected").status?.phase === "Failed");
  assert.equal(shard.recovery.get("rejected").status?.conditions?.[0]?.reason, "NoSurvivor");
}

test("a shard without a survivor is replaced with an empty one only if a KVRestore abandons it", async () => {
  const stage = await installed({ ...small, replicas: 3 });
  const [parent, child] = stage.world.shards;
  await loseVolumes(stage, child);
  assert.match(condition(child, "Available"), /kubectl kv recover demo-s1 --abandon/);
  await assertNoSurvivor(stage, child, false);
  stage.isErratic = true;
  child.recovery.request("recovery", { abandon: true });
  await stage.settle();
  const { status } = child.recovery.get();
  assert.partialDeepStrictEqual(status, { phase: "Succeeded", newest: { source: "None" } });
  assert.equal(stage.world.map.current.shards[1]?.clusterId, status?.clusterId);
  assert.match(condition(parent, "Available"), /^True/);
});

test("a shard with a quorum is recovered only once its leader reports that it was rolled back", async () => {
  const stage = await installed({ ...small, replicas: 3 });
  const [parent, child] = stage.world.shards;
  child.recovery.request("early");
  await stage.settle();
  assert.equal(child.recovery.get("early").status?.conditions?.[0]?.reason, "QuorumAvailable");
  child.mayLoseData = true;
  stage.world.map.rolledBackId = child.store.clusterId;
  await stage.wait(2);
  for (const shard of [parent, child])
    assert.match(condition(shard, "Available"), /^False.*lost committed.*kv recover demo-s1 -n/);
  child.recovery.request("recovery");
  await stage.settle();
  const { status } = child.recovery.get();
  assert.equal(status?.phase, "Succeeded");
  assert.equal(stage.world.map.current.shards[1]?.clusterId, status?.clusterId);
  assert.match(condition(parent, "Available"), /^True/);
});

test("the status and an Event report a recovery's losses until they're cleared", async () => {
  const stage = await installed(small);
  const { parent, world } = stage;
  const before = parent.cluster.status ?? {};
  world.map.losses = [{ start: {}, end: null, lost: "recentWrites" }];
  await stage.settle();
  assert.equal(parent.cluster.status?.sharding?.losses, 1);
  assert.equal(shardEvents(before, parent.cluster.status)[0]?.reason, "WritesLost");
  world.map.losses = [];
  await stage.settle();
  assert.equal(parent.cluster.status?.sharding?.losses, undefined);
});

const { backup = assert.fail() } = clusterWith({ backup: { s3: { url: "s3://b/p" } } }).spec;

for (const source of ["Archive", "None"] as const) {
  test(`a shard that was rolled back to before it joined is reported, and the advice replaces it (source: ${source})`, async () => {
    const stage = await installed({
      ...small,
      replicas: 3,
      ...(source === "Archive" && { backup }),
    });
    const [parent, child] = stage.world.shards;
    const { kubernetes } = child;
    child.mayLoseData = true;
    Object.assign(stage.world.map, { rolledBackId: child.store.clusterId, isUnjoined: true });
    await stage.wait(2);
    assert.match(
      condition(parent, "Available"),
      /^False ShardUnavailable: shard 1 .*before it joined/,
    );
    assert.match(condition(child, "Available"), /^False RecoveryRequired: .*before it joined/);
    const advice = condition(parent, "Available");
    assert.match(advice, source === "Archive" ? /recover demo-s1`/ : /recover demo-s1 --abandon`/);
    const doomed = /delete ([^`]*)`/.exec(advice)?.[1]?.split(" ") ?? [];
    for (const claim of kubernetes.claims) claim.isDeleting = doomed.includes(`pvc/${claim.name}`);
    for (const pod of kubernetes.pods)
      if (doomed.includes(`pod/${pod.name}`)) kubernetes.deletePod(pod);
    await stage.until(() => condition(child, "Available").startsWith("False DataLost"));
    child.recovery.request("recovery", { abandon: source === "None" });
    await stage.settle();
    const { status } = child.recovery.get();
    assert.partialDeepStrictEqual(status, { phase: "Succeeded", newest: { source } });
    assert.equal(stage.world.map.current.shards[1]?.clusterId, status?.clusterId);
  });
}

test("shard 0 isn't abandoned, even if a KVRestore asks for it", async () => {
  const stage = await installed(small);
  await loseVolumes(stage, stage.parent);
  await assertNoSurvivor(stage, stage.parent, true);
});

for (const number of [0, 1] as const) {
  test(`shard ${number} is rebuilt from the archive if no member has data, even if it may be abandoned`, async () => {
    const stage = await installed({ ...small, backup });
    const shard = stage.world.shards[number];
    await loseVolumes(stage, shard);
    shard.recovery.request("recovery", { abandon: true });
    await stage.settle();
    const { status } = shard.recovery.get();
    assert.partialDeepStrictEqual(status, { phase: "Succeeded", newest: { source: "Archive" } });
    assert.equal(stage.world.map.current.shards[number]?.clusterId, status?.clusterId);
  });
}

/** Builds a buggy planner by replacing text in the cluster state that the real one sees. */
function believing(part: keyof Observed, from: RegExp, to: string): Planner {
  return (observed, defaults) => {
    const changed = JSON.parse(JSON.stringify(observed[part] ?? []).replace(from, to));
    return plan({ ...observed, [part]: changed }, defaults);
  };
}

test("the simulation detects a buggy operator that deletes a shard before its keys have moved away", async () => {
  const forgetful = believing("nodes", /"phase":"draining",(?=[^{}]*"number")/g, "");
  // The shard must also be taken for empty, or its own report would keep it.
  const empty = { isDetached: true, stored: { clusterId: null, keys: 0, revision: 1 } };
  const hasty: typeof forgetful = (observed, defaults) =>
    forgetful(
      { ...observed, nodes: observed.nodes.map((node) => ({ ...node, ...empty })) },
      defaults,
    );
  const stage = await installed(small, { plan: hasty });
  stage.world.map.isFull = true;
  stage.parent.editSpec(sharded(1));
  await assert.rejects(stage.wait(3), /the map names demo-s1/);
});

test("the simulation fails for a deliberately broken planner that adds a shard whose members are still learners", async () => {
  const hasty = believing("shards", /"learner"/g, '"follower"');
  await assert.rejects(installed(sharded(2), { plan: hasty }), /joins with \d healthy voters/);
});

test("the simulation detects a buggy operator that bootstraps an existing shard again as an empty one", async () => {
  const forgetful = believing("cluster", /(?<=joined\\?":)true/g, "false");
  const stage = await installed(small, { plan: forgetful });
  await assert.rejects(loseShard(stage, stage.world.shards[1]), /starts empty again/);
});

test("volumes that don't grow keep a sharded store from being Ready, but not from being updated", async () => {
  const stage = await installed({ ...sharded(3), replicas: 1 });
  const [parent, second] = stage.world.shards;
  for (const shard of [parent, second]) shard.volumeGrowth = "pending";
  parent.editSpec({ storage: { ...parent.cluster.spec.storage, size: "2Ti" }, image: "kv:2" });
  for (let pass = 0; pass < 50; pass += 1) await stage.round();
  assert.deepEqual(stage.world.shards.slice(0, 3).map(imageOf), ["kv:2", "kv:2", "kv:2"]);
  assert.match(condition(parent, "Ready"), /^False GrowingVolumes/);
  Object.assign(parent.kubernetes.claimAt(0) ?? {}, { capacity: "2Ti" });
  await stage.round();
  assert.match(condition(parent, "Ready"), /^False GrowingVolumes.*demo-s1-0 hasn't grown/);
});

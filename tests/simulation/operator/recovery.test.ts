/** Recovery from a lost quorum with a KVRestore, in the simulated world. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { conditionOf } from "../../../operator/src/model/index.ts";
import { restoreReasons } from "../../../operator/src/model/plan/recovery/requests.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { draw, seed } from "../../budget.test-kit.ts";
import { endState, install, type RunOptions, type Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

async function until(stage: Stage, isDone: (world: World) => boolean): Promise<void> {
  for (let pass = 0; !isDone(stage.world); pass += 1) {
    assert.ok(pass < 200, JSON.stringify(stage.world.recovery.restores, null, 1));
    await stage.pass();
  }
}

async function lose(stage: Stage, ...ordinals: readonly number[]): Promise<void> {
  stage.world.mayLoseData = true;
  for (const ordinal of ordinals) loseVolume(ordinal)(stage.world);
  await stage.passes(12);
}

/** Returns the state of a KVRestore as `PHASE REASON`. */
function stateOf({ recovery }: World, name?: string): string {
  const { phase, conditions = [] } = recovery.get(name).status ?? {};
  return `${phase} ${conditions[0]?.reason}`;
}

function isRecovered(world: World): boolean {
  return stateOf(world) === "Succeeded Recovered";
}

function messageOf({ recovery }: World): string {
  return recovery.get().status?.conditions?.[0]?.message ?? "";
}

function claimsOf(world: World): readonly string[] {
  return world
    .view()
    .claims.map(({ name, isSuperseded }) => `${name}${isSuperseded ? " superseded" : ""}`)
    .toSorted();
}

function assertReady({ cluster, store }: World): void {
  assert.equal(conditionOf(cluster.status, "Ready")?.status, "True");
  assert.equal(cluster.status?.clusterId, store.clusterId);
  assert.equal(store.voters().length, cluster.spec.replicas);
}

async function loseTwoAndRecover(
  options: RunOptions = {},
): Promise<{ stage: Stage; from: number }> {
  const stage = await install({}, options);
  await lose(stage, 0, 1);
  const from = stage.writes.length;
  stage.world.recovery.request();
  await until(stage, isRecovered);
  await stage.settle("the recovery");
  return { stage, from };
}

test("recovery from a lost quorum builds a new cluster from the surviving member's data, and keeps the old volumes", async () => {
  const stage = await install();
  const { world } = stage;
  const before = world.store.clusterId;
  await lose(stage, 0, 1);
  const survivor = structuredClone(world.kubernetes.claimAt(2));
  world.recovery.request();
  await until(stage, () => stateOf(world) === "Running Salvaging");
  await stage.pass();
  assert.equal(conditionOf(world.cluster.status, "Available")?.reason, "Recovering");
  assert.equal(conditionOf(world.cluster.status, "Progressing")?.reason, "Recovering");
  assert.equal(conditionOf(world.cluster.status, "Degraded")?.reason, "Recovering");
  await until(stage, isRecovered);
  await stage.settle("the recovery");
  assertReady(world);
  const { source, clusterId, keys, volumes = [] } = world.recovery.get().status ?? {};
  assert.deepEqual([source, clusterId, keys], ["demo-2", world.store.clusterId, 1]);
  assert.deepEqual(
    volumes.map(({ state }) => state),
    ["Blank", "Blank", "Intact"],
  );
  assert.notEqual(clusterId, before);
  assert.equal(world.cluster.status?.recoveredFrom, before);
  assert.deepEqual(claimsOf(world), [
    ...[0, 1, 2].map((ordinal) => `data-demo-${ordinal} superseded`),
    ...[0, 1, 2].map((ordinal) => `data2-demo-${ordinal}`),
  ]);
  const kept = world.kubernetes.inactiveClaims.find(({ uid }) => uid === survivor?.uid);
  assert.deepEqual(kept?.disk, survivor?.disk);
  assert.deepEqual(world.recovery.pods, []);
});

test("an edit of a finished KVRestore is observed, and doesn't run it again", async () => {
  const stage = await install();
  const { recovery } = stage.world;
  recovery.request();
  await stage.pass();
  await lose(stage, 0, 1);
  recovery.skip(["demo-0"]);
  await stage.pass();
  assert.equal(stateOf(stage.world), "Failed QuorumAvailable");
  assert.equal(recovery.get().status?.observedGeneration, 2);
});

test("killing the operator around any write doesn't change the result of a recovery", async () => {
  const { stage, from } = await loseTwoAndRecover();
  const wanted = endState(stage.world);
  const all = [...stage.writes.keys()]
    .slice(from)
    .flatMap((write) => (["before", "after"] as const).map((moment) => ({ write, moment })));
  // Always kill the operator at the writes that commit the recovery, and sample the rest.
  const commit = stage.writes.findIndex((write) => write.startsWith("commitRecovery"));
  const isClose = ({ write }: { write: number }): boolean => write >= commit && write < commit + 4;
  for (const kill of [...all.filter(isClose), ...draw(all, 31)]) {
    const { world, wasKilled } = (await loseTwoAndRecover({ kill })).stage;
    const what = `killed ${kill.moment} ${stage.writes[kill.write]}`;
    assert.ok(wasKilled, what);
    assert.deepEqual(endState(world), wanted, what);
    assert.equal(world.recovery.commits, 1, what);
  }
});

test("stale operator caches delay a recovery from quorum loss, but don't change its result", async () => {
  const wanted = endState((await loseTwoAndRecover()).stage.world);
  for (const offset of draw([0, 1, 2], 3)) {
    const { stage } = await loseTwoAndRecover({ lateBy: 8, seed: seed + offset });
    assert.deepEqual(endState(stage.world), wanted, `seed ${seed + offset}`);
  }
});

for (const best of [1, 3]) {
  test(`recovery uses the surviving member with the longer log, when that member is demo-${best}`, async () => {
    const stage = await install({ replicas: 5 });
    await lose(stage, 0, 2, 4);
    const { disk } = stage.world.kubernetes.claimAt(best) ?? {};
    assert.ok(disk);
    disk.matchIndex += 1;
    stage.world.recovery.request();
    await until(stage, isRecovered);
    assert.equal(stage.world.recovery.get().status?.source, `demo-${best}`);
  });
}

test("a recovery request fails while there is a quorum, and doesn't run in a later outage", async () => {
  const stage = await install();
  const { world } = stage;
  await lose(stage, 0);
  world.recovery.request();
  await stage.passes(2);
  assert.equal(stateOf(world), "Failed QuorumAvailable");
  await lose(stage, 1);
  assert.equal(stateOf(world), "Failed QuorumAvailable");
  assert.equal(world.kubernetes.statefulSet?.replicas, 3);
});

test("a KVRestore has no effect if it names another cluster ID, if one is already running, or if it has run before", async () => {
  const stage = await install();
  const { world } = stage;
  await lose(stage, 0, 1);
  const clusterId = world.store.clusterId ?? "";
  world.recovery.request("other", { clusterId: "f".repeat(32) });
  world.recovery.request();
  world.recovery.request("second");
  await until(stage, isRecovered);
  await stage.settle("the recovery");
  assert.equal(stateOf(world, "other"), "Failed ClusterIdMismatch");
  assert.equal(stateOf(world, "second"), "Failed AnotherRestoreRunning");
  // A GitOps tool recreates the KVRestore during the next outage.
  await lose(stage, 0, 1);
  world.recovery.cancel();
  world.recovery.request("recovery", { clusterId });
  await stage.passes(30);
  assert.equal(world.recovery.commits, 1);
  assert.equal(world.kubernetes.pods.length, 3);
  world.recovery.request("next");
  await until(stage, () => stateOf(world, "next") === "Succeeded Recovered");
  await stage.settle("the second recovery");
  assertReady(world);
  assert.equal(world.cluster.status?.volumeGeneration, 3);
});

test("deleting a KVRestore at any point either cancels the recovery or lets it finish", async () => {
  const outcomes = new Set<number>();
  for (const after of draw([...Array(24).keys()], 7)) {
    const stage = await install();
    const { world } = stage;
    await lose(stage, 0, 1);
    world.recovery.request();
    await stage.passes(after);
    world.recovery.cancel();
    await stage.passes(60);
    const { commits, pods } = world.recovery;
    outcomes.add(commits);
    assert.deepEqual([pods, world.kubernetes.pods.length], [[], 3]);
    assert.equal(claimsOf(world).length, 3 + 3 * commits);
    if (commits === 1) assertReady(world);
    else assert.equal(world.cluster.status?.volumeGeneration, undefined);
  }
  assert.deepEqual([...outcomes], [0, 1]);
});

test("a quorum recovery waits for a member's volume on a dead machine until the user adds it to skipMembers", async () => {
  const stage = await install();
  const { world } = stage;
  const { kubernetes } = world;
  const [claim, machine = ""] = [kubernetes.claimAt(1), kubernetes.podAt(1)?.nodeName ?? ""];
  assert.ok(claim);
  claim.nodeName = machine;
  kubernetes.nodes.set(machine, world.now);
  await lose(stage, 0);
  world.recovery.request();
  await stage.passes(40);
  assert.equal(stateOf(world), "Running Inspecting");
  assert.match(messageOf(world), /Unschedulable.*add demo-1 to spec\.salvage\.skipMembers/);
  world.recovery.skip(["demo-1"]);
  await until(stage, isRecovered);
  await stage.settle("the recovery");
  assertReady(world);
});

test("a member's damaged log stalls a quorum recovery until the user skips that member", async () => {
  const stage = await install({ replicas: 5 });
  const { world } = stage;
  await lose(stage, 0, 1, 2);
  world.recovery.unreplayable.add("data-demo-3");
  world.recovery.request();
  await stage.passes(30);
  assert.equal(world.recovery.get().status?.conditions?.[1]?.status, "True");
  assert.match(messageOf(world), /demo-3-salvage failed: the log is damaged/);
  assert.equal(conditionOf(world.cluster.status, "Progressing")?.status, "False");
  world.recovery.skip(["demo-3"]);
  await until(stage, isRecovered);
  await stage.settle("the recovery");
  assertReady(world);
  assert.equal(world.recovery.get().status?.source, "demo-4");
});

test("if no member has a usable volume, a quorum recovery fails and the operator restarts the nodes", async () => {
  const stage = await install();
  const { world } = stage;
  const { disk } = world.kubernetes.claimAt(2) ?? {};
  assert.ok(disk);
  disk.isCorrupt = true;
  await lose(stage, 0, 1);
  world.recovery.request();
  await stage.passes(40);
  assert.equal(stateOf(world), "Failed NoSurvivor");
  assert.deepEqual([world.kubernetes.pods.length, world.recovery.pods], [3, []]);
});

test("a recovery doesn't stop a surviving pod if its volume claim or the encryption key Secret was deleted", async () => {
  const hazards: readonly (readonly [RegExp, (world: World) => void])[] = [
    [/demo-keyring/, ({ secrets }) => void secrets.delete("demo-keyring")],
    [/data-demo-2 was deleted/, (w) => Object.assign(w.kubernetes.claimAt(2) ?? {}, deleted)],
  ];
  const deleted = { isDeleting: true };
  for (const [message, cause] of hazards) {
    const stage = await install();
    const { world } = stage;
    await lose(stage, 0, 1);
    cause(world);
    world.recovery.request();
    await stage.passes(20);
    assert.equal(stateOf(world), "Pending UnsafeToStop");
    assert.match(messageOf(world), message);
    assert.equal(world.kubernetes.podAt(2)?.deletingUntil, null);
  }
});

test("a KVCluster that is recreated after a quorum recovery uses the recovered volumes, never the older ones", async () => {
  const { stage } = await loseTwoAndRecover();
  const { world } = stage;
  const { clusterId } = world.store;
  world.delete();
  await stage.settle("the deletion");
  world.create();
  await stage.settle("the recreation");
  assertReady(world);
  assert.equal(world.cluster.status?.clusterId, clusterId);
  world.delete();
  await stage.settle("the second deletion");
  world.kubernetes.claims = [];
  world.create();
  await until(stage, ({ kubernetes }) => kubernetes.claims.length > 0);
  assert.equal(world.kubernetes.claimAt(0)?.name, "data2-demo-0");
});

test("a KVRestore that is recreated by a namespace restore doesn't start a quorum recovery while nodes are starting", async () => {
  const stage = await install();
  const { world } = stage;
  const clusterId = world.store.clusterId ?? "";
  world.delete();
  await stage.settle("the deletion");
  // A namespace is restored from a backup, without statuses, and one node starts first.
  world.kubernetes.podsMax = 1;
  world.create();
  world.recovery.request("recovery", { clusterId });
  await stage.passes(30);
  assert.equal(stateOf(world), "Failed ClusterIdMismatch");
  assert.equal(world.recovery.commits, 0);
});

test("a quorum recovery doesn't start if the nodes are ready and merely reject the operator's requests", async () => {
  const stage = await install();
  const { world } = stage;
  world.nodes.rejectsOperator = true;
  world.recovery.request();
  await stage.passes(3);
  assert.equal(stateOf(world), "Pending WaitingForCluster");
  world.tick(300_000);
  await stage.passes(2);
  assert.equal(stateOf(world), "Failed QuorumAvailable");
  assert.equal(world.kubernetes.statefulSet?.replicas, 3);
});

test("a recovery is abandoned without stopping any pod if the quorum returned while the KVCluster was paused", async () => {
  const stage = await install();
  const { world } = stage;
  const { kubernetes } = world;
  const machines = [0, 1].map((ordinal) => kubernetes.podAt(ordinal)?.nodeName ?? "");
  for (const machine of machines) kubernetes.nodes.set(machine, world.now);
  await stage.passes(6);
  world.recovery.request();
  await until(stage, () => stateOf(world) === "Running Stopping");
  world.editSpec({ paused: true });
  for (const machine of machines) kubernetes.nodes.set(machine, null);
  await until(stage, () => kubernetes.pods.every(({ isReady }) => isReady));
  world.editSpec({ paused: false });
  await stage.passes(3);
  assert.equal(stateOf(world), "Failed QuorumAvailable");
  assert.equal(kubernetes.statefulSet?.generation, 1);
});

test("a recovery doesn't use a volume that an earlier scale-down left behind", async () => {
  const retention = { whenDeleted: "Retain", whenScaled: "Retain" } as const;
  const stage = await install({ replicas: 5, storage: { size: "1Gi", retention } });
  const { world } = stage;
  world.editSpec({ replicas: 3 });
  await stage.settle("the scale-down");
  await lose(stage, 0, 1, 2);
  world.recovery.request();
  await stage.passes(30);
  assert.equal(stateOf(world), "Failed NoSurvivor");
  assert.match(messageOf(world), /demo-3, demo-4 .*no longer members/);
});

test("the operator replaces old members' pods that start just as a quorum recovery passes its point of no return", async () => {
  const stage = await install();
  const { world } = stage;
  const { kubernetes } = world;
  await lose(stage, 0, 1);
  world.recovery.request();
  await until(stage, () => world.recovery.commits === 1);
  Object.assign(kubernetes.statefulSet ?? {}, { replicas: 3 });
  world.tick();
  const old = kubernetes.pods.map(({ uid }) => uid);
  assert.equal(old.length, 3);
  await until(stage, isRecovered);
  assert.ok(kubernetes.pods.every(({ uid }) => !old.includes(uid)));
});

test("a recovery continues when the machine of its own pod dies", async () => {
  const stage = await install();
  const { world } = stage;
  await lose(stage, 0, 1);
  world.recovery.request();
  await until(stage, ({ recovery }) => recovery.pods.some(({ target }) => target !== null));
  world.recovery.loseMachines();
  await until(stage, isRecovered);
});

test("a recovery reports that a quota rejects its volume claim", async () => {
  const stage = await install();
  const { world } = stage;
  await lose(stage, 0, 1);
  world.forbid = ({ kind }) => (kind === "PersistentVolumeClaim" ? "exceeded quota" : null);
  world.recovery.request();
  await stage.passes(20);
  assert.match(messageOf(world), /waiting for pod demo-2-salvage to be created.*KVCluster/);
  world.forbid = () => null;
  await until(stage, isRecovered);
});

test("a completed KVRestore that is applied again reports success, even during an outage or for a recreated KVCluster", async () => {
  const { stage } = await loseTwoAndRecover();
  const { world } = stage;
  const { salvage } = world.recovery.get().spec;
  world.delete();
  await stage.settle("the deletion");
  world.create();
  world.recovery.request("recovery", salvage);
  await stage.settle("the recreation");
  assert.equal(stateOf(world), "Succeeded Recovered");
  // Applying a finished KVRestore again must succeed, or `kubectl kv recover` would hang.
  await lose(stage, 0, 1);
  world.recovery.request("recovery", salvage);
  await stage.passes(2);
  assert.equal(stateOf(world), "Succeeded Recovered");
});

test("a recovery is reported as stalled if the volume with the recovered data is lost before its node starts", async () => {
  const stage = await install();
  const { world } = stage;
  await lose(stage, 0, 1);
  world.recovery.request();
  await until(stage, ({ kubernetes }) => kubernetes.volumeGeneration === 2);
  await lose(stage, 0);
  assert.equal(world.recovery.get().status?.conditions?.[1]?.status, "True");
  assert.match(messageOf(world), /demo-0 is blank.*old volume claims/);
});

test("a quorum recovery during a storage class migration ends with spec.replicas members, not one more", async () => {
  const stage = await install();
  const { world } = stage;
  world.editSpec({ storage: { ...world.cluster.spec.storage, storageClassName: "fast" } });
  await until(stage, ({ store }) => store.voters().length === 4);
  await lose(stage, 0, 1, 3);
  world.recovery.request();
  await until(stage, isRecovered);
  assert.equal(world.kubernetes.statefulSet?.replicas, 3);
  assert.equal(conditionOf(world.cluster.status, "Stalled")?.status, "False");
  await stage.settle("the recovery");
  assertReady(world);
});

test("a recovery continues once a storage class that provisions nothing is corrected", async () => {
  const stage = await install();
  const { world } = stage;
  const { storage } = world.cluster.spec;
  await lose(stage, 0, 1);
  world.editSpec({ storage: { ...storage, storageClassName: "missing" } });
  world.recovery.request();
  await stage.passes(25);
  assert.match(messageOf(world), /demo-2-salvage can't start.*unbound/);
  world.editSpec({ storage });
  await until(stage, isRecovered);
});

test("the documentation explains every reason of a KVRestore", () => {
  const page = readFileSync(
    join(import.meta.dirname, "../../../docs/operations/recovery.md"),
    "utf8",
  );
  const documented = [...page.matchAll(/^\| \w+ \| `(\w+)` \|/gm)].map(([, reason]) => reason);
  assert.deepEqual(documented.toSorted(), restoreReasons.toSorted());
});

async function recoverArchived(archive: World["recovery"]["archive"]): Promise<Stage> {
  const { backup } = clusterWith({ backup: { s3: { url: "s3://backups/demo" } } }).spec;
  const stage = await install(backup && { backup });
  await lose(stage, 0, 1);
  stage.world.recovery.archive = archive;
  stage.world.recovery.request();
  return stage;
}

test("a quorum recovery reads the backup archive, and reports that it had newer writes than the surviving member", async () => {
  const stage = await recoverArchived("ahead");
  await until(stage, isRecovered);
  assert.equal(stage.world.recovery.get().status?.newest?.source, "Archive");
  assert.match(messageOf(stage.world), /the archive is ahead/);
});

test("a recovery waits for an unreadable archive until the user skips it", async () => {
  const stage = await recoverArchived("unreadable");
  const { recovery } = stage.world;
  await until(stage, (world) => /it is down.*recover demo --skip-archive/.test(messageOf(world)));
  assert.equal(recovery.commits, 0);
  recovery.skip([], true);
  await until(stage, isRecovered);
  assert.match(messageOf(stage.world), /the archive is skipped/);
});

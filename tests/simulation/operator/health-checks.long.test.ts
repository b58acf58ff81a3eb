/**
 * Gives the statuses of simulated stores to the health checks for Argo CD, in the Lua interpreter
 * that Argo CD uses, and to kstatus, which Flux and Helm 4 use. Needs Go.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { objectIn } from "../../../operator/src/model/api/json.ts";
import { restoreStructure } from "../../../operator/src/model/api/restore-schema.ts";
import { rootStructure } from "../../../operator/src/model/api/schema.ts";
import type { KVCluster, KVClusterSpec, KVRestore } from "../../../operator/src/model/index.ts";
import { clusterWith } from "../../../operator/testing/model/desired.ts";
import { buildProgram } from "../../go-program.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";
import { condition, loseQuorum, ShardedStage, sharded } from "./shards.test-kit.ts";

const program = buildProgram(
  new URL("health.go", import.meta.url),
  "github.com/yuin/gopher-lua v1.1.2",
  "sigs.k8s.io/cli-utils v0.37.2",
);
const patch = new URL("../../../manifests/argo-cd/health-checks.yaml", import.meta.url);
const scripts: Readonly<Record<string, string>> = parse(readFileSync(patch, "utf8")).data;

const kstatusOf = { Healthy: "Current", Progressing: "InProgress", Degraded: "Failed" } as const;

interface Verdict {
  readonly argo: keyof typeof kstatusOf;
  readonly message: string;
  readonly kstatus: string;
}

/** Returns each object's health, and asserts that Argo CD and kstatus agree on it. */
function judge(objects: readonly (KVCluster | KVRestore)[]): readonly Verdict[] {
  const inputs = objects.map((object) => {
    const kind = "salvage" in object.spec ? "KVRestore" : "KVCluster";
    const structure = kind === "KVRestore" ? restoreStructure : rootStructure;
    // The API server gives an object without a status the CRD's default.
    const initial = objectIn(objectIn(structure, "properties"), "status")["default"];
    const status = object.status ?? initial;
    return {
      object: { apiVersion: "kvcluster.io/v1alpha1", kind, ...object, status },
      script: scripts[`resource.customizations.health.kvcluster.io_${kind}`],
    };
  });
  const verdicts: readonly Verdict[] = JSON.parse(
    execFileSync(program, { input: JSON.stringify(inputs), encoding: "utf8" }),
  );
  for (const [i, { argo, kstatus }] of verdicts.entries()) {
    const isDeleted = objects[i]?.metadata.deletionTimestamp !== undefined;
    const wanted = isDeleted && argo === "Progressing" ? "Terminating" : kstatusOf[argo];
    assert.equal(kstatus, wanted, JSON.stringify(objects[i]));
  }
  return verdicts;
}

function assertHealth(object: KVCluster | KVRestore, wanted: RegExp): void {
  const [verdict] = judge([object]);
  assert.match(`${verdict?.argo}: ${verdict?.message}`, wanted);
}

function deleted<T extends KVCluster | KVRestore>(object: T): T {
  return { ...object, metadata: { ...object.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } };
}

/** Reports whether the simulated pods and members are what the spec asks for. */
function isAsSpecified({ parent, world }: ShardedStage): boolean {
  const { replicas, image = "kv:1", sharding } = parent.cluster.spec;
  return world.shards.every(({ kubernetes: { pods }, store }, number) => {
    if (number >= (sharding?.shards ?? 1)) return !world.map.names(world.shards[number] ?? parent);
    const hasVoters = replicas === 0 || store.voters().length === replicas;
    const areReady = pods.every((pod) => pod.isReady && pod.image === image);
    return hasVoters && areReady && pods.length === replicas;
  });
}

/** Runs until the store is Ready, and asserts that the tools wait until `isDone` without failing. */
async function assertAwaited(stage: ShardedStage, isDone = isAsSpecified): Promise<void> {
  const { parent } = stage;
  const samples = [{ cluster: parent.cluster, isDone: false }];
  await stage.until(() => {
    samples.push({ cluster: parent.cluster, isDone: isDone(stage) });
    return isDone(stage) && condition(parent, "Ready").startsWith("True");
  });
  const verdicts = judge(samples.map(({ cluster }) => cluster));
  for (const [i, { argo, message }] of verdicts.entries()) {
    const allowed = ["Progressing", ...(samples[i]?.isDone ? ["Healthy"] : [])];
    assert.ok(allowed.includes(argo), `${argo} in round ${i}: ${message}`);
  }
  assert.equal(verdicts.at(-1)?.argo, "Healthy");
}

async function install(spec: Partial<KVClusterSpec> = {}): Promise<ShardedStage> {
  const stage = new ShardedStage();
  stage.parent.create(spec);
  await assertAwaited(stage);
  return stage;
}

function archiving(archive: object): Partial<KVClusterSpec> {
  const s3 = { url: "s3://backups/demo" };
  const { backup, bootstrap } = clusterWith({
    backup: { s3 },
    bootstrap: { restore: { archive } },
  }).spec;
  assert.ok(backup);
  return { backup, bootstrap };
}

const changes: Readonly<Record<string, readonly Partial<KVClusterSpec>[]>> = {
  "a rolling update": [{}, { image: "kv:2" }],
  "scaling up and down": [{}, { replicas: 5 }, { replicas: 1 }],
  "hibernating and waking up": [{}, { replicas: 0 }, { replicas: 3 }],
  "a store that is created with no replicas": [{ replicas: 0 }, { replicas: 3 }],
  "a rolling update of shards": [sharded(3), { image: "kv:2" }],
  "adding and removing shards": [{}, sharded(3), sharded(2)],
  "hibernating and waking up shards": [sharded(2), { replicas: 0 }, { replicas: 3 }],
};

for (const [name, [first, ...edits]] of Object.entries(changes)) {
  test(`deployment tools wait for ${name}`, async () => {
    const stage = await install(first);
    for (const edit of edits) {
      stage.parent.editSpec(edit);
      await assertAwaited(stage);
    }
    assertHealth(deleted(stage.parent.cluster), /^Progressing: .*being deleted/);
  });
}

for (const shards of [1, 2]) {
  test(`deployment tools wait for the restore of ${shards} shards`, async () => {
    const stage = new ShardedStage();
    stage.restore(shards, sharded(shards));
    await assertAwaited(stage);
  });

  test(`a standby with ${shards} shards is healthy, and deployment tools wait for its promotion`, async () => {
    const stage = new ShardedStage();
    const { parent, world } = stage;
    Object.assign(parent.restore.archive, { shards, isDemoted: true });
    if (shards > 1) world.map.restore(shards);
    parent.create({ ...archiving({ follow: true }), ...sharded(shards) });
    await assertAwaited(stage, () => condition(parent, "Available").startsWith("False Standby"));
    parent.editSpec(archiving({ follow: true, promote: "Planned" }));
    await assertAwaited(stage);
  });

  test(`an image that crashes fails a store with ${shards} shards, until the spec is corrected`, async () => {
    const stage = await install(sharded(shards));
    stage.parent.editSpec({ image: "broken:1" });
    await stage.wait(4);
    assertHealth(stage.parent.cluster, /^Degraded: .*CrashLoopBackOff/);
    stage.parent.editSpec({ image: "kv:2" });
    await assertAwaited(stage);
  });
}

test("a store that serves as specified is healthy, and its message has the problem", async () => {
  const stage = await install();
  stage.parent.secrets.delete("demo-peer");
  await stage.round();
  assert.match(condition(stage.parent, "Degraded"), /^True/);
  assertHealth(stage.parent.cluster, /^Healthy: .*demo-peer/);
});

test("deployment tools wait while a lost member is replaced", async () => {
  const stage = await install();
  loseVolume(1)(stage.parent);
  await stage.round();
  await assertAwaited(stage);
});

test("a lost quorum fails a store, and deployment tools wait for its KVRestore", async () => {
  const stage = await install();
  const { parent } = stage;
  const { recovery } = parent;
  loseQuorum(parent);
  recovery.cancel();
  await stage.wait(1);
  assert.match(condition(parent, "Stalled"), /^True RecoveryRequired/);
  assertHealth(parent.cluster, /^Degraded/);

  recovery.request();
  const restores = [recovery.get()];
  await stage.until(() => {
    restores.push(recovery.get());
    return recovery.get().status?.phase === "Succeeded";
  });
  assert.deepEqual(
    judge(restores).map(({ argo }) => argo),
    [...restores.slice(1).map(() => "Progressing"), "Healthy"],
  );
  assertHealth(deleted(recovery.get()), /^Progressing: .*being deleted/);
  await stage.settle();
  assertHealth(parent.cluster, /^Healthy/);

  recovery.skip(["demo-1"]);
  await stage.round();
  assertHealth(recovery.get(), /^Healthy: the store was recovered/);
});

test("a rejected KVRestore fails, also after an edit", async () => {
  const stage = await install();
  const { recovery } = stage.parent;
  recovery.request();
  await stage.round();
  assertHealth(recovery.get(), /^Degraded: .*which is a quorum/);
  recovery.skip(["demo-1"]);
  await stage.round();
  assertHealth(recovery.get(), /^Degraded: .*which is a quorum/);
});

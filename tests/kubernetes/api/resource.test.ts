/** Tests the user-facing parts of the CRD: short name, columns, subresources and the sample. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  checkSchemaVersion,
  isJsonObject,
  type Json,
  type KVClusterStatus,
  SCHEMA_VERSION,
} from "../../../operator/src/model/index.ts";
import { atApiServer, sampleFile } from "./api-server.test-kit.ts";
import { backupSpec, type Path, put, shardedSpec, shownPath } from "./specs.test-kit.ts";

const server = atApiServer("resource");

const status = {
  observedGeneration: 1,
  operatorClass: "kvcluster-system/kvcluster-operator",
  conditions: [
    {
      type: "Available",
      status: "True",
      reason: "QuorumHealthy",
      message: "3 of 3 voters are healthy",
      observedGeneration: 1,
      lastTransitionTime: "2026-11-22T10:00:00Z",
    },
  ],
  clusterId: "5f0c",
  image: "kvcluster/node:0.1.0",
  restartedAt: "2026-11-22T10:00:00Z",
  tls: {
    mode: "Operator",
    notAfter: "2026-12-01T00:00:00Z",
    caNotAfter: "2036-12-01T00:00:00Z",
  },
  encryption: {
    activeKey: "key-2",
    activeSince: "2026-11-01T00:00:00Z",
    olderKeys: [{ id: "key-1", unneededSince: "2026-11-02T00:00:00Z" }],
  },
  currentVersion: "0.1.0",
  leader: "shown-1",
  members: [{ name: "shown-1", nodeId: 1, role: "leader", health: "healthy", version: "0.1.0" }],
  memberCount: 3,
  replicas: 3,
  readyReplicas: 3,
  whenDeleted: "Retain",
  ready: "3/3",
  selector: "app.kubernetes.io/instance=shown",
  replacements: ["2026-11-22T10:00:00Z"],
  replacing: ["shown-2"],
  storageMove: { remaining: ["shown-1"], extraMember: "shown-3" },
  demoted: true,
  blocked: ["RollPaused"],
  mutated: ["StatefulSet shown (spec.replicas is 2, wanted 3)"],
  symptoms: [{ name: "PodNotReady/shown-2", since: "2026-11-22T10:00:00Z" }],
  rejections: [
    { action: "evict pod shown-1", code: "disruptionBudget", since: "2026-11-22T10:00:00Z" },
  ],
  recoveredFrom: "f".repeat(32),
  volumeGeneration: 2,
  sharding: {
    ready: "1/2",
    mapVersion: 7,
    shards: [{ number: 0, name: "shown", state: "Active", available: true, size: "9Mi" }],
    move: { from: 0, to: 1, phase: "copying", percent: 40, summary: "0->1 40%" },
    unrestored: [1],
  },
  backup: { timeline: "5f0c", periods: [], keysNeeded: ["k1"] },
  restore: { mode: "Restore", request: "a", plan: "{}", lostSecondsMax: 0 },
  copyOf: "shop",
  history: {
    index: 7,
    term: 2,
    epoch: 2 ** 47,
    volumes: [{ claimUid: "a", podUid: "b", state: "Member" }],
  },
  emptyClaims: ["a"],
} satisfies Required<KVClusterStatus>;

test("`kubectl get kvc` shows Ready, Members, Leader, Version, Shards, Move and Age", async () => {
  const { kube, namespace } = server();
  await server().create({ paused: true }, "shown");
  await kube.patch(`${server().pathOf("shown")}/status?fieldValidation=Strict`, { status });
  const table = await kube.kubectl(["get", "kvc", "-n", namespace]);
  const [header = "", row = ""] = table.split("\n").map((line) => line.replaceAll(/\s+/g, " "));
  assert.equal(header.trim(), "NAME READY MEMBERS LEADER VERSION SHARDS MOVE AGE");
  assert.match(row, /^shown 3\/3 3 shown-1 0\.1\.0 1\/2 0->1 40% \d+s/);
});

test("every status field is stored, but only through the status subresource", async () => {
  await server().create({ paused: true }, "reported");
  const path = server().pathOf("reported");
  await server().patch("reported", { status: { ...status, leader: "stranger" } });
  const kept = await server().kube.get<{ status?: object }>(path);
  assert.deepEqual(kept.status, { observedGeneration: -1 }, "GitOps tools wait for a generation");
  await server().kube.patch(`${path}/status?fieldValidation=Strict`, { status });
  const reported = await server().kube.get<{ status: object; metadata: { generation: number } }>(
    path,
  );
  assert.deepEqual(reported.status, status);
  assert.equal(reported.metadata.generation, 1, "status is no new generation");
});

/** Returns each list, map and object below a value, as its path and its empty form. */
function emptiable(value: Json, path: Path = []): readonly (readonly [Path, Json])[] {
  if (Array.isArray(value)) return [[path, []]];
  if (!isJsonObject(value)) return [];
  const below = Object.entries(value).flatMap(([key, one]) => emptiable(one, [...path, key]));
  return path.length === 0 ? below : [[path, {}], ...below];
}

// Server-side apply turns a list or a map into null when it removes the last entry.
test("server-side apply can empty every list of the status", async () => {
  await server().create({ paused: true }, "emptied");
  const { spec: _, ...object } = server().object("emptied", {});
  const path = `${server().pathOf("emptied")}/status`;
  assert.equal((await server().apply(path, { ...object, status })).type, "accepted");
  const rejected: string[] = [];
  for (const [field, empty] of emptiable(status).filter(([, one]) => Array.isArray(one))) {
    const body = { ...object, status: put(status, field, empty) };
    const response = await server().apply(`${path}?dryRun=All`, body);
    if (response.type === "rejected") rejected.push(field.join("."));
  }
  assert.deepEqual(rejected, []);
});

test("server-side apply can empty every part of the spec that may be empty", async () => {
  const rejected: string[] = [];
  const specs = { sharded: shardedSpec, archived: { backup: backupSpec } };
  for (const [name, full] of Object.entries(specs)) {
    const spec = put(full, ["paused"], true);
    const path = server().pathOf(name);
    const created = await server().apply(path, server().object(name, spec));
    assert.equal(created.type, "accepted", JSON.stringify(created));
    for (const [field, empty] of emptiable(spec)) {
      const emptied = put(spec, field, empty);
      const response = await server().apply(`${path}?dryRun=All`, server().object(name, emptied));
      if (response.type === "accepted") continue;
      const isValid = (await server().tryCreate(emptied)).type === "accepted";
      if (isValid && !response.message.includes("immutable")) rejected.push(shownPath(field));
    }
  }
  // Null would turn sharding off, and an atomic object couldn't be shared by two field managers.
  assert.deepEqual(rejected, ["spec.sharding"]);
});

test("the scale subresource shows status and sets spec.replicas", async () => {
  const { kube, namespace } = server();
  await server().create({ paused: true }, "scaled");
  const path = server().pathOf("scaled");
  await kube.patch(`${path}/status`, { status: { replicas: 3, selector: "a=b" } });
  await kube.kubectl(["scale", "kvc", "scaled", "--replicas=5", "-n", namespace]);
  const scale = await kube.get<{ spec: object; status: object }>(`${path}/scale`);
  assert.deepEqual([scale.spec, scale.status], [{ replicas: 5 }, { replicas: 3, selector: "a=b" }]);
  const cluster = await kube.get<{ spec: { replicas: number } }>(path);
  assert.equal(cluster.spec.replicas, 5);
});

test("kubectl scale beyond the bounds is rejected", async () => {
  await server().create({ paused: true }, "bounded");
  const path = `${server().pathOf("bounded")}/scale`;
  await assert.rejects(server().kube.patch(path, { spec: { replicas: 10 } }), /less than or equal/);
});

test("`kubectl explain` reports what a field means", async () => {
  const reported = await server().kube.kubectl(["explain", "kvc.spec.storage.size"]);
  assert.match(reported, /Size of each node's volume/);
});

test("the sample KVCluster is valid without changes", async () => {
  const { kube, namespace } = server();
  const apply = ["apply", "--dry-run=server", "--validate=strict", "-n", namespace];
  const said = await kube.kubectl([...apply, "-f", sampleFile]);
  assert.match(said, /kvcluster\.kvcluster\.io\/store created/);
});

test("the installed CRD carries the schema version, and the operator accepts it", async () => {
  const path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/kvclusters.kvcluster.io";
  const { metadata } = await server().kube.get(path);
  assert.equal(metadata.annotations?.["kvcluster.io/crd-schema-version"], String(SCHEMA_VERSION));
  assert.equal(checkSchemaVersion("kvclusters.kvcluster.io", metadata.annotations), null);
});

/** Tests that `fillDefaults` and the API server apply the same defaults to incomplete specs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeKVCluster,
  fillDefaults,
  isJsonObject,
  type Json,
  type JsonObject,
  rootStructure,
} from "../../../operator/src/model/index.ts";
import { atApiServer } from "./api-server.test-kit.ts";
import { fullSpec, put } from "./specs.test-kit.ts";

const RESOURCE_VERSION = ["metadata", "resourceVersion"];
const server = atApiServer("defaults");

async function acceptedSpec(spec: Json): Promise<JsonObject> {
  const response = await server().tryCreate(spec);
  assert.equal(response.type, "accepted", JSON.stringify(response));
  const kept = response.type === "accepted" ? response.object["spec"] : {};
  return isJsonObject(kept) ? kept : {};
}

function ours(spec: Json): unknown {
  return Reflect.get(Object(fillDefaults(rootStructure, { spec })), "spec");
}

test("`spec: {}` is a valid cluster of three nodes with every default", async () => {
  assert.deepEqual(await acceptedSpec({}), {
    replicas: 3,
    imagePullPolicy: "IfNotPresent",
    bootstrap: {},
    storage: {
      size: "10Gi",
      retention: { whenDeleted: "Retain", whenScaled: "Delete" },
      labels: {},
      annotations: {},
    },
    resources: { requests: { cpu: "100m", memory: "256Mi" } },
    auth: {
      serviceAccountTokens: true,
      audiences: [],
      issuers: [],
      users: [],
      policies: [],
      quotas: [],
    },
    encryption: {},
    tls: {
      acceptPlainHttp: false,
      hosts: [],
      certificateLifetime: "2160h",
    },
    service: { type: "ClusterIP", allowPlainHttp: false, annotations: {}, labels: {} },
    etcd: { enabled: false },
    serviceAccount: { annotations: {} },
    monitoring: {
      serviceMonitor: { enabled: true, interval: "30s", labels: {} },
      prometheusRule: { enabled: true, labels: {} },
      dashboard: { enabled: false, labels: {} },
    },
    networkPolicy: { enabled: true, clients: [] },
    raft: { electionTimeoutMs: 700, heartbeatIntervalMs: 100, snapshotCatchupEntries: 10_000 },
    repair: { enabled: true, replaceAfterSeconds: 600, replacementsPerDayMax: 3 },
    logLevel: "info",
    podTemplate: { labels: {}, annotations: {} },
    updatePolicy: { pause: false },
    paused: false,
  });
});

test("the operator fills in the same defaults as the API server", async () => {
  const whole = Object.keys(fullSpec);
  const holes: readonly Json[] = [
    {},
    fullSpec,
    ...whole.map((name) => put(fullSpec, [name], undefined)),
    ...whole.filter((name) => isJsonObject(fullSpec[name])).map((name) => ({ [name]: {} })),
    { sharding: { shards: 3 } },
    { sharding: { prefixes: [""] } },
    { storage: { retention: {} } },
    { storage: { retention: { whenScaled: "Retain" } }, raft: { heartbeatIntervalMs: 60 } },
    { monitoring: { serviceMonitor: {}, dashboard: { enabled: true } } },
    { resources: { limits: { cpu: 1 } } },
    { bootstrap: { restore: { http: { url: "https://backups.example/a" } } } },
    {
      replicas: null,
      storage: null,
      raft: { snapshotCatchupEntries: null },
      podTemplate: { labels: null },
    },
  ];
  for (const spec of holes) {
    assert.deepEqual(ours(spec), await acceptedSpec(spec), JSON.stringify(spec));
  }
});

test("a KVCluster without a spec gets the same defaults as one with an empty spec", async () => {
  const { kube, namespace } = server();
  const { spec: _, ...bare } = server().object("bare", {});
  const path = `${server().pathOf()}?dryRun=All`;
  const headers = { "content-type": "application/json" };
  const response = await kube.send(path, { method: "POST", headers, body: JSON.stringify(bare) });
  assert.equal(response.status, 201, namespace);
  assert.deepEqual(JSON.parse(response.body).spec, await acceptedSpec({}));
});

test("the operator decodes objects from the API server, with numeric quantities as strings", async () => {
  for (const spec of [{}, fullSpec]) {
    const response = await server().tryCreate(spec);
    assert.equal(response.type, "accepted");
    // A dry run returns no resourceVersion, but every stored object has one.
    const object = response.type === "accepted" ? put(response.object, RESOURCE_VERSION, "1") : {};
    const decoded = decodeKVCluster(object);
    assert.equal(decoded.type, "cluster", JSON.stringify(decoded));
    const isFull = spec === fullSpec;
    const cpu = decoded.type === "cluster" && decoded.cluster.spec.resources.limits?.["cpu"];
    assert.equal(cpu, isFull ? "2" : undefined);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster } from "../../../testing/model/plan.ts";
import { decodeKVCluster } from "./decode.ts";
import type { KVCluster } from "./types.ts";

const metadata = {
  name: "store",
  namespace: "shop",
  uid: "0d1f",
  generation: 2,
  resourceVersion: "71",
  creationTimestamp: "2026-11-22T10:00:00Z",
  managedFields: [{ manager: "kubectl" }],
};

function decoded(json: unknown): KVCluster {
  const result = decodeKVCluster(json);
  if (result.type === "invalid") assert.fail(result.why);
  return result.cluster;
}

function errorOf(json: unknown): string {
  const result = decodeKVCluster(json);
  return result.type === "invalid" ? result.why : "none";
}

test("an object of an older CRD gets the defaults that it lacks", () => {
  const { spec } = decoded({ metadata, spec: { replicas: 1 } });
  assert.equal(spec.replicas, 1);
  assert.equal(spec.storage.size, "10Gi");
  assert.equal(spec.repair.replaceAfterSeconds, 600);
});

test("a numeric resource quantity is decoded as a string", () => {
  const { spec } = decoded({
    metadata,
    spec: { resources: { limits: { cpu: 2, memory: "1Gi" } } },
  });
  assert.deepEqual(spec.resources, { limits: { cpu: "2", memory: "1Gi" } });
});

test("unknown fields of a newer CRD are tolerated", () => {
  assert.equal(decoded({ metadata, spec: { replicas: 5, novelty: true } }).spec.replicas, 5);
});

test("decoding leaves the status unchanged", () => {
  const status = { clusterId: "5f0c", replicas: 3 };
  assert.deepEqual(decoded({ metadata, spec: {}, status }).status, status);
});

test("values in the status that only a newer operator knows are not an error", () => {
  const condition = { status: "True", reason: "A", message: "", observedGeneration: 1 };
  const lastTransitionTime = "2026-11-22T10:00:00Z";
  const available = { ...condition, type: "Available", lastTransitionTime };
  const novelty = { ...available, type: "Novelty" };
  const member = { name: "store-0", nodeId: 1, role: "witness", health: "tired" };
  const status = { clusterId: "5f0c", conditions: [novelty, available], members: [member] };
  assert.deepEqual(decoded({ metadata, spec: {}, status }).status, {
    clusterId: "5f0c",
    conditions: [available],
    members: [{ ...member, role: "voter", health: "unknown" }],
  });
});

test("an invalid KVCluster is an error that names the field", () => {
  assert.match(errorOf(null), /not an object/);
  assert.match(errorOf([]), /not an object/);
  assert.match(errorOf({ spec: {} }), /^it must have required properties metadata/);
  const { uid: _, ...nameless } = metadata;
  assert.match(errorOf({ metadata: nameless, spec: {} }), /^metadata must have .* uid/);
  assert.match(errorOf({ metadata, spec: { replicas: "3" } }), /^spec\.replicas must be integer/);
  assert.match(errorOf({ metadata, spec: { replicas: 10 } }), /^spec\.replicas must be <= 9/);
  assert.match(
    errorOf({ metadata, spec: {}, status: { members: {} } }),
    /^status\.members must be/,
  );
});

test("a part of the spec that server-side apply has emptied to null counts as absent", () => {
  const { metadata } = makeCluster();
  const decode = (spec: object) => decodeKVCluster({ metadata, spec });
  const emptied = { settings: { limits: null }, podTemplate: { nodeSelector: null } };
  assert.equal(decode(emptied).type, "cluster");
  assert.deepEqual(decode(emptied), decode({ settings: {} }));
  assert.deepEqual(
    decode({ settings: null, resources: { limits: null } }),
    decode({ resources: {} }),
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster } from "../../../testing/model/plan.ts";
import type { KVCluster } from "../api/types.ts";
import { placement } from "./pod/placement.ts";
import { shardSpec } from "./shard.ts";
import { certificateHosts, certificateSecretName, certifiedMembers, memberHosts } from "./tls.ts";

function secondShardOf(parent: KVCluster): KVCluster {
  const shardOf = { name: "demo", uid: parent.metadata.uid, number: 2, joined: true };
  const spec = shardSpec(parent, { shardOf, bootstrap: {}, image: "kv:1" });
  return { metadata: { ...parent.metadata, name: "demo-s2" }, spec };
}

test("a shard's affinity and spread rules select the shard's own pods where the parent KVCluster's select the parent's", () => {
  const rulesFor = (name: string, ...added: readonly object[]) => {
    const labelSelector = {
      matchLabels: { "app.kubernetes.io/instance": name, "kvcluster.io/store": "demo" },
      matchExpressions: [
        { key: "kvcluster.io/cluster", operator: "In", values: [name, "other"] },
        ...added,
      ],
    };
    const term = { topologyKey: "zone", labelSelector };
    return {
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
      topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }],
    };
  };
  const parent = makeCluster({ podTemplate: { labels: {}, annotations: {}, ...rulesFor("demo") } });
  const noTask = { key: "kvcluster.io/task", operator: "DoesNotExist" };
  assert.deepEqual(placement(parent), rulesFor("demo", noTask));
  assert.deepEqual(placement(secondShardOf(parent)), rulesFor("demo-s2", noTask));
});

test("a sharded store's TLS certificates include a shard's hosts from when it's added until it's deleted", () => {
  const sharding = { shards: 3, balance: true, retainSeconds: 10 };
  const shards = [{ number: 2, name: "demo-s2", state: "Removing", available: false } as const];
  const shrinking = makeCluster({}, { sharding: { ready: "", mapVersion: 1, shards } });
  for (const parent of [makeCluster({ sharding }), shrinking]) {
    const shard = secondShardOf(parent);
    for (const needed of [certificateHosts, certifiedMembers]) {
      assert.deepEqual(
        needed(shard).filter((name) => !needed(parent).includes(name)),
        [],
      );
    }
    assert.deepEqual(memberHosts(shard, "demo-s2-0"), memberHosts(parent, "demo-s2-0"));
    assert.equal(certificateSecretName(shard), certificateSecretName(parent));
  }
});

/** Changes that a strict API server rejects unless the operator makes them in the right way. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster } from "../../../operator/testing/model/plan.ts";
import { conditionOf, install } from "./scenario.test-kit.ts";

test("a hibernated store has no alerts and isn't Degraded, and gets them back when it wakes up", async () => {
  const { monitoring } = makeCluster().spec;
  const prometheusRule = { enabled: true, labels: {} };
  const stage = await install({ replicas: 1, monitoring: { ...monitoring, prometheusRule } });
  const { world } = stage;
  world.editSpec({ replicas: 0 });
  await stage.settle("the hibernation");
  assert.equal(world.children.has("PrometheusRule/demo"), false);
  assert.equal(conditionOf(stage, "Degraded").status, "False");
  world.editSpec({ replicas: 1 });
  await stage.settle("the start");
  assert.equal(world.children.has("PrometheusRule/demo"), true);
});

test("the chart's permissions let a recreated KVCluster adopt all of its orphaned objects", async () => {
  const storage = {
    size: "1Gi",
    retention: { whenDeleted: "Delete", whenScaled: "Delete" },
  } as const;
  const stage = await install({ replicas: 1, storage });
  const { world } = stage;
  world.orphan();
  world.create({ replicas: 1, storage });
  await stage.settle("the adoption");
  for (const [key, { metadata }] of world.children) {
    assert.equal(metadata.ownerReferences?.[0]?.uid, world.cluster.metadata.uid, key);
  }
  assert.ok([...world.secrets.values()].every(({ isOwned }) => isOwned));
});

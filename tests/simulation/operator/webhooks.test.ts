/** Tests that the operator accepts and reports changes by mutating webhooks, and keeps working. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeObject } from "../../../operator/src/model/index.ts";
import { conditionOf, Stage } from "./scenario.test-kit.ts";
import { mutate } from "./scenarios.test-kit.ts";

test("a webhook that rewrites the pod template keeps no cluster from updating or settling", async () => {
  const stage = new Stage();
  const { world } = stage;
  mutate(world);
  world.create();
  await stage.settle("install");
  world.editSpec({ image: "kv:2" });
  await stage.settle("the roll");
  assert.deepEqual(
    world.view().pods.map(({ image }) => image),
    ["mirror.corp/kv:2", "mirror.corp/kv:2", "mirror.corp/kv:2"],
  );
  const { message } = conditionOf(stage, "Progressing");
  assert.match(message, /; changed by a mutating webhook: StatefulSet demo \(/);
  assert.match(message, /image is "mirror\.corp\/kv:2", wanted "kv:2", and 1 more\)$/);
  const before = stage.writes.length;
  for (let pass = 0; pass < 20; pass += 1) await stage.pass();
  assert.deepEqual(stage.writes.slice(before), []);
});

test("the operator still reverts manual edits to an object that an admission webhook has also changed", async () => {
  const stage = new Stage();
  const { world } = stage;
  mutate(world);
  world.create();
  await stage.settle("install");
  const key = "StatefulSet/demo";
  const live = world.children.get(key) as KubeObject & { spec: object };
  world.children.set(key, { ...live, spec: { ...live.spec, serviceName: "other" } });
  const before = stage.writes.length;
  await stage.pass();
  assert.match(stage.writes.slice(before).join(), /orphanStatefulSet/);
});

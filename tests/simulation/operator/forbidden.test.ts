/** Quotas and policies that forbid what the operator or the StatefulSet creates. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Condition, KubeObject } from "../../../operator/src/model/index.ts";
import { install, Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

const PASSES_MAX = 400;
const service = {
  type: "LoadBalancer",
  allowPlainHttp: true,
  annotations: {},
  labels: {},
} as const;

function isLoadBalancer({ kind, spec }: KubeObject): boolean {
  return kind === "Service" && (spec as { type?: string }).type === "LoadBalancer";
}

function degradedOf({ world }: Stage): Condition | undefined {
  return world.cluster.status?.conditions?.find(({ type }) => type === "Degraded");
}

test("a forbidden LoadBalancer doesn't block repairs, scaling or rolling updates", async () => {
  const stage = await install();
  const { world } = stage;
  world.forbid = (object) => (isLoadBalancer(object) ? "exceeded quota" : null);
  world.editSpec({ service, image: "kv:2", replicas: 5 });
  loseVolume(1)(world);
  const isDone = (): boolean =>
    world.store.voters().length === 5 &&
    world.view().pods.every(({ image, isReady }) => image === "kv:2" && isReady);
  for (let pass = 0; pass < PASSES_MAX && !isDone(); pass += 1) await stage.pass();
  assert.ok(isDone(), stage.writes.slice(-5).join("; "));
  assert.match(
    degradedOf(stage)?.message ?? "",
    /Could not apply Service demo \(forbidden\): exceeded quota/,
  );
  world.forbid = () => null;
  await stage.settle("the quota was raised");
  const live = world.children.get("Service/demo");
  assert.ok(live !== undefined && isLoadBalancer(live));
});

test("a pod that a quota rejects makes the cluster Degraded after a minute", async () => {
  const stage = new Stage();
  const { world } = stage;
  world.create();
  world.kubernetes.podsMax = 2;
  const from = world.now;
  while (world.now - from <= 60_000) {
    assert.notEqual(degradedOf(stage)?.status, "True");
    await stage.pass();
  }
  for (let pass = 0; pass < 3; pass += 1) await stage.pass();
  assert.match(
    degradedOf(stage)?.message ?? "",
    /^pod demo-2 is rejected by the API server: pods "demo-2" is forbidden: exceeded quota/,
  );
  world.kubernetes.areEventsDropped = true;
  await stage.pass();
  const untold = "pod demo-2 does not exist, and the StatefulSet has no Event with the reason";
  assert.equal(degradedOf(stage)?.message, untold);
  world.kubernetes.podsMax = 3;
  await stage.settle("the quota was raised");
  assert.equal(degradedOf(stage)?.status, "False");
});

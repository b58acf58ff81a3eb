import assert from "node:assert/strict";
import { test } from "node:test";
import { observe } from "../../../../testing/model/scene.ts";
import { describeInstance, instancesOf } from "./instances.ts";
import { storeViewsOf } from "./store-views.ts";

function described(reason: string): string {
  const seen = observe({ podChanges: { 1: { isReady: false } } });
  const nodes = seen.nodes.map((node) =>
    node.type === "responded" && node.pod === "demo-1"
      ? { ...node, isReady: false, reasons: [reason] }
      : node,
  );
  const [, instance] = instancesOf({ ...seen, nodes }, storeViewsOf(seen));
  assert.ok(instance !== undefined);
  return describeInstance(instance);
}

test("the reason why a node isn't ready omits numbers, so that it's the same in every reconcile", () => {
  assert.equal(
    described("this learner is 4711 entries behind"),
    described("this learner is 12 entries behind"),
  );
  assert.equal(
    described("the last linearizable read succeeded 3100 ms ago"),
    "demo-1 is not ready: the last linearizable read succeeded N ms ago",
  );
  assert.match(described("GET /v1/cluster: TIMEOUT"), /GET \/v1\/cluster: TIMEOUT$/);
});

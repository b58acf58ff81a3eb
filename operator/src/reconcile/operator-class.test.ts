import assert from "node:assert/strict";
import { test } from "node:test";
import {
  always,
  apply,
  clusterWith,
  key,
  OPERATOR_CLASS,
  Ports,
  partsOf,
  run,
} from "../../testing/reconcile/reconcile.ts";
import type { KVCluster } from "../model/index.ts";
import { reconcile } from "./reconcile.ts";

test("of two operators, the one that first writes its operatorClass to the status manages the cluster", async () => {
  const ports = new Ports();
  ports.cached = clusterWith({ operatorClass: undefined } as object);
  ports.fresh = ports.cached;
  await run(ports, always(apply("Service")));
  assert.deepEqual(ports.calls.slice(0, 3), ["status", "observe cached", "apply Service"]);
  assert.equal(ports.statuses[0]?.operatorClass, OPERATOR_CLASS);

  const late = new Ports();
  late.cached = ports.cached;
  late.fresh = clusterWith({ operatorClass: "other/operator" });
  const parts = partsOf(late, always(apply("Service")));
  assert.deepEqual(await reconcile(parts, key), { type: "gone" });
  assert.deepEqual(late.calls, ["status", "status", "read cluster"]);
});

test("a cluster of another operator isn't changed, and an Event explains how to take it over", async () => {
  const ports = new Ports();
  ports.cached = clusterWith({ operatorClass: "other/operator" });
  const parts = partsOf(ports, always(apply("Service")));
  assert.deepEqual(await reconcile(parts, key), { type: "gone" });
  assert.deepEqual(ports.calls, ["forget", "event ManagedByOther"]);
  assert.match(ports.events[0]?.note ?? "", /set spec\.operatorClass: system\/operator$/);

  const named = (name: string): KVCluster => {
    const cluster = clusterWith({ operatorClass: "other/operator" });
    return { ...cluster, spec: { ...cluster.spec, operatorClass: name } };
  };
  ports.cached = named("third/operator");
  assert.deepEqual(await reconcile(parts, key), { type: "gone" });
  assert.equal(ports.events.length, 1, "that is how it is wanted");
  ports.cached = named(OPERATOR_CLASS);
  ports.fresh = ports.cached;
  assert.equal((await run(ports, always())).status.operatorClass, OPERATOR_CLASS);
});

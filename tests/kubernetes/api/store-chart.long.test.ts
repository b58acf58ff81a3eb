/** Tests upgrades of the store's chart after kubectl changed the KVCluster. No operator runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mustRun } from "../harness/kube.test-kit.ts";
import { atApiServer } from "./api-server.test-kit.ts";
import { clusterChart, helms, kubectl } from "./helm.test-kit.ts";

const server = atApiServer("store-chart");

for (const [i, helm] of helms.entries()) {
  test(`an upgrade with ${helm} fails instead of scaling up a store that was scaled to 0 with kubectl`, async () => {
    const name = `store-${i}`;
    const at = ["-n", server().namespace];
    const upgrade = (replicas: number): Promise<string> =>
      mustRun(helm, [
        ...["upgrade", "--install", name, clusterChart, ...at],
        // Pauses the KVCluster, so that no operator creates pods for it.
        ...["--set", `spec.replicas=${replicas},spec.paused=true`],
      ]);
    const readReplicas = (): Promise<string> =>
      kubectl(["get", "kvc", name, ...at, "-o", "jsonpath={.spec.replicas}"]);

    assert.match(await upgrade(3), /helm upgrade .*--force-conflicts/);
    await kubectl(["scale", "kvc", name, ...at, "--replicas=0"]);
    await assert.rejects(upgrade(3), /was scaled to 0 outside of Helm/);
    assert.equal(await readReplicas(), "0");

    // Once Helm itself has set the replicas to 0, it's allowed to scale the store up again.
    await upgrade(0);
    await upgrade(3);
    assert.equal(await readReplicas(), "3");
  });

  test(`an upgrade with ${helm} and --reset-then-reuse-values removes a field that is set to null`, async () => {
    const at = [`removal-${i}`, "-n", server().namespace];
    const upgrade = (...flags: readonly string[]): Promise<string> =>
      mustRun(helm, ["upgrade", "--install", ...at, clusterChart, ...flags]);
    await upgrade("--set", "spec.paused=true,spec.image=node:1");
    await upgrade("--reuse-values", "--set", "spec.replicas=5");
    await upgrade("--reset-then-reuse-values", "--set", "spec.image=null");
    const { spec } = JSON.parse(await kubectl(["get", "kvc", ...at, "-o", "json"]));
    assert.deepEqual([spec.image, spec.replicas, spec.paused], [undefined, 5, true]);
  });

  test(`the Helm binary ${helm} installs a sharded store, but rejects values that define a single shard of one`, async () => {
    const upgrade = (values: string): Promise<string> =>
      mustRun(helm, [
        ...["upgrade", "--install", `sharded-${i}`, clusterChart, "-n", server().namespace],
        ...["--reuse-values", "--set", `spec.paused=true,${values}`],
      ]);
    assert.match(await upgrade("spec.sharding.shards=3"), /has 3 shards/);
    const shard = "spec.shardOf.name=a,spec.shardOf.uid=b,spec.shardOf.number=1";
    await assert.rejects(upgrade(shard), /Only the operator sets spec.shardOf/);
  });
}

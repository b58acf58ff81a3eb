/**
 * Tests that a real API server stores the ServiceMonitor, PrometheusRule and dashboard unchanged,
 * so that the operator doesn't keep updating them for a settled KVCluster.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { differsFrom } from "../../../operator/src/model/desired/difference.ts";
import {
  childKey,
  type DesiredInputs,
  decodeKVCluster,
  desiredChildren,
  FIELD_MANAGER,
  type Json,
  type KubeObject,
  type KVCluster,
} from "../../../operator/src/model/index.ts";
import { atApiServer } from "./api-server.test-kit.ts";
import { pathOf } from "./children.test-kit.ts";
import { fullSpec, put, shardedSpec } from "./specs.test-kit.ts";

const server = atApiServer("monitors");

async function create(name: string, spec: Json): Promise<KVCluster> {
  const response = await server().create(put(spec, ["paused"], true), name);
  const decoded = decodeKVCluster(response.type === "accepted" ? response.object : null);
  if (decoded.type === "invalid") assert.fail(decoded.why);
  return decoded.cluster;
}

function inputsFor(cluster: KVCluster): DesiredInputs {
  return {
    cluster,
    image: "localhost/kvcluster/node:none",
    replicas: 0,
    voters: 3,
    issuer: { type: "unknown", why: "nobody asked" },
    defaults: { image: "none", operatorNamespace: "kvcluster-system", operatorLabels: {} },
    capabilities: { serviceMonitor: true, prometheusRule: true },
  };
}

/**
 * Runs a server-side apply, as the operator does.
 * @returns the stored object
 */
async function apply(object: KubeObject): Promise<KubeObject> {
  const query = `fieldManager=${FIELD_MANAGER}&force=true&fieldValidation=Strict`;
  await server().kube.text(`${pathOf(object)}?${query}`, {
    method: "PATCH",
    headers: { "content-type": "application/apply-patch+yaml" },
    body: JSON.stringify(object),
  });
  return await server().kube.get<KubeObject & { metadata: never }>(pathOf(object));
}

function monitorsOf(cluster: KVCluster): readonly KubeObject[] {
  const { name } = cluster.metadata;
  const keys = [`ServiceMonitor/${name}`, `PrometheusRule/${name}`, `ConfigMap/${name}-dashboard`];
  return desiredChildren(inputsFor(cluster)).filter((child) => keys.includes(childKey(child)));
}

const specs: Readonly<Record<string, Json>> = {
  plain: { monitoring: { dashboard: { enabled: true } } },
  full: put(fullSpec, ["monitoring", "prometheusRule", "enabled"], true),
  sharded: put(shardedSpec, ["monitoring", "prometheusRule", "enabled"], true),
  stopped: { replicas: 0, monitoring: { dashboard: { enabled: true } } },
};

for (const [name, spec] of Object.entries(specs)) {
  test(`with the "${name}" spec, the API server stores the monitoring objects exactly as the operator sends them`, async () => {
    const monitors = monitorsOf(await create(name, spec));
    for (const intent of monitors) {
      const live = await apply(intent);
      assert.equal(differsFrom(intent, live), null, childKey(intent));
      const again = await apply(intent);
      assert.equal(again.metadata.resourceVersion, live.metadata.resourceVersion);
    }
    assert.equal(monitors.length, name === "stopped" ? 2 : 3);
  });
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, inputsWith } from "../../../testing/model/desired.ts";
import { valueAt } from "./json.ts";

const allShards = { "app.kubernetes.io/name": "kvcluster", "kvcluster.io/store": "store" };
const selector = { "app.kubernetes.io/name": "kvcluster", "app.kubernetes.io/instance": "store" };

test("the headless Service publishes every pod even before it's ready, with all ports", () => {
  const { spec, metadata } = childOf(inputsWith(), "Service/store-peers");
  assert.deepEqual(spec, {
    type: "ClusterIP",
    clusterIP: "None",
    publishNotReadyAddresses: true,
    selector,
    ports: [
      { name: "http", port: 5000, targetPort: "http", protocol: "TCP" },
      { name: "peer", port: 5100, targetPort: "peer", protocol: "TCP" },
      { name: "metrics", port: 8000, targetPort: "metrics", protocol: "TCP" },
    ],
  });
  assert.equal(metadata.labels?.["kvcluster.io/service"], "peers");
});

test("the client Service follows the spec and exposes only the HTTP port", () => {
  const spec = {
    type: "LoadBalancer",
    annotations: { "example.com/pool": "internal" },
    labels: { team: "a", "kvcluster.io/cluster": "stolen" },
  };
  const service = childOf(inputsWith({ service: spec }), "Service/store");
  assert.deepEqual(service["spec"], {
    type: "LoadBalancer",
    sessionAffinity: "None",
    selector: allShards,
    ports: [{ name: "http", port: 5000, targetPort: "http", protocol: "TCP" }],
  });
  assert.equal(service.metadata.annotations?.["example.com/pool"], "internal");
  assert.equal(service.metadata.labels?.["team"], "a");
  assert.equal(service.metadata.labels?.["kvcluster.io/cluster"], "store");
  assert.equal(service.metadata.labels?.["kvcluster.io/service"], "client");
});

test("enabling the etcd API adds its port to the Service, the configuration and the NetworkPolicy", () => {
  const inputs = inputsWith({ etcd: { enabled: true }, networkPolicy: { enabled: true } });
  const service = childOf(inputs, "Service/store");
  assert.deepEqual(valueAt(service, "spec", "ports"), [
    { name: "http", port: 5000, targetPort: "http", protocol: "TCP" },
    { name: "etcd", port: 2379, targetPort: "etcd", protocol: "TCP" },
  ]);
  const config = JSON.stringify(childOf(inputs, "ConfigMap/store-config")["data"]);
  assert.match(config, /etcd.*2379/);
  const policy = childOf(inputs, "NetworkPolicy/store");
  assert.match(JSON.stringify(valueAt(policy, "spec", "ingress")), /"port":5000.*"port":2379/);
});

test("the client Service passes through the fields of Kubernetes' ServiceSpec", () => {
  const fields = {
    type: "LoadBalancer",
    externalTrafficPolicy: "Local",
    loadBalancerClass: "example.com/internal",
    loadBalancerSourceRanges: ["10.0.0.0/8"],
    ipFamilyPolicy: "PreferDualStack",
    ipFamilies: ["IPv6", "IPv4"],
  };
  const service = { ...fields, nodePort: 30_500, allowPlainHttp: true };
  assert.deepEqual(childOf(inputsWith({ service }), "Service/store")["spec"], {
    ...fields,
    sessionAffinity: "None",
    selector: allShards,
    ports: [{ name: "http", port: 5000, targetPort: "http", protocol: "TCP", nodePort: 30_500 }],
  });
});

test("the nodes' ServiceAccount doesn't mount a token", () => {
  const account = childOf(inputsWith(), "ServiceAccount/store");
  assert.equal(valueAt(account, "automountServiceAccountToken"), false);
  const annotations = { "example.com/role": "store" };
  const annotated = childOf(
    inputsWith({ serviceAccount: { annotations } }),
    "ServiceAccount/store",
  );
  assert.equal(annotated.metadata.annotations?.["example.com/role"], "store");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, type Fields, inputsWith } from "../../../testing/model/desired.ts";
import { valueAt } from "./json.ts";

const own = {
  podSelector: {
    matchLabels: { "app.kubernetes.io/name": "kvcluster", "kvcluster.io/store": "store" },
  },
};
const operator = {
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kvcluster-system" } },
  podSelector: { matchLabels: { "app.kubernetes.io/name": "kvcluster-operator" } },
};

const ownPorts = [5100, 5000].map((port) => ({ protocol: "TCP", port }));

/** Returns the allowed sources for each port. Undefined means any source. */
function peers(spec: object): Map<unknown, unknown> {
  const policy = childOf(inputsWith(spec), "NetworkPolicy/store");
  assert.deepEqual(valueAt(policy, "spec", "podSelector"), own.podSelector);
  assert.deepEqual(valueAt(policy, "spec", "policyTypes"), ["Ingress"]);
  const rules = valueAt(policy, "spec", "ingress");
  assert.ok(Array.isArray(rules));
  return new Map(rules.map(({ ports, from }) => [ports[0].port, from]));
}

test("every pod may connect to the client port, but only the cluster's own to the peer port", () => {
  const byPort = peers({});
  assert.deepEqual(byPort.get(5000), [{ namespaceSelector: {} }, operator]);
  assert.deepEqual(byPort.get(5100), [own]);
  assert.deepEqual(byPort.get(8000), [{ namespaceSelector: {} }]);
  assert.equal(byPort.size, 3);
});

test("the client port admits the clients that the spec names, and always the operator", () => {
  const clients = [
    { podSelector: { matchLabels: { app: "shop" } } },
    { ipBlock: { cidr: "10.0.0.0/8" } },
  ];
  for (const type of ["ClusterIP", "LoadBalancer"]) {
    const byPort = peers({ networkPolicy: { clients }, service: { type } });
    assert.deepEqual(byPort.get(5000), [...clients, operator]);
  }
});

test("members can reach each other's client port, whichever clients are allowed", () => {
  const clients = [{ podSelector: { matchLabels: { app: "shop" } } }];
  const policy = childOf(inputsWith({ networkPolicy: { clients } }), "NetworkPolicy/store");
  const rules = valueAt(policy, "spec", "ingress");
  assert.ok(Array.isArray(rules));
  assert.deepEqual(rules[1], { ports: ownPorts, from: [own] });
});

test("with a LoadBalancer or NodePort Service, the client port is open to any source", () => {
  for (const type of ["NodePort", "LoadBalancer"]) {
    const byPort = peers({ service: { type } });
    assert.equal(byPort.get(5000), undefined);
    assert.deepEqual(byPort.get(5100), [own]);
  }
});

test("egress rules let nodes reach each other and DNS, whatever else the spec allows", () => {
  const policyOf = (networkPolicy: object): unknown =>
    valueAt(childOf(inputsWith({ networkPolicy }), "NetworkPolicy/store"), "spec");
  assert.equal(valueAt(policyOf({}), "egress"), undefined);
  const backups = { to: [{ ipBlock: { cidr: "10.1.0.0/16" } }] };
  const restricted = policyOf({ egress: [backups] });
  assert.deepEqual(valueAt(restricted, "policyTypes"), ["Ingress", "Egress"]);
  const rules = valueAt(restricted, "egress");
  assert.ok(Array.isArray(rules));
  const [peers, dns, given] = rules;
  assert.deepEqual(peers, { ports: ownPorts, to: [own] });
  assert.ok(dns.ports.some(({ port, protocol }: Fields) => port === 53 && protocol === "UDP"));
  assert.deepEqual(given, backups);
});

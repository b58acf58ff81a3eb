import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, inputsWith, settled, templateField } from "../../../testing/model/desired.ts";
import type { KubeObject } from "../kube-object.ts";
import type { Observed } from "../observed.ts";
import { certManagerErrors } from "../plan/secrets/certificates.ts";
import { secretErrors } from "../plan/secrets/secrets.ts";
import type { DesiredInputs } from "./inputs.ts";
import { valueAt } from "./json.ts";
import { certificateSecretName } from "./tls.ts";

const tls = {
  mode: "CertManager",
  issuerRef: { name: "company" },
  certificateLifetime: "90m",
  hosts: ["store.example.com", "10.0.0.1"],
};
const capabilities = { serviceMonitor: false, prometheusRule: false, certificate: true };
const inputs: DesiredInputs = inputsWith({ tls }, { capabilities });
const name = certificateSecretName(inputs.cluster);
const key = `Certificate/${name}`;

test("with cert-manager, a Certificate is created and nodes mount its Secret", () => {
  const { spec } = childOf(inputs, key);
  assert.deepEqual(valueAt(spec, "issuerRef"), {
    ...{ name: "company", kind: "Issuer", group: "cert-manager.io" },
  });
  assert.equal(valueAt(spec, "duration"), "1h30m0s");
  assert.deepEqual(valueAt(spec, "ipAddresses"), ["127.0.0.1", "::1", "10.0.0.1"]);
  const names = valueAt(spec, "dnsNames") as readonly string[];
  for (const name of ["store.shop.svc", "*.store-peers.shop.svc", "store.example.com"]) {
    assert.ok(names.includes(name), name);
  }
  const secretName = valueAt(spec, "secretName");
  const volumes = templateField(inputs, "spec", "volumes") as { name: string }[];
  const mounted = volumes.find(({ name }) => name === "node-tls");
  assert.equal(valueAt(mounted, "secret", "secretName"), secretName);
});

test("changing the cert-manager issuer changes the Secret's name, so nodes switch only when they restart", () => {
  const { cluster } = inputsWith({ tls: { ...tls, issuerRef: { name: "other" } } });
  assert.notEqual(certificateSecretName(cluster), name);
  const { cluster: same } = inputsWith({ tls: { ...tls, certificateLifetime: "2h", hosts: [] } });
  assert.equal(certificateSecretName(same), name);
});

function errorsOf(changes: Partial<Observed>): readonly string[] {
  return certManagerErrors({ ...settled(inputs), ...changes });
}

test("problems that keep cert-manager from issuing the certificate are reported", () => {
  const without = { serviceMonitor: false, prometheusRule: false, certificate: false };
  assert.match(errorsOf({ capabilities: without }).join(), /install cert-manager/);
  assert.throws(() => childOf({ ...inputs, capabilities: without }, key));
  assert.match(errorsOf({}).join(), /^Certificate .* isn't ready: cert-manager hasn't proc/);
  const withStatus = (status: string): Partial<Observed> => {
    const conditions = [{ type: "Ready", status, message: "Issuer company not found" }];
    const live: KubeObject = { ...childOf(inputs, key), status: { conditions } };
    return { children: new Map([[key, live]]) };
  };
  assert.deepEqual(errorsOf(withStatus("False")), [
    `Certificate ${name} isn't ready: Issuer company not found`,
  ]);
  assert.deepEqual(errorsOf(withStatus("True")), []);
  assert.deepEqual(secretErrors(settled(inputs)), [
    `Secret ${name} does not exist: waiting for cert-manager to issue the Certificate`,
  ]);
});

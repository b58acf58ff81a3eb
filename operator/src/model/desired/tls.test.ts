import assert from "node:assert/strict";
import { test } from "node:test";
import {
  childOf,
  clusterWith,
  container,
  inputsWith,
  settled,
  templateField,
} from "../../../testing/model/desired.ts";
import { observe } from "../../../testing/model/scene.ts";
import type { Observed } from "../observed.ts";
import {
  certificateErrors,
  planCertificates,
  renewalWants,
  tlsStatusOf,
} from "../plan/secrets/certificates.ts";
import { caCertsToPublish, trustedCaCerts } from "./config/ca-config-map.ts";
import type { DesiredInputs } from "./inputs.ts";
import { valueAt } from "./json.ts";
import { memberNames, tlsModeOf } from "./tls.ts";

const CA_CERTS = "-----BEGIN CERTIFICATE-----\n";

function withTls(tls: object): DesiredInputs {
  return inputsWith({ tls }, { caCerts: CA_CERTS });
}

function environment(inputs: DesiredInputs): Readonly<Record<string, string>> {
  const env = container(inputs)["env"] as { name: string; value: string }[];
  return Object.fromEntries(env.map(({ name, value }) => [name, value]));
}

function annotation(inputs: DesiredInputs): unknown {
  return templateField(inputs, "metadata", "annotations", "kvcluster.io/scheme");
}

test("if spec.tls.mode isn't set, the operator issues the certificate", () => {
  const mode = (spec: object, status?: object): string => tlsModeOf(clusterWith(spec, status));
  assert.equal(mode({}), "Operator");
  assert.equal(mode({}, { clusterId: "a", tls: { mode: "Secret" } }), "Operator");
  assert.equal(mode({}, { clusterId: "a", tls: { mode: "Disabled" } }), "Operator");
  const disabled = { tls: { mode: "Disabled" } };
  assert.equal(mode(disabled, { clusterId: "a", tls: { mode: "Operator" } }), "Disabled");
});

test("nodes with TLS get the certificate files, the TLS settings and an https address", () => {
  const inputs = withTls({ mode: "Operator" });
  const env = environment(inputs);
  assert.equal(env["KVCLUSTER_TLS_CERTIFICATE_FILE"], "/etc/kvcluster/tls/tls.crt");
  assert.equal(env["KVCLUSTER_TLS_KEY_FILE"], "/etc/kvcluster/tls/tls.key");
  assert.equal(env["KVCLUSTER_TLS_MODE"], undefined);
  assert.match(env["KVCLUSTER_ADVERTISE_CLIENT_ADDRESS"] ?? "", /^https:/);
  assert.equal(annotation(inputs), "https");
  const volumes = templateField(inputs, "spec", "volumes") as { name: string; secret?: object }[];
  const volume = volumes.find(({ name }) => name === "node-tls");
  assert.equal(valueAt(volume, "secret", "secretName"), "store-certificate");
  const own = withTls({ mode: "Secret", secretName: "mine" });
  assert.match(JSON.stringify(templateField(own, "spec", "volumes")), /"secretName":"mine"/);
});

test("the CAs for client certificates reach the node in the same ConfigMap as the policies", () => {
  const etcd = { enabled: true, clientCaCerts: CA_CERTS };
  const inputs = inputsWith({ tls: { mode: "Operator" }, etcd });
  const file = environment(inputs)["KVCLUSTER_TLS_IDENTITY_CA_FILE"];
  assert.equal(file, "/etc/kvcluster/access/client-ca-certs.crt");
  const map = childOf(inputs, "ConfigMap/store-access");
  assert.equal(valueAt(map, "data", "client-ca-certs.crt"), CA_CERTS);
  assert.equal(
    environment(withTls({ mode: "Operator" }))["KVCLUSTER_TLS_IDENTITY_CA_FILE"],
    undefined,
  );
});

test("while a cluster switches to or from TLS, plain HTTP is used because all nodes accept it", () => {
  const inputs = withTls({ mode: "Operator", acceptPlainHttp: true });
  const env = environment(inputs);
  assert.equal(env["KVCLUSTER_TLS_MODE"], "accepted");
  assert.match(env["KVCLUSTER_ADVERTISE_CLIENT_ADDRESS"] ?? "", /^http:/);
  assert.equal(annotation(inputs), undefined);
});

test("members have certificates even if clients use plain HTTP", () => {
  const { cluster } = withTls({ mode: "Disabled" });
  const members = Array.from({ length: 9 }, (_, ordinal) => `store-${ordinal}`);
  assert.deepEqual(renewalWants(cluster, 0).names, members);
});

test("after a change of TLS mode, the operator renews the certificate it issued until no node uses it", () => {
  const own = "store-certificate";
  const [pod] = observe({ pods: 1 }).pods;
  assert.ok(pod !== undefined);
  const isRenewed = (tls: object, ...secrets: readonly string[]): boolean => {
    const pods = secrets.map((certificateSecret) => ({ ...pod, certificateSecret }));
    const { cluster } = withTls(tls);
    const status = { tls: tlsStatusOf(settled({ ...inputsWith(), cluster }, { pods })) };
    return renewalWants({ ...cluster, status }, 0).names.includes("clients");
  };
  const issuerRef = { name: "company" };
  for (const tls of [
    { mode: "CertManager", issuerRef },
    { mode: "Secret", secretName: "mine" },
    { mode: "Disabled" },
  ]) {
    assert.equal(isRenewed(tls, "mine", own), true, tls.mode);
    assert.equal(isRenewed(tls, "mine", "mine"), false, tls.mode);
  }
  // The operator stops renewing its own Secret once the user names it in `tls.secretName`.
  assert.equal(isRenewed({ mode: "Secret", secretName: own }, own), false);
  const before = { tls: { mode: "Operator" } };
  const taken = clusterWith({ tls: { mode: "Secret", secretName: own } }, before);
  assert.deepEqual(renewalWants(taken, 0).names, memberNames(taken));
});

test("no node is restarted for a certificate that is expired or not yet valid", () => {
  const { cluster } = withTls({ mode: "Secret", secretName: "mine" });
  const lifetime = { notBefore: 1_000, notAfter: 3_000 };
  const foreign = { name: "foreign", ...lifetime, issuer: null, lacks: [] };
  const members = memberNames(cluster).map((name) => ({ ...foreign, name }));
  const certificates = {
    caCerts: [],
    caCertsText: "",
    certificates: [foreign, ...members],
  };
  const seen = settled({ ...inputsWith(), cluster }, { certificates });
  assert.deepEqual(certificateErrors({ ...seen, now: 2_000 }), []);
  for (const now of [0, 3_000]) {
    assert.deepEqual(certificateErrors({ ...seen, now }), [
      "Secret mine: tls.crt is valid from 1970-01-01T00:00:01Z until 1970-01-01T00:00:03Z only",
    ]);
  }
});

test("a node sees the certificates of all members, and no key but its own", () => {
  const inputs = withTls({ mode: "Disabled" });
  const env = environment(inputs);
  const file = env["KVCLUSTER_PEERS_TLS_CERTIFICATE_FILE"];
  assert.equal(file, "/etc/kvcluster/peer-tls/$(KVCLUSTER_NAME).crt");
  const mounts = container(inputs)["volumeMounts"] as Record<string, string>[];
  const withKeys = mounts.filter(({ name }) => name === "peer-keys");
  assert.deepEqual(withKeys, [
    {
      name: "peer-keys",
      mountPath: env["KVCLUSTER_PEERS_TLS_KEY_FILE"],
      subPathExpr: "$(KVCLUSTER_NAME).key",
      readOnly: true,
    },
  ]);
  const volumes = templateField(inputs, "spec", "volumes") as { name: string; secret: object }[];
  const whole = volumes.filter(({ name }) => name !== "peer-keys");
  assert.doesNotMatch(JSON.stringify(whole), /store-\d[.]key/);
});

test("applications find the CAs in a ConfigMap", () => {
  const map = childOf(withTls({ mode: "Operator" }), "ConfigMap/store-ca");
  assert.deepEqual(map["data"], { "ca.crt": CA_CERTS });
  const certificates = { caCerts: [], caCertsText: CA_CERTS, certificates: [] };
  assert.equal(
    caCertsToPublish(settled(inputsWith({ tls: { mode: "Disabled" } }), { certificates })),
    "",
  );
  assert.throws(() => childOf(inputsWith({ tls: { mode: "Operator" } }), "ConfigMap/store-ca"));
});

test("when the TLS Secret is replaced, the old and the new CA are both trusted until all nodes have switched", () => {
  const pem = (text: string): string =>
    `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----\n`;
  const [former, next] = [pem("former"), pem("next")];
  const before = inputsWith({ tls: { mode: "Operator" } }, { caCerts: former });
  const { cluster } = withTls({ mode: "Secret", secretName: "mine" });
  const certificates = { caCerts: [], caCertsText: next, certificates: [] };
  const podsWith = (...secrets: readonly string[]): Observed["pods"] =>
    observe({ pods: secrets.length }).pods.map((pod, i) => {
      const certificateSecret = secrets[i] ?? "";
      return { ...pod, certificateSecret };
    });
  const seen = { ...settled(before), cluster, certificates };
  const during = { ...seen, pods: podsWith("mine", "store-certificate") };
  assert.equal(caCertsToPublish(during), next + former);
  assert.equal(trustedCaCerts(during), next + former);
  assert.equal(caCertsToPublish({ ...seen, pods: podsWith("mine", "mine") }), next);
});

test("certificates are renewed when they are due, and the status says when they expire", () => {
  const inputs = withTls({ mode: "Operator" });
  const lifetime = { notBefore: 0, notAfter: 2_160 * 3_600_000 };
  const ca = { id: "a", notBefore: 0, notAfter: 40 * lifetime.notAfter, hasKey: true };
  const certificates = {
    caCerts: [ca],
    caCertsText: CA_CERTS,
    certificates: ["clients", ...memberNames(inputs.cluster)].map((name) => ({
      ...{ name, ...lifetime, issuer: "a", lacks: [] },
    })),
  };
  const observed = settled(inputs, { certificates, now: lifetime.notAfter / 2 });
  assert.deepEqual(planCertificates(observed), []);
  assert.deepEqual(tlsStatusOf(observed), {
    mode: "Operator",
    notAfter: "1970-04-01T00:00:00Z",
    caNotAfter: "1979-11-10T00:00:00Z",
  });
  const due = { ...observed, now: lifetime.notAfter * 0.7 };
  const [action] = planCertificates(due);
  assert.equal(action?.type, "renewCertificates");
  assert.deepEqual(certificateErrors(observed), []);
  const missing = { ...observed, certificates: { ...certificates, certificates: [] } };
  assert.deepEqual(certificateErrors(missing), [
    "Secret store-certificate is being created",
    "Secret store-peer-certificates is being created",
  ]);
  assert.deepEqual(planCertificates({ ...due, unmanaged: new Set(["Secret/store-ca"]) }), []);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  childOf,
  clusterWith,
  container,
  inputsWith,
  settled,
  templateField,
} from "../../../testing/model/desired/desired.ts";
import { observe } from "../../../testing/model/plan/scene.ts";
import type { KVCluster } from "../api/types.ts";
import type { Observed, PeerTls } from "../observed.ts";
import {
  certificateFaults,
  planCertificates,
  renewalWants,
  tlsStatusOf,
} from "../plan/certificates.ts";
import { authoritiesToPublish, trustedAuthorities } from "./authority-config-map.ts";
import type { DesiredInputs } from "./inputs.ts";
import { valueAt } from "./json.ts";
import { certifiedMembers, hasPeerTls, peerTlsOf, tlsModeOf } from "./tls.ts";

const authorities = "-----BEGIN CERTIFICATE-----\n";
const withTls = (tls: object): DesiredInputs => inputsWith({ tls }, { authorities });

function environment(inputs: DesiredInputs): Readonly<Record<string, string>> {
  const env = container(inputs)["env"] as { name: string; value: string }[];
  return Object.fromEntries(env.map(({ name, value }) => [name, value]));
}

const annotation = (inputs: DesiredInputs): unknown =>
  templateField(inputs, "metadata", "annotations", "kvcluster.io/scheme");

test("a cluster keeps the mode that it was made with, and one before TLS has none", () => {
  const mode = (spec: object, status?: object): string => tlsModeOf(clusterWith(spec, status));
  assert.equal(mode({}), "Operator");
  assert.equal(mode({}, { clusterId: "a" }), "Disabled");
  assert.equal(mode({}, { clusterId: "a", tls: { mode: "Operator" } }), "Operator");
  assert.equal(mode({}, { clusterId: "a", tls: { mode: "Secret" } }), "Operator");
  const disabled = { tls: { mode: "Disabled" } };
  assert.equal(mode(disabled, { clusterId: "a", tls: { mode: "Operator" } }), "Disabled");
});

test("nodes with TLS have its files, its settings and an https address", () => {
  const inputs = withTls({ mode: "Operator" });
  const env = environment(inputs);
  assert.equal(env["KVCLUSTER_TLS_CERTIFICATE_FILE"], "/etc/kvcluster/tls/tls.crt");
  assert.equal(env["KVCLUSTER_TLS_KEY_FILE"], "/etc/kvcluster/tls/tls.key");
  assert.equal(env["KVCLUSTER_TLS_MEMBER_CA_FILE"], "/etc/kvcluster/tls/ca.crt");
  assert.equal(env["KVCLUSTER_TLS_MODE"], undefined);
  assert.match(env["KVCLUSTER_ADVERTISE_CLIENT_ADDRESS"] ?? "", /^https:/);
  assert.equal(annotation(inputs), "https");
  const volumes = templateField(inputs, "spec", "volumes") as { name: string; secret?: object }[];
  const volume = volumes.find(({ name }) => name === "node-tls");
  assert.equal(valueAt(volume, "secret", "secretName"), "store-certificate");
  const own = withTls({ mode: "Secret", secretName: "mine" });
  assert.match(JSON.stringify(templateField(own, "spec", "volumes")), /"secretName":"mine"/);
});

test("authorities of clients' certificates reach the node, with the policies", () => {
  const etcd = { enabled: true, clientAuthorities: authorities };
  const inputs = inputsWith({ tls: { mode: "Operator" }, etcd });
  const file = environment(inputs)["KVCLUSTER_TLS_IDENTITY_CA_FILE"];
  assert.equal(file, "/etc/kvcluster/access/client-authorities.crt");
  const map = childOf(inputs, "ConfigMap/store-access");
  assert.equal(valueAt(map, "data", "client-authorities.crt"), authorities);
  assert.equal(
    environment(withTls({ mode: "Operator" }))["KVCLUSTER_TLS_IDENTITY_CA_FILE"],
    undefined,
  );
});

test("while a cluster is switched over, plain HTTP is what everybody understands", () => {
  const inputs = withTls({ mode: "Operator", acceptPlainHttp: true });
  const env = environment(inputs);
  assert.equal(env["KVCLUSTER_TLS_MODE"], "accepted");
  assert.match(env["KVCLUSTER_ADVERTISE_CLIENT_ADDRESS"] ?? "", /^http:/);
  assert.equal(annotation(inputs), undefined);
});

type Modes = readonly (PeerTls | undefined)[];

/** How the next pod to start talks to the others, of which these are there. */
function nextPeerTls(tls: object, present: Modes): PeerTls | undefined {
  const pods = observe({ pods: present.length }).pods.map((pod, i) => {
    const peerTls = present[i];
    return peerTls === undefined ? pod : { ...pod, peerTls };
  });
  return peerTlsOf({ cluster: clusterWith({ tls }), pods }) ?? undefined;
}

/**
 * Restarts pods one by one until each has the latest template.
 * @param isSeen the operator notices that a pod is gone before the next one starts
 * @returns which pods there were at a time
 */
function roll(tls: object, before: Modes, isSeen: boolean): readonly Modes[] {
  const steps = [before];
  for (let pods = before; steps.length <= 2 * before.length + 1; steps.push(pods)) {
    const next = nextPeerTls(tls, pods);
    const outdated = pods.findLastIndex((mode) => mode !== next);
    if (outdated < 0) return steps;
    const others = pods.filter((_, i) => i !== outdated);
    pods = pods.with(outdated, isSeen ? nextPeerTls(tls, others) : next);
  }
  return assert.fail(`too many restarts: ${JSON.stringify(steps)}`);
}

test("nodes switch to TLS among themselves, and back, without losing one another", () => {
  const on = { betweenNodes: true };
  const off = { betweenNodes: false };
  assert.equal(nextPeerTls(on, []), "required");
  assert.equal(nextPeerTls(off, []), undefined);
  const sizes = [1, 2, 3, 5];
  const cases = [true, false].flatMap((isSeen) => sizes.map((size) => ({ size, isSeen })));
  for (const { size, isSeen } of cases) {
    const all = (mode?: PeerTls): Modes => Array.from({ length: size }, () => mode);
    const there = roll(on, all(), isSeen);
    const back = roll(off, all("required"), isSeen);
    assert.deepEqual(there.at(-1), all("required"));
    assert.deepEqual(back.at(-1), all());
    // Also if somebody changes their mind at any time.
    const reverted = [
      ...there.map((pods) => roll(off, pods, isSeen)),
      ...back.map((pods) => roll(on, pods, isSeen)),
    ];
    for (const pods of [there, back, ...reverted].flat()) {
      assert.ok(!pods.includes(undefined) || !pods.includes("required"), JSON.stringify(pods));
    }
  }
});

test("a cluster keeps TLS between its nodes, or their plain connections", () => {
  const has = (tls: object, status?: object): boolean => hasPeerTls(clusterWith({ tls }, status));
  assert.equal(has({}), true, "a new one");
  assert.equal(has({}, { clusterId: "a" }), false);
  assert.equal(has({}, { clusterId: "a", tls: { mode: "Operator", betweenNodes: true } }), true);
  assert.equal(has({}, { clusterId: "a", tls: { mode: "Operator", betweenNodes: false } }), false);
  assert.equal(has({ mode: "Disabled", betweenNodes: true }, { clusterId: "a" }), true);
});

test("certificates of members are renewed until the last node has given up TLS", () => {
  const { cluster } = withTls({ betweenNodes: false });
  const pods = (...modes: Modes): Observed["pods"] =>
    observe({ pods: modes.length }).pods.map((pod, i) => {
      const peerTls = modes[i];
      return peerTls === undefined ? pod : { ...pod, peerTls };
    });
  const seen = (...modes: Modes): KVCluster => {
    const tls = tlsStatusOf(settled({ ...inputsWith(), cluster }, { pods: pods(...modes) }));
    return { ...cluster, status: { tls } };
  };
  assert.equal(certifiedMembers(seen("accepted", undefined)).length, 9);
  assert.deepEqual(certifiedMembers(seen(undefined, undefined)), []);
});

test("the operator's certificate is renewed until the last node has given it up", () => {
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
  // What is in it is the user's now.
  assert.equal(isRenewed({ mode: "Secret", secretName: own }, own), false);
  const before = { tls: { mode: "Operator", betweenNodes: false } };
  const taken = clusterWith({ tls: { mode: "Secret", secretName: own } }, before);
  assert.deepEqual(renewalWants(taken, 0).names, []);
});

test("no node is restarted for a certificate that isn't valid now", () => {
  const { cluster } = withTls({ mode: "Secret", secretName: "mine", betweenNodes: false });
  const lifetime = { notBefore: 1_000, notAfter: 3_000 };
  const foreign = { name: "foreign", ...lifetime, issuer: null, lacks: [] };
  const certificates = { authorities: [], authoritiesText: "", certificates: [foreign] };
  const seen = settled({ ...inputsWith(), cluster }, { certificates });
  assert.deepEqual(certificateFaults({ ...seen, now: 2_000 }), []);
  for (const now of [0, 3_000]) {
    assert.deepEqual(certificateFaults({ ...seen, now }), [
      "Secret mine: tls.crt is valid from 1970-01-01T00:00:01Z until 1970-01-01T00:00:03Z only",
    ]);
  }
});

test("a node sees the certificates of all members, and no key but its own", () => {
  const inputs = { ...withTls({ betweenNodes: true }), peerTls: "accepted" } as const;
  const env = environment(inputs);
  assert.equal(env["KVCLUSTER_PEERS_TLS_MODE"], "accepted");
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

test("applications find the authorities in a ConfigMap", () => {
  const map = childOf(withTls({ mode: "Operator" }), "ConfigMap/store-ca");
  assert.deepEqual(map["data"], { "ca.crt": authorities });
  assert.throws(() => childOf(withTls({ mode: "Disabled" }), "ConfigMap/store-ca"));
  assert.throws(() => childOf(inputsWith({ tls: { mode: "Operator" } }), "ConfigMap/store-ca"));
});

test("between two Secrets, the authorities of both are trusted until all nodes changed", () => {
  const pem = (text: string): string =>
    `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----\n`;
  const [former, next] = [pem("former"), pem("next")];
  const before = inputsWith({ tls: { mode: "Operator" } }, { authorities: former });
  const { cluster } = withTls({ mode: "Secret", secretName: "mine" });
  const certificates = { authorities: [], authoritiesText: next, certificates: [] };
  const podsWith = (...secrets: readonly string[]): Observed["pods"] =>
    observe({ pods: secrets.length }).pods.map((pod, i) => {
      const certificateSecret = secrets[i] ?? "";
      return { ...pod, certificateSecret };
    });
  const seen = { ...settled(before), cluster, certificates };
  const during = { ...seen, pods: podsWith("mine", "store-certificate") };
  assert.equal(authoritiesToPublish(during), next + former);
  assert.equal(trustedAuthorities(during), next + former);
  assert.equal(authoritiesToPublish({ ...seen, pods: podsWith("mine", "mine") }), next);
});

test("certificates are renewed when they are due, and the status says when they expire", () => {
  const inputs = withTls({ mode: "Operator", betweenNodes: true });
  const lifetime = { notBefore: 0, notAfter: 2_160 * 3_600_000 };
  const authority = { id: "a", notBefore: 0, notAfter: 40 * lifetime.notAfter, hasKey: true };
  const certificates = {
    authorities: [authority],
    authoritiesText: authorities,
    certificates: ["clients", ...certifiedMembers(inputs.cluster)].map((name) => ({
      ...{ name, ...lifetime, issuer: "a", lacks: [] },
    })),
  };
  const observed = settled(inputs, { certificates, now: lifetime.notAfter / 2 });
  assert.deepEqual(planCertificates(observed), []);
  assert.deepEqual(tlsStatusOf(observed), {
    mode: "Operator",
    betweenNodes: true,
    notAfter: "1970-04-01T00:00:00Z",
    authorityNotAfter: "1979-11-10T00:00:00Z",
  });
  const due = { ...observed, now: lifetime.notAfter * 0.7 };
  const [action] = planCertificates(due);
  assert.equal(action?.type, "renewCertificates");
  const adopted = { ...observed, certificates: { ...certificates, unowned: ["store-authority"] } };
  const own = { type: "setOwned", kind: "Secret", name: "store-authority", isOwned: true };
  assert.deepEqual(planCertificates(adopted), [own]);
  assert.deepEqual(certificateFaults(observed), []);
  const missing = { ...observed, certificates: { ...certificates, certificates: [] } };
  assert.deepEqual(certificateFaults(missing), [
    "Secret store-certificate is being made",
    "Secret store-peer-certificates is being made",
  ]);
  assert.deepEqual(
    planCertificates({ ...due, strangers: new Set(["Secret/store-authority"]) }),
    [],
  );
});

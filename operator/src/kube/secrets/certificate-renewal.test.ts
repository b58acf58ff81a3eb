/** Tests certificates end to end: they're issued into Secrets and then used in a handshake. */
import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { connect, createServer as createTlsServer } from "node:tls";
import { createCa, issueCertificate, validForDays } from "@kvcluster/certificates";
import { listenOn } from "../../../../tests/listen.test-kit.ts";
import { base64, clusterWith, live } from "../../../testing/kube/kube-fixtures.ts";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import { type ObservedCertificates, serviceHosts } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { resources } from "../client/resources.ts";
import { renewCertificates } from "./certificate-renewal.ts";
import { readCertificates, validateCertificate } from "./certificate-secrets.ts";

const DAY = 86_400_000;
const hosts = ["store.example.com", "*.internal"];
const cluster = clusterWith({ tls: { mode: "Operator", hosts } });

interface Secret {
  metadata: Record<string, unknown>;
  data: Record<string, string>;
}

/** A fake API server that stores Secrets in memory, and a client connection to it. */
class Secrets {
  readonly all: Map<string, Secret>;
  readonly connection: KubeConnection;

  private constructor(server: ScriptedApiServer) {
    this.all = server.serveObjects("secrets");
    this.connection = server.connect(new ManualClock());
  }

  static async start(t: TestContext): Promise<Secrets> {
    return new Secrets(await ScriptedApiServer.start(t));
  }

  text(name: string, key: string): string {
    return Buffer.from(this.all.get(name)?.data[key] ?? "", "base64").toString();
  }

  async observe(): Promise<ObservedCertificates> {
    const { certificates } = await readCertificates(this.connection, cluster);
    return certificates;
  }
}

/** Performs a TLS handshake with the store's certificate. Returns "trusted" or the error code. */
async function shakeHands(secrets: Secrets, ca: string, host: string): Promise<string> {
  const [cert, key] = ["tls.crt", "tls.key"].map((one) => secrets.text("store-certificate", one));
  const server = createTlsServer({ cert, key }).on("tlsClientError", () => undefined);
  const port = await listenOn(server);
  const socket = connect({ port, host: "127.0.0.1", ca, servername: host });
  const reported = await once(socket, "secureConnect").then(
    () => "trusted",
    (error: NodeJS.ErrnoException) => error.code ?? error.message,
  );
  socket.destroy();
  server.close();
  return reported;
}

test("every client of a store trusts its certificate, and that of no other store", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const { caCertsText } = await secrets.observe();
  const names = ["store", "store.shop.svc", "store-2.store-peers.shop.svc", "store.example.com"];
  for (const host of names) {
    assert.equal(await shakeHands(secrets, caCertsText, host), "trusted", host);
  }
  const foreign = await shakeHands(secrets, caCertsText, "other.shop.svc");
  assert.equal(foreign, "ERR_TLS_CERT_ALTNAME_INVALID");
  const other = await createCa("KVCluster shop/store", validForDays(1));
  assert.notEqual(await shakeHands(secrets, other.cert, "store"), "trusted");
  const { "tls.key": key, ...rest } = secrets.all.get("store-certificate")?.data ?? {};
  assert.deepEqual(Object.keys(rest).sort(), ["ca.crt", "tls.crt"]);
  assert.ok(key !== undefined && !secrets.text("store-ca", "ca.key").includes(key));
  assert.deepEqual(
    [...secrets.all.keys()],
    ["store-ca", "store-certificate", "store-peer-certificates"],
  );
});

test("each member has a certificate of its own, which names it and its cluster", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const issuer = secrets.text("store-ca", "ca.crt");
  assert.equal(secrets.text("store-peer-certificates", "ca.crt"), issuer);
  const ca = new X509Certificate(secrets.text("store-peer-certificates", "ca.crt"));
  const names = Array.from({ length: 9 }, (_, ordinal) => `store-${ordinal}`);
  for (const name of names) {
    const pem = secrets.text("store-peer-certificates", `${name}.crt`);
    const certificate = new X509Certificate(pem);
    const uri = `URI:kvcluster://shop/store/${name}`;
    assert.equal(certificate.subjectAltName, `DNS:${name}, ${uri}`);
    assert.ok(certificate.verify(ca.publicKey));
    const key = secrets.text("store-peer-certificates", `${name}.key`);
    assert.ok(certificate.checkPrivateKey(createPrivateKey(key)));
  }
  const { certificates } = await readCertificates(secrets.connection, cluster);
  assert.deepEqual(
    certificates.certificates.map(({ name, lacks }) => [name, ...lacks]),
    [["clients"], ...names.map((name) => [name])],
  );
});

test("a member keeps its private key when its certificate is renewed, unless the key was lost", async (t) => {
  const secrets = await Secrets.start(t);
  const users = clusterWith({ tls: { mode: "Disabled" } });
  const read = (file: string): string => secrets.text("store-peer-certificates", file);
  await renewCertificates(secrets.connection, users, Date.now());
  assert.deepEqual([...secrets.all.keys()], ["store-ca", "store-peer-certificates"]);
  const [cert, key] = [read("store-0.crt"), read("store-0.key")];
  const { data } = secrets.all.get("store-peer-certificates") ?? assert.fail("there is one");
  data["store-1.key"] = "bm9uZQ==";
  await renewCertificates(secrets.connection, users, Date.now() + 61 * DAY);
  assert.notEqual(read("store-0.crt"), cert);
  assert.equal(read("store-0.key"), key);
  for (const member of ["store-0", "store-1"]) {
    const certificate = new X509Certificate(read(`${member}.crt`));
    assert.ok(certificate.checkPrivateKey(createPrivateKey(read(`${member}.key`))), member);
  }
});

test("if the Secret with the members' TLS keys was recreated, the operator computes when the old one existed", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const madeAt = (name: string, seconds: number): void => {
    const { metadata } = secrets.all.get(name) ?? assert.fail(name);
    metadata["creationTimestamp"] = new Date(seconds * 1_000).toISOString();
  };
  madeAt("store-ca", 100);
  madeAt("store-peer-certificates", 200);
  const { certificates } = await readCertificates(secrets.connection, cluster);
  assert.deepEqual(certificates.formerKeys, { from: 90_000, until: 190_000 });
});

test("a certificate is renewed only when it's due, and its CA is left unchanged", async (t) => {
  const secrets = await Secrets.start(t);
  const renew = (days: number): Promise<void> =>
    renewCertificates(secrets.connection, cluster, Date.now() + days * DAY);
  await renew(0);
  const first = await secrets.observe();
  await renew(59);
  assert.deepEqual(await secrets.observe(), first);
  await renew(61);
  const second = await secrets.observe();
  assert.deepEqual(second.caCerts, first.caCerts);
  const [before, after] = [first.certificates[0], second.certificates[0]];
  assert.ok((after?.notAfter ?? 0) > (before?.notAfter ?? 0));
  assert.equal(after?.issuer, first.caCerts[0]?.id);
});

test("if the CA's private key is lost, a new CA is created, and the old CA stays in the trusted bundle", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const { caCertsText, certificates } = await secrets.observe();
  for (const spoil of [
    () => secrets.all.delete("store-ca"),
    () => Object.assign(secrets.all.get("store-ca")?.data ?? {}, { "ca.key": "bm9uZQ==" }),
  ]) {
    spoil();
    await renewCertificates(secrets.connection, cluster, Date.now() + 1_000);
    const now = await secrets.observe();
    assert.deepEqual(now.certificates, certificates);
    assert.ok(now.caCertsText.includes(caCertsText));
    assert.ok(now.caCerts.some(({ hasKey }) => hasKey));
  }
  // A certificate whose private key is unusable counts as missing.
  Object.assign(secrets.all.get("store-certificate")?.data ?? {}, { "tls.key": "bm9uZQ==" });
  await renewCertificates(secrets.connection, cluster, Date.now() + 2_000);
  const { caCertsText: newest } = await secrets.observe();
  assert.equal(await shakeHands(secrets, newest, "store"), "trusted");
});

test("a CA bundle that would keep a node from starting is rewritten", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const { caCertsText } = await secrets.observe();
  const { data } = secrets.all.get("store-certificate") ?? assert.fail("there is one");
  const junk = "-----BEGIN CERTIFICATE-----\neA==\n-----END CERTIFICATE-----\n";
  for (const text of ["", caCertsText + junk]) {
    data["ca.crt"] = base64(text);
    await renewCertificates(secrets.connection, cluster, Date.now());
    assert.equal(secrets.text("store-certificate", "ca.crt"), caCertsText);
    assert.equal((await secrets.observe()).caCertsText, caCertsText);
  }
});

test("the CA and the certificates have an owner only if whenDeleted is Delete", async (t) => {
  for (const whenDeleted of ["Retain", "Delete"]) {
    const secrets = await Secrets.start(t);
    const storage = { retention: { whenDeleted } };
    await renewCertificates(
      secrets.connection,
      clusterWith({ storage, tls: { mode: "Operator" } }),
      Date.now(),
    );
    // With TLS disabled, the unused certificate's Secret still follows the retention setting.
    const withoutTls = clusterWith({ storage, tls: { mode: "Disabled" } });
    const { certificates } = await readCertificates(secrets.connection, withoutTls);
    const expected = { isOwned: whenDeleted === "Delete", hasDeletedOwner: false, lacks: [] };
    assert.deepEqual(
      certificates.secrets,
      ["ca", "peer-certificates", "certificate"].map((suffix) => ({
        name: `store-${suffix}`,
        ...expected,
      })),
    );
  }
});

test("a certificate Secret whose owner is a deleted KVCluster of the same name is flagged as having a deleted owner", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const { metadata } = secrets.all.get("store-certificate") ?? assert.fail("there is one");
  const owner = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster", name: "store" };
  metadata["ownerReferences"] = [{ ...owner, uid: "earlier" }];
  const atRisk = (await secrets.observe()).secrets?.filter(
    ({ hasDeletedOwner }) => hasDeletedOwner,
  );
  assert.deepEqual(
    atRisk?.map(({ name }) => name),
    ["store-certificate"],
  );
});

test("the operator's certificate is still renewed while nodes switch to the user's certificate", async (t) => {
  const secrets = await Secrets.start(t);
  await renewCertificates(secrets.connection, cluster, Date.now());
  const before = secrets.text("store-certificate", "tls.crt");
  const { cert } = await createCa("mine", validForDays(1));
  const metadata = { name: "mine", namespace: "shop", uid: "1", resourceVersion: "1" };
  secrets.all.set("mine", { metadata, data: { "ca.crt": base64(cert) } });
  const users = clusterWith({ tls: { mode: "Secret", secretName: "mine" } });
  const changing = { ...users, status: { tls: { mode: "Operator" } } } as const;
  await renewCertificates(secrets.connection, changing, Date.now() + 61 * DAY);
  assert.notEqual(secrets.text("store-certificate", "tls.crt"), before);
  const { certificates } = await readCertificates(secrets.connection, changing);
  const ca = secrets.text("store-ca", "ca.crt");
  assert.equal(certificates.caCertsText, String(new X509Certificate(cert)) + ca);
});

test("a private key in the user's ca.crt is stripped before the CA bundle is published", async (t) => {
  const secrets = await Secrets.start(t);
  const { cert, key } = await createCa("mine", validForDays(1));
  const metadata = { name: "mine", namespace: "shop", uid: "1", resourceVersion: "1" };
  secrets.all.set("mine", { metadata, data: { "ca.crt": base64(`${key}${cert}`) } });
  const users = clusterWith({ tls: { mode: "Secret", secretName: "mine" } });
  const { certificates } = await readCertificates(secrets.connection, users);
  assert.equal(certificates.caCertsText, String(new X509Certificate(cert)));
});

test("a certificate Secret that the operator didn't create is left unchanged", async (t) => {
  const secrets = await Secrets.start(t);
  const metadata = { name: "store-certificate", namespace: "shop", uid: "1", resourceVersion: "1" };
  secrets.all.set("store-certificate", { metadata, data: { "tls.crt": "eA==" } });
  await assert.rejects(renewCertificates(secrets.connection, cluster, Date.now()), {
    code: "invalid",
    message: "Secret/store-certificate lacks our label",
  });
  const { unmanaged } = await readCertificates(secrets.connection, cluster);
  assert.deepEqual(unmanaged, ["Secret/store-certificate"]);
  assert.equal(secrets.all.size, 1);
});

test("a user-provided certificate is validated before nodes get it", async () => {
  const ca = await createCa("mine", validForDays(1));
  const other = await createCa("mine", validForDays(1));
  const pair = await issueCertificate(ca, serviceHosts(cluster), validForDays(1));
  const narrow = await issueCertificate(ca, ["store.shop.svc"], validForDays(1));
  const errorOf = (changes: Readonly<Record<string, string>>): string | null => {
    const data = { "tls.crt": pair.cert, "tls.key": pair.key, "ca.crt": ca.cert };
    const encoded = Object.entries({ ...data, ...changes }).map(([k, text]) => [k, base64(text)]);
    const secret = live(resources.secret, "mine", { data: Object.fromEntries(encoded) });
    return validateCertificate(secret, cluster);
  };
  assert.equal(errorOf({}), null);
  assert.equal(errorOf({ "ca.crt": "" }), "it has no key ca.crt");
  const onlyCertificates = "ca.crt must have certificates in PEM and nothing else";
  assert.equal(errorOf({ "ca.crt": ca.cert + ca.key }), onlyCertificates);
  const unsigned = "tls.crt isn't signed by a CA in ca.crt";
  assert.equal(errorOf({ "ca.crt": other.cert }), unsigned);
  assert.equal(errorOf({ "ca.crt": other.cert + ca.cert }), null);
  assert.equal(errorOf({ "tls.crt": "none" }), "tls.crt is not a PEM certificate");
  assert.equal(errorOf({ "tls.key": narrow.key }), "tls.key isn't the key of tls.crt");
  assert.equal(
    errorOf({ "tls.crt": narrow.cert, "tls.key": narrow.key }),
    "tls.crt doesn't name the host *.store-peers.shop.svc",
  );
});

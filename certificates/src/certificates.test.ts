import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { test } from "node:test";
import { createCa, issueCertificate, validForDays } from "./certificates.ts";

const validity = validForDays(1);
const ca = await createCa("test CA", validity);

test("a certificate names its hosts, is signed by its CA only, and can't sign others", async () => {
  const hosts = ["a.example", "192.0.2.1", "spiffe://example/a"];
  const certificate = new X509Certificate((await issueCertificate(ca, hosts, validity)).cert);
  const other = await createCa("test CA", validity);
  assert.equal(
    certificate.subjectAltName,
    "DNS:a.example, IP Address:192.0.2.1, URI:spiffe://example/a",
  );
  assert.ok(certificate.verify(new X509Certificate(ca.cert).publicKey));
  assert.ok(!certificate.verify(new X509Certificate(other.cert).publicKey));
  assert.equal(certificate.ca, false);
});

test("a renewed certificate can keep its private key", async () => {
  const { key } = await issueCertificate(ca, ["a.example"], validity);
  const renewed = await issueCertificate(ca, ["a.example"], { ...validity, key });
  assert.ok(new X509Certificate(renewed.cert).checkPrivateKey(createPrivateKey(key)));
});

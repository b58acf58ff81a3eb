/** Creates CAs and issues certificates, as PEM. */

// @peculiar/x509 needs this import, which must come before its own.
import "reflect-metadata";
import { createPrivateKey, createPublicKey, KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";

/** A certificate with its private key. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface Issue extends Validity {
  /** The private key for the certificate, as PEM. If omitted, a new key is generated. */
  readonly key?: string;
}

const keyAlgorithm = { name: "ECDSA", namedCurve: "P-256" };
const signingAlgorithm = { name: "ECDSA", hash: "SHA-256" };
const DAY_MS = 86_400_000;

/** Returns a validity period that began a day ago, to tolerate clocks that are behind. */
export function validForDays(days: number): Validity {
  return {
    notBefore: new Date(Date.now() - DAY_MS),
    notAfter: new Date(Date.now() + days * DAY_MS),
  };
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(keyAlgorithm, true, ["sign", "verify"]);
}

/** Converts a PEM private key to a Web Crypto key pair. Avoids APIs that Node 20 lacks. */
async function keysOf(pem: string): Promise<webcrypto.CryptoKeyPair> {
  const { subtle } = webcrypto;
  const pkcs8 = createPrivateKey(pem).export({ type: "pkcs8", format: "der" });
  const spki = createPublicKey(pem).export({ type: "spki", format: "der" });
  return {
    privateKey: await subtle.importKey("pkcs8", pkcs8, keyAlgorithm, true, ["sign"]),
    publicKey: await subtle.importKey("spki", spki, keyAlgorithm, true, ["verify"]),
  };
}

function toPair(certificate: X509Certificate, key: webcrypto.CryptoKey): CertificatePair {
  return {
    cert: `${certificate.toString("pem")}\n`,
    key: String(KeyObject.from(key).export({ type: "pkcs8", format: "pem" })),
  };
}

export async function createCa(name: string, validity: Validity): Promise<CertificatePair> {
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...validity,
    name: `CN=${name}`,
    keys,
    signingAlgorithm,
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return toPair(certificate, keys.privateKey);
}

function typeOf(host: string): "url" | "dns" | "ip" {
  if (host.includes("://")) return "url";
  return isIP(host) === 0 ? "dns" : "ip";
}

/**
 * Issues a certificate for both server and client use.
 * @param hosts names, IPs and URIs
 */
export async function issueCertificate(
  ca: CertificatePair,
  hosts: readonly string[],
  { key, ...validity }: Issue,
): Promise<CertificatePair> {
  const issuer = new X509Certificate(ca.cert);
  const keys = key === undefined ? await newKeys() : await keysOf(key);
  const certificate = await X509CertificateGenerator.create({
    ...validity,
    subject: `CN=${hosts[0]}`,
    issuer: issuer.subject,
    publicKey: keys.publicKey,
    signingKey: (await keysOf(ca.key)).privateKey,
    signingAlgorithm,
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      new SubjectAlternativeNameExtension(hosts.map((value) => ({ type: typeOf(value), value }))),
      await AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return toPair(certificate, keys.privateKey);
}

/**
 * The CAs and certificates of the local cluster. Peer certificates are renewed at half of their
 * lifetime, so most starts don't load the library that issues them. With `TLS=1`, each start issues
 * one server certificate for the nodes and the balancer.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import type { CertificatePair } from "@kvcluster/certificates";
import type { ClusterDirectory, SecretFiles } from "./cluster-directory.ts";
import { LOCAL_HOST } from "./launch-settings.ts";
import { writePrivateFile } from "./private-files.ts";

const CA_DAYS = 3_650;

/** Reports whether a certificate is valid now. One issued while the clock was ahead isn't. */
function isValidNow({ validFromDate, validToDate }: X509Certificate): boolean {
  const nowMs = Date.now();
  return validFromDate.getTime() <= nowMs && nowMs < validToDate.getTime();
}

/** Loads the CA, or creates it if there's no valid one. One file holds certificate and key. */
async function openCa(path: string): Promise<CertificatePair> {
  if (existsSync(path)) {
    const text = readFileSync(path, "utf8");
    const [cert = ""] = /^-----BEGIN CERTIFICATE-.*?-END CERTIFICATE-----\n/s.exec(text) ?? [];
    if (isValidNow(new X509Certificate(cert))) return { cert, key: text.slice(cert.length) };
  }
  const { createCa, validForDays } = await import("@kvcluster/certificates");
  const made = await createCa("KVCluster on this machine", validForDays(CA_DAYS));
  writePrivateFile(path, made.cert + made.key);
  return made;
}

/** Lifetime of the server certificate, which is longer than any local cluster runs. */
const SERVER_CERTIFICATE_DAYS = 365;

/**
 * Writes the TLS files for nodes and clients. This process trusts the CA from now on.
 * @returns the certificate for the balancer
 */
export async function startTls({ caFile, secrets }: ClusterDirectory): Promise<CertificatePair> {
  const ca = await openCa(secrets.caWithKey);
  const { issueCertificate, validForDays } = await import("@kvcluster/certificates");
  const hosts = [LOCAL_HOST, "localhost"];
  const issued = await issueCertificate(ca, hosts, validForDays(SERVER_CERTIFICATE_DAYS));
  writePrivateFile(secrets.certificateKey, issued.key);
  writePrivateFile(secrets.certificate, issued.cert);
  writePrivateFile(caFile, ca.cert);
  setDefaultCACertificates([...getCACertificates("default"), ca.cert]);
  return issued;
}

/** Deletes the clients' CA file, because `kv` uses TLS whenever that file exists. */
export function stopTls({ caFile }: ClusterDirectory): void {
  rmSync(caFile, { force: true });
}

/** Lifetime of a peer certificate. Even half of it is longer than any local cluster runs. */
const PEER_CERTIFICATE_DAYS = 730;
const DAY_MS = 86_400_000;

export interface PeerCertificateFiles {
  readonly certificate: string;
  readonly key: string;
  readonly ca: string;
}

export function peerCertificateFiles(
  { peerCertificates }: Pick<SecretFiles, "peerCertificates">,
  name: string,
): PeerCertificateFiles {
  return {
    certificate: join(peerCertificates, `${name}.crt`),
    key: join(peerCertificates, `${name}.key`),
    ca: join(peerCertificates, "ca.crt"),
  };
}

function isFresh(path: string, ca: CertificatePair): boolean {
  if (!existsSync(path)) return false;
  const certificate = new X509Certificate(readFileSync(path));
  if (!isValidNow(certificate)) return false;
  const leftMs = certificate.validToDate.getTime() - Date.now();
  const { publicKey } = new X509Certificate(ca.cert);
  return leftMs > (PEER_CERTIFICATE_DAYS / 2) * DAY_MS && certificate.verify(publicKey);
}

/** Renews missing or old peer certificates. That isn't atomic, so the nodes must be stopped. */
export async function renewPeerCertificates(
  secrets: Pick<SecretFiles, "peerCa" | "peerCertificates">,
  names: readonly string[],
): Promise<void> {
  const issuer = await openCa(secrets.peerCa);
  mkdirSync(secrets.peerCertificates, { recursive: true, mode: 0o700 });
  for (const name of names) {
    const { certificate, key, ca } = peerCertificateFiles(secrets, name);
    if (existsSync(ca) && isFresh(certificate, issuer) && existsSync(key)) continue;
    const { issueCertificate, validForDays } = await import("@kvcluster/certificates");
    const names = [name, `kvcluster://local/${name}`];
    const issued = await issueCertificate(issuer, names, validForDays(PEER_CERTIFICATE_DAYS));
    writePrivateFile(ca, issuer.cert);
    writePrivateFile(key, issued.key);
    writePrivateFile(certificate, issued.cert);
  }
}

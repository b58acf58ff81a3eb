/**
 * The certificates by which the nodes of a local cluster know each other. They are kept until half
 * of their time is over, so most starts make none and don't even load what makes them.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { CertificatePair } from "@kvcluster/certificates";
import type { SecretFiles } from "./cluster-directory.ts";
import { isValidNow, openCa } from "./local-ca.ts";
import { writePrivateFile } from "./private-files.ts";

/** Longer than any local cluster runs, twice. */
const CERTIFICATE_DAYS = 730;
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
  return leftMs > (CERTIFICATE_DAYS / 2) * DAY_MS && certificate.verify(publicKey);
}

/** Writes what is missing or old. The nodes must not run: the files change one after the other. */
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
    const issued = await issueCertificate(issuer, names, validForDays(CERTIFICATE_DAYS));
    writePrivateFile(ca, issuer.cert);
    writePrivateFile(key, issued.key);
    writePrivateFile(certificate, issued.cert);
  }
}

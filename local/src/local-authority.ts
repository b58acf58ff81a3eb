/** An authority of this machine, in one file that stays with the data directory. */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import type { CertificatePair } from "@kvcluster/certificates";
import { writePrivateFile } from "./private-files.ts";

const AUTHORITY_DAYS = 3_650;

/** False before its time, too: this machine's clock may have been ahead when it was made. */
export function isValidNow({ validFromDate, validToDate }: X509Certificate): boolean {
  const nowMs = Date.now();
  return validFromDate.getTime() <= nowMs && nowMs < validToDate.getTime();
}

/** The file has certificate and key, so neither is ever alone. Made unless a valid one is there. */
export async function openAuthority(path: string): Promise<CertificatePair> {
  if (existsSync(path)) {
    const text = readFileSync(path, "utf8");
    const [cert = ""] = /^-----BEGIN CERTIFICATE-.*?-END CERTIFICATE-----\n/s.exec(text) ?? [];
    if (isValidNow(new X509Certificate(cert))) return { cert, key: text.slice(cert.length) };
  }
  const { createAuthority, validForDays } = await import("@kvcluster/certificates");
  const made = await createAuthority("KVCluster on this machine", validForDays(AUTHORITY_DAYS));
  writePrivateFile(path, made.cert + made.key);
  return made;
}

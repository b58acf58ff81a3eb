/** A CA of this machine, in one file that stays with the data directory. */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import type { CertificatePair } from "@kvcluster/certificates";
import { writePrivateFile } from "./private-files.ts";

const CA_DAYS = 3_650;

/** False before its time, too: this machine's clock may have been ahead when it was made. */
export function isValidNow({ validFromDate, validToDate }: X509Certificate): boolean {
  const nowMs = Date.now();
  return validFromDate.getTime() <= nowMs && nowMs < validToDate.getTime();
}

/** The file has certificate and key, so neither is ever alone. Made unless a valid one is there. */
export async function openCa(path: string): Promise<CertificatePair> {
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

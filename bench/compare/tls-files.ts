/** Creates certificates for etcd's members, and makes the benchmark trust a store's CA. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { createCa, issueCertificate, validForDays } from "@kvcluster/certificates";

/** Adds a CA file to the certificates that this process trusts. */
export function trustCa(path: string): void {
  setDefaultCACertificates([...getCACertificates("default"), readFileSync(path, "utf8")]);
}

export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** Creates a CA and one certificate for 127.0.0.1, which all members share. */
export async function createTlsFiles(directory: string): Promise<TlsFiles> {
  const validity = validForDays(1);
  const ca = await createCa("Benchmark", validity);
  const { cert, key } = await issueCertificate(ca, ["127.0.0.1"], validity);
  const write = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  return {
    caFile: write("ca.pem", ca.cert),
    certFile: write("member.pem", cert),
    keyFile: write("member-key.pem", key),
  };
}

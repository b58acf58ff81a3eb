/**
 * The certificates of `TLS=1 make run`: a CA that stays with the data directory, and one
 * certificate for the nodes and the balancer, which each start makes again.
 */
import { rmSync } from "node:fs";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import type { CertificatePair } from "@kvcluster/certificates";
import type { ClusterDirectory } from "./cluster-directory.ts";
import { LOCAL_HOST } from "./launch-settings.ts";
import { openCa } from "./local-ca.ts";
import { writePrivateFile } from "./private-files.ts";

/** Longer than any local cluster runs. */
const CERTIFICATE_DAYS = 365;

/**
 * Writes the files for nodes and clients. This process trusts the CA from now on.
 * @returns the certificate for the balancer
 */
export async function startTls({ caFile, secrets }: ClusterDirectory): Promise<CertificatePair> {
  const ca = await openCa(secrets.caWithKey);
  const { issueCertificate, validForDays } = await import("@kvcluster/certificates");
  const hosts = [LOCAL_HOST, "localhost"];
  const issued = await issueCertificate(ca, hosts, validForDays(CERTIFICATE_DAYS));
  writePrivateFile(secrets.certificateKey, issued.key);
  writePrivateFile(secrets.certificate, issued.cert);
  writePrivateFile(caFile, ca.cert);
  setDefaultCACertificates([...getCACertificates("default"), ca.cert]);
  return issued;
}

/** `kv` uses TLS if the file is there. */
export function stopTls({ caFile }: ClusterDirectory): void {
  rmSync(caFile, { force: true });
}

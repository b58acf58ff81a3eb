/** A CA and certificates in files, for nodes that speak TLS. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "../../../local/src/index.ts";
import type { Settings } from "../harness/node.test-kit.ts";

export const hostsHere: readonly string[] = ["127.0.0.1", "localhost"];

export const expired: Validity = {
  notBefore: new Date(Date.now() - 7_200_000),
  notAfter: new Date(Date.now() - 3_600_000),
};
export const notYetValid: Validity = {
  notBefore: new Date(Date.now() + 3_600_000),
  notAfter: new Date(Date.now() + 7_200_000),
};

export class CertificateDirectory {
  readonly ca: CertificatePair;
  readonly #directory = mkdtempSync(join(tmpdir(), "kvcluster-tls-"));

  constructor(ca: CertificatePair) {
    this.ca = ca;
    process.once("exit", () => rmSync(this.#directory, { recursive: true, force: true }));
  }

  /** Creates a directory with a new CA and a certificate for this machine. */
  static async make(validity: Validity = validForDays(1)): Promise<CertificateDirectory> {
    const directory = new CertificateDirectory(await createCa("Tests", validForDays(1)));
    directory.write(await directory.issue(validity));
    return directory;
  }

  get settings(): Settings {
    const [certificateFile, keyFile] = [this.#path("cert.pem"), this.#path("key.pem")];
    return { tls: { certificateFile, keyFile } };
  }

  issue(validity: Validity = validForDays(1)): Promise<CertificatePair> {
    return issueCertificate(this.ca, hostsHere, validity);
  }

  /** Replaces the certificate file and then the key file, each atomically. */
  write({ cert, key }: Partial<CertificatePair>): void {
    if (cert !== undefined) this.#replace("cert.pem", cert);
    if (key !== undefined) this.#replace("key.pem", key);
  }

  /**
   * Writes another file to the directory.
   * @returns its path
   */
  add(name: string, text: string): string {
    this.#replace(name, text);
    return this.#path(name);
  }

  #replace(name: string, text: string): void {
    const next = this.#path(`${name}.next`);
    writeFileSync(next, text, { mode: 0o600 });
    renameSync(next, this.#path(name));
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

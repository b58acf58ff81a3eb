/** The CA of a test's cluster, and the certificates by which its nodes know each other. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "../../../local/src/index.ts";

/** The certificate files for the `peers.tls` settings. */
export type PeerTlsFiles = Readonly<Record<"certificateFile" | "keyFile" | "caFile", string>>;

export function peerUri(member: string, cluster = "tests"): string {
  return `kvcluster://${cluster}/${member}`;
}

export class PeerCertificates {
  readonly #directory: string;
  #ca: Promise<CertificatePair> | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns the CA, which is created on first use. */
  ca(): Promise<CertificatePair> {
    this.#ca ??= createCa("Peers", validForDays(1));
    return this.#ca;
  }

  /** Writes a certificate for a node, replacing its previous one. */
  async issue(member: string, validity: Validity = validForDays(1)): Promise<PeerTlsFiles> {
    const ca = await this.ca();
    const pair = await issueCertificate(ca, [member, peerUri(member)], validity);
    return this.write(member, { ...pair, ca: ca.cert });
  }

  write(member: string, { cert, key, ca }: CertificatePair & { ca: string }): PeerTlsFiles {
    mkdirSync(this.#directory, { recursive: true });
    return {
      caFile: this.#replace(`${member}-ca.pem`, ca),
      keyFile: this.#replace(`${member}-key.pem`, key),
      certificateFile: this.#replace(`${member}.pem`, cert),
    };
  }

  #replace(name: string, text: string): string {
    const path = join(this.#directory, name);
    writeFileSync(`${path}.next`, text, { mode: 0o600 });
    renameSync(`${path}.next`, path);
    return path;
  }
}

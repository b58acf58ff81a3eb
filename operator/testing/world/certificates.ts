/**
 * The operator's CA and certificates in a simulated world, without any cryptography. Only a
 * KVCluster with `tls.mode: Operator` has them.
 */
import { isOwnedByRetention } from "../../src/model/desired/metadata.ts";
import {
  childNames,
  type KVCluster,
  type ObservedCa,
  type ObservedCertificate,
  type ObservedCertificates,
  planRenewal,
  renewalWants,
} from "../../src/model/index.ts";

const { caSecret, certificateSecret, peerCertificatesSecret } = childNames("demo");

export class SimCertificates {
  /** Whether the KVCluster owns each Secret, by name. */
  readonly secrets: Map<string, boolean> = new Map();
  #caCerts: readonly ObservedCa[] = [];
  #certificates: readonly ObservedCertificate[] = [];
  #caCertsCreated = 0;

  observe(): ObservedCertificates {
    return {
      caCerts: this.#caCerts,
      caCertsText: this.#caCerts.map(({ id }) => `${id}\n`).join(""),
      certificates: this.#certificates,
      secrets: [...this.secrets].map(([name, isOwned]) => ({ name, isOwned })),
    };
  }

  renew(cluster: KVCluster, now: number): void {
    const renewal = planRenewal(this.observe(), renewalWants(cluster, now));
    if (renewal === null) return;
    const { ca, kept, signer, names, lifetime } = renewal;
    if (ca !== null) this.#caCertsCreated += 1;
    const id = `ca-${this.#caCertsCreated}`;
    this.#caCerts = ca === null ? kept : [{ id, hasKey: true, ...ca }, ...kept];
    this.#certificates = [
      ...this.#certificates.filter(({ name }) => !names.includes(name)),
      ...names.map((name) => ({ name, ...lifetime, issuer: signer?.id ?? id, lacks: [] })),
    ];
    for (const name of [caSecret, certificateSecret, peerCertificatesSecret]) {
      if (!this.secrets.has(name)) this.secrets.set(name, isOwnedByRetention(cluster));
    }
  }

  /** Deletes the Secrets that the KVCluster owns, as happens when it is deleted. */
  deleteOwned(): void {
    for (const [name, isOwned] of this.secrets) if (isOwned) this.secrets.delete(name);
    if (!this.secrets.has(caSecret)) this.#caCerts = [];
    if (!this.secrets.has(peerCertificatesSecret)) this.#certificates = [];
  }
}

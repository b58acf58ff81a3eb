/**
 * The operator's CA and certificates in a simulated world, without any cryptography. Only a
 * KVCluster with `tls.mode: Operator` has them.
 */
import { isOwnedByRetention } from "../../../src/model/desired/child-metadata.ts";
import {
  childNames,
  type KVCluster,
  type ObservedAuthority,
  type ObservedCertificate,
  type ObservedCertificates,
  planRenewal,
  renewalWants,
} from "../../../src/model/index.ts";

const { authoritySecret, certificateSecret, peerCertificatesSecret } = childNames("demo");

export class SimCertificates {
  /** Whether the KVCluster owns each Secret, by name. */
  readonly secrets: Map<string, boolean> = new Map();
  #authorities: readonly ObservedAuthority[] = [];
  #certificates: readonly ObservedCertificate[] = [];
  #authoritiesCreated = 0;

  observe(): ObservedCertificates {
    return {
      authorities: this.#authorities,
      authoritiesText: this.#authorities.map(({ id }) => `${id}\n`).join(""),
      certificates: this.#certificates,
      secrets: [...this.secrets].map(([name, isOwned]) => ({ name, isOwned })),
    };
  }

  renew(cluster: KVCluster, now: number): void {
    const renewal = planRenewal(this.observe(), renewalWants(cluster, now));
    if (renewal === null) return;
    const { authority, kept, signer, names, lifetime } = renewal;
    if (authority !== null) this.#authoritiesCreated += 1;
    const id = `ca-${this.#authoritiesCreated}`;
    this.#authorities = authority === null ? kept : [{ id, hasKey: true, ...authority }, ...kept];
    this.#certificates = [
      ...this.#certificates.filter(({ name }) => !names.includes(name)),
      ...names.map((name) => ({ name, ...lifetime, issuer: signer?.id ?? id, lacks: [] })),
    ];
    for (const name of [authoritySecret, certificateSecret, peerCertificatesSecret]) {
      if (!this.secrets.has(name)) this.secrets.set(name, isOwnedByRetention(cluster));
    }
  }

  /** The KVCluster was deleted. */
  deleteOwned(): void {
    for (const [name, isOwned] of this.secrets) if (isOwned) this.secrets.delete(name);
    if (!this.secrets.has(authoritySecret)) this.#authorities = [];
    if (!this.secrets.has(peerCertificatesSecret)) this.#certificates = [];
  }
}

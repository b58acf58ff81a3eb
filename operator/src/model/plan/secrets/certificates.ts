/** The certificates of the nodes: which there are, when they are renewed and when they expire. */

import type { KVCluster, TlsStatus } from "../../api/types.ts";
import { valueAt } from "../../desired/json.ts";
import {
  CLIENTS_CERTIFICATE,
  certificateSecretName,
  certifiedMembers,
  FOREIGN_CERTIFICATE,
  needsClientsCertificate,
  tlsModeOf,
  usedModeOf,
} from "../../desired/tls.ts";
import type { Observed } from "../../observed.ts";
import { isShard, namesOf } from "../../store.ts";
import { durationMs, formatTime } from "../../time.ts";
import type { KubeAction } from "../action.ts";
import { type Lifetime, planRenewal, type RenewalWants } from "./renewal.ts";

/** Returns the names and the lifetime of the certificates that a cluster needs. */
export function renewalWants(cluster: KVCluster, now: number): RenewalWants {
  return {
    now,
    lifetimeMs: durationMs(cluster.spec.tls.certificateLifetime),
    names: [
      ...(needsClientsCertificate(cluster) ? [CLIENTS_CERTIFICATE] : []),
      ...certifiedMembers(cluster),
    ],
  };
}

export function planCertificates(observed: Observed): readonly KubeAction[] {
  const { cluster, certificates, now, unmanaged } = observed;
  const wants = renewalWants(cluster, now);
  if (certificates === undefined) return [];
  const own = namesOf(cluster);
  const names = [own.caSecret, own.certificateSecret, own.peerCertificatesSecret];
  if (names.some((name) => unmanaged.has(`Secret/${name}`))) return [];
  const renewal = planRenewal(certificates, wants);
  return renewal === null ? [] : [{ type: "renewCertificates", why: renewal.why }];
}

/** Why a pod that starts now would wait for its certificates, or show one that isn't valid. */
export function certificateErrors({ cluster, certificates, now }: Observed): readonly string[] {
  if (certificates === undefined) return [];
  const present = new Set(certificates.certificates.map(({ name }) => name));
  const own = namesOf(cluster);
  const secretOf = (name: string): string =>
    name === CLIENTS_CERTIFICATE ? own.certificateSecret : own.peerCertificatesSecret;
  const missing = renewalWants(cluster, now).names.filter((name) => !present.has(name));
  const foreign = certificates.certificates.find(({ name }) => name === FOREIGN_CERTIFICATE);
  return [
    ...[...new Set(missing.map(secretOf))].map((name) => `Secret ${name} is being created`),
    ...(foreign === undefined || (foreign.notBefore <= now && now < foreign.notAfter)
      ? []
      : [`Secret ${certificateSecretName(cluster)}: tls.crt is valid ${lifetimeText(foreign)}`]),
  ];
}

function lifetimeText({ notBefore, notAfter }: Lifetime): string {
  return `from ${formatTime(notBefore)} until ${formatTime(notAfter)} only`;
}

/** Returns why cert-manager doesn't issue the certificate, and how to fix that. */
export function certManagerErrors({
  cluster,
  capabilities,
  children,
}: Observed): readonly string[] {
  if (tlsModeOf(cluster) !== "CertManager" || isShard(cluster)) return [];
  if (capabilities.certificate !== true) {
    return [
      "spec.tls.mode is CertManager, but the Certificate CRD is missing: install cert-manager",
    ];
  }
  const name = certificateSecretName(cluster);
  const conditions = valueAt(children.get(`Certificate/${name}`), "status", "conditions");
  const ready = Array.isArray(conditions)
    ? conditions.find((condition) => valueAt(condition, "type") === "Ready")
    : undefined;
  if (valueAt(ready, "status") === "True") return [];
  const why = valueAt(ready, "message") ?? "cert-manager hasn't processed it yet";
  return [`Certificate ${name} isn't ready: ${why}`];
}

export function tlsStatusOf(observed: Observed): TlsStatus {
  const { certificates } = observed;
  const mode = usedModeOf(observed);
  const wanted = mode === "Operator" ? CLIENTS_CERTIFICATE : FOREIGN_CERTIFICATE;
  const shown = certificates?.certificates.find(({ name }) => name === wanted);
  if (mode === "Disabled" || shown === undefined) return { mode };
  const signer = certificates?.caCerts.find(({ id }) => id === shown.issuer);
  return {
    mode,
    notAfter: formatTime(shown.notAfter),
    ...(signer === undefined ? {} : { caNotAfter: formatTime(signer.notAfter) }),
  };
}

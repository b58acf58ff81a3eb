/**
 * When a cluster's CA and certificates are issued again. A CA gets a successor after
 * two thirds of its lifetime. The successor is published at once, and signs only when the old one
 * has a sixth left, so that every client trusts it by then. The old one stays published until it
 * expires.
 */
import type { ObservedCa, ObservedCertificate, ObservedCertificates } from "../../observed.ts";

export interface Lifetime {
  /** The start of the validity period, in ms since the epoch. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** A CA's lifetime as a multiple of the certificate lifetime. */
const CERTIFICATES_PER_CA = 40;
const RENEWED_AFTER = 2 / 3;
const SIGNS_FOR = 5 / 6;
/** Maximum time until all nodes use a new certificate. Kubelets sync every 60 to 90 s. */
const DELIVERY_MS_MAX = 180_000;
/** Maximum backdating of a certificate, for clocks that are behind or in the wrong time zone. */
const BACKDATED_MS_MAX = 86_400_000;
const BACKDATED_PART = 1 / 10;

function lifetimeFrom(now: number, ms: number): Lifetime {
  return {
    notBefore: now - Math.min(BACKDATED_MS_MAX, ms * BACKDATED_PART),
    notAfter: now + ms,
  };
}

/** Returns a new CA's lifetime. CAs are ordered by start time, so it starts after the newest. */
function successorOf(newest: Lifetime | undefined, { now, lifetimeMs }: RenewalWants): Lifetime {
  const { notBefore, notAfter } = lifetimeFrom(now, lifetimeMs * CERTIFICATES_PER_CA);
  return { notBefore: Math.max(notBefore, (newest?.notBefore ?? 0) + 1_000), notAfter };
}

function isPast({ notBefore, notAfter }: Lifetime, part: number, now: number): boolean {
  return now >= notBefore + (notAfter - notBefore) * part;
}

function isDue(lifetime: Lifetime, now: number): boolean {
  return isPast(lifetime, RENEWED_AFTER, now) || now >= lifetime.notAfter - DELIVERY_MS_MAX;
}

/** The CA and the certificates that have to be issued now. */
export interface Renewal {
  /** The existing CAs that stay in the trust bundle, newest first. */
  readonly kept: readonly ObservedCa[];
  /** The lifetime of the CA to create, or null if none is needed. */
  readonly ca: Lifetime | null;
  /** The CA that signs the certificates, or null for the newly created one. */
  readonly signer: ObservedCa | null;
  /** The names of the certificates to issue. */
  readonly names: readonly string[];
  readonly lifetime: Lifetime;
  readonly why: string;
}

export interface RenewalWants {
  readonly now: number;
  /** The lifetime of certificates, in ms. */
  readonly lifetimeMs: number;
  /** The names of the certificates that should exist. */
  readonly names: readonly string[];
}

/** Returns the CA and certificates to issue now, or null if nothing is due. */
export function planRenewal(
  { caCerts, certificates }: ObservedCertificates,
  wants: RenewalWants,
): Renewal | null {
  const { now, lifetimeMs } = wants;
  const kept = caCerts
    .filter(({ notAfter }) => notAfter > now)
    .toSorted((a, b) => b.notBefore - a.notBefore);
  // Skip a CA that isn't valid yet, because it was created while the clock was wrong.
  const signers = kept.filter(({ hasKey, notBefore }) => hasKey && notBefore <= now);
  const [newest] = signers;
  const isLast = newest === undefined || isDue(newest, now);
  const ca = isLast ? successorOf(newest, wants) : null;
  const errors = wants.names.flatMap((name) => {
    const certificate = certificates.find((one) => one.name === name);
    const why = certificate === undefined ? "it is new" : findError(certificate, kept, wants);
    return why === null ? [] : [{ name, why }];
  });
  const [first] = errors;
  if (first === undefined && ca === null) return null;
  const signer = signers.findLast((one) => !isPast(one, SIGNS_FOR, now)) ?? newest ?? null;
  const leftMs = (signer?.notAfter ?? Number.POSITIVE_INFINITY) - now;
  return {
    kept,
    ca,
    signer,
    names: errors.map(({ name }) => name),
    lifetime: lifetimeFrom(now, Math.min(lifetimeMs, leftMs)),
    why: first?.why ?? "the CA is due for renewal",
  };
}

/** Why a certificate has to be issued again, or null. */
function findError(
  certificate: ObservedCertificate,
  trusted: readonly ObservedCa[],
  { now, lifetimeMs }: RenewalWants,
): string | null {
  const { notBefore, notAfter, issuer, lacks } = certificate;
  if (trusted.every(({ id }) => id !== issuer)) return "its CA isn't trusted any more";
  if (lacks.length > 0) return `it lacks ${lacks.join(", ")}`;
  if (notBefore > now) return "it isn't valid yet";
  if (isDue(certificate, now)) return "it is due";
  // Reissue if the lifetime exceeds 1.5 times the configured one. The margin covers backdating.
  return notAfter - notBefore > 1.5 * lifetimeMs ? "its lifetime was shortened" : null;
}

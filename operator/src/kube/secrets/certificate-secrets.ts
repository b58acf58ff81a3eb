/**
 * What is in the Secrets with a cluster's CA and certificates. The CA's key is in a
 * Secret that no pod mounts.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  CLIENTS_CERTIFICATE,
  CLUSTER_LABEL,
  certificateHosts,
  certificateSecretName,
  certifiedMembers,
  FOREIGN_CERTIFICATE,
  hasForeignCertificate,
  type KVCluster,
  type Lifetime,
  memberHosts,
  namesOf,
  needsClientsCertificate,
  type ObservedCa,
  type ObservedCertificate,
  type ObservedCertificates,
  serviceHosts,
  storeOf,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, isOwnedBy, type LiveObject, labelOf, textOf, timeOf } from "../client/decode-json.ts";
import { readObject } from "../client/objects.ts";
import { resources } from "../client/resources.ts";
import { observeOwnership } from "../observe/ownership.ts";

/** The operator's certificate Secrets. Each is null if it's missing or unused. */
export interface OwnSecrets {
  readonly ca: LiveObject | null;
  readonly certificate: LiveObject | null;
  /** The Secret with the members' peer certificates, or null if it doesn't exist. */
  readonly peers: LiveObject | null;
}

function foundOf({ ca, certificate, peers }: OwnSecrets): readonly LiveObject[] {
  return [ca, certificate, peers].filter((secret) => secret !== null);
}

function textIn(secret: LiveObject | null, key: string): string {
  return Buffer.from(textOf(at(secret, "data", key)) ?? "", "base64").toString("utf8");
}

/** The blocks of a PEM text. */
function blocksIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN ([A-Z ]+)-----[^-]+-----END \1-----\n?/g) ?? [];
}

/** Parses a certificate. Returns null if it's invalid, as after a manual edit, so it's reissued. */
function parse(pem: string): X509Certificate | null {
  try {
    return new X509Certificate(pem);
  } catch {
    return null;
  }
}

/** Returns only the certificates in a PEM text, so that a private key in it isn't published. */
function certificatesIn(pem: string): readonly X509Certificate[] {
  return blocksIn(pem).flatMap((one) => parse(one) ?? []);
}

/** Reports whether nodes accept a PEM text as a CA bundle. One invalid block fails all of it. */
function areCaCerts(pem: string): boolean {
  const parts = pem.split(/^(?=-----BEGIN )/m).filter((part) => part.startsWith("-----BEGIN "));
  return parts.length > 0 && parts.every((part) => parse(part) !== null);
}

function isKeyOf(certificate: X509Certificate, pem: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(pem));
  } catch {
    return false;
  }
}

/** Returns a member's existing private key, if it can be reused for a new certificate. */
export function memberKey({ peers }: OwnSecrets, member: string): { readonly key?: string } {
  const key = textIn(peers, `${member}.key`);
  try {
    const { namedCurve } = createPrivateKey(key).asymmetricKeyDetails ?? {};
    return namedCurve === "prime256v1" ? { key } : {};
  } catch {
    return {};
  }
}

function lifetimeOf({ validFromDate, validToDate }: X509Certificate): Lifetime {
  return {
    notBefore: validFromDate.getTime(),
    notAfter: validToDate.getTime(),
  };
}

/** A CA with its certificate, for publishing, and its private key, for signing. */
export interface Ca extends ObservedCa {
  readonly parsed: X509Certificate;
  readonly cert: string;
  /** The CA's private key. Empty if it was lost. */
  readonly key: string;
}

/** Returns the cluster's CAs, including those that clients still trust but whose key is lost. */
export function caCertsIn(secrets: OwnSecrets): readonly Ca[] {
  const keys = blocksIn(textIn(secrets.ca, "ca.key"));
  const certificates = foundOf(secrets).flatMap((secret) =>
    certificatesIn(textIn(secret, "ca.crt")),
  );
  const found = certificates
    .filter(({ ca }) => ca)
    .map((parsed): Ca => {
      const key = keys.find((one) => isKeyOf(parsed, one)) ?? "";
      const id = parsed.fingerprint256;
      const hasKey = key !== "";
      return { id, ...lifetimeOf(parsed), hasKey, parsed, cert: String(parsed), key };
    });
  return [...new Map(found.map((one) => [one.id, one])).values()];
}

function isNamed(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  // OpenSSL's host check doesn't match a name such as *.internal, and doesn't check URIs.
  const name = host.includes("://") ? `URI:${host}` : `DNS:${host}`;
  if (certificate.subjectAltName?.split(", ").includes(name)) return true;
  return certificate.checkHost(host.replace("*", "any")) !== undefined;
}

function lackedBy(certificate: X509Certificate, hosts: readonly string[]): readonly string[] {
  return hosts.filter((host) => !isNamed(certificate, host));
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** A certificate's location in its Secret, and the hosts that it should cover. */
interface CertificateSlot {
  readonly name: string;
  /** The certificate's file name in the Secret, without `.crt` or `.key`. */
  readonly file: string;
  readonly hosts: readonly string[];
}

/** Observes a certificate. It counts as missing without a matching key or a valid CA bundle. */
function observe(
  secret: LiveObject | null,
  { name, file, hosts }: CertificateSlot,
  caCerts: readonly Ca[],
): readonly ObservedCertificate[] {
  const parsed = parse(textIn(secret, `${file}.crt`));
  if (parsed === null || !isKeyOf(parsed, textIn(secret, `${file}.key`))) return [];
  if (!areCaCerts(textIn(secret, "ca.crt"))) return [];
  const issuer = caCerts.find((one) => isSignedBy(parsed, one.parsed))?.id ?? null;
  return [{ name, ...lifetimeOf(parsed), issuer, lacks: lackedBy(parsed, hosts) }];
}

/** Tolerated clock skew between API servers. The first pods are created right after the Secrets. */
const SKEW_MS_MAX = 10_000;

/** Returns the period in which pods got their TLS keys from a Secret that was since deleted. */
function formerKeysOf({ ca, peers }: OwnSecrets): Pick<ObservedCertificates, "formerKeys"> {
  const [from, until] = [ca, peers].map((one) => timeOf(one?.metadata.creationTimestamp));
  if (from == null || until == null) return {};
  return { formerKeys: { from: from - SKEW_MS_MAX, until: until - SKEW_MS_MAX } };
}

/** Returns the observed state of the CAs and certificates that the operator issued. */
export function factsOf(cluster: KVCluster, secrets: OwnSecrets): ObservedCertificates {
  const caCerts = caCertsIn(secrets);
  const clients = { name: CLIENTS_CERTIFICATE, file: "tls", hosts: certificateHosts(cluster) };
  return {
    caCerts: caCerts.map(({ id, notBefore, notAfter, hasKey }) => ({
      ...{ id, notBefore, notAfter, hasKey },
    })),
    caCertsText: caCerts.map(({ cert }) => cert).join(""),
    certificates: [
      ...observe(secrets.certificate, clients, caCerts),
      ...certifiedMembers(cluster).flatMap((name) => {
        const slot = { name, file: name, hosts: memberHosts(cluster, name) };
        return observe(secrets.peers, slot, caCerts);
      }),
    ],
    ...formerKeysOf(secrets),
  };
}

export interface FoundCertificates {
  readonly certificates: ObservedCertificates;
  /** Unrelated Secrets that have the same names as the operator's, as `KIND/NAME`. */
  readonly unmanaged: readonly string[];
}

export async function readCertificates(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<FoundCertificates> {
  const isOperators = needsClientsCertificate(cluster);
  const [secrets, unused] = await Promise.all([
    readOwnSecrets(connection, cluster),
    readUnusedCertificate(connection, cluster),
  ]);
  const unmanaged = unmanagedAmong(cluster, secrets);
  const generated = [...foundOf(secrets), ...unused].filter((one) => isGenerated(cluster, one));
  const own = {
    ...factsOf(cluster, secrets),
    secrets: generated.map((one) => observeOwnership(one, cluster)),
  };
  if (!hasForeignCertificate(cluster)) return { certificates: own, unmanaged };
  const secret = await readSecret(connection, cluster, certificateSecretName(cluster));
  const caCerts = certificatesIn(textIn(secret, "ca.crt")).map(String).join("");
  const caCertsText = caCerts + (isOperators ? own.caCertsText : "");
  const foreign = observe(secret, { name: FOREIGN_CERTIFICATE, file: "tls", hosts: [] }, []);
  const certificates = [...foreign, ...own.certificates];
  return { certificates: { ...own, caCertsText, certificates }, unmanaged };
}

/** Reads the operator's client port certificate Secret, if the spec no longer uses it. */
async function readUnusedCertificate(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<readonly LiveObject[]> {
  const name = namesOf(cluster).certificateSecret;
  if (needsClientsCertificate(cluster) || cluster.spec.tls.secretName === name) return [];
  const secret = await readSecret(connection, cluster, name);
  return secret === null ? [] : [secret];
}

/** Reports whether the operator generated a Secret, judging by its label or owner reference. */
function isGenerated({ metadata }: KVCluster, secret: LiveObject): boolean {
  return (
    labelOf(secret, CLUSTER_LABEL) === metadata.name || isOwnedBy(secret.metadata, metadata.uid)
  );
}

function readSecret(
  connection: KubeConnection,
  { metadata: { namespace } }: KVCluster,
  name: string,
): Promise<LiveObject | null> {
  return readObject(
    connection,
    { resource: resources.secret, key: { namespace, name } },
    { isConcealed: true },
  );
}

export async function readOwnSecrets(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<OwnSecrets> {
  const names = namesOf(cluster);
  const read = (name: string): Promise<LiveObject | null> => readSecret(connection, cluster, name);
  const [ca, certificate, peers] = await Promise.all([
    read(names.caSecret),
    needsClientsCertificate(cluster) ? read(names.certificateSecret) : null,
    read(names.peerCertificatesSecret),
  ]);
  return { ca, certificate, peers };
}

/** Returns the Secrets that lack the cluster's label, as `KIND/NAME`. */
export function unmanagedAmong(cluster: KVCluster, secrets: OwnSecrets): readonly string[] {
  return foundOf(secrets)
    .filter((secret) => labelOf(secret, CLUSTER_LABEL) !== storeOf(cluster).name)
    .map((secret) => `${secret.kind}/${secret.metadata.name}`);
}

/** Reports whether a certificate chains to one of the CAs, given the intermediates sent with it. */
function isTrusted(
  certificate: X509Certificate,
  sent: readonly X509Certificate[],
  caCerts: readonly X509Certificate[],
): boolean {
  const isAnchor = (one: X509Certificate): boolean =>
    one.fingerprint256 === certificate.fingerprint256 || isSignedBy(certificate, one);
  if (caCerts.some(isAnchor)) return true;
  const next = sent.find((one) => isSignedBy(certificate, one));
  if (next === undefined) return false;
  const others = sent.filter((one) => one !== next);
  return isTrusted(next, others, caCerts);
}

/** Returns why nodes or clients can't use a user-provided certificate, or null if they can. */
export function validateCertificate(secret: LiveObject, cluster: KVCluster): string | null {
  const missing = ["tls.key", "ca.crt"].find((key) => textIn(secret, key) === "");
  if (missing !== undefined) return `it has no key ${missing}`;
  const [certificate, ...sent] = certificatesIn(textIn(secret, "tls.crt"));
  if (certificate === undefined) return "tls.crt is not a PEM certificate";
  if (!isKeyOf(certificate, textIn(secret, "tls.key"))) return "tls.key isn't the key of tls.crt";
  const caCerts = textIn(secret, "ca.crt");
  if (!areCaCerts(caCerts)) return "ca.crt must have certificates in PEM and nothing else";
  if (!isTrusted(certificate, sent, certificatesIn(caCerts))) {
    return "tls.crt isn't signed by a CA in ca.crt";
  }
  const [lacked] = lackedBy(certificate, serviceHosts(cluster));
  return lacked === undefined ? null : `tls.crt doesn't name the host ${lacked}`;
}

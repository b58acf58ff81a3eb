/**
 * What is in the Secrets with a cluster's authority and certificates. The authority's key is in a
 * Secret that no pod mounts.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  certificateHosts,
  certificateSecretName,
  childNames,
  clientsCertificate,
  clusterLabel,
  foreignCertificate,
  hasForeignCertificate,
  type KVCluster,
  type Lifetime,
  memberHosts,
  memberNames,
  needsClientsCertificate,
  type ObservedAuthority,
  type ObservedCertificate,
  type ObservedCertificates,
  serviceHosts,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, isOwnedBy, type LiveObject, labelOf, textOf, timeOf } from "../client/decode-json.ts";
import { readObject } from "../client/objects.ts";
import { resources } from "../client/resources.ts";
import { observeOwnership } from "../observe/ownership.ts";

/** The operator's Secrets; null: there is none, or the cluster doesn't use it. */
export interface OwnSecrets {
  readonly authority: LiveObject | null;
  readonly certificate: LiveObject | null;
  /** Certificates of the members. */
  readonly peers: LiveObject | null;
}

const foundOf = ({ authority, certificate, peers }: OwnSecrets): readonly LiveObject[] =>
  [authority, certificate, peers].filter((secret) => secret !== null);

const textIn = (secret: LiveObject | null, key: string): string =>
  Buffer.from(textOf(at(secret, "data", key)) ?? "", "base64").toString("utf8");

/** The blocks of a PEM text. */
const blocksIn = (pem: string): readonly string[] =>
  pem.match(/-----BEGIN ([A-Z ]+)-----[^-]+-----END \1-----\n?/g) ?? [];

/** Null for anything that is none, as after an edit by hand: it is issued anew. */
function parse(pem: string): X509Certificate | null {
  try {
    return new X509Certificate(pem);
  } catch {
    return null;
  }
}

/** Nothing else of the text: a private key in it must not be published. */
const certificatesIn = (pem: string): readonly X509Certificate[] =>
  blocksIn(pem).flatMap((one) => parse(one) ?? []);

/** Whether nodes take a text for authorities. They reject all of it for one part that is none. */
function areAuthorities(pem: string): boolean {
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

/** The key that a member has, if another certificate can be made for it. */
export function memberKey({ peers }: OwnSecrets, member: string): { readonly key?: string } {
  const key = textIn(peers, `${member}.key`);
  try {
    const { namedCurve } = createPrivateKey(key).asymmetricKeyDetails ?? {};
    return namedCurve === "prime256v1" ? { key } : {};
  } catch {
    return {};
  }
}

const lifetimeOf = ({ validFromDate, validToDate }: X509Certificate): Lifetime => ({
  notBefore: validFromDate.getTime(),
  notAfter: validToDate.getTime(),
});

/** An authority with what it takes to publish it and to sign with it. */
export interface Authority extends ObservedAuthority {
  readonly parsed: X509Certificate;
  readonly cert: string;
  /** Empty: lost. */
  readonly key: string;
}

/** Also those that clients still trust though their key is lost. */
export function authoritiesIn(secrets: OwnSecrets): readonly Authority[] {
  const keys = blocksIn(textIn(secrets.authority, "ca.key"));
  const certificates = foundOf(secrets).flatMap((secret) =>
    certificatesIn(textIn(secret, "ca.crt")),
  );
  const found = certificates
    .filter(({ ca }) => ca)
    .map((parsed): Authority => {
      const key = keys.find((one) => isKeyOf(parsed, one)) ?? "";
      const id = parsed.fingerprint256;
      const hasKey = key !== "";
      return { id, ...lifetimeOf(parsed), hasKey, parsed, cert: String(parsed), key };
    });
  return [...new Map(found.map((one) => [one.id, one])).values()];
}

function isNamed(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  // OpenSSL finds no host for a name such as *.internal, and doesn't look for URIs.
  const name = host.includes("://") ? `URI:${host}` : `DNS:${host}`;
  if (certificate.subjectAltName?.split(", ").includes(name)) return true;
  return certificate.checkHost(host.replace("*", "any")) !== undefined;
}

const lackedBy = (certificate: X509Certificate, hosts: readonly string[]): readonly string[] =>
  hosts.filter((host) => !isNamed(certificate, host));

const isSignedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/** Where a certificate is, and what it should name. */
interface Place {
  readonly name: string;
  /** Without `.crt` and `.key`. */
  readonly file: string;
  readonly hosts: readonly string[];
}

/** None without a key that fits, and without authorities that let a node start. */
function observe(
  secret: LiveObject | null,
  { name, file, hosts }: Place,
  authorities: readonly Authority[],
): readonly ObservedCertificate[] {
  const parsed = parse(textIn(secret, `${file}.crt`));
  if (parsed === null || !isKeyOf(parsed, textIn(secret, `${file}.key`))) return [];
  if (!areAuthorities(textIn(secret, "ca.crt"))) return [];
  const issuer = authorities.find((one) => isSignedBy(parsed, one.parsed))?.id ?? null;
  return [{ name, ...lifetimeOf(parsed), issuer, lacks: lackedBy(parsed, hosts) }];
}

/** Between the clocks of API servers. A cluster's first pods are made right after its Secrets. */
const skewMsMax = 10_000;

/** When pods were made whose keys the Secret doesn't have any more. */
function formerKeysOf({ authority, peers }: OwnSecrets): Pick<ObservedCertificates, "formerKeys"> {
  const [from, until] = [authority, peers].map((one) => timeOf(one?.metadata.creationTimestamp));
  if (from == null || until == null) return {};
  return { formerKeys: { from: from - skewMsMax, until: until - skewMsMax } };
}

/** Of the operator's own. */
export function factsOf(cluster: KVCluster, secrets: OwnSecrets): ObservedCertificates {
  const authorities = authoritiesIn(secrets);
  const clients = { name: clientsCertificate, file: "tls", hosts: certificateHosts(cluster) };
  return {
    authorities: authorities.map(({ id, notBefore, notAfter, hasKey }) => ({
      ...{ id, notBefore, notAfter, hasKey },
    })),
    authoritiesText: authorities.map(({ cert }) => cert).join(""),
    certificates: [
      ...observe(secrets.certificate, clients, authorities),
      ...memberNames(cluster).flatMap((name) => {
        const place = { name, file: name, hosts: memberHosts(cluster, name) };
        return observe(secrets.peers, place, authorities);
      }),
    ],
    ...formerKeysOf(secrets),
  };
}

export interface FoundCertificates {
  readonly certificates: ObservedCertificates;
  /** Secrets of others that have the names of ours: `KIND/NAME`. */
  readonly strangers: readonly string[];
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
  const strangers = strangersAmong(cluster, secrets);
  const generated = [...foundOf(secrets), ...unused].filter((one) => isGenerated(cluster, one));
  const own = {
    ...factsOf(cluster, secrets),
    secrets: generated.map((one) => observeOwnership(one, cluster)),
  };
  if (!hasForeignCertificate(cluster)) return { certificates: own, strangers };
  const secret = await readSecret(connection, cluster, certificateSecretName(cluster));
  const authorities = certificatesIn(textIn(secret, "ca.crt")).map(String).join("");
  const authoritiesText = authorities + (isOperators ? own.authoritiesText : "");
  const foreign = observe(secret, { name: foreignCertificate, file: "tls", hosts: [] }, []);
  const certificates = [...foreign, ...own.certificates];
  return { certificates: { ...own, authoritiesText, certificates }, strangers };
}

/** The operator's certificate stays when `tls.mode` changes, and retention still applies to it. */
async function readUnusedCertificate(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<readonly LiveObject[]> {
  const name = childNames(cluster.metadata.name).certificateSecret;
  if (needsClientsCertificate(cluster) || cluster.spec.tls.secretName === name) return [];
  const secret = await readSecret(connection, cluster, name);
  return secret === null ? [] : [secret];
}

/** One that lost its label counts if we own it: it has to be disowned before it can be retained. */
const isGenerated = ({ metadata }: KVCluster, secret: LiveObject): boolean =>
  labelOf(secret, clusterLabel) === metadata.name || isOwnedBy(secret.metadata, metadata.uid);

const readSecret = (
  connection: KubeConnection,
  { metadata: { namespace } }: KVCluster,
  name: string,
): Promise<LiveObject | null> =>
  readObject(
    connection,
    { resource: resources.secret, key: { namespace, name } },
    { isConcealed: true },
  );

export async function readOwnSecrets(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<OwnSecrets> {
  const names = childNames(cluster.metadata.name);
  const read = (name: string): Promise<LiveObject | null> => readSecret(connection, cluster, name);
  const [authority, certificate, peers] = await Promise.all([
    read(names.authoritySecret),
    needsClientsCertificate(cluster) ? read(names.certificateSecret) : null,
    read(names.peerCertificatesSecret),
  ]);
  return { authority, certificate, peers };
}

/** `KIND/NAME` */
export const strangersAmong = ({ metadata }: KVCluster, secrets: OwnSecrets): readonly string[] =>
  foundOf(secrets)
    .filter((secret) => labelOf(secret, clusterLabel) !== metadata.name)
    .map((secret) => `${secret.kind}/${secret.metadata.name}`);

/** Whether clients that trust the authorities trust a certificate, with those sent along. */
function isTrusted(
  certificate: X509Certificate,
  sent: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  const isAnchor = (one: X509Certificate): boolean =>
    one.fingerprint256 === certificate.fingerprint256 || isSignedBy(certificate, one);
  if (authorities.some(isAnchor)) return true;
  const next = sent.find((one) => isSignedBy(certificate, one));
  if (next === undefined) return false;
  const others = sent.filter((one) => one !== next);
  return isTrusted(next, others, authorities);
}

/** Why nodes or clients could not use a certificate of the user's own; null when they can. */
export function findCertificateFault(secret: LiveObject, cluster: KVCluster): string | null {
  const missing = ["tls.key", "ca.crt"].find((key) => textIn(secret, key) === "");
  if (missing !== undefined) return `it has no key ${missing}`;
  const [certificate, ...sent] = certificatesIn(textIn(secret, "tls.crt"));
  if (certificate === undefined) return "tls.crt is no certificate in PEM";
  if (!isKeyOf(certificate, textIn(secret, "tls.key"))) return "tls.key isn't the key of tls.crt";
  const authorities = textIn(secret, "ca.crt");
  if (!areAuthorities(authorities)) return "ca.crt must have certificates in PEM and nothing else";
  if (!isTrusted(certificate, sent, certificatesIn(authorities))) {
    return "tls.crt isn't signed by an authority in ca.crt";
  }
  const [lacked] = lackedBy(certificate, serviceHosts(cluster));
  return lacked === undefined ? null : `tls.crt doesn't name the host ${lacked}`;
}

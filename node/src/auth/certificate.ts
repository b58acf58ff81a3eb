/**
 * Loads a certificate with its key and the CAs that verify the other side, for the client port or
 * for peers. Only a complete, matching set is used, so the files may be replaced one after the
 * other.
 */
import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { PeerTlsConfig, TlsConfig } from "../config/index.ts";
import { type PeerName, readPeerName } from "../tls/index.ts";
import { readSecretFile, readTextFile } from "./auth-files.ts";
import type { AuthLog } from "./failures.ts";
import { AuthConfigurationError } from "./failures.ts";
import type { WatchedSource } from "./watched-files.ts";

/** Files as `tls.createSecureContext` takes them. */
interface CertificateFiles {
  readonly cert: string;
  readonly key: Buffer;
  /** The CAs of client certificates. Set only if clients need certificates. */
  readonly ca?: string;
  /** The CAs whose certificates authenticate a client in place of a token. */
  readonly identityCa?: string;
}

export interface ServerCertificate extends CertificateFiles {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** The certificate that this node presents to its peers. */
export interface PeerCertificate extends ServerCertificate {
  readonly ca: string;
  readonly name: PeerName;
}

type CertificatePaths = Omit<TlsConfig, "mode">;

/** Returns why the certificate is expired or not yet valid, or null if it's valid now. */
function findValidityProblem(
  { notBefore, notAfter }: ServerCertificate,
  nowMs: number,
): string | null {
  if (nowMs < notBefore.getTime()) {
    const from = notBefore.toISOString();
    return `isn't valid before ${from}. If that time has passed, this machine's clock is wrong`;
  }
  if (nowMs <= notAfter.getTime()) return null;
  const until = notAfter.toISOString();
  return `expired at ${until}. If that time is still to come, this machine's clock is wrong`;
}

async function readFiles(config: CertificatePaths): Promise<CertificateFiles> {
  const cert = await readTextFile(config.certificateFile);
  const key = await readSecretFile(config.keyFile);
  const { clientCaFile, identityCaFile } = config;
  return {
    cert,
    key,
    ...(clientCaFile === "" ? {} : { ca: await readTextFile(clientCaFile) }),
    ...(identityCaFile === "" ? {} : { identityCa: await readTextFile(identityCaFile) }),
  };
}

/** Validates CA certificates. OpenSSL skips unreadable ones, and then Node trusts public CAs. */
function assertCaCerts(text: string): void {
  const parts = text.split(/^(?=-----BEGIN )/m);
  const certificates = parts.filter((part) => part.startsWith("-----BEGIN "));
  if (certificates.length === 0) throw new Error("the file of CAs has no certificate");
  for (const one of certificates) new X509Certificate(one);
}

/**
 * Parses and checks a certificate's files.
 * @throws AuthConfigurationError naming the files
 */
function parseFiles<T extends ServerCertificate>(
  config: CertificatePaths,
  files: CertificateFiles,
  complete: (certificate: ServerCertificate) => T,
): T {
  try {
    const { validFromDate, validToDate } = new X509Certificate(files.cert);
    const caCerts = [files.ca, files.identityCa];
    for (const one of caCerts) if (one !== undefined) assertCaCerts(one);
    // The TLS context checks the chain and that the key matches, but it accepts a missing key.
    createPrivateKey(files.key);
    createSecureContext(files);
    return complete({ ...files, notBefore: validFromDate, notAfter: validToDate });
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const { certificateFile, keyFile, ...others } = config;
    const caCerts = [others.clientCaFile, others.identityCaFile];
    const names = [certificateFile, keyFile, ...caCerts].filter((name) => name !== "");
    const message = `TLS can't use ${names.join(", ")}: ${why}`;
    throw new AuthConfigurationError(message, { cause });
  }
}

function digestOf({ key, ...texts }: CertificateFiles): string {
  return createHash("sha256").update(JSON.stringify(texts)).update(key).digest("hex");
}

interface SourceOptions<T> {
  readonly name: string;
  readonly log: AuthLog;
  readonly nowMs: () => number;
  /**
   * Validates a parsed certificate for its use, and builds its TLS settings.
   * @throws Error
   */
  readonly complete: (certificate: ServerCertificate) => T;
}

/**
 * Builds a reloadable certificate source. An expired or not-yet-valid certificate never replaces a
 * valid one. At startup it's accepted, since failing to start wouldn't make the node reachable.
 */
function sourceOf<T extends ServerCertificate>(
  config: CertificatePaths,
  { name, log, nowMs, complete }: SourceOptions<T>,
): WatchedSource<T> {
  let inUse: T | null = null;
  function take(files: CertificateFiles): T {
    const next = parseFiles(config, files, complete);
    const problem = findValidityProblem(next, nowMs());
    if (problem !== null) {
      const message = `${config.certificateFile} ${problem}`;
      const isBetter = inUse === null || findValidityProblem(inUse, nowMs()) !== null;
      if (!isBetter) throw new AuthConfigurationError(message);
      log.error({ source: name }, message);
    }
    inUse = next;
    return next;
  }
  return {
    name,
    read: async () => {
      const files = await readFiles(config);
      return { digest: digestOf(files), make: () => take(files) };
    },
  };
}

type Clocked = Pick<SourceOptions<never>, "log" | "nowMs">;

export function certificateSource(
  config: TlsConfig,
  options: Clocked,
): WatchedSource<ServerCertificate> {
  return sourceOf(config, {
    ...options,
    name: "certificate",
    complete: (certificate) => certificate,
  });
}

/**
 * Loads the peer certificate.
 * @param ownName this node's name, which the certificate must have
 */
export function peerCertificateSource(
  { certificateFile, keyFile, caFile }: PeerTlsConfig,
  ownName: string,
  { log, nowMs }: Clocked,
): WatchedSource<PeerCertificate> {
  const paths = {
    certificateFile,
    keyFile,
    clientCaFile: caFile,
    identityCaFile: "",
  };
  const complete = (certificate: ServerCertificate): PeerCertificate => {
    const { cert, ca } = certificate;
    // Without a CA of our own, Node would trust the public CAs.
    if (ca === undefined) throw new Error("the CAs of other nodes are missing");
    const { subjectAltName } = new X509Certificate(cert);
    const name = readPeerName(subjectAltName);
    if (name?.member === ownName) return { ...certificate, ca, name };
    const found = subjectAltName ?? "nothing";
    throw new Error(`it must name kvcluster://CLUSTER/${ownName}, and names ${found}`);
  };
  return sourceOf(paths, { name: "peerCertificate", log, nowMs, complete });
}

/** Server and client certificates on the client ports, including those that replace a token. */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type SecureContextOptions, type Server, TLSSocket } from "node:tls";
import { secureOptions } from "./options.ts";

interface CaCerts {
  /** If set, every client needs a certificate from these CAs or from `identityCa`. */
  readonly ca?: string;
  /** The CAs whose certificates clients can present instead of a token. */
  readonly identityCa?: string;
}

/** Provides a client port's certificate and key, and the CAs of client certificates. */
export interface CertificateSource {
  current(): CaCerts & { readonly cert: string; readonly key: string | Buffer };
  /** Starts calling `onChange` after each change of the certificates. */
  start(onChange: () => void): void;
}

interface ClientCertificate {
  readonly commonName: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export function contextOf(certificate: CertificateSource): SecureContextOptions {
  const { cert, key, ca, identityCa } = certificate.current();
  const caCerts = [ca, identityCa].flatMap((one) => one ?? []);
  return secureOptions({ cert, key, ...(caCerts.length === 0 ? {} : { ca: caCerts }) });
}

/** Inspecting a certificate costs more than many requests, so the result is cached. */
const known = new WeakMap<Socket, ClientCertificate | null>();

function readCaCerts(text = ""): readonly X509Certificate[] {
  return text
    .split(/^(?=-----BEGIN )/m)
    .filter((part) => part.startsWith("-----BEGIN "))
    .map((part) => new X509Certificate(part));
}

/** Reports whether a client's certificate authenticates it, so that it needs no token. */
function isIdentity(socket: TLSSocket, { ca, identityCa }: CaCerts): boolean {
  if (!socket.authorized || identityCa === undefined) return false;
  return ca === undefined || isSignedBy(socket, readCaCerts(identityCa));
}

function isSignedBy(socket: TLSSocket, caCerts: readonly X509Certificate[]): boolean {
  const certificate = socket.getPeerX509Certificate();
  return caCerts.some(
    (one) => certificate?.checkIssued(one) === true && certificate.verify(one.publicKey),
  );
}

function removedCaCerts(before: CaCerts, after: CaCerts): readonly X509Certificate[] {
  return (["ca", "identityCa"] as const).flatMap((file) => {
    const kept = new Set(readCaCerts(after[file]).map((one) => one.fingerprint256));
    return readCaCerts(before[file]).filter((one) => !kept.has(one.fingerprint256));
  });
}

/**
 * Gives new connections the newest certificate. When a CA is removed, it also closes the
 * connections that may depend on it, once the handshakes in progress have ended.
 */
export function followCertificate(
  server: Server,
  source: CertificateSource,
  handshakeMs: number,
): void {
  const certified = new Set<TLSSocket>();
  server.on("secureConnection", (socket) => {
    if (!socket.authorized) return;
    certified.add(socket);
    socket.once("close", () => certified.delete(socket));
  });
  let inUse = source.current();
  const cut = async (removed: readonly X509Certificate[]): Promise<void> => {
    const left = [...readCaCerts(inUse.ca), ...readCaCerts(inUse.identityCa)];
    for (const socket of [...certified]) {
      // Yield to the event loop, because there can be thousands of signatures to check.
      await nextTurn();
      if (socket.destroyed) continue;
      if (isSignedBy(socket, removed) || !isSignedBy(socket, left)) socket.destroy();
    }
  };
  source.start(() => {
    const removed = removedCaCerts(inUse, source.current());
    inUse = source.current();
    server.setSecureContext(contextOf(source));
    if (removed.length > 0) setTimeout(cut, handshakeMs, removed).unref();
  });
}

function readCertificate(socket: unknown, caCerts: CaCerts): ClientCertificate | null {
  if (!(socket instanceof TLSSocket && isIdentity(socket, caCerts))) return null;
  const { subject, valid_from: from, valid_to: to } = socket.getPeerCertificate();
  // Node's types omit that the subject is missing if the client presented no certificate.
  const name: unknown = Reflect.get(subject ?? {}, "CN");
  if (typeof name !== "string" || name === "") return null;
  return { commonName: name, notBeforeMs: Date.parse(from), notAfterMs: Date.parse(to) };
}

/** Returns null if the client presented no certificate that replaces a token. */
export function certificateOf(
  socket: Socket | undefined,
  source: CertificateSource | null,
): ClientCertificate | null {
  if (socket === undefined || source === null) return null;
  const before = known.get(socket);
  if (before !== undefined) return before;
  const certificate = readCertificate(socket, source.current());
  known.set(socket, certificate);
  return certificate;
}

/** Certificates that clients show instead of a token. */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type SecureContextOptions, type Server, TLSSocket } from "node:tls";
import { withRules } from "./rules.ts";

interface Authorities {
  /** Every client needs a certificate, of theirs or of `identityCa`. */
  readonly ca?: string;
  /** Clients can show a certificate of theirs instead of a token. */
  readonly identityCa?: string;
}

/** Certificate and key of a port for clients, and the authorities of their certificates. */
export interface CertificateSource {
  current(): Authorities & { readonly cert: string; readonly key: string | Buffer };
  /** Calls back after each change. */
  start(onChange: () => void): void;
}

interface ClientCertificate {
  readonly commonName: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export function contextOf(certificate: CertificateSource): SecureContextOptions {
  const { cert, key, ca, identityCa } = certificate.current();
  const authorities = [ca, identityCa].flatMap((one) => one ?? []);
  return withRules({ cert, key, ...(authorities.length === 0 ? {} : { ca: authorities }) });
}

/** To look at one takes longer than many calls, and a connection keeps its own. */
const known = new WeakMap<Socket, ClientCertificate | null>();

const readAuthorities = (text = ""): readonly X509Certificate[] =>
  text
    .split(/^(?=-----BEGIN )/m)
    .filter((part) => part.startsWith("-----BEGIN "))
    .map((part) => new X509Certificate(part));

/** Where other authorities let clients connect, too, theirs must not stand for a token. */
function isIdentity(socket: TLSSocket, { ca, identityCa }: Authorities): boolean {
  if (!socket.authorized || identityCa === undefined) return false;
  return ca === undefined || isSignedBy(socket, readAuthorities(identityCa));
}

function isSignedBy(socket: TLSSocket, authorities: readonly X509Certificate[]): boolean {
  const certificate = socket.getPeerX509Certificate();
  return authorities.some(
    (one) => certificate?.checkIssued(one) === true && certificate.verify(one.publicKey),
  );
}

const removedAuthorities = (before: Authorities, after: Authorities): readonly X509Certificate[] =>
  (["ca", "identityCa"] as const).flatMap((file) => {
    const kept = new Set(readAuthorities(after[file]).map((one) => one.fingerprint256));
    return readAuthorities(before[file]).filter((one) => !kept.has(one.fingerprint256));
  });

/**
 * Gives new connections the newest certificate. When an authority is removed, it also cuts the
 * connections that may depend on it, once the handshakes that began before have ended.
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
    const left = [...readAuthorities(inUse.ca), ...readAuthorities(inUse.identityCa)];
    for (const socket of [...certified]) {
      // There can be thousands of signatures to check.
      await nextTurn();
      if (socket.destroyed) continue;
      if (isSignedBy(socket, removed) || !isSignedBy(socket, left)) socket.destroy();
    }
  };
  source.start(() => {
    const removed = removedAuthorities(inUse, source.current());
    inUse = source.current();
    server.setSecureContext(contextOf(source));
    if (removed.length > 0) setTimeout(cut, handshakeMs, removed).unref();
  });
}

function readCertificate(socket: unknown, authorities: Authorities): ClientCertificate | null {
  if (!(socket instanceof TLSSocket && isIdentity(socket, authorities))) return null;
  const { subject, valid_from: from, valid_to: to } = socket.getPeerCertificate();
  // Node's types leave out that a client may have shown none.
  const name: unknown = Reflect.get(subject ?? {}, "CN");
  if (typeof name !== "string" || name === "") return null;
  return { commonName: name, notBeforeMs: Date.parse(from), notAfterMs: Date.parse(to) };
}

/** null: the client has shown none that stands for a token. */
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

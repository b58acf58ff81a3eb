/** Certificates that clients show instead of a token. */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type SecureContextOptions, TLSSocket } from "node:tls";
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

const readAuthorities = (text: string): readonly X509Certificate[] =>
  text
    .split(/^(?=-----BEGIN )/m)
    .filter((part) => part.startsWith("-----BEGIN "))
    .map((part) => new X509Certificate(part));

/** Where other authorities let clients connect, too, theirs must not stand for a token. */
function isIdentity(socket: TLSSocket, { ca, identityCa }: Authorities): boolean {
  if (!socket.authorized || identityCa === undefined) return false;
  if (ca === undefined) return true;
  const certificate = socket.getPeerX509Certificate();
  return readAuthorities(identityCa).some(
    (one) => certificate?.checkIssued(one) === true && certificate.verify(one.publicKey),
  );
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

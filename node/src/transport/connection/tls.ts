/**
 * TLS between nodes: both sides show a certificate, which must name the member that the connection
 * is for. The handshake that follows is bound to the channel, so it can't be relayed.
 */
import type { Socket } from "node:net";
import {
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from "node:tls";
import {
  awaitFirstByte,
  describeCertificateError,
  type PeerName,
  readPeerName,
  secureOptions,
  showPeerName,
} from "../../tls/index.ts";
import type { CertificateSource, HostPort, PeerCertificate, TransportOptions } from "../options.ts";
import type { RejectionReason } from "./handshake.ts";

const BINDING_LABEL = "EXPORTER-kvcluster-peer-handshake";
const BINDING_BYTES = 32;

/** The facts about a connection that its two certificates provide. */
export interface Secured {
  /** The member name in the peer's certificate. */
  readonly member: string;
  /** The fingerprints of both certificates. They change if either certificate is renewed. */
  readonly fingerprints: string;
  /** When the first of the two certificates expires, in milliseconds since 1970. */
  readonly expiresMs: number;
}

/** Returns the details of a socket's certificates, or null if it's already destroyed. */
export function securedBy(socket: TLSSocket): Secured | null {
  const certificates = [socket.getX509Certificate(), socket.getPeerX509Certificate()];
  const [own, peer] = certificates;
  if (own === undefined || peer === undefined) return null;
  return {
    member: readPeerName(peer.subjectAltName)?.member ?? "",
    fingerprints: `${own.fingerprint256} ${peer.fingerprint256}`,
    expiresMs: Math.min(own.validToDate.getTime(), peer.validToDate.getTime()),
  };
}

/** Returns the TLS channel binding, a value that only the connection's two ends know. */
export function bindingOf(socket: TLSSocket): Uint8Array {
  return socket.exportKeyingMaterial(BINDING_BYTES, BINDING_LABEL, Buffer.alloc(0));
}

function rulesOf({ cert, key, ca }: PeerCertificate): SecureContextOptions {
  return {
    ...secureOptions({ cert, key, ca }),
    minVersion: "TLSv1.3",
  };
}

function findNameProblem(names: string | undefined, wanted: PeerName): string | null {
  const name = readPeerName(names);
  if (name?.cluster === wanted.cluster && name.member === wanted.member) return null;
  return `its certificate must name ${showPeerName(wanted)}, and names ${names ?? "nothing"}`;
}

interface Rejection {
  readonly reason: RejectionReason;
  readonly detail: string;
}

/**
 * Returns why an outbound connection ended during the TLS handshake.
 * @param error null if it closed without an error
 */
export function tlsRejection(error: Error | null): Rejection {
  const code = String(Reflect.get(error ?? {}, "code") ?? "");
  if (error === null || code === "ECONNRESET" || code === "EPIPE") {
    return {
      reason: "tlsFailed",
      detail: "the peer closed the connection during the TLS handshake",
    };
  }
  // An error from a system call, such as ETIMEDOUT, is a network error and not a TLS error.
  if ("syscall" in error) return { reason: "closed", detail: error.message };
  if (code.startsWith("ERR_SSL_")) return { reason: "tlsFailed", detail: error.message };
  const detail = code === "" ? error.message : describeCertificateError(code);
  return { reason: "badCertificate", detail };
}

/** Receives the socket of an accepted connection, or the reason why it was rejected. */
type Entered = (outcome: { readonly socket: TLSSocket } | Rejection) => void;

export class SecureSockets {
  readonly #certificate: CertificateSource;
  readonly #lookup: TransportOptions["lookup"];
  readonly #server: Server;
  /** The callbacks of the TLS handshakes in progress, by remote address. */
  readonly #entering = new Map<string, Entered>();
  #inUse: { readonly certificate: PeerCertificate; readonly context: SecureContext } | null = null;

  constructor(certificate: CertificateSource, lookup: TransportOptions["lookup"]) {
    this.#certificate = certificate;
    this.#lookup = lookup;
    // This server doesn't listen. It's given connections that are known to use TLS.
    this.#server = createServer({
      requestCert: true,
      // Check certificates ourselves: Node would close the connection without reporting why.
      rejectUnauthorized: false,
    });
    this.#server.on("secureConnection", (socket) => {
      // Without a listener, an error on a connection that is rejected would end this process.
      socket.on("error", () => undefined);
      const problem = this.#findProblem(socket);
      const entered = this.#entering.get(addressOf(socket));
      // No handshake is found for a connection that the peer has reset, so just destroy it.
      if (entered === undefined) socket.destroy();
      else entered(problem === null ? { socket } : { reason: "badCertificate", detail: problem });
    });
    this.#server.on("tlsClientError", ({ message }, socket) => {
      this.#entering.get(addressOf(socket))?.({ reason: "tlsFailed", detail: message });
      socket.destroy();
    });
  }

  /** Connects to a member. The socket emits `secureConnect` once its certificate is verified. */
  connect(address: HostPort, member: string): TLSSocket {
    const { context, certificate } = this.#current();
    const wanted = { cluster: certificate.name.cluster, member };
    const socket = connect({
      ...address,
      ...(this.#lookup === undefined ? {} : { lookup: this.#lookup }),
      secureContext: context,
      rejectUnauthorized: true,
      checkServerIdentity: (_host, { subjectaltname }) => {
        const problem = findNameProblem(subjectaltname, wanted);
        return problem === null ? undefined : new Error(problem);
      },
    });
    return socket.setNoDelay(true).setKeepAlive(true);
  }

  /** Runs the TLS handshake on a socket. Calls `done` once, unless the connection ends first. */
  accept(raw: Socket, done: Entered): void {
    awaitFirstByte(raw, (isEncrypted) => {
      if (!isEncrypted) {
        done({ reason: "unencrypted", detail: "this node only accepts connections with TLS" });
        return;
      }
      const address = addressOf(raw);
      const leave = (): void => {
        // Keep the address's entry if it now belongs to a newer connection from that address.
        if (this.#entering.get(address) === entered) this.#entering.delete(address);
      };
      const entered: Entered = (outcome) => {
        leave();
        done(outcome);
      };
      this.#entering.set(address, entered);
      raw.once("close", leave);
      this.#current();
      this.#server.emit("connection", raw);
    });
  }

  #findProblem(socket: TLSSocket): string | null {
    if (!socket.authorized) return describeCertificateError(String(socket.authorizationError));
    const { cluster } = this.#certificate.current().name;
    const names = socket.getPeerX509Certificate()?.subjectAltName;
    const member = readPeerName(names)?.member ?? "MEMBER";
    return findNameProblem(names, { cluster, member });
  }

  /** Returns the TLS context of the current certificate. */
  #current(): { readonly certificate: PeerCertificate; readonly context: SecureContext } {
    const certificate = this.#certificate.current();
    if (this.#inUse?.certificate === certificate) return this.#inUse;
    const rules = rulesOf(certificate);
    this.#server.setSecureContext(rules);
    this.#inUse = { certificate, context: createSecureContext(rules) };
    return this.#inUse;
  }
}

function addressOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

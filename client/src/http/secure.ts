/** TLS settings, and TLS over an existing connection. It doesn't load undici. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { connect } from "node:tls";

/** Certificates, in PEM. Verification of the node's certificate can't be turned off. */
export interface TlsSettings {
  /** The CA certificates to trust instead of the system's. */
  readonly ca?: string;
  /** The client certificate, for nodes that require one. */
  readonly cert?: string;
  /** The private key of the client certificate. */
  readonly key?: string;
}

/** Opens a TCP connection, for example through a tunnel. The client adds TLS itself. */
export type Connect = (host: string, port: number) => Promise<Socket>;

/** Time limit for a TLS handshake, long enough for a tunnel to another continent. */
const HANDSHAKE_MS_MAX = 10_000;

/**
 * Starts TLS on a socket.
 * @param host The name that the certificate must have.
 */
export async function secure(socket: Socket, host: string, tls: TlsSettings): Promise<Socket> {
  const secured = connect({ ...tls, socket, host, servername: host, rejectUnauthorized: true });
  try {
    await once(secured, "secureConnect", { signal: AbortSignal.timeout(HANDSHAKE_MS_MAX) });
    return secured;
  } catch (error) {
    secured.destroy();
    throw error;
  }
}

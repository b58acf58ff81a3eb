/** TLS over a connection that is there already. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { connect } from "node:tls";
import type { TlsSettings } from "./connections.ts";

/** Through a tunnel to another continent. */
const HANDSHAKE_MS_MAX = 10_000;

/** @param host whose certificate it must be */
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

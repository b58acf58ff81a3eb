/** The connections of a client or a balancer: kept alive, and bounded in number for each origin. */

import type { Socket } from "node:net";
import { Agent, type buildConnector } from "undici";
import { secure, type TlsSettings } from "./secure.ts";

export interface ConnectionSettings {
  /** Maximum connections to one endpoint. Further requests wait for a free one. */
  readonly connectionsPerEndpointMax: number;
  readonly connectTimeoutMs: number;
  /** How long an idle connection is kept open. It's shorter than the server's limit. */
  readonly idleTimeoutMs: number;
  /** Time limit from the request's last byte to the response's headers. */
  readonly headersTimeoutMs: number;
  /** Time limit between two chunks of a response's body. */
  readonly bodyIdleTimeoutMs: number;
}

/** Opens a TCP connection, for example through a tunnel. The client adds TLS itself. */
export type Connect = (host: string, port: number) => Promise<Socket>;

function connectorOf(connect: Connect, tls: TlsSettings): buildConnector.connector {
  return ({ protocol, hostname, port }, callback) => {
    const connected = connect(hostname, Number(port));
    const socket =
      protocol === "http:" ? connected : connected.then((plain) => secure(plain, hostname, tls));
    socket.then(
      (connected) => callback(null, connected),
      (error) => callback(error, null),
    );
  };
}

/**
 * Creates a connection pool, which the caller must close.
 * @param connect opens the connections; plain TCP or TLS if omitted
 */
export function createAgent(
  settings: ConnectionSettings,
  tls: TlsSettings,
  connect?: Connect,
): Agent {
  return new Agent({
    connections: settings.connectionsPerEndpointMax,
    pipelining: 1,
    allowH2: false,
    // Nothing turns the verification off, not even NODE_TLS_REJECT_UNAUTHORIZED.
    connect:
      connect === undefined
        ? { timeout: settings.connectTimeoutMs, ...tls, rejectUnauthorized: true }
        : connectorOf(connect, tls),
    keepAliveTimeout: settings.idleTimeoutMs,
    keepAliveMaxTimeout: settings.idleTimeoutMs,
    headersTimeout: settings.headersTimeoutMs,
    bodyTimeout: settings.bodyIdleTimeoutMs,
    maxHeaderSize: 65_536,
  });
}

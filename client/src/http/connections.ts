/** The connections of a client or a balancer: kept alive, and bounded in number for each origin. */

import { Agent, type buildConnector } from "undici";
import { type Connect, secure, type TlsSettings } from "./secure.ts";
import type { ConnectionSettings, Transport } from "./transport.ts";
import { exchange } from "./undici-exchange.ts";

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

/** Like `createAgent`, but returns the pool as a client uses it. */
export function createTransport(
  settings: ConnectionSettings,
  tls: TlsSettings,
  connect?: Connect,
): Transport {
  const agent = createAgent(settings, tls, connect);
  return {
    exchange: (request) => exchange(agent, request),
    open: async ({ headersTimeoutMs, silenceMs, signal = null, ...request }) => {
      const { statusCode, headers, body } = await agent.request({
        ...request,
        signal,
        method: "GET",
        headersTimeout: headersTimeoutMs,
        bodyTimeout: silenceMs ?? settings.bodyIdleTimeoutMs,
        // Close the connection afterwards, so a retry through a Service can reach another node.
        reset: true,
      });
      return { status: statusCode, headers, body };
    },
    destroy: () => agent.destroy(),
  };
}

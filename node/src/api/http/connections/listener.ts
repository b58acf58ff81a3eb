/**
 * The listener under the HTTP API: plain TCP or, with a certificate, TLS. The layers above treat
 * both kinds of socket alike.
 */
import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket, Server as TlsServer } from "node:tls";
import type { LimitsConfig, TimeoutsConfig, TlsMode } from "../../../config/index.ts";
import { ApiError } from "../../../service/index.ts";
import {
  acceptPlaintext,
  type CertificateSource,
  contextOf,
  describeCertificateError,
} from "../../../tls/index.ts";
import { limitParsers } from "../../http1/index.ts";

export interface ListenerSetup {
  readonly limits: LimitsConfig;
  readonly timeouts: TimeoutsConfig;
  /** The source of the server's certificate, or null for plain HTTP. */
  readonly certificate: CertificateSource | null;
  /** The TLS mode, which is ignored without a certificate. */
  readonly tlsMode: TlsMode;
}

/**
 * Returns how long a connection may stall before it's closed, since a client that doesn't read
 * holds the memory of a response or a backup. It's longer than any request may wait for the
 * cluster.
 */
export function stalledMs({ requestMaxMs, bodyMs, keepAliveMs }: TimeoutsConfig): number {
  return Math.max(requestMaxMs, keepAliveMs) + bodyMs;
}

function httpOptions({ limits, timeouts }: ListenerSetup): ServerOptions {
  return {
    maxHeaderSize: limits.headerBytesMax,
    headersTimeout: timeouts.headersMs,
    requestTimeout: timeouts.bodyMs,
    keepAliveTimeout: timeouts.keepAliveMs,
    connectionsCheckingInterval: Math.min(1000, timeouts.headersMs),
  };
}

/**
 * If a request arrives before the previous response has drained, node:http stops reading and pauses
 * its parser. TLS still delivers the records that it has already read, and the paused parser then
 * fails the connection with HPE_PAUSED (findings/node-https-paused-parser.sh). So the parser keeps
 * running. The socket still stops reading, which limits the extra input to one read.
 */
function keepParserRunning(socket: Socket): void {
  const parser: unknown = Reflect.get(socket, "parser");
  if (typeof parser !== "object" || parser === null) return;
  const pause = (): void => undefined;
  Reflect.set(parser, "pause", pause);
  // On close, remove our `pause` override, since Node reuses the parser for other connections.
  socket.once("close", () => {
    if (Reflect.get(parser, "pause") === pause) Reflect.deleteProperty(parser, "pause");
  });
}

/** Creates the TLS server. After a certificate renewal, open connections keep the old one. */
function createTlsServer(
  setup: ListenerSetup,
  certificate: CertificateSource,
  handler: RequestListener,
): Server {
  const first = contextOf(certificate);
  const options = {
    ...httpOptions(setup),
    ...first,
    handshakeTimeout: setup.timeouts.headersMs,
    requestCert: first.ca !== undefined,
    // Let the handshake succeed even with an invalid client certificate, so that we can send an
    // HTTP error that explains the problem. Node would close the connection silently.
    rejectUnauthorized: false,
  };
  const server = createSecureServer(options, handler);
  // Patch each connection's parser once node:http has created it, before any request is parsed.
  server.on("secureConnection", keepParserRunning);
  if (setup.tlsMode === "accepted") acceptPlaintext(server, setup.timeouts.headersMs);
  return server;
}

export function createListener(setup: ListenerSetup, handler: RequestListener): Server {
  const { timeouts, certificate } = setup;
  const server =
    certificate === null
      ? createServer(httpOptions(setup), handler)
      : createTlsServer(setup, certificate, handler);
  server.setTimeout(stalledMs(timeouts));
  limitParsers(server, readyEvent(server));
  return server;
}

/** Returns the event that a server emits when a connection is ready for HTTP. */
export function readyEvent(server: Server): "connection" | "secureConnection" {
  return server instanceof TlsServer ? "secureConnection" : "connection";
}

/**
 * Ends a connection whose client certificate is invalid. Returns false if it's valid, or if the
 * connection is plaintext, which is possible when the setting `tls.mode` is "accepted".
 */
export function rejectCertificate(server: Server, socket: Socket): boolean {
  // Node sets `authorizationError` only if it has requested a client certificate.
  if (!(socket instanceof TLSSocket) || socket.authorizationError == null) return false;
  const problem = describeCertificateError(String(socket.authorizationError));
  const detail = `this node accepts no such client certificate: ${problem}`;
  socket.on("error", () => undefined).resume();
  // Destroy the socket after the time limit, even if the client keeps sending.
  const cut = setTimeout(() => socket.destroy(), server.headersTimeout).unref();
  socket.once("close", () => clearTimeout(cut));
  server.emit("clientError", new ApiError("FORBIDDEN", detail), socket);
  return true;
}

/** Reports whether the TLS handshake is unfinished, so that no response can be sent. */
export function isShakingHands(socket: Socket): boolean {
  return socket instanceof TLSSocket && Reflect.get(socket, "secureConnecting") === true;
}

/** The HTTP/2 server under the API: what clients may do to it, and how they are encrypted. */
import {
  createSecureServer,
  createServer,
  type Http2SecureServer,
  type Http2Server,
  type SecureServerOptions,
  type ServerOptions,
} from "node:http2";
import type { Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import type { LimitsConfig, TimeoutsConfig, TlsMode } from "../config/index.ts";
import {
  type CertificateSource,
  contextOf,
  followCertificate,
  takePlainToo,
} from "../tls/index.ts";

/** Calls at a time on one connection. */
const callsPerConnectionMax = 1000;
/** Bytes that a client may send ahead on one stream, and on all streams of a connection. */
const streamWindowBytes = 256 * 1024;
export const connectionWindowBytes: number = 1024 * 1024;
/** Streams that a client may open and cancel at once, and each second after that. */
const resetBurst = 1000;
const resetsPerSecond = 100;
/**
 * A connection that holds more refuses calls, and by default that is less than one long answer.
 * What answers take is limited for all connections together (limits.answerBytesMax).
 */
const connectionMegabytesMax = 4_000;
/** After so long without a word, the system asks whether a client is still there. */
const silentMs = 30_000;

const optionsOf = ({ headerBytesMax }: LimitsConfig): ServerOptions => ({
  settings: {
    maxConcurrentStreams: callsPerConnectionMax,
    initialWindowSize: streamWindowBytes,
    maxHeaderListSize: headerBytesMax,
    enablePush: false,
  },
  maxSessionMemory: connectionMegabytesMax,
  streamResetBurst: resetBurst,
  streamResetRate: resetsPerSecond,
});

export interface ListenerSetup {
  readonly limits: LimitsConfig;
  readonly timeouts: TimeoutsConfig;
  /** null: plain HTTP/2. */
  readonly certificate: CertificateSource | null;
  /** Of no consequence without a certificate. */
  readonly tlsMode: TlsMode;
}

export function createListener(setup: ListenerSetup): Http2Server | Http2SecureServer {
  const { limits, timeouts, certificate, tlsMode } = setup;
  const options = optionsOf(limits);
  const server =
    certificate === null
      ? createServer(options)
      : createTlsServer({ ...options, handshakeTimeout: timeouts.headersMs }, certificate);
  if (server instanceof TlsServer && tlsMode === "accepted") {
    takePlainToo(server, timeouts.headersMs);
  }
  // Those that haven't said a word yet are among them.
  server.maxConnections = limits.connectionsMax;
  server.on("connection", (socket: Socket) => socket.setKeepAlive(true, silentMs));
  return server;
}

function createTlsServer(
  options: SecureServerOptions & { readonly handshakeTimeout: number },
  certificate: CertificateSource,
): Http2SecureServer {
  const context = contextOf(certificate);
  const server = createSecureServer({
    ...options,
    ...context,
    requestCert: context.ca !== undefined,
    // Who has none may have a token.
    rejectUnauthorized: certificate.current().ca !== undefined,
  });
  followCertificate(server, certificate, options.handshakeTimeout);
  return server;
}

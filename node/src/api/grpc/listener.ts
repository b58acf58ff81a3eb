/** Accepts the connections of the API, with or without TLS, and speaks HTTP/2 on them. */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import type { LimitsConfig, TimeoutsConfig, TlsMode } from "../../config/index.ts";
import type { ClientCertificate, TaskQueue } from "../../service/index.ts";
import {
  acceptPlaintext,
  type CertificateSource,
  certificateOf,
  contextOf,
  followCertificate,
} from "../../tls/index.ts";
import { Connection, FrameQueue, type ServerStream, type StreamListener } from "./http2/index.ts";

/** After this long without a packet, the system checks whether a client is still there. */
const SILENT_MS = 30_000;
/** How often time limits are checked. One timer for all costs less than one for each call. */
const TICK_MS = 1_000;

export interface ListenerSetup {
  readonly limits: LimitsConfig;
  readonly timeouts: TimeoutsConfig;
  /** null: plain HTTP/2. */
  readonly certificate: CertificateSource | null;
  /** Ignored without a certificate. */
  readonly tlsMode: TlsMode;
}

/** The connection that a request came on. */
export interface Origin {
  readonly peer: { readonly remoteAddress: string | undefined };
  readonly certificate: ClientCertificate | null;
  readonly connection: Pick<Connection, "drain" | "isAuthenticated">;
}

interface Handler {
  readonly headerNames: ReadonlySet<string>;
  readonly frames: TaskQueue;
  acceptsConnections(): boolean;
  handle(stream: ServerStream, origin: Origin): StreamListener | null;
}

function createSecureServer(setup: ListenerSetup, certificate: CertificateSource): Server {
  const { headersMs } = setup.timeouts;
  const context = contextOf(certificate);
  const server = createTlsServer({
    ...context,
    ALPNProtocols: ["h2"],
    handshakeTimeout: headersMs,
    requestCert: context.ca !== undefined,
    // A client without a certificate may have a token.
    rejectUnauthorized: certificate.current().ca !== undefined,
  });
  server.on("tlsClientError", (_, socket) => socket.destroy());
  followCertificate(server, certificate, headersMs);
  if (setup.tlsMode === "accepted") acceptPlaintext(server, headersMs);
  return server;
}

export class Listener {
  readonly #setup: ListenerSetup;
  readonly #handler: Handler;
  readonly #server: Server;
  /** Includes those whose TLS handshake isn't over. */
  readonly #sockets = new Set<Socket>();
  readonly #connections = new Set<Connection>();
  readonly #frameQueue: FrameQueue;

  constructor(setup: ListenerSetup, handler: Handler) {
    const { certificate, limits } = setup;
    this.#setup = setup;
    this.#handler = handler;
    this.#frameQueue = new FrameQueue(handler.frames);
    this.#server = certificate === null ? createServer() : createSecureServer(setup, certificate);
    this.#server.maxConnections = limits.connectionsMax;
    this.#server.on("connection", (socket) => this.#accept(socket));
    const usable = certificate === null ? "connection" : "secureConnection";
    this.#server.on(usable, (socket: Socket) => this.#serve(socket));
  }

  /** Resolves with `host:port`, where the port is the real one. */
  async listen(host: string, port: number): Promise<string> {
    this.#server.listen({ host, port });
    await once(this.#server, "listening");
    const ticks = setInterval(() => {
      for (const connection of this.#connections) connection.tick(TICK_MS);
    }, TICK_MS);
    this.#server.once("close", () => clearInterval(ticks));
    const address = this.#server.address();
    if (address === null || typeof address === "string") throw new Error("no port was bound");
    return `${host.includes(":") ? `[${host}]` : host}:${address.port}`;
  }

  /** Stops accepting requests, and closes the connections that are left after the grace period. */
  async close(): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    for (const connection of this.#connections) connection.drain();
    const cut = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, this.#setup.timeouts.shutdownGraceMs);
    await closed;
    clearTimeout(cut);
  }

  #accept(socket: Socket): void {
    if (!this.#handler.acceptsConnections()) {
      socket.destroy();
      return;
    }
    socket.setNoDelay(true).setKeepAlive(true, SILENT_MS);
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  #serve(socket: Socket): void {
    const cut = (): void => {
      socket.destroy();
    };
    if (socket.destroyed || !this.#server.listening) {
      cut();
      return;
    }
    const { limits, timeouts, certificate } = this.#setup;
    const connection: Connection = new Connection(socket, {
      headerBytesMax: limits.headerBytesMax,
      headerNames: this.#handler.headerNames,
      frameQueue: this.#frameQueue,
      prefaceMs: timeouts.headersMs,
      keepAliveMs: timeouts.keepAliveMs || Number.POSITIVE_INFINITY,
      stalledMs: timeouts.requestMaxMs + timeouts.bodyMs,
      handle: (stream) => this.#handler.handle(stream, origin),
    });
    const origin: Origin = {
      peer: { remoteAddress: socket.remoteAddress },
      certificate: certificateOf(socket, certificate),
      connection,
    };
    this.#connections.add(connection);
    socket.on("data", (bytes: Buffer) => connection.receive(bytes));
    socket
      .on("drain", () => connection.drained())
      .on("end", cut)
      .on("error", cut);
    socket.once("close", () => {
      this.#connections.delete(connection);
      connection.closed();
    });
  }
}

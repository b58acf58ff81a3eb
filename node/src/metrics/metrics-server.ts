/**
 * The server on the metrics port: `/metrics` and the health checks, without authentication. Accepts
 * only GET and HEAD. At the connection limit it closes an idle connection, so that a client that
 * holds sockets open can't block the probes and get a healthy node restarted.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { setTimeout as wait } from "node:timers/promises";
import { type Health, isHealthPath } from "../service/index.ts";

/** Renders the metrics. */
export interface MetricsPage {
  readonly contentType: string;
  render(): Promise<string>;
}

export interface MetricsServerOptions {
  readonly host: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly page: MetricsPage;
  readonly health: Pick<Health, "check">;
  /** Called when a request or the listener fails. */
  readonly onError: (error: Error) => void;
}

export interface MetricsServer {
  readonly port: number;
  close(): Promise<void>;
}

/** Maximum number of connections to the metrics port. A new one beyond it evicts an old one. */
export const METRICS_CONNECTIONS_MAX = 64;
/** Time limit for receiving headers or a whole request, and for a client that stops reading. */
const REQUEST_TIMEOUT_MS = 5_000;
const TIMEOUTS_CHECKED_MS = 1_000;
const HEADER_BYTES_MAX = 8192;

/** Minimum time between two renderings of the metrics, which cost more than most requests. */
const RENDER_INTERVAL_MS = 1_000;

interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

function plain(status: number, body: string): Reply {
  return { status, type: "text/plain", body };
}

async function respond(request: IncomingMessage, options: MetricsServerOptions): Promise<Reply> {
  if (request.method !== "GET" && request.method !== "HEAD") return plain(405, "GET only\n");
  const [path = "/", query = ""] = (request.url ?? "/").split("?", 2);
  if (isHealthPath(path)) {
    const verbose = new URLSearchParams(query).has("verbose");
    return { type: "application/json", ...options.health.check(path, verbose) };
  }
  if (path !== "/metrics") return plain(404, "/metrics, /livez, /readyz, /startupz\n");
  try {
    return { status: 200, type: options.page.contentType, body: await options.page.render() };
  } catch (cause) {
    options.onError(new Error("couldn't render the metrics", { cause }));
    return plain(500, "couldn't render the metrics; see the node's log\n");
  }
}

function send(response: ServerResponse, reply: Reply, head: boolean): void {
  const headers = {
    "content-type": reply.type,
    "content-length": Buffer.byteLength(reply.body),
    "cache-control": "no-store",
    ...(reply.status === 405 ? { allow: "GET, HEAD" } : {}),
  };
  response.writeHead(reply.status, headers);
  response.end(head ? undefined : reply.body);
}

/**
 * Renders the page for everyone who waits for it, at most once per interval, so that a flood of
 * scrapes can't delay writes. A page is never older than the request for it.
 */
function shareRendering(page: MetricsPage): MetricsPage {
  let next: Promise<string> | null = null;
  let renderedAtMs = Number.NEGATIVE_INFINITY;
  const renderNext = async (): Promise<string> => {
    await wait(Math.max(0, renderedAtMs + RENDER_INTERVAL_MS - performance.now()));
    next = null;
    renderedAtMs = performance.now();
    return page.render();
  };
  return {
    contentType: page.contentType,
    render: () => {
      next ??= renderNext();
      return next;
    },
  };
}

/** Open connections in order of arrival, and those that are being served. */
class Connections {
  readonly #open = new Set<Socket>();
  readonly #responding = new Set<Socket>();

  take(socket: Socket): void {
    if (this.#open.size >= METRICS_CONNECTIONS_MAX) this.#evictOne();
    this.#open.add(socket);
    socket.once("close", () => this.#open.delete(socket));
  }

  respond({ socket }: IncomingMessage, response: ServerResponse): void {
    this.#responding.add(socket);
    response.once("close", () => this.#responding.delete(socket));
  }

  /** Closes the oldest idle connection, or else the oldest one. */
  #evictOne(): void {
    const open = [...this.#open];
    const leaving = open.find((socket) => !this.#responding.has(socket)) ?? open[0];
    if (leaving === undefined) return;
    this.#open.delete(leaving);
    leaving.destroy();
  }
}

function portOf(address: AddressInfo | string | null): number {
  return typeof address === "object" && address !== null ? address.port : 0;
}

/**
 * Starts the metrics server.
 * @throws the system's error if the address is in use or denied
 */
export async function startMetricsServer(options: MetricsServerOptions): Promise<MetricsServer> {
  const connections = new Connections();
  const shared = { ...options, page: shareRendering(options.page) };
  const server = createServer(
    {
      headersTimeout: REQUEST_TIMEOUT_MS,
      requestTimeout: REQUEST_TIMEOUT_MS,
      connectionsCheckingInterval: TIMEOUTS_CHECKED_MS,
      maxHeaderSize: HEADER_BYTES_MAX,
    },
    (request, response) => {
      connections.respond(request, response);
      // Request bodies aren't read, so close the connection after a request that has one.
      if (request.headers["content-length"] ?? request.headers["transfer-encoding"]) {
        response.shouldKeepAlive = false;
      }
      respond(request, shared).then(
        (reply) => send(response, reply, request.method === "HEAD"),
        (cause: unknown) => {
          options.onError(new Error("a health check failed", { cause }));
          response.destroy();
        },
      );
    },
  );
  server.setTimeout(REQUEST_TIMEOUT_MS);
  server.on("connection", (socket) => connections.take(socket));
  await once(server.listen({ port: options.port, host: options.host }), "listening");
  server.on("error", (cause) => {
    options.onError(new Error("the metrics listener failed", { cause }));
  });
  return {
    port: portOf(server.address()),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/**
 * The load balancer of the local cluster: an HTTP/1.1 reverse proxy that spreads requests over the
 * nodes by power of two choices, prefers the leader for writes, and skips unresponsive nodes. It's
 * stateless, so it can be killed and restarted at any time.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { Socket } from "node:net";
import type { CertificatePair } from "@kvcluster/certificates";
import type { EndpointView } from "@kvcluster/client";
import { createAgent, normalizeEndpoint, Picker, RetryBudget } from "@kvcluster/client/balancing";
import {
  ARRIVAL_BEAT_MS,
  ArrivalClock,
  closeOnInput,
  type ErrorCode,
  lacksLength,
} from "@kvcluster/protocol";
import type { Agent } from "undici";
import { type ConsoleSignIn, SIGN_IN_PATH } from "../console-sign-in.ts";
import type { Attempt } from "./attempt.ts";
import { HealthChecker } from "./health.ts";
import { isPassedMethod, ProxiedRequest, type ProxyCounters } from "./proxy.ts";
import { BALANCER_NAME, buildProblem, sendJson, sendProblem } from "./responses.ts";
import {
  type BalancerLimits,
  balancerPicker,
  defaultBalancerLimits,
  upstreamConnections,
} from "./settings.ts";

export interface BalancerOptions {
  readonly host: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  /** Base URLs of the nodes. */
  readonly nodes: readonly string[];
  /** URLs of the nodes outside shard 0. Membership and status requests go to shard 0 instead. */
  readonly otherShards?: readonly string[];
  /** The TLS certificate for clients. If it's null or omitted, they use plain HTTP. */
  readonly certificate?: CertificatePair | null;
  /** Exchanges the console's sign-in codes for tokens. If omitted, no tokens are issued. */
  readonly signIn?: ConsoleSignIn;
  readonly limits?: Partial<BalancerLimits>;
}

/** The response to `GET /balancer/status`. */
export interface BalancerStatus {
  readonly address: string;
  readonly requestsUnderWay: number;
  readonly leader: string | null;
  readonly nodes: readonly (EndpointView & {
    readonly name: string | null;
    readonly role: string | null;
  })[];
  readonly totals: Readonly<ProxyCounters>;
}

/** Maps the HTTP parser's errors, which occur before there is a request, to error codes. */
const parserErrors: Readonly<Record<string, ErrorCode>> = {
  HPE_HEADER_OVERFLOW: "HEADERS_TOO_LARGE",
  ERR_HTTP_REQUEST_TIMEOUT: "REQUEST_TIMEOUT",
};

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #limits: BalancerLimits;
  readonly #picker: Picker;
  readonly #otherShards: readonly string[];
  readonly #agent: Agent;
  readonly #health: HealthChecker;
  readonly #server: Server;
  readonly #underWay = new Map<string, Set<Attempt>>();
  readonly #budget: RetryBudget;
  readonly #suspects = new Set<Promise<void>>();
  readonly #counters: ProxyCounters = {
    requests: 0,
    retried: 0,
    rejectedOverloaded: 0,
    rejectedNoNode: 0,
    outcomeUnknown: 0,
    clientsGone: 0,
  };
  readonly #arrivals = new ArrivalClock();
  #arrivalBeat: NodeJS.Timeout | null = null;
  #requests = 0;

  /**
   * Creates a load balancer for the nodes.
   * @throws RangeError if a node's URL is invalid
   */
  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#limits = { ...defaultBalancerLimits, ...options.limits };
    const clock = { nowMs: () => performance.now(), random: () => Math.random() };
    this.#picker = new Picker(options.nodes.map(toOrigin), balancerPicker, clock);
    this.#otherShards = (options.otherShards ?? []).map(toOrigin);
    this.#budget = new RetryBudget(this.#limits);
    this.#agent = createAgent(upstreamConnections, {});
    this.#health = new HealthChecker({
      picker: this.#picker,
      limits: this.#limits,
      onSilent: (url) => this.#endWaiting(url),
    });
    this.#server = this.#createServer();
  }

  /**
   * Checks every node once, then listens.
   * @throws the listener's error, for example EADDRINUSE
   */
  async start(): Promise<void> {
    await once(this.#server.listen(this.#options.port, this.#options.host), "listening");
    const beat = (): void => this.#arrivals.beat(performance.now(), setImmediate);
    this.#arrivalBeat = setInterval(beat, ARRIVAL_BEAT_MS).unref();
    await this.#health.start();
  }

  /** The balancer's base URL, once it's listening. */
  get address(): string {
    const bound = this.#server.address();
    const port = bound !== null && typeof bound === "object" ? bound.port : this.#options.port;
    const scheme = this.#options.certificate == null ? "http" : "https";
    return `${scheme}://${this.#options.host}:${port}`;
  }

  status(): BalancerStatus {
    const findings = new Map(this.#health.findings().map(({ url, outcome }) => [url, outcome]));
    const nodes = this.#picker.view().map((view) => {
      const outcome = findings.get(view.url);
      const known = outcome === undefined || outcome.type === "unreachable" ? null : outcome;
      return { ...view, name: known?.node ?? null, role: known?.role ?? null };
    });
    return {
      address: this.address,
      requestsUnderWay: this.#requests,
      leader: this.#picker.leaderUrl,
      nodes,
      totals: { ...this.#counters },
    };
  }

  /** Stops listening, gives pending requests a grace period, and then closes all connections. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#server.closeIdleConnections();
    const force = setTimeout(() => this.#server.closeAllConnections(), this.#limits.closeGraceMs);
    await closed;
    clearTimeout(force);
    if (this.#arrivalBeat !== null) clearInterval(this.#arrivalBeat);
    await Promise.all(this.#suspects);
    await this.#health.stop();
    await this.#agent.destroy();
  }

  #createServer(): Server {
    const limits = this.#limits;
    const options = {
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.clientHeadersTimeoutMs,
      requestTimeout: limits.clientRequestTimeoutMs,
      keepAliveTimeout: limits.clientIdleTimeoutMs,
      connectionsCheckingInterval: Math.min(5_000, limits.clientHeadersTimeoutMs),
      noDelay: true,
    };
    const handshakeTimeout = limits.clientHeadersTimeoutMs;
    const { certificate } = this.#options;
    const server =
      certificate == null
        ? createServer(options)
        : createSecureServer({ ...options, ...certificate, handshakeTimeout });
    server.on("request", (request, response) => this.#onRequest(request, response));
    server.maxConnections = limits.clientConnectionsMax;
    server.setTimeout(limits.clientStallTimeoutMs);
    server.on("connection", () => this.#arrivals.accept());
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      rejectConnection(error, socket);
    });
    return server;
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    this.#counters.requests += 1;
    if (!this.#server.listening) response.shouldKeepAlive = false;
    if (this.#serveOwnRoute(request, response)) return;
    if (!isPassedMethod(request.method)) {
      sendProblem(response, { code: "METHOD_NOT_ALLOWED", detail: `method ${request.method}` });
      return;
    }
    if (request.url?.startsWith("/") !== true) {
      sendProblem(response, { code: "BAD_REQUEST", detail: "the request target is not a path" });
      return;
    }
    if (lacksLength(request)) {
      response.shouldKeepAlive = false;
      sendProblem(response, { code: "BAD_REQUEST", detail: "Content-Length is missing" });
      return;
    }
    const coding = request.headers["transfer-encoding"];
    if (coding !== undefined && coding.toLowerCase() !== "chunked") {
      // Rejects transfer codings besides chunked, as the node would store the encoded bytes.
      const detail = "Transfer-Encoding other than chunked is not accepted";
      response.shouldKeepAlive = false;
      sendProblem(response, { code: "UNSUPPORTED_ENCODING", detail });
      return;
    }
    if (this.#requests >= this.#limits.requestsMax) {
      this.#counters.rejectedOverloaded += 1;
      const detail = `${this.#requests} requests are in flight (requestsMax)`;
      sendProblem(response, { code: "OVERLOADED", detail });
      return;
    }
    this.#requests += 1;
    response.once("close", () => {
      this.#requests -= 1;
      // During shutdown, a keep-alive connection is closed as soon as its request has ended.
      if (!this.#server.listening) this.#server.closeIdleConnections();
    });
    // Forward a pipelined request only after the earlier responses on its connection are written
    // (Node then assigns it the socket), so that the requests take effect in order.
    if (response.socket === null) response.once("socket", () => this.#proxy(request, response));
    else this.#proxy(request, response);
  }

  #proxy(request: IncomingMessage, response: ServerResponse): void {
    this.#budget.deposit();
    new ProxiedRequest(request, response, {
      dispatcher: this.#agent,
      picker: this.#picker,
      limits: this.#limits,
      otherShards: this.#otherShards,
      budget: this.#budget,
      counters: this.#counters,
      arrivals: this.#arrivals,
      underWay: this.#underWay,
      onSuspect: (url) => this.#checkSoon(url),
    }).start();
  }

  /** Serves the balancer's own routes: liveness, readiness and stats. */
  #serveOwnRoute(request: IncomingMessage, response: ServerResponse): boolean {
    const { signIn } = this.#options;
    if (signIn !== undefined && request.method === "POST" && request.url === SIGN_IN_PATH) {
      // Handle the console sign-in. If the client disconnects partway, just drop the response.
      signIn.respond(request, response).catch(() => response.destroy());
      return true;
    }
    if (request.method !== "GET" && request.method !== "HEAD") return false;
    const [path = ""] = (request.url ?? "").split("?");
    switch (path) {
      case "/livez":
        sendJson(response, 200, { ok: true, node: BALANCER_NAME });
        return true;
      case "/readyz":
        this.#respondToReadiness(response);
        return true;
      case "/balancer/status":
        sendJson(response, 200, this.status());
        return true;
      default:
        return false;
    }
  }

  #respondToReadiness(response: ServerResponse): void {
    const ready = this.#picker.bestHealth() === "ready";
    const led = this.#health.findings().find(({ outcome }) => outcome.type !== "unreachable");
    const leader =
      led === undefined || led.outcome.type === "unreachable" ? null : led.outcome.leader;
    sendJson(response, ready ? 200 : 503, {
      ready,
      node: BALANCER_NAME,
      role: null,
      phase: "serving",
      leader: leader === null ? null : { name: leader.name, clientAddress: leader.url },
      reasons: ready ? [] : ["no node is ready"],
    });
  }

  #checkSoon(url: string): void {
    const check = this.#health.checkNow(url);
    this.#suspects.add(check);
    void check.finally(() => this.#suspects.delete(check));
  }

  /** Fails or retries the requests that still await a response from an unresponsive node. */
  #endWaiting(url: string): void {
    for (const attempt of this.#underWay.get(url) ?? []) {
      if (!attempt.isResponding) attempt.cancel(new Error(`${url} failed its health checks`));
    }
  }
}

function toOrigin(url: string): string {
  const origin = normalizeEndpoint(url);
  if (origin === null) throw new RangeError(`not the URL of a node: ${url}`);
  return origin;
}

/**
 * Whether a socket has a response in progress or due. If so, the balancer must not write an HTTP
 * parse error to it, because the client would take that for the earlier request's result.
 */
function isResponding(socket: Socket): boolean {
  const response: unknown = Reflect.get(socket, "_httpMessage");
  if (!(response instanceof ServerResponse)) return false;
  return response.headersSent || response.req.complete;
}

/** Responds to invalid HTTP with one problem document, and closes the connection. */
function rejectConnection(error: NodeJS.ErrnoException, socket: Socket): void {
  const isShakingHands = Reflect.get(socket, "secureConnecting") === true;
  if (error.code === "ECONNRESET" || !socket.writable || isShakingHands || isResponding(socket)) {
    socket.destroy();
    return;
  }
  const code = parserErrors[error.code ?? ""] ?? "BAD_REQUEST";
  const problem = buildProblem({ code, detail: error.message }, "none");
  const body = JSON.stringify(problem);
  socket.end(
    `HTTP/1.1 ${problem.status} ${problem.title}\r\n` +
      `content-type: application/problem+json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n` +
      `connection: close\r\n\r\n${body}`,
  );
  if (code === "REQUEST_TIMEOUT") closeOnInput(socket);
}

/**
 * One request and its response. Sends exactly one response, adds the headers that every response
 * has, and records it in the log and the metrics.
 */

import { randomBytes } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import {
  closeAfterUpload,
  concernsNode,
  headers,
  needsErrorEvent,
  REQUEST_ID_PATTERN,
} from "@kvcluster/protocol";
import type { TimeoutsConfig } from "../../config/index.ts";
import type { Identity } from "../../service/index.ts";
import {
  type AdmittedCall,
  ApiError,
  type CallSource,
  type ClientCertificate,
  NO_METHOD,
  type PublicFacts,
  type RequestMetrics,
  type Service,
} from "../../service/index.ts";
import { type CertificateSource, certificateOf } from "../../tls/index.ts";
import type { ApiLog, Connections } from "../listener/index.ts";
import type { PlainRequest } from "./fast-path/request.ts";
import { PlainResponse } from "./fast-path/response.ts";
import { peekTimeout } from "./request/deadline.ts";
import type { Target } from "./request/target.ts";
import { asErrorEvent, errorOf, problemResponse } from "./response/problem.ts";
import type { ResponseLimits } from "./response/response-limits.ts";
import type { PiecesResponse, Response, Route, StreamResponse } from "./route.ts";

/** Returns a function that gives a request its ID: the client's own, or a new, unique one. */
export function requestIds(): (request: { readonly headers: IncomingHttpHeaders }) => string {
  const prefix = randomBytes(4).toString("hex");
  let count = 0;
  return (request) => {
    const given = request.headers["x-request-id"];
    if (typeof given === "string" && REQUEST_ID_PATTERN.test(given)) return given;
    count += 1;
    return `${prefix}-${count.toString(36)}`;
  };
}

/** The dependencies that all requests of an HTTP server share. */
export interface ExchangeOptions {
  readonly admission: Service["admission"];
  readonly certificate: CertificateSource | null;
  readonly identified: Connections["identified"];
  readonly timeouts: TimeoutsConfig;
  readonly facts: PublicFacts;
  readonly logger: ApiLog;
  readonly metrics: RequestMetrics;
  readonly responses: ResponseLimits;
  /** Returns the longest time that a request read at `nowMs` may have waited since it arrived. */
  readonly waitedMs: (nowMs: number, socket: Socket) => number;
  /** True while the server closes or its node leaves the Service, which disables keep-alive. */
  readonly closing: () => boolean;
  readonly ended: (exchange: Exchange) => void;
}

/** A request and its response, as node:http or `PlainConnections` provide them. */
export interface RawExchange {
  readonly socket: Socket;
  readonly request: IncomingMessage | PlainRequest;
  readonly response: ServerResponse | PlainResponse;
}

/** Size of the largest rejected upload that is read to its end to keep its connection open. */
const DRAIN_BYTES_MAX = 65_536;

/** True when the rest of the body is too long, or of unknown length, to wait for. */
function leavesLongBody(request: RawExchange["request"]): boolean {
  if (request.complete) return false;
  if (request.headers["transfer-encoding"] !== undefined) return true;
  return Number(request.headers["content-length"] ?? 0) > DRAIN_BYTES_MAX;
}

/** Builds the error for a write whose response failed. It took effect, so it isn't retryable. */
function responseFailed(cause: unknown): ApiError {
  const why = "the request may have taken effect, but its response could not be sent";
  return new ApiError("OUTCOME_UNKNOWN", why, { cause, outcome: "unknown" });
}

/** Detects browsers, since any website can make one send its visitor's client certificate. */
function isFromBrowser({ origin, "sec-fetch-site": site }: IncomingHttpHeaders): boolean {
  return origin !== undefined || site !== undefined;
}

export class Exchange implements CallSource {
  readonly requestId: string;
  readonly target: Target;
  /** The request's route, or null if no route has this path and method. */
  readonly route: Route | null;
  /** This request's index in the list of open requests (`OpenExchanges`), which sets it. */
  index = -1;
  readonly authorization: string | undefined;
  readonly certificate: ClientCertificate | null;
  /** The earliest monotonic time at which the request's first bytes may have reached this machine. */
  readonly arrivedAtMs: number;
  readonly admitted: AdmittedCall;
  readonly socket: Socket;
  readonly #options: ExchangeOptions;
  readonly #request: RawExchange["request"];
  readonly #response: RawExchange["response"];
  #ended = false;
  /** Whether the connection closes after this response. */
  #isLast = false;

  constructor(
    options: ExchangeOptions,
    about: { readonly requestId: string; readonly target: Target; readonly route: Route | null },
    raw: RawExchange,
  ) {
    this.#options = options;
    this.requestId = about.requestId;
    this.target = about.target;
    this.route = about.route;
    this.socket = raw.socket;
    this.#request = raw.request;
    this.#response = raw.response;
    const { headers: given } = raw.request;
    this.authorization = given.authorization;
    const needsToken = given.authorization !== undefined || isFromBrowser(given);
    this.certificate = needsToken ? null : certificateOf(raw.socket, options.certificate);
    this.admitted = options.admission.open(about.route ?? NO_METHOD, this);
    const { openedAtMs } = this.admitted;
    this.arrivedAtMs = openedAtMs - options.waitedMs(openedAtMs, raw.socket);
  }

  get name(): string {
    return this.route?.name ?? "unknown";
  }

  get peer(): Socket {
    return this.socket;
  }

  rejectCertificate(error: unknown): unknown {
    // The certificate has expired, and clients present a new one only when they reconnect.
    this.#isLast = true;
    return error;
  }

  identified(identity: Identity): void {
    this.#options.identified(this.socket, identity);
  }

  timeoutMs(): number {
    return peekTimeout(this.target.query, this.#request.headers, this.#options.timeouts);
  }

  traceHeader(name: string): string | undefined {
    return this.#request.headers[name]?.toString();
  }

  evict(): void {
    this.socket.destroy();
  }

  /** Sends a response. Never throws. */
  send(response: Response): void {
    if (this.#ended) return;
    try {
      if (response.type !== "stream") this.admitted.authorizeResult(this.route?.mutates === true);
    } catch (error) {
      this.fail(error);
      return;
    }
    try {
      if (response.type === "stream") this.#stream(response);
      else if (response.type === "pieces") this.#writePieces(response);
      else this.#write(response.status, response.headers, response.body);
    } catch (error) {
      // Send an error if the response can't be written. That's a server bug, like a bad header.
      this.fail(this.route?.mutates === true ? responseFailed(error) : error);
      return;
    }
    if (response.type !== "stream") this.#succeed();
  }

  /** Responds with the problem document of an error. */
  fail(error: unknown): void {
    if (this.#ended) return;
    const apiError = errorOf(error, this.route);
    const delay = this.admitted.finish(apiError);
    // A deadline also passes when its client leaves, which says nothing about the store.
    const isCanceled = apiError.code === "DEADLINE_EXCEEDED" && this.socket.destroyed;
    // The deliberate delay isn't part of the request's latency, so that no alert fires.
    this.#record(isCanceled ? "CANCELED" : apiError.code);
    if (apiError.code === "INTERNAL" || apiError.code === "VALUE_UNREADABLE") this.#log(apiError);
    if (delay === undefined) this.#reject(apiError);
    else void delay.then(() => this.#reject(apiError));
  }

  #reject(apiError: ApiError): void {
    const problem = problemResponse(apiError, this.requestId, this.#options.facts.clusterId());
    const isEvent = needsErrorEvent(this.#request, apiError.code);
    const response = isEvent ? asErrorEvent(problem) : problem;
    // Close the connection after a node error. Behind a Service, a new one can reach another node.
    this.#isLast ||= concernsNode(apiError.code);
    this.#close();
    // If the status was already sent, closing the connection is the only way to signal failure.
    if (this.#response.headersSent) this.#response.destroy();
    else this.#write(response.status, response.headers, response.body);
  }

  #write(status: number, list: readonly string[], body: string | Uint8Array): void {
    const response = this.#response;
    // The client has disconnected.
    if (response.destroyed) return;
    const length = typeof body === "string" ? Buffer.byteLength(body) : body.length;
    this.#writeHead(status, list, status === 304 ? null : length);
    response.end(body);
  }

  #writePieces({ headers: list, pieces }: PiecesResponse): void {
    const response = this.#response;
    if (response.destroyed) return;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#writeHead(200, list, length);
    for (const piece of pieces.slice(0, -1)) response.write(piece);
    response.end(pieces.at(-1) ?? "");
  }

  /**
   * Sets the status and all headers, and reserves memory for a body of a known length.
   * @throws ApiError OVERLOADED
   */
  #writeHead(status: number, list: readonly string[], length: number | null): void {
    const { facts, closing, responses } = this.#options;
    // Reserve memory only for successful responses. Errors are short, and must always be sendable.
    if (length !== null && status < 400 && !this.#ended)
      responses.hold(this, this.#response, length);
    const all = [...list, headers.node, facts.nodeName, headers.requestId, this.requestId];
    if (this.#isLast || closing() || leavesLongBody(this.#request)) {
      if (!this.#request.complete) closeAfterUpload(this.#request);
      all.push("connection", "close");
    }
    if (length !== null) {
      this.admitted.count(length);
      all.push("content-length", String(length));
    }
    this.#response.writeHead(status, all);
  }

  #stream(reply: StreamResponse): void {
    const response = this.#response;
    if (response instanceof PlainResponse) throw new Error("a stream needs node:http");
    if (this.route?.streams !== "responses") throw new Error("the route declares no stream");
    this.#writeHead(200, reply.headers, null);
    response.once("close", () => this.admitted.close());
    reply.write(response, this.admitted).then(
      () => this.#succeed(),
      (error: unknown) => this.fail(error),
    );
  }

  #succeed(): void {
    this.#record("OK");
    this.#close();
  }

  #record(code: string): void {
    this.#ended = true;
    const route = this.route?.path ?? "unknown";
    this.#options.metrics.finished(this.#request.method ?? "", route, this.admitted.end(code));
  }

  #close(): void {
    void this.admitted.finish(null);
    this.admitted.close();
    this.#options.ended(this);
  }

  /** Logs an error that is the node's own. Keys and values are never logged. */
  #log({ code, extras }: ApiError): void {
    const { requestId, name: method } = this;
    const subject = this.admitted.identity?.subject ?? null;
    const about = { requestId, method, code, subject, err: extras.cause };
    this.#options.logger.error(about, "request failed");
  }
}

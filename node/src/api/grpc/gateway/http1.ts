/** HTTP/1.1 on the gRPC port: node:http parses it, under the time limits of HTTP/2 connections. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { abortHttp1, hasTooManyHeaders, limitParsers } from "../../http1/index.ts";
import {
  type ConnectionOptions,
  type RequestHeaders,
  type StreamListener,
  WAITING_BYTES_MAX,
} from "../http2/index.ts";
import type { Exchange } from "./exchange.ts";

/** Maximum pipelined HTTP/1.1 requests queued per connection, outside the memory budget. */
export const PIPELINED_MAX = 8;
/** Maximum total size of the headers of all queued pipelined requests. */
const PIPELINED_CHARS_MAX = 8192;

interface Http1Options
  extends Omit<ConnectionOptions, "handle" | "holdTooLarge" | "unfinished" | "frameQueue"> {
  /** Handles a request. It must not throw. */
  readonly handle: (exchange: Exchange) => StreamListener;
}

function toHeaders(request: IncomingMessage, names: ReadonlySet<string>): RequestHeaders {
  const headers = new Map([
    [":method", request.method ?? ""],
    [":path", request.url ?? ""],
  ]);
  for (const name of names) {
    const value = request.headers[name];
    if (typeof value === "string") headers.set(name, value);
  }
  return headers;
}

class Http1Exchange implements Exchange {
  readonly headers: RequestHeaders;
  idleMsMax: number;
  readonly #response: ServerResponse;
  readonly #options: Http1Options;
  #listener: StreamListener | null = null;
  #idleMs = 0;
  #isChunked = false;
  /** Bytes that remain to be written in the current chunk. */
  #chunkBytes = 0;

  constructor(response: ServerResponse, options: Http1Options) {
    this.headers = toHeaders(response.req, options.headerNames);
    // Drop the original headers, because only the copied ones count against the memory budget.
    Object.assign(response.req, { headers: {}, rawHeaders: [] });
    this.idleMsMax = options.stalledMs;
    this.#response = response;
    this.#options = options;
  }

  get isFull(): boolean {
    return this.#isOpen && this.#response.writableLength > WAITING_BYTES_MAX;
  }

  get #isOpen(): boolean {
    return !this.#response.writableEnded && !this.#response.destroyed;
  }

  start(): void {
    const request = this.#response.req;
    const listener = this.#options.handle(this);
    this.#listener = listener;
    this.#response.once("close", () => listener.closed());
    request.once("end", () => listener.ended());
    request.on("data", (piece: Buffer) => {
      if (!this.#isOpen) return;
      this.#idleMs = 0;
      request.pause();
      listener.received(piece);
    });
  }

  /** Asks the client to close the connection, unless the response has begun. */
  makeLast(): void {
    this.#response.shouldKeepAlive = false;
  }

  /** Always admits the call: HTTP/1.1 clients can't pile up canceled calls on one connection. */
  claim(): boolean {
    return true;
  }

  reject(): void {
    this.makeLast();
  }

  requestMore(): void {
    this.#response.req.resume();
  }

  respond(status: number, headers: Readonly<Record<string, string>>): void {
    if (!this.#isOpen) return;
    this.#response.writeHead(status, headers);
    // Frame HTTP chunks ourselves, so that one message can span many writes but be one chunk.
    this.#isChunked = this.#response.chunkedEncoding;
    this.#response.chunkedEncoding = false;
  }

  beginChunk(bytes: number): void {
    this.#chunkBytes = bytes;
    if (this.#isChunked) this.#write(`${bytes.toString(16)}\r\n`);
  }

  write(piece: Uint8Array): void {
    if (piece.length === 0) return;
    if (this.#chunkBytes === 0) this.beginChunk(piece.length);
    this.#chunkBytes -= piece.length;
    if (this.#chunkBytes < 0) throw new Error("a chunk is longer than it was announced");
    this.#write(piece);
    if (this.#isChunked && this.#chunkBytes === 0) this.#write("\r\n");
  }

  end(): void {
    if (!this.#isOpen) return;
    [this.#idleMs, this.idleMsMax] = [0, this.#options.stalledMs];
    this.#response.end(this.#isChunked ? "0\r\n\r\n" : "");
    // Keep reading, as many clients read the response only after sending the whole request.
    this.requestMore();
  }

  abort(): void {
    this.#response.destroy();
  }

  tick(elapsedMs: number): void {
    this.#listener?.tick?.(elapsedMs);
    if (this.#idleMs < this.idleMsMax) this.#idleMs += elapsedMs;
    else this.abort();
  }

  #write(piece: Uint8Array | string): void {
    if (this.#isOpen) this.#response.write(piece, this.#written);
  }

  readonly #written = (): void => {
    this.#idleMs = 0;
    if (!this.isFull) this.#listener?.drained();
  };
}

/** Serves the requests of a connection one at a time (RFC 9112 §9.3.2). */
export class Http1Connection {
  isAuthenticated = false;
  readonly #socket: Socket;
  readonly #options: Http1Options;
  /** The connection's requests in order. The first one is being served. */
  readonly #exchanges: Http1Exchange[] = [];
  #isDraining = false;
  #idleMs = 0;
  #idleMsMax: number;

  constructor(socket: Socket, options: Http1Options) {
    this.#socket = socket;
    this.#options = options;
    this.#idleMsMax = options.prefaceMs;
  }

  get isBusy(): boolean {
    return this.#exchanges.length > 0;
  }

  /**
   * Ends the connection with its next response, or after a whole tick without a request. HTTP/1.1
   * has no GOAWAY, so closing it at once could leave the outcome of a request unknown.
   */
  drain(): void {
    this.#isDraining = true;
    this.#exchanges[0]?.makeLast();
  }

  tick(elapsedMs: number): void {
    const [current] = this.#exchanges;
    const idleMsMax = this.#isDraining ? elapsedMs : this.#idleMsMax;
    if (current !== undefined) current.tick(elapsedMs);
    else if (this.#idleMs < idleMsMax) this.#idleMs += elapsedMs;
    else this.#socket.destroy();
  }

  enqueue(response: ServerResponse): void {
    if (hasTooManyHeaders(response.req)) {
      this.#options.onRejected("HEADERS_TOO_LARGE");
      if (!this.isBusy) response.writeHead(431, { connection: "close" }).end();
      abortHttp1(this.#socket);
      return;
    }
    const exchange = new Http1Exchange(response, this.#options);
    const pipelined = [...this.#exchanges, exchange].slice(1);
    const text = pipelined.flatMap(({ headers }) => [...headers.values()]).join("");
    if (pipelined.length > PIPELINED_MAX || text.length > PIPELINED_CHARS_MAX) {
      abortHttp1(this.#socket);
      return;
    }
    response.once("close", () => {
      this.#exchanges.shift();
      this.#startNext();
    });
    if (this.#exchanges.push(exchange) === 1) this.#startNext();
  }

  #startNext(): void {
    [this.#idleMs, this.#idleMsMax] = [0, this.#options.keepAliveMs];
    if (this.#isDraining) this.#exchanges[0]?.makeLast();
    if (this.#socket.writable) this.#exchanges[0]?.start();
  }
}

/** Serves sockets that another server has accepted. */
export class Http1Server {
  readonly #server: Server;
  readonly #connections = new WeakMap<Socket, Http1Connection>();

  constructor(headerBytesMax: number) {
    const options = { maxHeaderSize: headerBytesMax, keepAliveTimeout: 0 };
    const enqueue = ({ socket }: IncomingMessage, response: ServerResponse): void =>
      this.#connections.get(socket)?.enqueue(response);
    // A server may ignore unknown expectations (RFC 9110 §10.1.1).
    this.#server = createServer(options, enqueue).on("checkExpectation", enqueue);
    limitParsers(this.#server, "connection");
  }

  serve(socket: Socket, setup: Http1Options): Http1Connection {
    const connection = new Http1Connection(socket, setup);
    this.#connections.set(socket, connection);
    this.#server.emit("connection", socket);
    // A data listener makes node:http read from the stream instead of the socket's handle. That
    // keeps already-read bytes in order, and avoids findings/node-https-paused-parser.sh.
    socket.on("data", () => undefined);
    // Only record a parse error. node:http itself responds to it and destroys the socket.
    socket.once("error", ({ code = "" }: NodeJS.ErrnoException) => {
      if (code === "HPE_HEADER_OVERFLOW") setup.onRejected("HEADERS_TOO_LARGE");
      else if (code.startsWith("HPE_")) setup.onRejected("BAD_REQUEST");
    });
    return connection;
  }
}

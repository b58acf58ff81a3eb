/**
 * Bounds the work and the memory of node:http's parser, on either client port. Node has no public
 * interface that stops a parser within a read or reports unfinished headers. So this file uses
 * private ones, and a server can't be created without them.
 */
import { createServer, IncomingMessage, type Server } from "node:http";
import { Socket } from "node:net";
import { UnfinishedHeaders } from "./unfinished-headers.ts";

/** The return value with which an llhttp callback signals a parse error. */
const STOP = -1;
/** The HTTP body chunks allowed per socket read, plus one more for each `bytesPerChunk`. */
const CHUNKS = { perRead: 16, bytesPerChunk: 256 } as const;
/** How many tiny HTTP body chunks per second all requests may send beyond their own limits. */
export const EXTRA_CHUNKS_PER_SECOND = 25_000;

/** Maximum number of headers in a request, the same as for HTTP/2. */
export const HEADERS_MAX = 128;

/** Reports whether the parser has dropped excess headers, so the request must be rejected. */
export function hasTooManyHeaders({ rawHeaders }: IncomingMessage): boolean {
  return rawHeaders.length > 2 * HEADERS_MAX;
}

type Callback = (...args: unknown[]) => unknown;

/** Throws if node:http lacks a private member that the limits need. */
function requireInternals(): void {
  const socket = new Socket();
  createServer().emit("connection", socket);
  const parser: object = Object(Reflect.get(socket, "parser"));
  const hasMethod = (owner: object, key: PropertyKey): boolean =>
    typeof Reflect.get(owner, key) === "function";
  const hasCallback = (name: string): boolean => {
    const slot: unknown = Reflect.get(parser.constructor, name);
    return typeof slot === "number" && hasMethod(parser, slot);
  };
  const missing = Object.entries({
    "HTTPParser.kOnBody": hasCallback("kOnBody"),
    "HTTPParser.kOnHeaders": hasCallback("kOnHeaders"),
    "parser.onIncoming": hasMethod(parser, "onIncoming"),
    "parser.remove": hasMethod(parser, "remove"),
    "parser._headers": Array.isArray(Reflect.get(parser, "_headers")),
    "request._dump": hasMethod(IncomingMessage.prototype, "_dump"),
  }).flatMap(([name, isPresent]) => (isPresent ? [] : name));
  socket.destroy();
  if (missing.length === 0) return;
  throw new Error(
    `can't limit HTTP/1 requests, because Node ${process.version} lacks ${missing.join(", ")}: ` +
      "use the Node version of this release's image",
  );
}

/** Replaces a callback of a socket's parser, until Node frees the parser for reuse. */
function replaceCallback(
  socket: Socket,
  name: "kOnBody" | "kOnHeaders",
  replace: (original: Callback) => Callback | null,
): void {
  const parser: object = Object(Reflect.get(socket, "parser"));
  const slot: unknown = Reflect.get(parser.constructor, name);
  // A socket has no parser once Node has freed it.
  if (typeof slot !== "number" || socket.destroyed) return;
  const original: Callback = Reflect.get(parser, slot);
  Reflect.set(parser, slot, replace(original.bind(parser)));
  // Undo the override when Node frees the parser for reuse, which can precede socket close.
  const remove: Callback = Reflect.get(parser, "remove");
  Reflect.set(parser, "remove", () => {
    Object.assign(parser, { [slot]: original, remove });
    return remove.call(parser);
  });
}

/**
 * Destroys the socket and stops its parser, which would otherwise turn the rest of its last read
 * into thousands of requests or chunks. Node resets `onIncoming` before it reuses a parser.
 */
export function abortHttp1(socket: Socket): void {
  Reflect.set(Object(Reflect.get(socket, "parser")), "onIncoming", () => STOP);
  replaceCallback(socket, "kOnBody", () => null);
  socket.destroy();
}

/**
 * Aborts connections that send too many small chunks or leave too many headers unfinished.
 *
 * @param ready the event after which the server's connections have a parser
 * @throws Error if this version of Node can't enforce the limits
 */
export function limitParsers(server: Server, ready: "connection" | "secureConnection"): void {
  requireInternals();
  server.maxHeadersCount = HEADERS_MAX + 1;
  const chunks = new ChunkLimit();
  for (const event of ["request", "checkExpectation"])
    server.prependListener(event, (request: IncomingMessage) => chunks.apply(request));
  const unfinished = new UnfinishedHeaders();
  server.on(ready, (socket: Socket) => {
    const abortIfUnfinished = (): void => {
      if (Reflect.get(socket, "parser")?._headers.length > 0) abortHttp1(socket);
    };
    // Track a connection once its request has 32 headers, when the parser calls `kOnHeaders`.
    replaceCallback(socket, "kOnHeaders", (onHeaders) => (...args) => {
      unfinished.add(abortIfUnfinished);
      return onHeaders(...args);
    });
  });
}

/** Limits HTTP body chunks. Even a 6-byte chunk of a rejected request costs a callback. */
class ChunkLimit {
  #second = 0;
  #extraChunks = 0;

  apply(request: IncomingMessage): void {
    if (request.headers["transfer-encoding"] === undefined && !hasTooManyHeaders(request)) return;
    const { push, socket } = request;
    let [bytesRead, allowed] = [0, 0];
    request.push = (chunk: Buffer | null): boolean => {
      if (socket.bytesRead !== bytesRead) [bytesRead, allowed] = [socket.bytesRead, CHUNKS.perRead];
      allowed += (chunk?.length ?? 0) / CHUNKS.bytesPerChunk - 1;
      if (allowed < 0 && !this.#takeExtra()) abortHttp1(socket);
      return socket.destroyed ? false : push.call(request, chunk);
    };
    // Override `_dump`, because node:http would discard an unread body without calling `push`.
    Reflect.set(request, "_dump", () => request.removeAllListeners("data").resume());
  }

  #takeExtra(): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) [this.#second, this.#extraChunks] = [second, 0];
    this.#extraChunks += 1;
    return this.#extraChunks <= EXTRA_CHUNKS_PER_SECOND;
  }
}

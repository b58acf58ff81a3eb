/**
 * The fast path: serves simple ("plain") requests without node:http, whose objects and events cost
 * more CPU than the rest of a get or put on this thread. As soon as anything else arrives,
 * node:http takes over and keeps the connection. That happens only between two requests, and with
 * all bytes since the last one, so no bytes are ever parsed in two ways.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { readyEvent, rejectCertificate } from "../connections/listener.ts";
import type { Exchange } from "../exchange.ts";
import {
  KnownHeaders,
  PLAIN_HEAD_BYTES_MAX,
  type PlainRequest,
  readPlainRequest,
} from "./request.ts";
import { PlainResponse } from "./response.ts";

/** Maximum number of bytes that a client may pipeline while it awaits a response. */
const HELD_BYTES_MAX = 131_072;
/** Memory that each buffered piece takes in addition to its bytes. */
const PIECE_BYTES = 256;

export interface PlainOptions {
  /** Whether every client needs a certificate. */
  readonly needsCertificate: boolean;
  readonly headBytesMax: number;
  /** Responds to a request, now or later. */
  readonly serve: (request: PlainRequest, response: PlainResponse, socket: Socket) => Exchange;
}

export class PlainConnections {
  readonly server: Server;
  readonly headBytesMax: number;
  readonly serve: PlainOptions["serve"];
  /** Header lines of a response that keeps the connection open. */
  readonly keepAliveHeaders: string;
  /** How long an idle connection is kept open. */
  readonly idleMs: number;
  readonly knownHeaders: KnownHeaders = new KnownHeaders();
  readonly #listeners: readonly unknown[];
  #heldMs = 0;

  /** Replaces node:http's connection listener. Listeners that are added later aren't affected. */
  constructor(server: Server, { needsCertificate, headBytesMax, serve }: PlainOptions) {
    this.server = server;
    this.headBytesMax = Math.min(headBytesMax, PLAIN_HEAD_BYTES_MAX);
    this.serve = serve;
    const { keepAliveTimeout, keepAliveTimeoutBuffer, timeout } = server;
    const seconds = Math.floor(keepAliveTimeout / 1000);
    const limit = keepAliveTimeout === 0 ? "" : `Keep-Alive: timeout=${seconds}\r\n`;
    this.keepAliveHeaders = `Connection: keep-alive\r\n${limit}`;
    this.idleMs = keepAliveTimeout === 0 ? timeout : keepAliveTimeout + keepAliveTimeoutBuffer;
    const event = readyEvent(server);
    this.#listeners = server.listeners(event);
    server.removeAllListeners(event);
    server.on(event, (socket: Socket) => {
      // Make Node cache the address now, as a client can reset the connection after its request.
      Reflect.get(socket, "remoteAddress");
      if (needsCertificate && rejectCertificate(server, socket)) return;
      new PlainConnection(this, socket).listen();
    });
  }

  /** How long the request being parsed was held back until an earlier response was sent. */
  get heldMs(): number {
    return this.#heldMs;
  }

  /** Hands a connection over to node:http, with the `bytes` that were already read. */
  handOver(socket: Socket, bytes: Buffer, heldMs: number): void {
    // Start the socket's next read now. Otherwise Node starts it on the next tick even if the
    // socket is paused, which defeats node:http's backpressure on clients that don't read
    // responses. The read never completes, because the HTTP parser takes all further input.
    socket.read(0);
    for (const listener of this.#listeners) {
      if (typeof listener === "function") listener.call(this.server, socket);
    }
    this.#heldMs = heldMs;
    socket.emit("data", bytes);
    this.#heldMs = 0;
  }
}

/** A connection that bypasses node:http, because all its requests so far were simple ones. */
class PlainConnection {
  readonly socket: Socket;
  readonly #all: PlainConnections;
  /** True while a request awaits its response, or the connection is ending. */
  #isBusy = false;
  #isLast = false;
  /** The state of the request that is waiting for its response, or null. */
  #exchange: Exchange | null = null;
  /** Bytes that arrived while an earlier request was being served. */
  #held: Buffer[] = [];
  #heldBytes = 0;
  #heldSinceMs = 0;
  #hasDiscarded = false;
  /** How long the connection may be inactive before it's closed. */
  #silentMsMax = 0;

  constructor(all: PlainConnections, socket: Socket) {
    this.#all = all;
    this.socket = socket;
  }

  /** The Connection and Keep-Alive header lines of the next response. */
  get headers(): string {
    return this.#isLast ? "Connection: close\r\n" : this.#all.keepAliveHeaders;
  }

  listen(): void {
    this.#limitSilence(this.#all.server.headersTimeout);
    this.socket.on("data", this.#onData).on("end", this.#onEnd);
    this.socket.on("timeout", this.#onTimeout).on("error", this.#onError);
  }

  /**
   * Called once a response is written.
   * @param isLast whether it had `Connection: close`
   */
  finish(isLast: boolean): void {
    this.#exchange = null;
    if (isLast || this.#isLast) {
      this.#close();
      return;
    }
    this.#limitSilence(this.#all.idleMs);
    if (this.#held.length === 0) this.#isBusy = false;
    // The client has pipelined more requests, so let node:http take over the connection.
    else process.nextTick(() => this.#handOver(Buffer.concat(this.#held), this.#heldSinceMs));
  }

  readonly #onData = (bytes: Buffer): void => {
    if (this.#isBusy) {
      this.#hold(bytes);
      return;
    }
    // Ignore further input once the connection's last response has been sent.
    if (!this.socket.writable) return;
    const request = readPlainRequest(bytes, this.#all.headBytesMax, this.#all.knownHeaders);
    // node:http takes care of clients that don't read their responses.
    if (request === null || this.socket.writableNeedDrain) {
      this.#handOver(bytes, performance.now());
      return;
    }
    this.#isBusy = true;
    const response = new PlainResponse(this);
    const exchange = this.#all.serve(request, response, this.socket);
    if (!response.headersSent) this.#exchange = exchange;
  };

  /** Buffers pipelined bytes. Over the limit, it drops them and closes after the next response. */
  #hold(bytes: Buffer): void {
    if (this.#isLast) return;
    if (this.#held.length === 0) this.#heldSinceMs = performance.now();
    this.#held.push(bytes);
    const size = bytes.length + PIECE_BYTES;
    this.#heldBytes += size;
    if (this.#heldBytes <= HELD_BYTES_MAX && this.#exchange?.admitted.tryHoldRequest(size)) return;
    this.#isLast = true;
    this.#hasDiscarded = true;
    this.#held = [];
  }

  #close(): void {
    const { socket } = this;
    this.#isLast = true;
    if (!this.#hasDiscarded) {
      socket.destroySoon();
      return;
    }
    // The client is still sending. If the connection were closed now, the system would reset it,
    // and the client might never see its response (RFC 9112, 9.6).
    socket.end();
    setTimeout(() => socket.destroy(), this.#all.server.requestTimeout).unref();
  }

  #handOver(bytes: Buffer, sinceMs: number): void {
    const { socket } = this;
    // The client has disconnected.
    if (!socket.writable) return;
    socket.off("data", this.#onData).off("end", this.#onEnd);
    socket.off("timeout", this.#onTimeout).off("error", this.#onError);
    this.#all.handOver(socket, bytes, performance.now() - sinceMs);
  }

  #limitSilence(milliseconds: number): void {
    if (this.#silentMsMax === milliseconds) return;
    this.#silentMsMax = milliseconds;
    this.socket.setTimeout(milliseconds);
  }

  readonly #onTimeout = (): void => {
    const { socket } = this;
    const { server } = this.#all;
    const isWaiting = this.#isBusy || socket.writableLength > 0;
    if (isWaiting && this.#silentMsMax < server.timeout) {
      this.#limitSilence(server.timeout);
    } else if (socket.bytesRead === 0) {
      const error = Object.assign(new Error("no request"), { code: "ERR_HTTP_REQUEST_TIMEOUT" });
      server.emit("clientError", error, socket);
    } else {
      socket.destroy();
    }
  };

  /** Ends the connection when the client does, like node:http with `httpAllowHalfOpen: false`. */
  readonly #onEnd = (): void => {
    this.socket.end();
  };

  /** Ignores socket errors, since the socket destroys itself. */
  readonly #onError = (): void => {};
}

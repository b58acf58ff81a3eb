/** One request and its response on a connection (RFC 9113 §5.1). */
import type { MemoryClient } from "../../../service/index.ts";
import { encodeWords, errorCodes, frameTypes } from "./frames.ts";
import type { Handlers } from "./handlers.ts";
import type { RequestHeaders } from "./request-headers.ts";
import { Response, type Sender } from "./sender.ts";

/** Bytes that a client may send on a stream before its handler has read them. */
export const STREAM_WINDOW_BYTES: number = 256 * 1024;
/** How long a client has to end its side after the server has ended its own. */
export const LINGER_MS = 5_000;

/** Is called while frames are read or written, so it must not throw. */
export interface StreamListener {
  /**
   * @param piece is valid only during this call
   * @param isLast `ended` follows at once
   */
  received(piece: Buffer, isLast?: boolean): void;
  /** The request is complete. */
  ended(): void;
  /** Time has passed. */
  tick?(elapsedMs: number): void;
  /** The stream takes more of the response. */
  drained(): void;
  /** Both sides have ended, or one has reset the stream, or the connection is gone. */
  closed(): void;
}

/** A stream as its handler uses it. */
export interface ServerStream {
  readonly headers: RequestHeaders;
  /** The stream is reset after this long without progress. */
  idleMsMax: number;
  /** Too much of the response waits for the client. */
  readonly isFull: boolean;
  /**
   * Says whose call this is, before its work begins. Returns false if that client has canceled too
   * many unfinished calls on this connection, which it may share with others.
   */
  claim(client: MemoryClient): boolean;
  /** Lets the client send more. Call it when all that has arrived was used. */
  requestMore(): void;
  respond(headers: Buffer): void;
  /** @param piece must not change afterwards */
  write(piece: Uint8Array): void;
  /** Every handler must call it, even on a closed stream. Only the first call has an effect. */
  end(trailers: Buffer): void;
  abort(): void;
  /** Frees the stream at once, and tells the client that it can repeat the request. */
  reject(): void;
}

/** What a stream needs of its connection. */
export interface StreamOwner {
  readonly sender: Sender;
  readonly handlers: Handlers;
  readonly stalledMs: number;
  /** The client's setting for the window of a new stream. */
  initialWindowBytes: number;
  claim(client: MemoryClient): boolean;
  sendReset(streamId: number, code: number): void;
  closed(stream: Stream): void;
}

export class Stream implements ServerStream {
  readonly id: number;
  readonly headers: RequestHeaders;
  readonly response: Response;
  listener: StreamListener | null = null;
  idleMsMax: number;
  readonly #owner: StreamOwner;
  #client: MemoryClient = null;
  #hasTicked = false;
  #idleMs = 0;
  #windowBytes = STREAM_WINDOW_BYTES;
  #receivedBytes = 0;
  #isReceiving = true;
  #isSending = true;
  #isResponded = false;
  #isHandled = false;
  #isClosed = false;

  constructor(id: number, headers: RequestHeaders, owner: StreamOwner) {
    this.id = id;
    this.headers = headers;
    this.response = new Response(id, owner.initialWindowBytes);
    this.idleMsMax = owner.stalledMs;
    this.#owner = owner;
    owner.handlers.start();
  }

  get isFull(): boolean {
    return this.response.isFull;
  }

  /** A part of the response was sent. */
  get isResponded(): boolean {
    return this.#isResponded;
  }

  /** It has been open for a tick, and its client hasn't ended the request or doesn't read. */
  get waitsForClient(): boolean {
    return this.#hasTicked && (this.#isReceiving || this.response.windowBytes <= 0);
  }

  claim(client: MemoryClient): boolean {
    if (this.#isClosed) return false;
    this.#client = client;
    return this.#owner.claim(client);
  }

  requestMore(): void {
    if (this.#isClosed || !this.#isReceiving || this.#windowBytes > STREAM_WINDOW_BYTES / 2) return;
    this.#owner.sender.control({
      type: frameTypes.windowUpdate,
      flags: 0,
      streamId: this.id,
      payload: encodeWords(STREAM_WINDOW_BYTES - this.#windowBytes),
    });
    this.#windowBytes = STREAM_WINDOW_BYTES;
  }

  respond(headers: Buffer): void {
    if (this.#isClosed || this.#isHandled) return;
    this.response.headers = headers;
    this.#owner.sender.offer(this.response);
  }

  write(piece: Uint8Array): void {
    if (this.#isClosed || this.#isHandled) return;
    this.response.append(piece);
    this.#owner.sender.offer(this.response);
  }

  end(trailers: Buffer): void {
    if (this.#isHandled) return;
    this.#isHandled = true;
    this.#owner.handlers.finish(this.#client, this.#isClosed);
    if (this.#isClosed) return;
    this.#idleMs = 0;
    this.idleMsMax = this.#owner.stalledMs;
    this.response.trailers = trailers;
    this.#owner.sender.offer(this.response);
    this.requestMore();
  }

  /** Not with CANCEL: etcd's client would end its watches instead of opening them again. */
  abort(): void {
    this.reset(errorCodes.internal);
  }

  reject(): void {
    this.reset(errorCodes.refusedStream);
  }

  reset(code: number): void {
    if (!this.#isClosed) this.#owner.sendReset(this.id, code);
    this.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (!this.#isHandled) this.#owner.handlers.abandon(this.#client);
    this.#owner.sender.withdraw(this.response);
    this.#owner.closed(this);
    this.listener?.closed();
  }

  /**
   * Takes a part of the request's body. Returns the error code to reset the stream with, if any.
   * @param frameBytes with the padding, which counts for the window
   */
  receive(piece: Buffer, frameBytes: number, isLast: boolean): number | null {
    if (!this.#isReceiving) return errorCodes.streamClosed;
    this.#windowBytes -= frameBytes;
    if (this.#windowBytes < 0) return errorCodes.flowControl;
    this.#receivedBytes += piece.length;
    if (isLast && !this.#hasAnnouncedLength()) return errorCodes.protocol;
    this.#isReceiving = !isLast;
    if (this.#isHandled) {
      this.requestMore();
    } else {
      if (piece.length > 0) this.#idleMs = 0;
      this.listener?.received(piece, isLast);
      if (isLast) this.listener?.ended();
    }
    if (isLast && !this.#isSending) this.close();
    return null;
  }

  /** The sender has taken a part of the response. */
  sent(isComplete: boolean): void {
    this.#idleMs = 0;
    this.#isResponded = true;
    if (!this.isFull) this.listener?.drained();
    if (!isComplete) return;
    this.#isSending = false;
    this.idleMsMax = LINGER_MS;
    if (!this.#isReceiving) this.close();
  }

  tick(elapsedMs: number): void {
    this.listener?.tick?.(elapsedMs);
    this.#hasTicked = true;
    // Compared before it's raised, because only a part of the first interval was idle.
    if (this.#idleMs < this.idleMsMax) this.#idleMs += elapsedMs;
    else this.reset(this.#isSending ? errorCodes.internal : errorCodes.none);
  }

  #hasAnnouncedLength(): boolean {
    const announced = this.headers.get("content-length");
    return announced === undefined || Number(announced) === this.#receivedBytes;
  }
}

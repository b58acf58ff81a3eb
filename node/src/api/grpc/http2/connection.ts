/**
 * The server's side of an HTTP/2 connection (RFC 9113). It knows nothing of gRPC, TLS or clocks:
 * it gets bytes and ticks, and calls a handler for each request. Everything that a client can make
 * it keep or do has a limit. ADR 9 explains why this isn't node:http2.
 */

import type { FrameQueue } from "./frame-queue.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  encodeWords,
  errorCodes,
  type Frame,
  FrameReader,
  frameFlags,
  frameTypes,
  LOWER31_BITS,
  overloaded,
  protocolError,
  settingIds,
  unpadded,
  WINDOW_BYTES_MAX,
} from "./frames.ts";
import {
  areTrailers,
  checkPriority,
  type HeaderBlock,
  HeaderReader,
  type RequestHeaders,
  toRequestHeaders,
} from "./request-headers.ts";
import { Sender } from "./sender.ts";
import { encodeSettings, readInitialWindow, windowTooLarge } from "./settings.ts";
import {
  LINGER_MS,
  type ServerStream,
  STREAM_WINDOW_BYTES,
  Stream,
  type StreamListener,
  type StreamOwner,
} from "./stream.ts";

/** Clients queue further calls, which keeps a burst from being rejected. */
export const STREAMS_MAX = 1000;
/**
 * Watches and waiting locks raise that limit in steps, because the call that they wait for would
 * otherwise be queued behind them forever. The next two limits grow by as much.
 */
export const EXTRA_STREAMS_MAX = 15_000;
const EXTRA_STREAMS_STEP = 500;
/** Handlers continue after a reset, so closed streams count ("rapid reset", CVE-2023-44487). */
export const HANDLERS_MAX: number = 2 * STREAMS_MAX;
/**
 * Allowance for frames that lead to no response: resets, pings, settings, empty and invalid frames.
 * Time and responses restore it, because gRPC clients ping after responses to estimate bandwidth.
 */
export const WASTED_FRAMES_MAX: number = 2 * STREAMS_MAX;
const WASTED_FRAMES_PER_SECOND = 100;
/** Frames of one read that never wait, so that floods don't delay quiet clients. */
export const PROMPT_FRAMES = 16;
/** Restored as soon as it's used. The streams' windows and their handlers limit the memory. */
const CONNECTION_WINDOW_BYTES = 1024 * 1024;

const noBytes = Buffer.alloc(0);

/** The part of a socket that a connection uses. */
export interface Wire {
  write(bytes: Buffer, written?: () => void): boolean;
  end(bytes: Buffer): unknown;
  destroy(): unknown;
  pause(): unknown;
  resume(): unknown;
}

export interface ConnectionSetup {
  readonly headerBytesMax: number;
  /** The headers that the handler reads. Others aren't kept. */
  readonly headerNames: ReadonlySet<string>;
  /** Shared by all connections. */
  readonly frameQueue: FrameQueue;
  /** Time limit for the client's first frame. */
  readonly prefaceMs: number;
  /** How long a connection without streams stays open. */
  readonly keepAliveMs: number;
  /** How long a stream can be without progress, unless its handler allows more. */
  readonly stalledMs: number;
  /** Must not throw. Returns null to reject the stream, which lets the client try again. */
  readonly handle: (stream: ServerStream) => StreamListener | null;
}

type Phase = "preface" | "settings" | "open" | "draining" | "ended";

export class Connection {
  /** Its client has shown who it is, so it isn't cut off when many others flood the server. */
  isAuthenticated = false;
  readonly #wire: Wire;
  readonly #setup: ConnectionSetup;
  readonly #frames = new FrameReader();
  readonly #headers: HeaderReader;
  readonly #sender: Sender;
  readonly #owner: StreamOwner;
  #streams = new Map<number, Stream>();
  #closedSinceCopy = 0;
  #phase: Phase = "preface";
  /** The highest ID that the client has used before the connection began to drain. */
  #lastStreamId = 0;
  #handlers = 0;
  /** Of the previous request, until the next tick. */
  #lastFields: HeaderBlock["fields"] = [];
  #lastHeaders: RequestHeaders | null = null;
  /** The IDs of the streams that have no time limit. */
  readonly #longLived = new Set<number>();
  #extraStreams = 0;
  #wastedFrames = 0;
  #usedWindowBytes = 0;
  #idleMs = 0;

  constructor(wire: Wire, setup: ConnectionSetup) {
    this.#wire = wire;
    this.#setup = setup;
    this.#headers = new HeaderReader(setup.headerBytesMax);
    this.#sender = new Sender({
      write: (bytes, written) => wire.write(bytes, written),
      sent: (streamId, isComplete) => {
        this.#wastedFrames = Math.max(0, this.#wastedFrames - 2);
        this.#streams.get(streamId)?.sent(isComplete);
      },
    });
    this.#owner = {
      sender: this.#sender,
      stalledMs: setup.stalledMs,
      initialWindowBytes: DEFAULT_WINDOW_BYTES,
      handled: () => {
        this.#handlers -= 1;
      },
      closed: ({ id }) => {
        this.#forget(id);
        this.#longLived.delete(id);
        this.#endIfDrained();
      },
    };
    const settings = encodeSettings([
      [settingIds.maxConcurrentStreams, STREAMS_MAX],
      [settingIds.initialWindowSize, STREAM_WINDOW_BYTES],
      [settingIds.maxHeaderListSize, setup.headerBytesMax],
    ]);
    this.#control(frameTypes.settings, settings);
    this.#control(
      frameTypes.windowUpdate,
      encodeWords(CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES),
    );
  }

  get isBusy(): boolean {
    return this.#streams.size > 0;
  }

  receive(bytes: Buffer): void {
    if (this.#phase === "ended") return;
    this.#frames.push(bytes);
    this.#readFrames();
  }

  /** The socket takes bytes again. */
  drained(): void {
    this.#sender.drained();
  }

  /** The socket is closed. */
  closed(): void {
    this.#phase = "ended";
    this.#frames.clear();
    for (const stream of this.#streams.values()) stream.close();
  }

  /** Takes no more requests, and ends after the last response. Clients repeat the others (§6.8). */
  drain(): void {
    if (this.#phase === "draining" || this.#phase === "ended") return;
    if (this.#phase !== "open") {
      this.#fail(new ConnectionError(errorCodes.none, ""));
      return;
    }
    this.#phase = "draining";
    this.#control(frameTypes.goAway, encodeWords(this.#lastStreamId, errorCodes.none));
    this.#endIfDrained();
  }

  tick(elapsedMs: number): void {
    this.#toHeaders([]);
    const restored = (WASTED_FRAMES_PER_SECOND * elapsedMs) / 1000;
    this.#wastedFrames = Math.max(0, this.#wastedFrames - restored);
    for (const stream of this.#streams.values()) stream.tick(elapsedMs);
    if (this.#streams.size > 0) return;
    const { prefaceMs, keepAliveMs } = this.#setup;
    const idleMs = this.#idleMs;
    this.#idleMs += elapsedMs;
    if (this.#phase !== "ended") {
      if (idleMs >= (this.#phase === "open" ? keepAliveMs : prefaceMs)) this.drain();
    } else if (idleMs >= Math.max(LINGER_MS, this.#setup.stalledMs)) this.#wire.destroy();
  }

  /** Returns false if the rest has to wait. */
  #readFrames(): boolean {
    const { frameQueue } = this.#setup;
    try {
      if (this.#phase === "preface") {
        if (!this.#frames.readPreface()) return true;
        this.#phase = "settings";
      }
      for (
        let count = 0;
        count < PROMPT_FRAMES || frameQueue.hasTime || this.#frames.isEmpty;
        count += 1
      ) {
        const frame = this.#frames.next();
        if (frame === null) return true;
        frameQueue.countFrame();
        this.#take(frame);
        this.#sender.checkBacklog();
      }
      if (!frameQueue.wait(this.#resume, this.isAuthenticated))
        throw overloaded("too many connections send many frames");
      this.#wire.pause();
      return false;
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#fail(error);
      return true;
    }
  }

  readonly #resume = (): void => {
    if (this.#readFrames()) this.#wire.resume();
  };

  #take(frame: Frame): void {
    const { type } = frame;
    if (this.#phase === "settings") {
      if (type !== frameTypes.settings) throw protocolError("the first frame must be SETTINGS");
      this.#phase = "open";
    }
    if (
      type === frameTypes.headers ||
      type === frameTypes.continuation ||
      this.#headers.isInBlock
    ) {
      const block = this.#headers.read(frame);
      if (block !== null) this.#takeHeaders(block);
    } else if (type === frameTypes.data) this.#takeData(frame);
    else if (type === frameTypes.windowUpdate) this.#takeWindowUpdate(frame);
    else if (type === frameTypes.reset) this.#takeReset(frame);
    else {
      this.#waste();
      if (type === frameTypes.settings) this.#takeSettings(frame);
      if (type === frameTypes.ping) this.#acknowledge(frame, frame.payload);
      if (type === frameTypes.priority) checkPriority(frame.payload, frame.streamId);
      if (type === frameTypes.pushPromise) throw protocolError("a client can't push");
    }
  }

  #takeHeaders(block: HeaderBlock): void {
    const { streamId, endsStream, fields } = block;
    const known = this.#streams.get(streamId);
    if (known !== undefined) {
      const errorCode = known.receive(noBytes, 0, areTrailers(block));
      if (errorCode !== null || !areTrailers(block))
        this.#reset(streamId, errorCode ?? errorCodes.protocol);
      return;
    }
    if (streamId % 2 === 0 || streamId <= this.#lastStreamId) {
      throw protocolError(`a request can't have the stream ID ${streamId}`);
    }
    if (this.#phase === "draining") return;
    this.#lastStreamId = streamId;
    const headers = this.#toHeaders(fields);
    const isFull =
      this.#streams.size >= STREAMS_MAX + this.#extraStreams ||
      this.#handlers >= HANDLERS_MAX + this.#extraStreams;
    if (headers === null || isFull) {
      this.#reset(streamId, headers === null ? errorCodes.protocol : errorCodes.refusedStream);
      return;
    }
    const stream = new Stream(streamId, headers, this.#owner);
    this.#streams.set(streamId, stream);
    this.#handlers += 1;
    this.#idleMs = 0;
    stream.listener = this.#setup.handle(stream);
    if (stream.listener === null) {
      this.#handlers -= 1;
      this.#reset(streamId, errorCodes.refusedStream);
      return;
    }
    if (stream.idleMsMax === Number.POSITIVE_INFINITY) this.#addLongLived(streamId);
    const errorCode = endsStream ? stream.receive(noBytes, 0, true) : null;
    if (errorCode !== null) this.#reset(streamId, errorCode);
  }

  /** Calls often repeat the previous call's fields from the HPACK table, and share its headers. */
  #toHeaders(fields: HeaderBlock["fields"]): RequestHeaders | null {
    const last = this.#lastFields;
    if (fields.length !== last.length || fields.some((field, at) => field !== last[at])) {
      this.#lastFields = fields;
      this.#lastHeaders = toRequestHeaders(fields, this.#setup.headerNames);
    }
    return this.#lastHeaders;
  }

  /**
   * V8 links each table that a Map outgrows to the next one. Once one of them is old, the streams
   * of all later ones survive until a full collection. A copy ends that chain.
   */
  #forget(streamId: number): void {
    this.#streams.delete(streamId);
    this.#closedSinceCopy += 1;
    if (this.#closedSinceCopy < 64 + 4 * this.#streams.size) return;
    this.#streams = new Map(this.#streams);
    this.#closedSinceCopy = 0;
  }

  #addLongLived(streamId: number): void {
    const needed = Math.min(this.#longLived.add(streamId).size, EXTRA_STREAMS_MAX);
    if (!this.isAuthenticated || needed < this.#extraStreams + EXTRA_STREAMS_STEP) return;
    this.#extraStreams += EXTRA_STREAMS_STEP;
    const limit = STREAMS_MAX + this.#extraStreams;
    this.#control(frameTypes.settings, encodeSettings([[settingIds.maxConcurrentStreams, limit]]));
  }

  #takeData(frame: Frame): void {
    const { streamId, flags, payload } = frame;
    const piece = unpadded(frame);
    const isLast = (flags & frameFlags.endStream) !== 0;
    if (piece.length === 0 && !isLast) this.#waste();
    this.#usedWindowBytes += payload.length;
    if (this.#usedWindowBytes >= CONNECTION_WINDOW_BYTES / 2) {
      this.#control(frameTypes.windowUpdate, encodeWords(this.#usedWindowBytes));
      this.#usedWindowBytes = 0;
    }
    const stream = this.#find(streamId);
    if (stream === null && this.#phase === "draining") return;
    const errorCode = stream
      ? stream.receive(piece, payload.length, isLast)
      : errorCodes.streamClosed;
    if (errorCode !== null) this.#reset(streamId, errorCode);
  }

  #takeWindowUpdate({ streamId, payload }: Frame): void {
    const bytes = payload.readUInt32BE(0) & LOWER31_BITS;
    if (bytes === 0) throw protocolError("a window can't grow by 0");
    if (streamId === 0) {
      this.#sender.growWindow(bytes);
      return;
    }
    const response = this.#find(streamId)?.response;
    if (response === undefined) return;
    response.windowBytes += bytes;
    if (response.windowBytes > WINDOW_BYTES_MAX) this.#reset(streamId, errorCodes.flowControl);
    else this.#sender.offer(response);
  }

  #takeReset({ streamId }: Frame): void {
    const stream = this.#find(streamId);
    // To cancel after the first response is how clients end calls that could go on.
    if (stream?.isResponded === false) this.#waste();
    stream?.close();
  }

  #takeSettings(frame: Frame): void {
    if ((frame.flags & frameFlags.ack) !== 0 && frame.payload.length > 0) {
      throw new ConnectionError(errorCodes.frameSize, "an acknowledgement has settings");
    }
    const before = this.#owner.initialWindowBytes;
    const after = readInitialWindow(frame.payload) ?? before;
    this.#acknowledge(frame, noBytes);
    if (after === before) return;
    this.#waste(this.#streams.size / 16);
    this.#owner.initialWindowBytes = after;
    for (const { response } of this.#streams.values()) {
      response.windowBytes += after - before;
      if (response.windowBytes > WINDOW_BYTES_MAX) throw windowTooLarge();
      this.#sender.offer(response);
    }
  }

  /** Returns null for a stream that is closed or was ignored. @throws ConnectionError */
  #find(streamId: number): Stream | null {
    if (streamId % 2 === 0 || (streamId > this.#lastStreamId && this.#phase !== "draining")) {
      throw protocolError(`stream ${streamId} was never opened`);
    }
    return this.#streams.get(streamId) ?? null;
  }

  /** Counts as waste, or a client could provoke the resets it may not send (CVE-2025-8671). */
  #reset(streamId: number, code: number): void {
    this.#waste();
    this.#sender.control({
      type: frameTypes.reset,
      flags: 0,
      streamId,
      payload: encodeWords(code),
    });
    this.#streams.get(streamId)?.close();
  }

  #waste(frames = 1): void {
    this.#wastedFrames += frames;
    if (this.#wastedFrames <= WASTED_FRAMES_MAX + this.#extraStreams) return;
    throw overloaded("too many frames led to no response");
  }

  #acknowledge({ type, flags }: Frame, payload: Buffer): void {
    if ((flags & frameFlags.ack) !== 0) return;
    this.#sender.control({ type, flags: frameFlags.ack, streamId: 0, payload });
  }

  #control(type: number, payload: Buffer): void {
    this.#sender.control({ type, flags: 0, streamId: 0, payload });
  }

  #fail({ code, message }: ConnectionError): void {
    const payload = Buffer.concat([encodeWords(this.#lastStreamId, code), Buffer.from(message)]);
    this.#control(frameTypes.goAway, payload);
    this.#end();
  }

  /** In the next tick, because the last response may not have reached the socket yet. */
  #endIfDrained(): void {
    if (this.#phase === "draining" && this.#streams.size === 0) process.nextTick(() => this.#end());
  }

  /** The socket stays open for a while: closing it with unread bytes would discard ours. */
  #end(): void {
    if (this.#phase === "ended") return;
    this.closed();
    this.#idleMs = 0;
    this.#wire.end(this.#sender.takeControl());
  }
}

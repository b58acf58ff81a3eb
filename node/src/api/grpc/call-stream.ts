/** The messages of one call on its stream, and the memory that open streams take. */
import type { MemoryBudget, MemoryClient, TaskQueue } from "../../service/index.ts";
import { type Client, hasLeft, type Messages, type Meter, statusCodes } from "../rpc/index.ts";
import { type DelimitedReader, MessageReader, prefixOf } from "./framing.ts";
import {
  encodeHeaders,
  type RequestHeaders,
  type ServerStream,
  type StreamListener,
} from "./http2/index.ts";

/** Memory of an open stream without its headers, as measured for an idle watch stream. */
export const STREAM_BYTES: number = 8 * 1024;

interface Stream {
  readonly owner: MemoryClient;
  streamBytes: number;
  destroy(): unknown;
}

/**
 * Charges streams to the memory budget until they close, which can be long after their response.
 */
export class OpenStreams {
  readonly #budget: MemoryBudget;
  /** The oldest comes first. */
  readonly #anonymous = new Set<Stream>();

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** Returns false if the client has used up its share. */
  open(stream: Stream, headers: RequestHeaders): boolean {
    let bytes = STREAM_BYTES;
    for (const value of headers.values()) bytes += value.length;
    while (!this.#budget.streams.tryReserve(stream.owner, bytes)) {
      // Unauthenticated clients can't be distinguished. A login is brief, so the oldest is closed.
      const [oldest] = this.#anonymous;
      if (stream.owner !== null || oldest === undefined) return false;
      this.close(oldest);
      oldest.destroy();
    }
    stream.streamBytes = bytes;
    if (stream.owner === null) this.#anonymous.add(stream);
    return true;
  }

  /** Only the first call has an effect. */
  close(stream: Stream): void {
    this.#budget.streams.release(stream.owner, stream.streamBytes);
    stream.streamBytes = 0;
    if (stream.owner === null) this.#anonymous.delete(stream);
  }
}

const responseFields = { ":status": "200", "content-type": "application/grpc" };
const responseHeaders = encodeHeaders(responseFields);
const okTrailers = encodeHeaders({ "grpc-status": "0" });

/** Clients accept 8 KiB of trailers, and a byte can take three. */
const TEXT_BYTES_MAX = 2_048;

function percentEncode(text: string): string {
  return Buffer.from(text)
    .toString("latin1", 0, TEXT_BYTES_MAX)
    .replace(/[^\x20-\x24\x26-\x7e]/g, (byte) => `%${Buffer.from(byte, "latin1").toString("hex")}`);
}

export interface Intake {
  readonly messageBytesMax: number;
  /** A message counts from its arrival until the next one is read, or the call is released. */
  readonly budget: MemoryBudget;
}

type Transport = Pick<ServerStream, "isFull" | "requestMore" | "abort">;

/** The flow control and the memory of a call. gRPC and the JSON gateway each add their format. */
export abstract class CallStream implements StreamListener, Messages, Client {
  destroyed = false;
  /** Bytes of the messages that were read and sent. */
  bytes = 0;
  /** The client that its memory is charged to. Set by the server before any message arrives. */
  owner: MemoryClient = null;
  /** Reserved for the open stream itself. Set by `OpenStreams`. */
  streamBytes = 0;
  readonly #stream: Transport;
  readonly #budget: MemoryBudget;
  readonly #reader: DelimitedReader;
  readonly #onClosed: () => void;
  #heldBytes = 0;
  /** Why no more can be read. */
  #failure: unknown = null;
  #isRequestComplete = false;
  #isReleased = false;
  #isEnded = false;
  #reading: PromiseWithResolvers<Uint8Array | null> | null = null;
  /** Hundreds of watches may wait for it. */
  #draining: PromiseWithResolvers<void> | null = null;
  #leaving: PromiseWithResolvers<void> | null = null;

  constructor(
    stream: Transport,
    { reader, budget }: { readonly reader: DelimitedReader; readonly budget: MemoryBudget },
    onClosed: () => void,
  ) {
    this.#onClosed = onClosed;
    this.#stream = stream;
    this.#budget = budget;
    this.#reader = reader;
  }

  read(): Promise<Uint8Array | null> {
    this.#keepOnly(this.#reader.pendingBytes);
    const reading = Promise.withResolvers<Uint8Array | null>();
    this.#reading = reading;
    this.#deliver();
    return reading.promise;
  }

  send(message: Uint8Array): Promise<void> | undefined {
    this.beginMessage(message.length);
    return this.write(message);
  }

  abstract createMeter(): Meter;

  abstract beginMessage(bytes: number, wireBytes?: number): void;

  /** Does nothing after the call's end, which comes first when this node stops. */
  abstract write(part: Uint8Array): Promise<void> | undefined;

  /** Sends the call's gRPC status. It's called once. */
  protected abstract finish(status: number, text: string): void;

  /** Returns a promise to wait for if the client doesn't keep up. */
  protected whenDrained(): Promise<void> | undefined {
    if (!this.#stream.isFull) return undefined;
    this.#draining ??= Promise.withResolvers();
    return this.#draining.promise;
  }

  /** Counts bytes of the current request against the budget. @throws ApiError OVERLOADED */
  protected hold(bytes: number): void {
    if (this.#isReleased) throw hasLeft();
    this.#budget.uploads.reserve(this.owner, bytes, this.#heldBytes);
    this.#heldBytes += bytes;
  }

  /** Frees the memory of the requests. Whatever the client still sends is dropped. */
  release(): void {
    this.#isReleased = true;
    this.#reader.clear();
    this.#keepOnly(0);
    this.#deliver();
  }

  /** Only the first call has an effect. */
  end(status: number, text: string): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#leaving?.resolve();
    this.finish(status, text);
  }

  destroy(): void {
    this.#stream.abort();
  }

  whenClosed(): Promise<void> {
    this.#leaving ??= Promise.withResolvers();
    if (this.destroyed || this.#isEnded) this.#leaving.resolve();
    return this.#leaving.promise;
  }

  received(piece: Buffer): void {
    if (this.#isReleased || this.#failure !== null) return;
    try {
      this.hold(piece.length);
      this.#reader.append(piece);
    } catch (error) {
      this.#failure = error;
    }
    this.#deliver();
  }

  ended(): void {
    this.#isRequestComplete = true;
    this.#deliver();
  }

  drained(): void {
    this.#draining?.resolve();
    this.#draining = null;
  }

  closed(): void {
    this.destroyed = true;
    this.#onClosed();
    this.#deliver();
    this.drained();
    this.#leaving?.resolve();
  }

  #deliver(): void {
    const reading = this.#reading;
    if (reading === null) return;
    try {
      if (this.destroyed || this.#isReleased) throw hasLeft();
      if (this.#failure !== null) throw this.#failure;
      const message = this.#reader.take();
      if (message === null && !this.#isRequestComplete) {
        this.#stream.requestMore();
        return;
      }
      this.bytes += message?.length ?? 0;
      reading.resolve(message);
    } catch (error) {
      reading.reject(error);
    }
    this.#reading = null;
  }

  #keepOnly(bytes: number): void {
    if (bytes === this.#heldBytes) return;
    this.#budget.uploads.release(this.owner, this.#heldBytes - bytes);
    this.#heldBytes = bytes;
  }
}

/** A call in gRPC's own format. */
export class GrpcCall extends CallStream {
  readonly #stream: ServerStream;
  readonly #reader: MessageReader;
  readonly #tasks: TaskQueue;
  #hasResponded = false;

  constructor(
    stream: ServerStream,
    { messageBytesMax, budget, tasks }: Intake & { readonly tasks: TaskQueue },
    onClosed: () => void,
  ) {
    const reader = new MessageReader(messageBytesMax, stream.headers.get("grpc-encoding"));
    super(stream, { reader, budget }, onClosed);
    this.#stream = stream;
    this.#reader = reader;
    this.#tasks = tasks;
  }

  /** Like etcd, it accepts gzip. Responses are never compressed, which gRPC allows. */
  override read(): Promise<Uint8Array | null> {
    const message = super.read();
    return this.#stream.headers.has("grpc-encoding") ? this.#decompress(message) : message;
  }

  override received(piece: Buffer, isLast = false): void {
    this.#reader.isBrief = isLast && this.#stream.idleMsMax < Number.POSITIVE_INFINITY;
    super.received(piece);
  }

  async #decompress(reading: Promise<Uint8Array | null>): Promise<Uint8Array | null> {
    const message = await reading;
    if (message === null || !this.#reader.isCompressed) return message;
    return await this.#tasks.run(() => {
      if (this.destroyed) throw hasLeft();
      const plain = this.#reader.decompress(message);
      this.hold(plain.length);
      this.bytes += plain.length - message.length;
      return plain;
    });
  }

  createMeter(): Meter {
    let bytes = 0;
    return {
      add: async (part) => {
        bytes += part.length;
      },
      total: () => bytes,
    };
  }

  beginMessage(bytes: number): void {
    if (!this.#hasResponded) this.#stream.respond(responseHeaders);
    this.#hasResponded = true;
    this.bytes += bytes;
    this.#stream.write(prefixOf(bytes));
  }

  write(part: Uint8Array): Promise<void> | undefined {
    this.#stream.write(part);
    return this.whenDrained();
  }

  protected finish(status: number, text: string): void {
    if (status === statusCodes.ok && this.#hasResponded) {
      this.#stream.end(okTrailers);
      return;
    }
    const outcome = { "grpc-status": String(status), "grpc-message": percentEncode(text) };
    this.#stream.end(
      encodeHeaders(this.#hasResponded ? outcome : { ...responseFields, ...outcome }),
    );
  }
}

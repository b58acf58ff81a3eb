/**
 * Reads the body of one request into memory. Copies each chunk into a buffer of its own: a chunk
 * can keep the socket's whole read buffer alive, so a client that sends single bytes would take far
 * more memory than it is charged for.
 */
import type { Readable } from "node:stream";

export interface BodyLimits {
  /** Longest body; the reader fails as soon as more has arrived. */
  readonly bytesMax: number;
  /** Announced length, or null. Only a hint for the size of the buffer. */
  readonly lengthHint: number | null;
  /** Called before memory is taken. May throw, which ends the reader. */
  readonly reserve: (bytes: number) => void;
  readonly tooLong: () => Error;
}

type Done = (error: Error | null, body?: Uint8Array) => void;

class GrowingBuffer {
  readonly #limits: BodyLimits;
  #buffer = Buffer.alloc(0);
  #length = 0;

  constructor(limits: BodyLimits) {
    this.#limits = limits;
  }

  /** @throws what `reserve` throws, and `tooLong` */
  add(chunk: Uint8Array): void {
    const length = this.#length + chunk.length;
    if (length > this.#limits.bytesMax) throw this.#limits.tooLong();
    if (length > this.#buffer.length) this.#grow(length);
    this.#buffer.set(chunk, this.#length);
    this.#length = length;
  }

  get content(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Doubles, but never takes memory for more than was announced or is allowed. */
  #grow(needed: number): void {
    const { lengthHint, bytesMax, reserve } = this.#limits;
    const most = Math.min(lengthHint ?? bytesMax, bytesMax);
    const size = Math.max(needed, Math.min(this.#buffer.length * 2, most));
    reserve(size - this.#buffer.length);
    const grown = Buffer.allocUnsafe(size);
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

/** Calls `done` once. What arrives after a failure is discarded. */
export function readBody(source: Readable, limits: BodyLimits, done: Done): void {
  const buffer = new GrowingBuffer(limits);
  const end = (error: Error | null): void => {
    source.off("data", onData).off("end", onEnd).off("error", end);
    // Its owner ends the request; errors that still follow tell nothing new.
    if (error !== null) source.on("error", () => undefined).resume();
    done(error, error === null ? buffer.content : undefined);
  };
  const onEnd = (): void => end(null);
  const onData = (chunk: Uint8Array): void => {
    try {
      buffer.add(chunk);
    } catch (error) {
      end(error instanceof Error ? error : new Error(String(error)));
    }
  };
  source.on("data", onData).on("end", onEnd).on("error", end);
}

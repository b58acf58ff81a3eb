/**
 * Turns the chunks of a snapshot back into its rows and checks that they are complete, undamaged
 * and in order. It holds at most one incomplete row. After an error it must not be used again.
 */
import { crc32 } from "node:zlib";
import { DecodeError } from "../../codec/index.ts";
import type { EngineRow } from "../engine.ts";
import {
  decodeChunk,
  decodeSnapshotHeader,
  decodeSnapshotTrailer,
  type SnapshotHeader,
} from "./format.ts";
import { RowStream } from "./row-stream.ts";

const NO_ROWS: readonly EngineRow[] = [];

export class SnapshotDecoder {
  readonly #stream = new RowStream();
  #header: SnapshotHeader | null = null;
  #isComplete = false;
  #chunks = 0;
  #rowBytes = 0;
  #crc = 0;

  /** null before the first chunk. */
  get header(): SnapshotHeader | null {
    return this.#header;
  }

  /** The trailer has come, and it matches the rows. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /**
   * Takes the next chunk. @returns the rows that it completes, as views that hold until the next
   * call. @throws DecodeError when it is damaged or out of place
   */
  push(bytes: Uint8Array): readonly EngineRow[] {
    const { kind, sequence, payload } = decodeChunk(bytes);
    if (sequence !== this.#chunks) {
      throw new DecodeError(`chunk ${sequence} where ${this.#chunks} must be`);
    }
    this.#chunks += 1;
    switch (kind) {
      case "header":
        if (this.#header !== null) throw new DecodeError("a second header");
        this.#header = decodeSnapshotHeader(payload);
        return NO_ROWS;
      case "rows":
        return this.#takeRows(payload);
      case "trailer":
        this.#takeTrailer(payload);
        return NO_ROWS;
    }
  }

  #takeRows(payload: Uint8Array): readonly EngineRow[] {
    if (this.#header === null) throw new DecodeError("rows before the header");
    if (this.#isComplete) throw new DecodeError("rows after the trailer");
    this.#rowBytes += payload.length;
    this.#crc = crc32(payload, this.#crc);
    return this.#stream.push(payload);
  }

  #takeTrailer(payload: Uint8Array): void {
    const trailer = decodeSnapshotTrailer(payload);
    const isWhole =
      !this.#isComplete &&
      this.#header !== null &&
      this.#stream.isAtBoundary &&
      trailer.rows === this.#stream.rows &&
      trailer.bytes === this.#rowBytes &&
      trailer.crc === this.#crc;
    if (!isWhole) throw new DecodeError("the trailer describes other rows than came");
    this.#isComplete = true;
  }
}

/**
 * One open segment file of the Raft log. It appends frames, and verifies their checksums when it
 * reads them. `log.ts` decides what goes into the log.
 */

import { corrupt } from "../../mvcc/index.ts";
import type { HardState } from "../../raft/index.ts";
import type { Files, OpenFile } from "../files.ts";
import type { EntryBlock } from "./entry-block.ts";
import {
  decodeFrameHeader,
  encodeFrameHeader,
  FRAME_HEADER_BYTES,
  frameBytes,
  payloadCrc,
} from "./frame.ts";
import {
  encodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentName,
} from "./segment-header.ts";

export interface Frame {
  readonly hardState: HardState;
  /** The frame's contiguous entries. Empty if the frame holds only the hard state. */
  readonly blocks: readonly EntryBlock[];
}

/** The options that control how a segment file grows. */
export interface SegmentOptions {
  /** Maximum segment size. A frame that would exceed it goes to the next segment. */
  readonly segmentBytes: number;
  /** The file grows by this many zeros at a time, so that most syncs don't change its size. */
  readonly zeroFillBytes: number;
}

export class Segment {
  readonly header: SegmentHeader;
  readonly #file: OpenFile;
  readonly #options: SegmentOptions;
  #end: number;
  #frames: number;
  #allocated: number;

  /** Wraps an open log segment file. `found` says where the startup scan saw its frames end. */
  constructor(
    file: OpenFile,
    header: SegmentHeader,
    found: { readonly end: number; readonly frames: number; readonly options: SegmentOptions },
  ) {
    this.#file = file;
    this.header = header;
    this.#options = found.options;
    this.#end = found.end;
    this.#frames = found.frames;
    this.#allocated = file.size();
  }

  /** Creates a segment file. Its header is durable under the final name when this returns. */
  static create(
    files: Files,
    directory: string,
    made: { readonly header: SegmentHeader; readonly options: SegmentOptions },
  ): Segment {
    const { header, options } = made;
    const path = `${directory}/${segmentName(header.sequence, header.firstIndex)}`;
    const temporary = files.create(`${path}.tmp`);
    temporary.write([encodeSegmentHeader(header)], 0);
    temporary.sync();
    temporary.close();
    files.rename(`${path}.tmp`, path);
    files.syncDirectory(directory);
    return new Segment(files.open(path), header, { end: SEGMENT_HEADER_BYTES, frames: 0, options });
  }

  get path(): string {
    return this.#file.path;
  }

  /** The offset at which the next frame will be written. */
  get end(): number {
    return this.#end;
  }

  get frames(): number {
    return this.#frames;
  }

  get fileBytes(): number {
    return this.#allocated;
  }

  /** Reports whether a payload fits. An empty segment accepts a payload of any size. */
  fits(payloadBytes: number): boolean {
    return this.#frames === 0 || this.#end + frameBytes(payloadBytes) <= this.#options.segmentBytes;
  }

  /** Writes one frame, which is durable only after a sync. @returns its position */
  write(frame: Frame): number {
    const position = this.#end;
    const payload = frame.blocks.map((block) => block.bytes);
    const payloadBytes = payload.reduce((sum, chunk) => sum + chunk.length, 0);
    const header = encodeFrameHeader(
      {
        position,
        ordinal: this.#frames,
        firstIndex: frame.blocks[0]?.firstIndex ?? 0,
        entryCount: frame.blocks.reduce((sum, block) => sum + block.count, 0),
        payloadBytes,
        payloadCrc: payloadCrc(payload, this.header.salt),
        hardState: frame.hardState,
      },
      this.header.salt,
    );
    const end = position + frameBytes(payloadBytes);
    const padding = end - position - FRAME_HEADER_BYTES - payloadBytes;
    this.#file.write([header, ...payload, new Uint8Array(padding)], position);
    if (end > this.#allocated) this.#fillWithZeros(end);
    this.#end = end;
    this.#frames += 1;
    return position;
  }

  sync(): void {
    this.#file.sync();
  }

  /** Syncs the file in the background, and calls `done` once, with the error if any. */
  syncLater(done: (error: unknown) => void): void {
    this.#file.syncLater(done);
  }

  /** Reads the payload of the frame at `position`. @throws StorageError CORRUPT */
  readPayload(position: number, firstIndex: number): Uint8Array {
    const { salt } = this.header;
    const where = `${this.path} at byte ${position}`;
    const headerBytes = new Uint8Array(FRAME_HEADER_BYTES);
    this.#file.read(headerBytes, position);
    const header = decodeFrameHeader(headerBytes, 0, salt);
    if (header?.position !== position || header.firstIndex !== firstIndex) {
      throw corrupt(where, `the header of the frame of entry ${firstIndex} is damaged`);
    }
    const payload = new Uint8Array(header.payloadBytes);
    const count = this.#file.read(payload, position + FRAME_HEADER_BYTES);
    if (count < payload.length || payloadCrc([payload], salt) !== header.payloadCrc) {
      throw corrupt(where, `the frame of entry ${firstIndex} has a wrong checksum`);
    }
    return payload;
  }

  /** Truncates a torn write at the end of the segment, and syncs the file. */
  cutTail(): void {
    this.#file.truncate(this.#end);
    this.#file.sync();
    this.#allocated = this.#end;
  }

  close(): void {
    this.#file.close();
  }

  #fillWithZeros(end: number): void {
    const { segmentBytes, zeroFillBytes } = this.#options;
    const wanted = Math.ceil(end / zeroFillBytes) * zeroFillBytes;
    const target = Math.max(end, Math.min(wanted, segmentBytes));
    this.#file.write([new Uint8Array(target - end)], end);
    this.#allocated = target;
  }
}

/**
 * The frames of a snapshot connection. The sender sends `begin`, the chunks and `end`. The receiver
 * acknowledges the number of chunks consumed so far, and finally sends the result.
 */
import { decode, flag, struct, u32 } from "../../codec/index.ts";
import {
  type SnapshotMetadata,
  snapshotMetadataFormat,
  type Term,
  termFormat,
} from "../../raft/index.ts";
import type { SegmentWriter } from "../codec/segment-writer.ts";

export interface SnapshotBegin {
  readonly term: Term;
  readonly metadata: SnapshotMetadata;
}

const beginFormat = struct<SnapshotBegin>({ term: termFormat, metadata: snapshotMetadataFormat });

export function writeSnapshotBegin(out: SegmentWriter, begin: SnapshotBegin): void {
  beginFormat.write(out.fields, begin);
}

/**
 * Decodes the frame that begins a snapshot transfer.
 * @throws DecodeError
 */
export function readSnapshotBegin(body: Uint8Array): SnapshotBegin {
  return decode(beginFormat, body);
}

/** Writes the chunk count of an end frame (chunks sent) or an ack frame (chunks consumed). */
export function writeCount(out: SegmentWriter, chunks: number): void {
  out.fields.u32(chunks);
}

/**
 * Decodes a frame whose body is a 32-bit count.
 * @throws DecodeError
 */
export function readCount(body: Uint8Array): number {
  return decode(u32, body);
}

export function writeResult(out: SegmentWriter, accepted: boolean): void {
  flag.write(out.fields, accepted);
}

/**
 * Decodes the frame with a snapshot transfer's boolean result.
 * @throws DecodeError
 */
export function readResult(body: Uint8Array): boolean {
  return decode(flag, body);
}

/**
 * How large each segment of the history is, so that the history can be limited in bytes. One row
 * holds all sizes. It is written now and then: a crash may lose the count of the last megabyte.
 *
 *   version (1), then for each segment, oldest first: first revision u64, bytes u64
 */
import { ByteReader, ByteWriter, DecodeError } from "../../codec/index.ts";
import { type Revision, toRevision } from "../../kv/index.ts";
import { decodeRow } from "../decoding.ts";
import type { Engine } from "../engine.ts";
import { HISTORY_SIZES_KEY } from "../meta.ts";
import type { HistorySegmentWindow } from "./segments.ts";

const FORMAT_VERSION = 1;
const ENTRY_BYTES = 16;
/** The row is written when so many bytes were added since the last time. */
const NOTED_EVERY_BYTES = 1024 * 1024;

interface HistorySegmentSize {
  readonly first: Revision;
  bytes: number;
}

export class HistorySizes {
  /** Oldest first. */
  #segments: HistorySegmentSize[];
  #bytesToNote = 0;

  private constructor(segments: HistorySegmentSize[]) {
    this.#segments = segments;
  }

  /** @throws StorageError CORRUPT */
  static load(engine: Engine): HistorySizes {
    const [row] = engine.getMany([HISTORY_SIZES_KEY]);
    const place = { path: engine.path, key: HISTORY_SIZES_KEY };
    return new HistorySizes(row === undefined ? [] : decodeRow(place, row, decodeSizes));
  }

  get bytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.bytes, 0);
  }

  /** First revision of the newest segment; null without any. */
  get newest(): Revision | null {
    return this.#segments.at(-1)?.first ?? null;
  }

  get newestBytes(): number {
    return this.#segments.at(-1)?.bytes ?? 0;
  }

  /** Counts what was put into the newest segment. */
  add(first: Revision, bytes: number): void {
    let newest = this.#segments.at(-1);
    if (newest?.first !== first) {
      newest = { first, bytes: 0 };
      this.#segments.push(newest);
      this.#bytesToNote = NOTED_EVERY_BYTES;
    }
    newest.bytes += bytes;
    this.#bytesToNote += bytes;
  }

  /**
   * A compaction removed the segments in which everything was superseded by the compact revision.
   * @param boundary a segment that began by this revision ended there
   */
  removeCompacted({ revision, compactRevision }: HistorySegmentWindow, boundary: Revision): void {
    const endOf = ({ first }: HistorySegmentSize, at: number): number =>
      this.#segments[at + 1]?.first ?? (first <= boundary ? boundary : revision) + 1;
    this.#segments = this.#segments.filter(
      (segment, at) => endOf(segment, at) > compactRevision + 1,
    );
    this.#bytesToNote = NOTED_EVERY_BYTES;
  }

  /**
   * The revision at which a compaction leaves no more than `bytesMax`; 0 when there isn't more. The
   * newest segment stays, unless it's too large by itself, as after a range delete. Then only a
   * compaction at the latest revision removes it.
   */
  revisionBeyond(bytesMax: number, latest: Revision): number {
    if (this.newestBytes > bytesMax) return latest;
    let { bytes } = this;
    let revision = 0;
    for (const [at, segment] of this.#segments.entries()) {
      const next = this.#segments[at + 1];
      if (bytes <= bytesMax || next === undefined) break;
      bytes -= segment.bytes;
      revision = next.first - 1;
    }
    return revision;
  }

  /** The row when it should be written again, else null. */
  takeRow(): Uint8Array | null {
    if (this.#bytesToNote < NOTED_EVERY_BYTES) return null;
    this.#bytesToNote = 0;
    const writer = new ByteWriter(1 + this.#segments.length * ENTRY_BYTES).u8(FORMAT_VERSION);
    for (const { first, bytes } of this.#segments) writer.u64(first).u64(bytes);
    return writer.finish();
  }
}

function decodeSizes(row: Uint8Array): HistorySegmentSize[] {
  const reader = new ByteReader(row);
  const version = reader.u8();
  if (version !== FORMAT_VERSION) throw new DecodeError(`history sizes in format ${version}`);
  const segments: HistorySegmentSize[] = [];
  while (reader.remaining > 0)
    segments.push({ first: toRevision(reader.u64()), bytes: reader.u64() });
  return segments;
}

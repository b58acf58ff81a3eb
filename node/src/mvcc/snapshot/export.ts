/**
 * Streams the state as it was when the export was opened, one chunk at a time.
 *
 * A member that catches up needs all rows. A backup omits the history, which a restore would
 * discard: superseded records and values, and events. A backup keeps the compact revision, because
 * later log entries depend on it. Its state therefore claims a history that it lacks, and must not
 * serve clients before `forceNewCluster` has run.
 */
import { encode } from "../../codec/index.ts";
import {
  currentKey,
  decodeRecord,
  EVENT_BLOCK_FORMAT,
  eventKey,
  type Revision,
  TAG_END,
  TAG_EVENT,
  TAG_HISTORY,
  TAG_KEY,
  TAG_META,
  TAG_PACKED_HISTORY,
  TAG_SUPERSEDED_VALUE,
  TAG_VALUE,
  tagRange,
  valueKey,
  valueOwner,
} from "../../kv/index.ts";
import type { SnapshotMetadata } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import type { Engine, EngineIterator, EngineRow } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import { type ConfigurationState, HISTORY_SIZES_KEY } from "../meta.ts";
import {
  type ChunkKind,
  encodeChunk,
  extendCrc,
  headerFormat,
  type SnapshotHeader,
  trailerFormat,
} from "./format.ts";

const ROWS_MAX = 512;
const HISTORY_TAGS = [TAG_HISTORY, TAG_EVENT, TAG_SUPERSEDED_VALUE, TAG_PACKED_HISTORY];

/** The rows of the state in key order, as they were when the export was opened. */
export interface ExportedRows {
  /** Reads the next rows to export. Null at the end; empty if the backup omits all of them. */
  next(): readonly EngineRow[] | null;
  close(): void;
}

function iterateAll(engine: Engine, batchBytesMax: number): EngineIterator {
  return engine.iterate({
    start: Uint8Array.of(TAG_META),
    end: Uint8Array.of(TAG_END),
    batchBytesMax,
    sharesMemory: true,
  });
}

export function allRows(engine: Engine, batchBytesMax: number): ExportedRows {
  const rows = iterateAll(engine, batchBytesMax);
  return {
    next: () => {
      const batch = rows.next(ROWS_MAX);
      return batch.length === 0 ? null : batch;
    },
    close: () => rows.close(),
  };
}

export class RowsWithoutHistory implements ExportedRows {
  readonly #path: string;
  readonly #revision: Revision;
  readonly #rows: EngineIterator;
  /** An extra iterator over current key records, opened on the same state as the export. */
  readonly #records: EngineIterator;

  /**
   * Opens iterators over the state to export.
   * @param revision the state's current revision
   */
  constructor(engine: Engine, batchBytesMax: number, revision: Revision) {
    this.#path = engine.path;
    this.#revision = revision;
    this.#rows = iterateAll(engine, batchBytesMax);
    this.#records = engine.iterate(tagRange(TAG_KEY));
  }

  next(): readonly EngineRow[] | null {
    const batch = this.#rows.next(ROWS_MAX);
    if (batch.length === 0) return null;
    const kept: EngineRow[] = [];
    for (const row of batch) {
      const tag = row.key[0] ?? 0;
      if (HISTORY_TAGS.includes(tag)) {
        this.#rows.seek(tagRange(tag).end);
        return tag === TAG_EVENT ? [...kept, emptyEventBlock(this.#revision)] : kept;
      }
      if (this.#isKept(row.key)) kept.push(row);
    }
    return kept;
  }

  close(): void {
    this.#rows.close();
    this.#records.close();
  }

  #isKept(key: Uint8Array): boolean {
    if (key[0] === TAG_META) return !isEqual(key, HISTORY_SIZES_KEY);
    return key[0] !== TAG_VALUE || this.#isCurrentValue(key);
  }

  #isCurrentValue(stored: Uint8Array): boolean {
    const owner = valueOwner(stored);
    const key = currentKey(owner);
    this.#records.seek(key);
    const [row] = this.#records.next(1);
    if (row === undefined || !isEqual(row.key, key)) return false;
    const { modRevision } = decodeRow({ path: this.#path, key }, row.value, decodeRecord);
    return isEqual(stored, valueKey(owner, modRevision));
  }
}

function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}

/** Returns an empty row of watch events. A store can't open without one at its revision. */
function emptyEventBlock(revision: Revision): EngineRow {
  return {
    key: eventKey({ revision, sub: 0 }),
    value: Uint8Array.of(EVENT_BLOCK_FORMAT),
  };
}

/** Maximum batches of rows read per snapshot chunk. If all are skipped, the chunk is empty. */
const BATCHES_PER_CHUNK_MAX = 32;
const LENGTHS_BYTES = 8;
const lengths = Buffer.alloc(LENGTHS_BYTES);

/** Joins rows into a byte stream, and cuts it into chunk payloads. A row may span many chunks. */
class Payloads {
  readonly #source: ExportedRows;
  /** The buffer for a snapshot chunk's payload. It's reused to reduce garbage collection. */
  readonly #payload: Buffer;
  #batch: readonly EngineRow[] = [];
  /** The index of the next row to export, and how many of its bytes earlier chunks contain. */
  #next = 0;
  #copied = 0;
  /** The number of database rows that have been copied in full into snapshot chunks. */
  rows = 0;

  constructor(source: ExportedRows, bytesMax: number) {
    this.#source = source;
    this.#payload = Buffer.allocUnsafeSlow(bytesMax);
  }

  /** Returns the next payload, or null at the end. The result is valid until the next call. */
  next(): Uint8Array | null {
    let end = 0;
    for (let batches = 0; end < this.#payload.length && batches < BATCHES_PER_CHUNK_MAX; ) {
      const row = this.#batch[this.#next];
      if (row !== undefined) {
        end = this.#copy(row, end);
        continue;
      }
      const batch = this.#source.next();
      if (batch === null) return end === 0 ? null : this.#payload.subarray(0, end);
      [this.#batch, this.#next] = [batch, 0];
      batches += 1;
    }
    return this.#payload.subarray(0, end);
  }

  close(): void {
    this.#batch = [];
    this.#source.close();
  }

  /** Copies as much of a row as fits into a snapshot chunk, and returns the end offset. */
  #copy({ key, value }: EngineRow, at: number): number {
    const rowBytes = LENGTHS_BYTES + key.length + value.length;
    const end = Math.min(at + rowBytes - this.#copied, this.#payload.length);
    lengths.writeUInt32BE(key.length, 0);
    lengths.writeUInt32BE(value.length, 4);
    const start = at - this.#copied;
    this.#place(lengths, start, at);
    this.#place(key, start + LENGTHS_BYTES, at);
    this.#place(value, start + LENGTHS_BYTES + key.length, at);
    this.#copied += end - at;
    if (this.#copied === rowBytes) {
      this.#copied = 0;
      this.#next += 1;
      this.rows += 1;
    }
    return end;
  }

  /** Copies the part of `bytes` that belongs in the current snapshot chunk into its payload. */
  #place(bytes: Uint8Array, position: number, from: number): void {
    const first = Math.max(0, from - position);
    const last = Math.min(bytes.length, this.#payload.length - position);
    if (first >= last) return;
    const part = last - first === bytes.length ? bytes : bytes.subarray(first, last);
    this.#payload.set(part, position + first);
  }
}

/** A running export of the store's state as a stream of chunks, for a snapshot or backup. */
export class SnapshotExport {
  readonly metadata: SnapshotMetadata;
  readonly revision: Revision;
  readonly #header: SnapshotHeader;
  readonly #payloads: Payloads;
  #stage: ChunkKind | "ended" | "closed" = "header";
  #sequence = 0;
  #rowBytes = 0;
  #crc = 0;

  constructor(
    rows: ExportedRows,
    summary: StateSummary,
    options: ConfigurationState & { readonly payloadBytesMax: number },
  ) {
    this.metadata = {
      index: summary.appliedIndex,
      term: summary.appliedTerm,
      configuration: options.configuration,
      configurationIndex: options.index,
    };
    this.revision = summary.revision;
    const { featureVersion } = summary.settings;
    this.#header = { metadata: this.metadata, ...summary, featureVersion };
    this.#payloads = new Payloads(rows, options.payloadBytesMax);
  }

  /**
   * Returns the next chunk, or null after the last.
   * @throws StorageError CORRUPT on damage
   */
  next(): Uint8Array | null {
    switch (this.#stage) {
      case "header":
        this.#stage = "rows";
        return this.#chunk("header", encode(headerFormat, this.#header));
      case "rows":
        return this.#rowsChunk();
      case "trailer":
        this.#stage = "ended";
        return this.#chunk(
          "trailer",
          encode(trailerFormat, {
            rows: this.#payloads.rows,
            bytes: this.#rowBytes,
            crc: this.#crc,
          }),
        );
      case "ended":
        return null;
      case "closed":
        throw new Error("a closed export has no more chunks");
    }
  }

  /** Closes the export, which keeps old data on disk while it's open. */
  close(): void {
    this.#stage = "closed";
    this.#payloads.close();
  }

  #rowsChunk(): Uint8Array | null {
    const payload = this.#payloads.next();
    if (payload === null) {
      this.#stage = "trailer";
      return this.next();
    }
    this.#rowBytes += payload.length;
    const chunk = this.#chunk("rows", payload);
    this.#crc = extendCrc(this.#crc, chunk);
    return chunk;
  }

  #chunk(kind: ChunkKind, payload: Uint8Array): Uint8Array {
    const chunk = encodeChunk({ kind, sequence: this.#sequence, payload });
    this.#sequence += 1;
    return chunk;
  }
}

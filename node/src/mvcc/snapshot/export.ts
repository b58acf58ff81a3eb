/**
 * Streams the state as it was when the export was opened, one chunk at a time.
 *
 * A member that catches up needs all rows. A backup omits the history, which a restore would
 * discard: superseded records and values, and events. A backup keeps the compact revision, because
 * later log entries depend on it. Its state therefore claims a history that it lacks, and must not
 * serve clients before `forceNewCluster` has run.
 */
import { crc32 } from "node:zlib";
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
  encodeSnapshotHeader,
  encodeSnapshotTrailer,
  type SnapshotHeader,
} from "./format.ts";

const ROWS_MAX = 512;
const HISTORY_TAGS = [TAG_HISTORY, TAG_EVENT, TAG_SUPERSEDED_VALUE, TAG_PACKED_HISTORY];

/** Rows in key order, as they were when this was created. */
export interface ExportedRows {
  /** Reads one batch. Returns null at the end, and no rows if the whole batch was omitted. */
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
  /** Sees the same state as `#rows`: nothing is written between the creation of the two. */
  readonly #records: EngineIterator;

  /** @param revision the state's current revision */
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

/** `StateMachine.open` requires that the last event block has the state's revision. */
function emptyEventBlock(revision: Revision): EngineRow {
  return {
    key: eventKey({ revision, sub: 0 }),
    value: Uint8Array.of(EVENT_BLOCK_FORMAT),
  };
}

/** Limits the work for one chunk while many rows are omitted. The chunk may then be empty. */
const BATCHES_PER_CHUNK_MAX = 32;
const LENGTHS_BYTES = 8;

/** An open snapshot or backup, in the format of format.ts. */
export class SnapshotExport {
  readonly metadata: SnapshotMetadata;
  readonly revision: Revision;
  readonly #header: SnapshotHeader;
  readonly #rows: ExportedRows;
  readonly #payloadBytesMax: number;
  #stage: ChunkKind | "ended" | "closed" = "header";
  #sequence = 0;
  /** Rows read but not sent, as bytes; at most one batch and one row. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #rowCount = 0;
  #rowBytes = 0;
  #crc = 0;

  constructor(
    rows: ExportedRows,
    summary: StateSummary,
    options: ConfigurationState & { readonly payloadBytesMax: number },
  ) {
    this.#payloadBytesMax = options.payloadBytesMax;
    this.metadata = {
      index: summary.appliedIndex,
      term: summary.appliedTerm,
      configuration: options.configuration,
      configurationIndex: options.index,
    };
    this.revision = summary.revision;
    const { featureVersion } = summary.settings;
    this.#header = { metadata: this.metadata, ...summary, featureVersion };
    this.#rows = rows;
  }

  /** The next chunk, null after the last. @throws StorageError CORRUPT for a damaged block */
  next(): Uint8Array | null {
    switch (this.#stage) {
      case "header":
        this.#stage = "rows";
        return this.#chunk("header", encodeSnapshotHeader(this.#header));
      case "rows":
        return this.#rowsChunk();
      case "trailer":
        this.#stage = "ended";
        return this.#chunk(
          "trailer",
          encodeSnapshotTrailer({ rows: this.#rowCount, bytes: this.#rowBytes, crc: this.#crc }),
        );
      case "ended":
        return null;
      case "closed":
        throw new Error("a closed export has no more chunks");
    }
  }

  /** Must be called: an open export keeps old data on the disk. */
  close(): void {
    this.#stage = "closed";
    this.#waiting = [];
    this.#rows.close();
  }

  #rowsChunk(): Uint8Array | null {
    const isAtEnd = this.#read();
    if (isAtEnd && this.#waitingBytes === 0) {
      this.#stage = "trailer";
      return this.next();
    }
    const payloadBytes = Math.min(this.#waitingBytes, this.#payloadBytesMax);
    const payload = Buffer.concat(this.#waiting, payloadBytes);
    this.#waiting = withoutFirst(this.#waiting, payloadBytes);
    this.#waitingBytes -= payloadBytes;
    this.#rowBytes += payload.length;
    this.#crc = crc32(payload, this.#crc);
    return this.#chunk("rows", payload);
  }

  /** Reads rows for the next chunk. @returns true after the last row */
  #read(): boolean {
    for (let count = 0; count < BATCHES_PER_CHUNK_MAX; count += 1) {
      if (this.#waitingBytes >= this.#payloadBytesMax) break;
      const rows = this.#rows.next();
      if (rows === null) return true;
      this.#take(rows);
    }
    return false;
  }

  #take(rows: readonly EngineRow[]): void {
    const lengths = new Uint8Array(LENGTHS_BYTES * rows.length);
    const view = new DataView(lengths.buffer);
    let at = 0;
    for (const { key, value } of rows) {
      view.setUint32(at, key.length);
      view.setUint32(at + 4, value.length);
      this.#waiting.push(lengths.subarray(at, at + LENGTHS_BYTES), key, value);
      this.#waitingBytes += LENGTHS_BYTES + key.length + value.length;
      at += LENGTHS_BYTES;
    }
    this.#rowCount += rows.length;
  }

  #chunk(kind: ChunkKind, payload: Uint8Array): Uint8Array {
    const chunk = encodeChunk({ kind, sequence: this.#sequence, payload });
    this.#sequence += 1;
    return chunk;
  }
}

/** What follows the first bytes of `pieces`. Nothing is copied: a value can fill 256 chunks. */
function withoutFirst(pieces: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let end = 0;
  const cutAt = pieces.findIndex((piece) => {
    end += piece.length;
    return end > bytes;
  });
  const cut = pieces[cutAt];
  return cut === undefined ? [] : [cut.subarray(bytes - end), ...pieces.slice(cutAt + 1)];
}

/**
 * Writes the records that puts and deletes replace, for historical reads. A row for each record
 * would cost every overwrite a second random insertion into RocksDB's memtable. So most records of
 * a batch share a row (kv/codec/packed-history.ts), where `PastVersions` finds them.
 */
import {
  type PackedRecord,
  packedHistoryKey,
  supersededValueKey,
  valueKey,
  writeHistoryKey,
  writePackedRecord,
  writeRecord,
} from "../../kv/index.ts";
import type { EngineBatch } from "../engine.ts";
import type { CurrentSegment } from "../history/segments.ts";
import type { ScratchBuffer } from "./buffers.ts";
import { BatchRow } from "./buffers.ts";

/** A dummy value for a marker row, whose key holds all the information. */
const SUPERSEDED = Uint8Array.of(1);

/** IDs under which the shared encoding buffer caches this file's slices. They must be unique. */
const SLICES = { historyKey: 4, history: 5, packed: 6 } as const;

/**
 * Every n-th version of a key also gets its own row, which bounds the steps of a historical read.
 */
const VERSIONS_PER_ROW = 8;

export class SupersededRecords {
  readonly #batch: EngineBatch;
  readonly #scratch: ScratchBuffer;
  readonly #segment: CurrentSegment;
  readonly #packed: BatchRow;
  readonly #packedChangesMax: number;

  constructor(
    to: {
      readonly batch: EngineBatch;
      readonly scratch: ScratchBuffer;
      readonly segment: CurrentSegment;
    },
    options: { readonly packedHistoryBytes: number; readonly packedChangesMax: number },
  ) {
    this.#batch = to.batch;
    this.#scratch = to.scratch;
    this.#segment = to.segment;
    this.#packed = new BatchRow(packedHistoryKey, options.packedHistoryBytes);
    this.#packedChangesMax = options.packedChangesMax;
  }

  /** Size of the buffered records that haven't been written as a row yet. */
  get bytes(): number {
    return this.#packed.bytes;
  }

  /**
   * Adds the record that a put replaced to the history.
   * @param at the first free offset in the scratch buffer
   * @param sub the put's position within its revision, see `EventPosition`
   */
  replace(at: number, old: PackedRecord, sub: number): void {
    const { record } = old;
    // Pack old versions into a shared row, except those whose value is stored in its own row.
    const isPacked = sub < this.#packedChangesMax && record.value !== null;
    if (isPacked) this.#pack(at, old, sub);
    if (!isPacked || record.version % VERSIONS_PER_ROW === 0) this.add(at, old, this.#batch);
  }

  /**
   * Writes a replaced version of a key as its own history row.
   * @param at the first free offset in the scratch buffer
   * @param history the batch for the row. Notes to delete large values later go in the main batch.
   */
  add(at: number, old: Pick<PackedRecord, "key" | "record">, history: EngineBatch): void {
    const { key, record: previous } = old;
    const position = { segment: this.#segment.first, key, revision: previous.modRevision };
    const keyEnd = writeHistoryKey(this.#scratch, at, position);
    const recordEnd = writeRecord(this.#scratch, keyEnd, previous);
    history.put(
      this.#scratch.slice(SLICES.historyKey, at, keyEnd),
      this.#scratch.slice(SLICES.history, keyEnd, recordEnd),
    );
    this.#segment.add(recordEnd - at);
    if (previous.value !== null) return;
    const stored = valueKey(key, previous.modRevision);
    this.#batch.put(supersededValueKey(this.#segment.first, stored), SUPERSEDED);
    this.#segment.add(previous.valueBytes);
  }

  /** Adds the buffered records to the batch as one row. */
  close(): void {
    this.#packed.close(this.#batch);
  }

  #pack(at: number, old: PackedRecord, sub: number): void {
    const end = writePackedRecord(this.#scratch, at, old);
    const position = { revision: old.supersededBy, sub };
    if (this.#packed.add(position, this.#scratch.slice(SLICES.packed, at, end))) this.close();
    this.#segment.add(end - at);
  }
}

/**
 * Reads current records, and the detached values that are too large for a record's row. A reader
 * gets the record first and the value second. In between, the record may be superseded and a
 * compaction may delete the value.
 */
import {
  decodeRecord,
  type KeyRange,
  type KvRecord,
  type StoredRecord,
  valueBytes,
  valueKey,
  withValue,
} from "../../kv/index.ts";
import type { Engine } from "../engine.ts";
import { decodeRow } from "../errors.ts";

/**
 * Iterates over the current records in a range of stored keys.
 * @throws StorageError CORRUPT
 */
export function* currentRecords(
  engine: Engine,
  range: KeyRange,
  rowsMax: number,
): Generator<StoredRow, void> {
  const rows = engine.iterate({ ...range, sharesMemory: true });
  try {
    for (let batch = rows.next(rowsMax); batch.length > 0; batch = rows.next(rowsMax)) {
      for (const { key, value } of batch) {
        const record = decodeRow({ path: engine.path, key }, value, decodeRecord);
        yield { key: key.subarray(1), record };
      }
    }
  } finally {
    rows.close();
  }
}

/** A key and its record in the stored form. */
export interface StoredRow {
  readonly key: Uint8Array;
  readonly record: StoredRecord;
}

/** Time limit for one engine call on the main thread. The rest is read in a later time slice. */
export const READ_MS_MAX = 10;

/**
 * Reads the values of `rows` in one engine call. A record is undefined if its value is gone. On a
 * slow disk, only the first rows are returned, but at least one. A re-encryption may have replaced
 * a value meanwhile, so its length can differ from the length in its record.
 */
export function attachValues(
  engine: Engine,
  rows: readonly StoredRow[],
  allocate?: (bytes: number) => Uint8Array,
): readonly (KvRecord | undefined)[] {
  const stored: Uint8Array[] = [];
  let bytes = 0;
  for (const { key, record } of rows) {
    if (record.value !== null) continue;
    stored.push(valueKey(key, record.modRevision));
    bytes += record.valueBytes + Int32Array.BYTES_PER_ELEMENT;
  }
  const values = engine.getMany(stored, READ_MS_MAX, bytes > 0 ? allocate?.(bytes) : undefined);
  const records: (KvRecord | undefined)[] = [];
  let next = 0;
  for (const { record } of rows) {
    if (record.value === null && next === values.length) break;
    const value = record.value ?? values[next++];
    records.push(record.value === null ? value && withValue(record, value) : record);
  }
  return records;
}

/** Returns how many of the first records have values that fit in `bytesMax`; at least one. */
export function countWithin(
  records: readonly (StoredRecord | undefined)[],
  bytesMax: number,
): number {
  let bytes = 0;
  const end = records.findIndex((record, at) => {
    bytes += record === undefined ? 0 : valueBytes(record);
    return at > 0 && bytes > bytesMax;
  });
  return end < 0 ? records.length : end;
}

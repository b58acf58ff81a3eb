/** Walks over current records in the engine, some rows at a time. */
import { decodeRecord, type KeyRange } from "../../kv/index.ts";
import { decodeRow } from "../decoding.ts";
import type { Engine } from "../engine.ts";
import type { StoredRow } from "./detached-values.ts";

/** @param range of stored keys. @throws StorageError CORRUPT */
export function* currentRecords(
  engine: Engine,
  range: KeyRange,
  rowsMax: number,
): Generator<StoredRow, void> {
  const rows = engine.iterate(range);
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

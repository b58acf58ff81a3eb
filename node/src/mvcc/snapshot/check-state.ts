/** Reads a whole state that was copied as files, to find damage before a new cluster needs it. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { decodeRecord, TAG_KEY, valueKey } from "../../kv/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import { StateMachine } from "../apply/state-machine.ts";
import { decodeRow } from "../decoding.ts";
import { type Engine, type EngineRow, ITERATOR_BATCH_BYTES_MAX } from "../engine.ts";
import { corrupt } from "../errors.ts";
import { allRows } from "./exported-rows.ts";

/**
 * Verifies the checksums of all rows, the number of keys, and that every key has its value.
 * @param onValue is called with each key and its encrypted value; an error ends the check
 * @throws StorageError CORRUPT
 */
export async function checkState(
  engine: Engine,
  onValue: (key: Uint8Array, sealed: Uint8Array) => void,
): Promise<StateSummary> {
  const { summary } = StateMachine.open(engine);
  const rows = allRows(engine, ITERATOR_BATCH_BYTES_MAX);
  let keys = 0;
  try {
    for (let batch = rows.next(); batch !== null; batch = rows.next()) {
      for (const row of batch.filter(({ key }) => key[0] === TAG_KEY)) {
        keys += 1;
        const sealed = readValue(engine, row);
        onValue(row.key.subarray(1), sealed);
        // Native buffers are freed only between turns of the event loop.
        if (sealed.length > row.value.length) await nextTurn();
      }
      await nextTurn();
    }
  } finally {
    rows.close();
  }
  if (keys === summary.keys) return summary;
  throw corrupt(engine.path, `the state has ${keys} keys instead of ${summary.keys}`);
}

function readValue(engine: Engine, { key, value }: EngineRow): Uint8Array {
  const record = decodeRow({ path: engine.path, key }, value, decodeRecord);
  const sealed = record.value ?? engine.getMany([valueKey(key.subarray(1), record.modRevision)])[0];
  if (sealed !== undefined) return sealed;
  throw corrupt(engine.path, `a current value of revision ${record.modRevision} is missing`);
}

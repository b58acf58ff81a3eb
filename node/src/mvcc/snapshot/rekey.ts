/** Reads the records of an offline state, and re-encrypts them for another key ring. */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  currentRange,
  decodeRecord,
  detach,
  type KeyRange,
  nothingToReencrypt,
  type SealingKey,
  USERS_SEALING_NAME,
  valueKey,
  withValue,
  writeRecord,
} from "../../kv/index.ts";
import type { KeyValue } from "../../replica/index.ts";
import type { Engine, EngineBatch, EngineRow } from "../engine.ts";
import { encodeSettings, SETTINGS_KEY, USERS_KEY } from "../meta.ts";
import { StateMachine } from "../state-machine.ts";
import { readValue } from "./restore.ts";

const PAGE_MAX = { rows: 512, bytes: 1024 * 1024 };
/** Reopen the iterator after this many bytes: it's costly to open, but pins overwritten rows. */
const ITERATOR_BYTES_MAX = 32 * 1024 * 1024;
const NO_KEY = new Uint8Array(0);
/** Upper bound on the bytes of a key's stored record, if it contains its (small) value. */
const RECORD_BYTES_MAX = 4096;

interface PageRow extends KeyValue {
  readonly engineKey: Uint8Array;
  readonly isDetached: boolean;
}

/**
 * Yields pages of a range's current records in key order, ignoring which shard owns them. The
 * caller may overwrite the records that it has received.
 */
export async function* recordPages(
  engine: Engine,
  { start, end }: KeyRange,
): AsyncGenerator<readonly PageRow[], void> {
  let page: PageRow[] = [];
  let [pageBytes, iteratorBytes] = [0, 0];
  const open = (from: Uint8Array) =>
    engine.iterate({ ...currentRange(from, end), sharesMemory: true });
  let iterator = open(start);
  try {
    for (
      let rows = iterator.next(PAGE_MAX.rows);
      rows.length > 0;
      rows = iterator.next(PAGE_MAX.rows)
    ) {
      for (const row of rows) {
        const read = readRow(engine, row);
        page.push(read);
        pageBytes += read.record.value.length;
        if (pageBytes < PAGE_MAX.bytes && row !== rows.at(-1)) continue;
        yield page;
        // Yield to the event loop, because native buffers are freed only between its turns.
        await nextTurn();
        [page, pageBytes, iteratorBytes] = [[], 0, iteratorBytes + pageBytes];
        if (iteratorBytes < ITERATOR_BYTES_MAX) continue;
        iterator.close();
        [iterator, iteratorBytes] = [open(Buffer.concat([read.key, Uint8Array.of(0)])), 0];
        break;
      }
    }
  } finally {
    iterator.close();
  }
}

function readRow(engine: Engine, row: EngineRow): PageRow {
  const stored = decodeRecord(row.value);
  const record = withValue(stored, stored.value ?? readValue(engine, row));
  return {
    key: row.key.subarray(1),
    record,
    engineKey: row.key,
    isDetached: stored.value === null,
  };
}

export interface Rekeying {
  reseal(key: Uint8Array, sealed: Uint8Array): Uint8Array;
  /** The last data key that an interrupted re-encryption finished, or null to start afresh. */
  readonly after: Uint8Array | null;
  /** Called before each batch is written, to add rows to it. The batch ends at the key `last`. */
  onBatch(batch: EngineBatch, last: Uint8Array): void;
}

/**
 * Re-encrypts all current values of an offline state with another key, without using the Raft log.
 * The caller must then record the new key with `adoptKey`.
 */
export async function rekey(engine: Engine, { reseal, after, onBatch }: Rekeying): Promise<void> {
  const start = after === null ? NO_KEY : Buffer.concat([after, Uint8Array.of(0)]);
  const bytes = new Uint8Array(RECORD_BYTES_MAX);
  const scratch = { bytes, view: new DataView(bytes.buffer) };
  const batch = engine.createBatch();
  const [users] = after === null ? engine.getMany([USERS_KEY]) : [];
  if (users !== undefined) {
    batch.put(USERS_KEY, reseal(USERS_SEALING_NAME, users));
    onBatch(batch, NO_KEY);
    engine.write(batch, { sync: false });
  }
  for await (const page of recordPages(engine, { start, end: NO_KEY })) {
    for (const { key, record: old, engineKey, isDetached } of page) {
      const record = withValue(old, reseal(key, old.value));
      if (isDetached) batch.put(valueKey(key, record.modRevision), record.value);
      const end = writeRecord(scratch, 0, isDetached ? detach(record) : record);
      batch.put(engineKey, bytes.subarray(0, end));
    }
    onBatch(batch, page.at(-1)?.key ?? start);
    engine.write(batch, { sync: false });
  }
}

/**
 * Records in the settings that all current values use this encryption key. Old versions still use
 * the previous key, so the caller must then discard the history (`forceNewCluster`).
 */
export function adoptKey(engine: Engine, sealingKey: SealingKey): void {
  const { appliedIndex: index, revision, settings } = StateMachine.open(engine).summary;
  const batch = engine.createBatch();
  const reencryption = {
    ...nothingToReencrypt({ index, revision, settings, timestampMs: 0 }),
    revision,
  };
  batch.put(SETTINGS_KEY, encodeSettings({ ...settings, sealingKey, reencryption }));
  engine.write(batch, { sync: false });
}

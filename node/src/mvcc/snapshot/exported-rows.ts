/**
 * Selects the rows of a snapshot. A member that catches up needs all rows. A backup omits the
 * history, which a restore would discard: superseded records and values, and events.
 *
 * A backup keeps the compact revision, because later log entries depend on it. Its state therefore
 * claims a history that it lacks, and must not serve clients before `foundCluster` has run.
 */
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
import { decodeRow } from "../decoding.ts";
import type { Engine, EngineIterator, EngineRow } from "../engine.ts";
import { HISTORY_SIZES_KEY } from "../meta.ts";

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
      const [tag = 0] = row.key;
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

/** Reads the records of a state that no node is running on, and moves it to another key ring. */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type Command,
  currentRange,
  decodeRecord,
  encodeCommand,
  type KeyRange,
  type ReencryptedValue,
  type SealingKey,
  withValue,
} from "../../kv/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import type { KeyValue } from "../../replica/index.ts";
import type { Engine } from "../engine.ts";
import { NO_ORIGIN, StateMachine } from "../state-machine.ts";
import { readValue } from "./restore.ts";

const PAGE_MAX = { rows: 512, bytes: 1024 * 1024 };
const NO_KEY = new Uint8Array(0);

/**
 * Yields the current records of a range in key order, whichever shard owns them. No iterator stays
 * open between pages, so the caller may write to the engine.
 */
export async function* recordPages(
  engine: Engine,
  { start, end }: KeyRange,
): AsyncGenerator<readonly KeyValue[], void> {
  for (let from = start; ; await nextTurn()) {
    const iterator = engine.iterate(currentRange(from, end));
    const rows = iterator.next(PAGE_MAX.rows);
    iterator.close();
    const page: KeyValue[] = [];
    let bytes = 0;
    for (const row of rows) {
      const stored = decodeRecord(row.value);
      const record = withValue(stored, stored.value ?? readValue(engine, row));
      page.push({ key: row.key.subarray(1), record });
      bytes += record.value.length;
      if (bytes >= PAGE_MAX.bytes) break;
    }
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    from = Buffer.concat([last.key, Uint8Array.of(0)]);
  }
}

/**
 * Encrypts all current values with another key, by the commands of a key rotation. The history
 * keeps its old values, so `forceNewCluster` must follow.
 */
export async function rekey(
  engine: Engine,
  sealingKey: SealingKey,
  reseal: (key: Uint8Array, sealed: Uint8Array) => Uint8Array,
): Promise<void> {
  const state = StateMachine.open(engine);
  const apply = (command: Command): number => {
    const { appliedIndex, appliedTerm: term } = state.summary;
    const index = toLogIndex(appliedIndex + 1);
    const data = encodeCommand({ origin: 0, sequence: 0, timestampMs: 0 }, command);
    state.apply([{ type: "command", index, term, data }], NO_ORIGIN);
    return index;
  };
  const { configurationIndex } = state;
  const { featureVersion } = state.summary.settings;
  // Dropping the key first discards the progress of a rotation to the same key.
  for (const key of [null, sealingKey])
    apply({
      type: "changeSettings",
      configurationIndex,
      settings: { featureVersion, sealingKey: key },
    });
  const startedAt = apply({ type: "beginReencryption" });
  const step = (values: readonly ReencryptedValue[], next: Uint8Array | null): number =>
    apply({ type: "reencrypt", startedAt, from: NO_KEY, next, keys: values.length, values });
  for await (const page of recordPages(engine, { start: NO_KEY, end: NO_KEY }))
    step(
      page.map(({ key, record: { modRevision, value } }) => ({
        key,
        modRevision,
        value: reseal(key, value),
      })),
      NO_KEY,
    );
  step([], null);
}

/** Verifies a state that was copied from another cluster, and makes it the state of a new one. */

import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type ClusterSettings,
  decodeRecord,
  EVENT_BLOCK_FORMAT,
  eventKey,
  type Revision,
  type ShardState,
  TAG_KEY,
  TAG_LEDGER,
  type TimelineOrigin,
  tagRange,
  valueKey,
} from "../../kv/index.ts";
import type { Configuration } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import {
  type Engine,
  type EngineBatch,
  type EngineRow,
  ITERATOR_BATCH_BYTES_MAX,
} from "../engine.ts";
import { corrupt, decodeRow } from "../errors.ts";
import {
  CONFIGURATION_KEY,
  decodeStats,
  encodeConfigurationRow,
  encodeSettings,
  encodeStats,
  SETTINGS_KEY,
  STATS_KEY,
} from "../meta.ts";
import { StateMachine } from "../state-machine.ts";
import { allRows } from "./export.ts";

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
        // Yield to the event loop after a large value, so that its native buffer is freed.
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

/**
 * Returns the encrypted value of a current record's row.
 * @throws StorageError CORRUPT
 */
export function readValue(engine: Engine, { key, value }: EngineRow): Uint8Array {
  const record = decodeRow({ path: engine.path, key }, value, decodeRecord);
  const sealed = record.value ?? engine.getMany([valueKey(key.subarray(1), record.modRevision)])[0];
  if (sealed !== undefined) return sealed;
  throw corrupt(engine.path, `a current value of revision ${record.modRevision} is missing`);
}

export interface NewCluster {
  readonly configuration: Configuration;
  /** The new cluster's first revision. It must exceed all that the old cluster's clients saw. */
  readonly revision: Revision;
  /** If set, replaces the stored sharding state. */
  readonly sharding?: ShardState | undefined;
  /** The kind of restore (default "snapshot"). "recovery" keeps a read-only store read-only. */
  readonly origin?: TimelineOrigin;
  /** Whether the new cluster starts read-only. */
  readonly isReadOnly?: boolean;
  /** Whether prepared parts and queued decisions stay, for the recovery of this one shard. */
  readonly keepsLedger?: boolean;
}

/**
 * Replaces the membership and raises the revision, like etcd's `--force-new-cluster` and `etcdutl
 * snapshot restore --bump-revision --mark-compacted`. Everything before the new revision counts as
 * compacted, and is deleted once the member runs. The result is durable on return.
 * @throws StorageError
 */
export function forceNewCluster(
  engine: Engine,
  { configuration, revision, sharding, ...source }: NewCluster,
): StateSummary {
  const [row] = engine.getMany([STATS_KEY]);
  if (row === undefined) throw corrupt(engine.path, "the state is missing");
  const stats = decodeRow({ path: engine.path, key: STATS_KEY }, row, decodeStats);
  const batch = engine.createBatch();
  const window = { revision, compactRevision: revision, retainedRevision: revision };
  const { settings } = StateMachine.open(engine).summary;
  const inherited = inheritSettings(settings, { ...source, revision }, stats.revision);
  const regrouped = sharding && { sharding: { ...sharding, regroupedAt: revision } };
  batch.put(SETTINGS_KEY, encodeSettings({ ...inherited, ...regrouped }));
  if (source.keepsLedger !== true) dropLedger(engine, batch);
  if (sharding !== undefined) stats.shardingIndex = stats.appliedIndex;
  batch.put(STATS_KEY, encodeStats({ ...stats, ...window }));
  batch.put(CONFIGURATION_KEY, encodeConfigurationRow(stats.appliedIndex, configuration));
  // Store an empty list of watch events, as the last event row must have the latest revision.
  batch.put(eventKey({ revision, sub: 0 }), Uint8Array.of(EVENT_BLOCK_FORMAT));
  engine.write(batch, { sync: true });
  return StateMachine.open(engine).summary;
}

/** Deletes the prepared parts and queued decisions, which belong to the old store's revisions. */
function dropLedger(engine: Engine, batch: EngineBatch): void {
  const rows = engine.iterate({ ...tagRange(TAG_LEDGER), values: false });
  try {
    for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1)) batch.delete(row.key);
  } finally {
    rows.close();
  }
}

function inheritSettings(
  { demotedAt, archive, ledger, absences: _, ...settings }: ClusterSettings,
  { origin = "snapshot", isReadOnly, keepsLedger, revision }: Omit<NewCluster, "configuration">,
  parentRevision: number,
): ClusterSettings {
  const isSameStore = origin === "recovery";
  const isDemoted = isReadOnly === true || (isSameStore && demotedAt !== undefined);
  const isReplaced = isSameStore && archive?.isReplaced === true;
  const restored = { origin, parentRevision };
  return {
    ...settings,
    ...(archive && { archive: { ...archive, isReplaced, cancellation: "", restored } }),
    ...(keepsLedger === true && ledger && { ledger }),
    ...(isDemoted && { demotedAt: revision }),
  };
}

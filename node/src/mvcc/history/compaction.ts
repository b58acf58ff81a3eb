/**
 * Physical compaction: deletes the history that no read at or after the compact revision can see
 * (etcd's `scheduleCompaction`). The compact command itself takes effect when it is applied. The
 * deletion is delayed a little, so that open watches and committed transactions can finish their
 * reads.
 *
 * Range tombstones delete almost everything, at a constant cost. Detached values are deleted one by
 * one, a few in each step. After a crash, the interrupted work is repeated.
 */
import {
  eventKey,
  type KeyRange,
  packedHistoryKey,
  type Revision,
  supersededValue,
  supersededValueRange,
  toRevision,
} from "../../kv/index.ts";
import type { Engine } from "../engine.ts";
import type { StateStats } from "../meta.ts";
import type { PendingEffects } from "../write/pending-effects.ts";

/**
 * Whether some compacted history still has to be deleted from disk.
 * @param keepFrom the history from this revision on must not be deleted yet
 */
export function isCompactionPending({ stats }: PendingEffects, keepFrom: number): boolean {
  return stats.removedRevision < removableUpTo(stats, keepFrom);
}

function removableUpTo(stats: StateStats, keepFrom: number): Revision {
  return toRevision(Math.max(stats.retainedRevision, Math.min(stats.compactRevision, keepFrom)));
}

/**
 * Deletes one batch of compacted history from disk: the watch events and old key versions that no
 * read at or after the compact revision (or `keepFrom`, if lower) needs. Call it with no pending
 * writes, until `isCompactionPending` is false.
 */
export function removeCompacted(
  engine: Engine,
  effects: PendingEffects,
  { valuesPerStep, keepFrom }: { readonly valuesPerStep: number; readonly keepFrom: number },
): void {
  const { stats } = effects;
  const { removedRevision } = stats;
  const target = removableUpTo(stats, keepFrom);
  if (target > stats.retainedRevision) {
    // Store the oldest kept revision before deleting, so readers can tell compaction from damage.
    stats.retainedRevision = target;
    effects.write({ sync: false });
  }
  const segments = effects.deadSegments();
  if (segments !== null) {
    if (!removeValues(engine, segments, valuesPerStep)) return;
    engine.deleteRange(segments.start, segments.end);
  }
  effects.forgetCompacted();
  for (const keyOf of [eventKey, packedHistoryKey]) {
    engine.deleteRange(
      keyOf({ revision: removedRevision, sub: 0 }),
      keyOf({ revision: target, sub: 0 }),
    );
  }
  // Record the compaction as done only after the deletes, so that a crash makes it run again.
  stats.removedRevision = target;
  effects.write({ sync: false });
}

/**
 * Deletes a batch of old values of these history segments.
 * @returns true when none is left
 */
function removeValues(engine: Engine, segments: KeyRange, valuesPerStep: number): boolean {
  const notes = engine.iterate({ ...supersededValueRange(segments), values: false });
  try {
    const batch = engine.createBatch();
    let count = 0;
    while (count < valuesPerStep) {
      const rows = notes.next(valuesPerStep - count);
      if (rows.length === 0) break;
      for (const { key } of rows) {
        batch.delete(supersededValue(key));
        batch.delete(key);
      }
      count += rows.length;
    }
    if (count > 0) engine.write(batch, { sync: false });
    return count < valuesPerStep;
  } finally {
    notes.close();
  }
}

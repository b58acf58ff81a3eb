/** Exports and extends a salvaged state, which no node is running on. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Archive, ArchiveError, type Catalog, readLog } from "../../archive/index.ts";
import { type Engine, NO_ORIGIN, StateMachine } from "../../mvcc/index.ts";
import type { SnapshotSource, StateSummary } from "../../replica/index.ts";

export function summaryOf(engine: Engine): StateSummary {
  return StateMachine.open(engine).summary;
}

/** Exports the state as the chunks of a backup. */
export function exportState(engine: Engine): SnapshotSource {
  const backup = StateMachine.open(engine).exportBackup();
  const { metadata, revision } = backup;
  return { metadata, revision, next: (done) => done(backup.next()), close: () => backup.close() };
}

/**
 * Catches a salvaged member's state up from the archived log, if that has the state's last entry
 * (Raft §5.3). @throws ArchiveError; only ARCHIVE_DIVERGED leaves the state unusable
 */
export async function extendState(
  engine: Engine,
  archive: Archive,
  catalog: Catalog,
): Promise<void> {
  const machine = StateMachine.open(engine);
  const { appliedIndex: index, appliedTerm: term } = machine.summary;
  const range = catalog.ranges.find(({ first, last }) => first <= index && index < last);
  if (range === undefined) return;
  const wanted = { after: index - 1, last: range.last };
  for await (const { entries, hash, path } of readLog(archive, catalog, wanted)) {
    if (entries.some((one) => one.index === index && one.term !== term)) return;
    const later = entries.filter((one) => one.index > index);
    const { divergence } = machine.apply(later, NO_ORIGIN);
    if (divergence !== null || (hash !== null && hash !== machine.summary.hash >>> 0))
      throw new ArchiveError("ARCHIVE_DIVERGED", `${path} has another state hash`);
    // Yield between compaction steps, as native buffers are freed only between event loop turns.
    for (await nextTurn(); machine.isCompactionPending; await nextTurn()) machine.removeCompacted();
  }
}

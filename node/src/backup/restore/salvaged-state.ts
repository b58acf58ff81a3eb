/** Exports and extends a salvaged state, which no node is running on. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Archive, ArchiveError, type Catalog, readLog } from "../../archive/index.ts";
import { appliedBy, encodeCommand, lateFinish, ledgerOf } from "../../kv/index.ts";
import { type Engine, EngineReader, NO_ORIGIN, StateMachine } from "../../mvcc/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import type { SnapshotSource, StateSummary } from "../../replica/index.ts";

const DECISIONS_PER_PAGE = 256;

export function summaryOf(engine: Engine): StateSummary {
  return StateMachine.open(engine).summary;
}

/**
 * Applies a shard's prepared parts that shard 0 has committed, as a restore drops all parts.
 * @returns false if shard 0's state shows that the shard may still lack writes
 */
function finishParts(engine: Engine, home: Engine): boolean {
  const machine = StateMachine.open(engine);
  const { settings, revision: reached } = machine.summary;
  const { parts } = ledgerOf(settings);
  const [shard, reader] = [settings.sharding?.shard ?? 0, new EngineReader(home)];
  const known = summaryOf(home).settings;
  const { clusterId = "" } = known.sharding?.map.shards[shard] ?? {};
  let isComplete = appliedBy(known, shard, clusterId) <= reached;
  let page = reader.decisions(shard, 0, DECISIONS_PER_PAGE);
  for (let last = page.at(-1); last !== undefined; last = page.at(-1)) {
    for (const queued of page) {
      const { appliedIndex, appliedTerm: term, revision } = machine.summary;
      const command = lateFinish(queued, parts, { term, revision });
      if (command === null) {
        isComplete &&= queued.decision.type !== "finish" || queued.revision <= reached;
        continue;
      }
      const index = toLogIndex(appliedIndex + 1);
      const data = encodeCommand({ origin: 0, sequence: 0, timestampMs: Date.now() }, command);
      machine.apply([{ type: "command", index, term, data }], NO_ORIGIN);
    }
    page = reader.decisions(shard, last.revision, DECISIONS_PER_PAGE);
  }
  return isComplete;
}

/**
 * Applies the committed parts on all shards of a salvaged store.
 * @param engines by shard number
 * @returns the shards that may still lack their part of a write that another shard has
 */
export function finishTransactions(engines: readonly Engine[]): readonly number[] {
  const [home] = engines;
  if (home === undefined) return [];
  const areComplete = engines.map((engine) => engine === home || finishParts(engine, home));
  const revisions = engines.map((engine) => summaryOf(engine).revision);
  const highest = Math.max(...revisions);
  // If shard 0 is behind, its last commits are gone, and any shard that is behind may lack one.
  const lacksCommits = revisions[0] !== highest;
  return revisions.flatMap((revision, shard) =>
    !areComplete[shard] || (lacksCommits && revision < highest) ? shard : [],
  );
}

/** Exports the state as the chunks of a backup. */
export function exportState(engine: Engine): SnapshotSource {
  const backup = StateMachine.open(engine).exportBackup();
  const { metadata, revision } = backup;
  return { metadata, revision, next: (done) => done(backup.next()), close: () => backup.close() };
}

/**
 * Catches a salvaged member's state up from the archived log, if that has the state's last entry
 * (Raft §5.3).
 * @throws ArchiveError; only ARCHIVE_DIVERGED leaves the state unusable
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

/**
 * Reconciles the log and the state at startup. After a crash, the state may be behind the log,
 * because it is written without a sync. Right after a snapshot install, it may be ahead of a log
 * that wasn't reset yet. Any other disagreement is corruption.
 */

import type { StateMachine } from "../mvcc/index.ts";
import { corrupt } from "../mvcc/index.ts";
import { type RaftRestore, toLogIndex, toTerm } from "../raft/index.ts";
import { type CurrentState, type MemberRecord, writeCurrent } from "./data-dir/member-files.ts";
import type { Files } from "./files.ts";
import type { ReadOnlyLog, SegmentedLog } from "./log/log.ts";

export interface FoundOnDisk {
  readonly member: string;
  readonly record: MemberRecord;
  readonly current: CurrentState;
  readonly log: SegmentedLog;
  readonly state: StateMachine;
}

type CheckedFiles = Pick<FoundOnDisk, "member" | "current" | "state"> & {
  readonly log: ReadOnlyLog;
};

/**
 * Checks that the state includes the last installed snapshot.
 * @throws StorageError CORRUPT
 */
export function checkInstalled({ member, current, state }: CheckedFiles): void {
  const { appliedIndex } = state.summary;
  const index = current.pendingSnapshot?.index ?? 0;
  if (appliedIndex >= index) return;
  const lost = `ends at entry ${appliedIndex}, but its snapshot ends at ${index}`;
  throw corrupt(`${member}/${current.state}`, lost);
}

/**
 * Finishes a snapshot install that a crash interrupted after its commit point. The log is reset
 * unless it has the snapshot's last entry (Raft paper, §7).
 */
export function finishInstall(files: Files, found: FoundOnDisk): CurrentState {
  const { member, current, log } = found;
  const { pendingSnapshot } = current;
  if (pendingSnapshot === null) return current;
  const { index, term } = pendingSnapshot;
  checkInstalled(found);
  if (log.termAt(index) !== term) log.reset(index, term);
  const finished = { ...current, pendingSnapshot: null };
  writeCurrent(files, member, finished);
  return finished;
}

/**
 * Checks that the Raft log and the state machine fit together.
 * @throws StorageError CORRUPT
 */
export function checkAgreement({ member, current, log, state }: CheckedFiles): void {
  const { appliedIndex, appliedTerm } = state.summary;
  const where = `${member}/${current.state} and ${member}/log`;
  const bounds = `but the log has entries ${log.baseIndex + 1} to ${log.lastIndex}`;
  if (appliedIndex < log.baseIndex) {
    throw corrupt(where, `the state ends at entry ${appliedIndex}, ${bounds}`);
  }
  if (appliedIndex > log.lastIndex) {
    throw corrupt(where, `the state has applied entry ${appliedIndex}, ${bounds}`);
  }
  const term = log.termAt(appliedIndex);
  if (term !== appliedTerm) {
    const terms = `of term ${appliedTerm} in the state, of term ${term} in the log`;
    throw corrupt(where, `entry ${appliedIndex} is ${terms}`);
  }
}

/** Returns the persisted state that the Raft core starts from. */
export function toRestore({ record, log, state }: FoundOnDisk): RaftRestore {
  const { appliedIndex } = state.summary;
  const hasConfiguration = state.configurationIndex > 0;
  return {
    id: record.identity.nodeId,
    hardState: log.hardState,
    compactedIndex: toLogIndex(log.baseIndex),
    compactedTerm: toTerm(log.baseTerm),
    termRuns: log.termRuns(),
    lastIndex: toLogIndex(log.lastIndex),
    appliedIndex,
    configuration: hasConfiguration ? state.configuration : record.provisional,
    configurationIndex: state.configurationIndex,
    configurationEntries: log.configurationsAfter(appliedIndex),
  };
}

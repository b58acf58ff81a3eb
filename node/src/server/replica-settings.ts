/** Turns the configuration, whose times are milliseconds, into the driver's options in ticks. */
import { randomInt } from "node:crypto";
import type { Config } from "../config/index.ts";
import type { RaftOptions } from "../raft/index.ts";
import type { ReplicaOptions } from "../replica/index.ts";

/** Enough for a round every 2 ms between regions. */
const READ_ROUNDS_MAX = 32;

/** Upper bound of a process's random ID. `randomInt` can't pick from a larger range. */
const ORIGIN_MAX = 2 ** 48 - 1;

function toTicks(ms: number, tickMs: number): number {
  return Math.max(1, Math.ceil(ms / tickMs));
}

function raftOptions({ raft }: Config): RaftOptions {
  return {
    electionTimeoutTicks: toTicks(raft.electionTimeoutMs, raft.tickMs),
    heartbeatTicks: toTicks(raft.heartbeatIntervalMs, raft.tickMs),
    appendBytesMax: raft.appendBytesMax,
    appendsAheadMax: raft.appendsAheadMax,
    inflightMessagesMax: raft.inflightMessagesMax,
    inflightBytesMax: raft.inflightBytesMax,
    uncommittedBytesMax: raft.uncommittedBytesMax,
    cacheBytesMax: raft.cacheBytesMax,
    promotionGapMax: raft.promotionGapMax,
    promotionTicks: raft.promotionMs === 0 ? 0 : toTicks(raft.promotionMs, raft.tickMs),
    pendingReadsMax: raft.pendingReadsMax,
    readRoundsMax: READ_ROUNDS_MAX,
  };
}

export function replicaOptions(config: Config): ReplicaOptions {
  return {
    raft: raftOptions(config),
    tickMs: config.raft.tickMs,
    origin: randomInt(ORIGIN_MAX),
    ...config.replica,
    logEntriesKept: config.log.snapshotCatchupEntries,
    logEntriesKeptMax: config.log.snapshotCatchupEntriesMax,
    logTrimEntries: config.log.trimEntries,
    snapshotsSentMax: config.log.snapshotsSentMax,
    historyKeptRevisions: config.compaction.retentionRevisions,
    historyKeptMs: config.compaction.retentionMs,
    historyCheckMs: config.compaction.intervalMs,
    historyGraceMs: config.compaction.graceMs,
    requestMaxMs: config.timeouts.requestMaxMs,
    oldKeyRetentionMs: config.compaction.oldKeyRetentionMs,
  };
}

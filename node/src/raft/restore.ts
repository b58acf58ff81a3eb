/** Builds a member's Raft state from the data on its disk, and rejects inconsistent data. */

import type { RaftOptions, RaftRestore } from "./api.ts";
import { assertInvariant } from "./assertion.ts";
import { decodeConfiguration } from "./confchange/codec.ts";
import { ConfigurationHistory } from "./confchange/history.ts";
import { RaftLog } from "./log/log.ts";
import type { NodeState } from "./node-state.ts";
import { Outbox } from "./outbox.ts";
import { higherIndex, toLogIndex } from "./types.ts";

/**
 * Upper bound on the first ID of a follower's ReadIndex requests. The ID is random, so that a late
 * response from before a restart matches no request.
 */
const READ_BATCH_START_MAX = 2 ** 48;

/** Restores a node as a follower without a known leader, whatever its role was before. */
export function restoreNode(
  options: RaftOptions,
  restore: RaftRestore,
  random: () => number,
): NodeState {
  checkOptions(options);
  checkRestore(restore);
  return {
    id: restore.id,
    options,
    random,
    log: new RaftLog(restore),
    configurations: restoreConfigurations(restore),
    outbox: new Outbox(),
    currentTerm: restore.hardState.currentTerm,
    votedFor: restore.hardState.votedFor,
    commitIndex: higherIndex(restore.appliedIndex, restore.compactedIndex),
    lastApplied: restore.appliedIndex,
    role: "follower",
    leader: null,
    isBarredFromLeading: false,
    isLeaderReachable: true,
    acknowledgedIndex: toLogIndex(0),
    allowsFollowerCommit: false,
    announced: null,
    ticks: 0,
    steps: 0,
    electionElapsedTicks: 0,
    electionDeadlineTicks:
      options.electionTimeoutTicks + Math.floor(random() * options.electionTimeoutTicks),
    votes: new Map(),
    leadership: null,
    forwardedReads: {
      waiting: [],
      asked: [],
      askedAtTick: 0,
      nextBatch: 1 + Math.floor(random() * READ_BATCH_START_MAX),
    },
    transfer: null,
    deferredTimeoutNow: null,
    readSequence: 0,
  };
}

function restoreConfigurations(restore: RaftRestore): ConfigurationHistory {
  const history = new ConfigurationHistory(restore.configurationIndex, restore.configuration);
  for (const { index, data } of restore.configurationEntries) {
    history.append(index, decodeConfiguration(data));
  }
  return history;
}

function checkRestore(restore: RaftRestore): void {
  const { compactedIndex, appliedIndex, lastIndex, termRuns, hardState } = restore;
  assertInvariant(
    compactedIndex <= appliedIndex && appliedIndex <= lastIndex,
    () => `restored: compacted ${compactedIndex}, applied ${appliedIndex}, last ${lastIndex}`,
  );
  const lastTerm = termRuns.at(-1)?.term ?? restore.compactedTerm;
  assertInvariant(
    lastTerm <= hardState.currentTerm,
    () => `restored: last entry of term ${lastTerm}, current term ${hardState.currentTerm}`,
  );
}

function checkOptions(options: RaftOptions): void {
  const { electionTimeoutTicks, heartbeatTicks } = options;
  assertInvariant(
    heartbeatTicks >= 1 && electionTimeoutTicks > heartbeatTicks,
    () => `election timeout ${electionTimeoutTicks} ticks, heartbeat ${heartbeatTicks} ticks`,
  );
}

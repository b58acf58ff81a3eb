/**
 * AppendEntries at a follower (§5.3): the consistency check, the repair of conflicts, the commit
 * index. Committed entries are never removed, whatever arrives and however late.
 */

import { assertInvariant } from "../assertion.ts";
import { decodeConfiguration } from "../confchange/codec.ts";
import type { AppendEntries, Heartbeat } from "../messages.ts";
import type { NodeState } from "../node-state.ts";
import { followLeader } from "../roles.ts";
import {
  type Entry,
  higherIndex,
  type LogIndex,
  lowerIndex,
  type NodeId,
  toLogIndex,
  toTerm,
} from "../types.ts";
import { noteAnnounced } from "./follower-commit.ts";

export function handleAppendEntries(node: NodeState, message: AppendEntries): void {
  followLeader(node, message.from);
  const { prevLogIndex, prevLogTerm, entries, durableIndex } = message;
  if (prevLogIndex < node.commitIndex) {
    // If the append starts below our commit index, just acknowledge that index: it must match.
    acknowledgeAppend(node, message.from, node.commitIndex);
    return;
  }
  if (node.log.term(prevLogIndex) !== prevLogTerm) {
    rejectAppend(node, message);
    return;
  }
  storeEntries(node, prevLogIndex, entries);
  const lastNew = toLogIndex(prevLogIndex + entries.length);
  const commitBefore = node.commitIndex;
  // Commit only up to the last new entry. Later entries may be another leader's (Figure 2).
  commitTo(node, lowerIndex(message.leaderCommit, lastNew));
  if (durableIndex !== undefined) noteAnnounced(node, lowerIndex(durableIndex, lastNew));
  // A notification needs no response: its entries were acknowledged when they arrived.
  const isNotification = durableIndex !== undefined || node.commitIndex > commitBefore;
  if (entries.length === 0 && isNotification) return;
  acknowledgeAppend(node, message.from, lastNew);
}

/** Takes the commit index from a heartbeat, and responds without waiting for a disk write. */
export function handleHeartbeat(node: NodeState, message: Heartbeat): void {
  followLeader(node, message.from);
  const { from, term, leaderCommit } = message;
  const { lastIndex, lastTerm } = node.log;
  node.acknowledgedIndex = leaderCommit;
  // A disk that went back in time lacks acknowledged entries, or has an earlier leader's instead.
  if (leaderCommit > lastIndex) {
    rejectAppend(node, { from, prevLogIndex: leaderCommit, prevLogTerm: term });
  } else if (lastTerm === term) commitTo(node, leaderCommit);
  node.outbox.send({
    type: "heartbeatResponse",
    from: node.id,
    to: message.from,
    term: node.currentTerm,
    readSequence: message.readSequence,
    durableIndex: node.allowsFollowerCommit ? node.log.persistedIndex : undefined,
  });
}

/** Appends an entry from the leader. A configuration entry takes effect at once (thesis §4.1). */
function appendEntry(node: NodeState, entry: Entry): void {
  node.log.append(entry);
  node.outbox.write(entry);
  if (entry.type === "configuration") {
    node.configurations.append(entry.index, decodeConfiguration(entry.data));
  }
}

function storeEntries(node: NodeState, prevLogIndex: LogIndex, entries: readonly Entry[]): void {
  let expected = prevLogIndex + 1;
  for (const entry of entries) {
    assertInvariant(
      entry.index === expected,
      () => `append after ${prevLogIndex} holds ${entry.index}, expected ${expected}`,
    );
    expected += 1;
    if (entry.index <= node.log.lastIndex) {
      // Skip entries that already match, so that a late or repeated message truncates nothing.
      if (node.log.term(entry.index) === entry.term) continue;
      removeConflict(node, entry);
    }
    appendEntry(node, entry);
  }
}

/** Truncates the log at a conflicting entry, and rolls back uncommitted configurations with it. */
function removeConflict(node: NodeState, entry: Entry): void {
  assertInvariant(
    entry.index > node.commitIndex,
    () =>
      `entry (${entry.index}, term ${entry.term}) conflicts with term ` +
      `${node.log.term(entry.index)}, committed up to ${node.commitIndex}`,
  );
  node.log.truncateFrom(entry.index);
  node.configurations.truncateFrom(entry.index);
}

/** Moves the commit index forward, never back. */
export function commitTo(node: NodeState, index: LogIndex): void {
  assertInvariant(
    index <= node.log.lastIndex,
    () => `commit ${index} is after the last entry ${node.log.lastIndex}: was the log lost?`,
  );
  node.commitIndex = higherIndex(node.commitIndex, index);
}

/** Acknowledges the entries up to `matchIndex` once all writes so far are durable. */
export function acknowledgeAppend(node: NodeState, leader: NodeId, matchIndex: LogIndex): void {
  node.outbox.acknowledge({
    type: "appendEntriesResponse",
    from: node.id,
    to: leader,
    term: node.currentTerm,
    success: true,
    matchIndex,
    rejectedIndex: toLogIndex(0),
    conflictIndex: toLogIndex(0),
    conflictTerm: toTerm(0),
  });
}

/**
 * Rejects an append with a hint of where the logs may match, so that the leader skips whole terms
 * (end of §5.3). A rejection promises nothing, so it doesn't wait for a write.
 */
function rejectAppend(
  node: NodeState,
  message: Pick<AppendEntries, "from" | "prevLogIndex" | "prevLogTerm">,
): void {
  const { prevLogIndex, prevLogTerm } = message;
  const hint = node.log.lastAtMost(lowerIndex(prevLogIndex, node.log.lastIndex), prevLogTerm);
  node.outbox.send({
    type: "appendEntriesResponse",
    from: node.id,
    to: message.from,
    term: node.currentTerm,
    success: false,
    matchIndex: prevLogIndex <= node.acknowledgedIndex ? prevLogIndex : toLogIndex(0),
    rejectedIndex: prevLogIndex,
    conflictIndex: hint.index,
    conflictTerm: hint.term ?? toTerm(0),
  });
}

/** Responds to a leader of an older term with the current term, which makes it step down. */
export function respondToStaleLeader(node: NodeState, leader: NodeId): void {
  node.outbox.send({
    type: "appendEntriesResponse",
    from: node.id,
    to: leader,
    term: node.currentTerm,
    success: false,
    matchIndex: toLogIndex(0),
    rejectedIndex: toLogIndex(0),
    conflictIndex: toLogIndex(0),
    conflictTerm: toTerm(0),
  });
}

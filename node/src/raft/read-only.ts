/**
 * Linearizable reads with ReadIndex (thesis §6.4), like read_only.go in etcd-io/raft. No clock is
 * involved.
 *
 * The leader records what may be committed, and starts a round of heartbeats after the read arrives. A
 * majority of responses proves that no other leader had committed anything before the round. Round
 * numbers are never reused, so a late response can't confirm a newer read (etcd #20418).
 *
 * A follower asks the leader for the index, and serves the reads itself. It resends a lost request,
 * and drops its reads when the leader changes.
 *
 * Several rounds or requests may be in flight, so that a read needn't wait for the one before it. The
 * confirmation of a later one also holds for all earlier ones.
 */

import type { Witness } from "./api.ts";
import type { HeartbeatResponse, ReadIndexRequest, ReadIndexResponse } from "./messages.ts";
import {
  hasCommittedInTerm,
  type Leadership,
  type NodeState,
  type WaitingRead,
} from "./node-state.ts";
import { hasQuorum } from "./quorum.ts";
import {
  commitIndexMax,
  reportedCommitIndexMax,
  stalledFollowers,
} from "./replication/follower-commit.ts";
import { broadcastReadRound, hurryFollower } from "./replication/heartbeat.ts";
import { type LogIndex, lowerIndex, type NodeId } from "./types.ts";

/** Handles a `readIndex` input in any role. */
export function readIndex(node: NodeState, id: number): void {
  if (node.leadership !== null) {
    takeRead(node, node.leadership, { type: "local", id });
    return;
  }
  if (node.leader === null) {
    node.outbox.reject(id, "readDropped", `node ${node.id} has no leader`);
    return;
  }
  const { waiting, asked } = node.forwardedReads;
  const pending = waiting.length + countReads(asked);
  if (pending < node.options.pendingReadsMax) waiting.push(id);
  else node.outbox.reject(id, "overloaded", `${pending} reads wait for the leader's response`);
}

function countReads(batches: readonly { readonly reads: readonly unknown[] }[]): number {
  let count = 0;
  for (const { reads } of batches) count += reads.length;
  return count;
}

/** Requests a read index for all waiting reads at the end of a step, unless too many are in flight. */
export function forwardReads(node: NodeState): void {
  const reads = node.forwardedReads;
  if (node.leader === null || reads.waiting.length === 0) return;
  if (reads.asked.length >= node.options.readRoundsMax) return;
  reads.asked.push({ batch: reads.nextBatch, reads: reads.waiting });
  reads.nextBatch += 1;
  reads.waiting = [];
  sendRequest(node);
}

/** Resends the latest request in case it or its response was lost. A duplicate is harmless. */
export function tickForwardedReads(node: NodeState): void {
  const { asked, askedAtTick } = node.forwardedReads;
  if (asked.length > 0 && node.ticks - askedAtTick >= node.options.heartbeatTicks)
    sendRequest(node);
}

function sendRequest(node: NodeState): void {
  const asked = node.forwardedReads.asked.at(-1);
  if (asked === undefined || node.leader === null) return;
  node.forwardedReads.askedAtTick = node.ticks;
  node.outbox.send({
    type: "readIndexRequest",
    from: node.id,
    to: node.leader,
    term: node.currentTerm,
    batch: asked.batch,
  });
}

/** Handles a follower's ReadIndex request. This node may no longer be the leader. */
export function handleReadIndexRequest(node: NodeState, message: ReadIndexRequest): void {
  if (node.leadership !== null) {
    const { from, batch } = message;
    takeRead(node, node.leadership, { type: "remote", from, batch });
    return;
  }
  node.outbox.send({
    type: "readIndexResponse",
    from: node.id,
    to: message.from,
    term: node.currentTerm,
    batch: message.batch,
    readIndex: null,
  });
}

export function handleReadIndexResponse(node: NodeState, message: ReadIndexResponse): void {
  const { asked } = node.forwardedReads;
  const { from, term, readIndex: index } = message;
  if (from !== node.leader) return;
  // A response holds for its own batch and the earlier ones. An unknown batch selects none.
  const count = asked.findIndex(({ batch }) => batch === message.batch) + 1;
  for (const id of asked.splice(0, count).flatMap(({ reads }) => reads)) {
    if (index !== null) node.outbox.grantRead({ id, index, term });
    else node.outbox.reject(id, "readDropped", `node ${from} could not confirm the read`);
  }
}

/** Rejects a follower's pending reads, because the leader was lost or has changed. */
export function dropForwardedReads(node: NodeState): void {
  const { asked, waiting } = node.forwardedReads;
  for (const id of [...asked.flatMap(({ reads }) => reads), ...waiting]) {
    node.outbox.reject(id, "readDropped", `node ${node.id} lost its leader`);
  }
  node.forwardedReads.asked = [];
  node.forwardedReads.waiting = [];
}

/**
 * Reports whether a follower's read request alone confirms the leadership. The request is sent
 * after the reads arrive, so like a heartbeat response, it proves that the follower was still in
 * this term. With three voters, the follower and the leader are a majority.
 */
function confirmsItself(node: NodeState, leadership: Leadership, from: NodeId): boolean {
  if (!hasCommittedInTerm(node, leadership)) return false;
  if (stalledFollowers(node, leadership) !== null) return false;
  return hasQuorum(node.configurations.voters, (id) => id === node.id || id === from);
}

/** Returns the read index for any request of a follower, if that alone confirms the leadership. */
export function witnessedReadIndex(node: NodeState, { from, term }: Witness): LogIndex | null {
  const { leadership } = node;
  if (leadership === null || term !== node.currentTerm) return null;
  return confirmsItself(node, leadership, from) ? commitIndexMax(node, leadership) : null;
}

/** Grants a read at once if possible. Otherwise queues it for a heartbeat round, up to a limit. */
function takeRead(node: NodeState, leadership: Leadership, read: WaitingRead): void {
  if (read.type === "remote" && confirmsItself(node, leadership, read.from)) {
    hurryFollower(node, leadership, read.from);
    respondToRemote(node, read, commitIndexMax(node, leadership));
    return;
  }
  const pending = leadership.waitingReads.length + countReads(leadership.readRounds);
  if (pending < node.options.pendingReadsMax) {
    leadership.waitingReads.push(read);
    return;
  }
  if (read.type === "remote") respondToRemote(node, read, null);
  else node.outbox.reject(read.id, "overloaded", `${pending} reads wait at the leader`);
}

/**
 * Starts a heartbeat round for all waiting reads, unless too many are in flight. Reads keep waiting
 * until the term's first commit, because the commit index may be stale before it (etcd #7331).
 */
export function startReadRound(node: NodeState, leadership: Leadership): void {
  const { readRounds, waitingReads } = leadership;
  if (waitingReads.length === 0 || readRounds.length >= node.options.readRoundsMax) return;
  if (!hasCommittedInTerm(node, leadership)) return;
  node.readSequence += 1;
  const index = commitIndexMax(node, leadership);
  readRounds.push({ sequence: node.readSequence, index, reads: waitingReads });
  leadership.waitingReads = [];
  confirmReadRounds(node, leadership);
  if (readRounds.length > 0) broadcastReadRound(node, leadership);
}

/** Records a follower's heartbeat response, which may confirm rounds of reads. */
export function noteReadConfirmation(
  node: NodeState,
  leadership: Leadership,
  message: HeartbeatResponse,
): void {
  const peer = leadership.peers.get(message.from);
  if (peer !== undefined && message.readSequence > peer.readSequence) {
    peer.readSequence = message.readSequence;
    peer.durableIndex = message.durableIndex;
  }
  confirmReadRounds(node, leadership);
}

/** Grants the reads of each round for which a majority has confirmed the leadership. */
function confirmReadRounds(node: NodeState, leadership: Leadership): void {
  const { readRounds, peers } = leadership;
  for (let round = readRounds[0]; round !== undefined; round = readRounds[0]) {
    const { sequence, reads } = round;
    const hasConfirmed = (id: NodeId): boolean =>
      id === node.id || (peers.get(id)?.readSequence ?? 0) >= sequence;
    if (!hasQuorum(node.configurations.voters, hasConfirmed)) return;
    // Reads must not wait for entries that no follower can store, so ask them all what they have.
    const stalled = stalledFollowers(node, leadership);
    if (stalled?.some(({ id }) => !hasConfirmed(id))) return;
    const index = stalled
      ? lowerIndex(round.index, reportedCommitIndexMax(node, stalled))
      : round.index;
    readRounds.shift();
    for (const read of reads) {
      if (read.type === "remote") respondToRemote(node, read, index);
      else node.outbox.grantRead({ id: read.id, index, term: node.currentTerm });
    }
  }
}

/** Rejects all pending reads, because this node is no longer the leader. */
export function dropReads(node: NodeState, leadership: Leadership): void {
  const { readRounds, waitingReads } = leadership;
  for (const read of [...readRounds.flatMap(({ reads }) => reads), ...waitingReads]) {
    if (read.type === "remote") respondToRemote(node, read, null);
    else node.outbox.reject(read.id, "readDropped", `node ${node.id} lost its leadership`);
  }
  leadership.readRounds = [];
  leadership.waitingReads = [];
}

function respondToRemote(
  node: NodeState,
  read: WaitingRead & { readonly type: "remote" },
  readIndex: LogIndex | null,
): void {
  node.outbox.send({
    type: "readIndexResponse",
    from: node.id,
    to: read.from,
    term: node.currentTerm,
    batch: read.batch,
    readIndex,
  });
}

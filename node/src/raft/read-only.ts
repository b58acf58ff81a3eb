/**
 * Linearizable reads with ReadIndex (thesis §6.4), like read_only.go in etcd-io/raft. No clock is
 * involved.
 *
 * The leader records its commit index and starts a round of heartbeats after the read arrives. A
 * majority of responses proves that no other leader had committed anything before the round. Round
 * numbers are never reused, so a late response can't confirm a newer read (etcd #20418).
 *
 * A follower asks the leader for the index, one batch of reads at a time, and serves the reads
 * itself. It resends a lost request, and drops its reads when the leader changes.
 */

import type { HeartbeatResponse, ReadIndexRequest, ReadIndexResponse } from "./messages.ts";
import {
  hasCommittedInTerm,
  type Leadership,
  type NodeState,
  type WaitingRead,
} from "./node-state.ts";
import { hasQuorum } from "./quorum.ts";
import { broadcastReadRound, hurryFollower } from "./replication/heartbeat.ts";
import type { LogIndex, NodeId } from "./types.ts";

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
  const pending = waiting.length + (asked?.ids.length ?? 0);
  if (pending < node.options.pendingReadsMax) waiting.push(id);
  else node.outbox.reject(id, "overloaded", `${pending} reads wait for the leader's response`);
}

/** Requests a read index for all waiting reads at the end of a step, unless one is in flight. */
export function forwardReads(node: NodeState): void {
  const reads = node.forwardedReads;
  if (node.leader === null || reads.asked !== null || reads.waiting.length === 0) return;
  reads.asked = { batch: reads.nextBatch, ids: reads.waiting, askedAtTick: node.ticks };
  reads.nextBatch += 1;
  reads.waiting = [];
  sendRequest(node);
}

/** Resends a ReadIndex request in case it or its response was lost. A duplicate is harmless. */
export function tickForwardedReads(node: NodeState): void {
  const { asked } = node.forwardedReads;
  if (asked === null || node.ticks - asked.askedAtTick < node.options.heartbeatTicks) return;
  asked.askedAtTick = node.ticks;
  sendRequest(node);
}

function sendRequest(node: NodeState): void {
  const { asked } = node.forwardedReads;
  if (asked === null || node.leader === null) return;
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
  // Accept only the current leader's response to the batch that is in flight.
  if (asked === null || asked.batch !== message.batch || message.from !== node.leader) return;
  node.forwardedReads.asked = null;
  for (const id of asked.ids) {
    if (message.readIndex !== null) node.outbox.grantRead(id, message.readIndex);
    else node.outbox.reject(id, "readDropped", `node ${message.from} could not confirm the read`);
  }
}

/** Rejects a follower's pending reads, because the leader was lost or has changed. */
export function dropForwardedReads(node: NodeState): void {
  const { asked, waiting } = node.forwardedReads;
  for (const id of [...(asked?.ids ?? []), ...waiting]) {
    node.outbox.reject(id, "readDropped", `node ${node.id} lost its leader`);
  }
  node.forwardedReads.asked = null;
  node.forwardedReads.waiting = [];
}

/**
 * Reports whether a follower's read request alone confirms the leadership. The request is sent
 * after the reads arrive, so like a heartbeat response, it proves that the follower was still in
 * this term. With three voters, the follower and the leader are a majority.
 */
function confirmsItself(node: NodeState, leadership: Leadership, from: NodeId): boolean {
  if (!hasCommittedInTerm(node, leadership)) return false;
  return hasQuorum(node.configurations.voters, (id) => id === node.id || id === from);
}

/** Grants a read at once if possible. Otherwise queues it for a heartbeat round, up to a limit. */
function takeRead(node: NodeState, leadership: Leadership, read: WaitingRead): void {
  if (read.type === "remote" && confirmsItself(node, leadership, read.from)) {
    hurryFollower(node, leadership, read.from);
    respondToRemote(node, read, node.commitIndex);
    return;
  }
  const pending = leadership.waitingReads.length + (leadership.readRound?.reads.length ?? 0);
  if (pending < node.options.pendingReadsMax) {
    leadership.waitingReads.push(read);
    return;
  }
  if (read.type === "remote") respondToRemote(node, read, null);
  else node.outbox.reject(read.id, "overloaded", `${pending} reads wait at the leader`);
}

/**
 * Starts a heartbeat round for all waiting reads, unless one is in progress. Reads keep waiting
 * until the term's first commit, because the commit index may be stale before it (etcd #7331).
 */
export function startReadRound(node: NodeState, leadership: Leadership): void {
  if (leadership.readRound !== null || leadership.waitingReads.length === 0) return;
  if (!hasCommittedInTerm(node, leadership)) return;
  node.readSequence += 1;
  leadership.readRound = {
    sequence: node.readSequence,
    index: node.commitIndex,
    reads: leadership.waitingReads,
  };
  leadership.waitingReads = [];
  if (!confirmReadRound(node, leadership)) broadcastReadRound(node, leadership);
}

/** Records a follower's heartbeat response, which may confirm the current round of reads. */
export function noteReadConfirmation(
  node: NodeState,
  leadership: Leadership,
  message: HeartbeatResponse,
): void {
  const peer = leadership.peers.get(message.from);
  if (peer === undefined || message.readSequence <= peer.readSequence) return;
  peer.readSequence = message.readSequence;
  confirmReadRound(node, leadership);
}

/** Grants the reads of the current round if a majority has confirmed the leadership. */
function confirmReadRound(node: NodeState, leadership: Leadership): boolean {
  const round = leadership.readRound;
  if (round === null) return false;
  const hasConfirmed = (id: NodeId): boolean =>
    id === node.id || (leadership.peers.get(id)?.readSequence ?? 0) >= round.sequence;
  if (!hasQuorum(node.configurations.voters, hasConfirmed)) return false;
  leadership.readRound = null;
  for (const read of round.reads) {
    if (read.type === "local") node.outbox.grantRead(read.id, round.index);
    else respondToRemote(node, read, round.index);
  }
  return true;
}

/** Rejects all pending reads, because this node is no longer the leader. */
export function dropReads(node: NodeState, leadership: Leadership): void {
  for (const read of [...(leadership.readRound?.reads ?? []), ...leadership.waitingReads]) {
    if (read.type === "remote") respondToRemote(node, read, null);
    else node.outbox.reject(read.id, "readDropped", `node ${node.id} lost its leadership`);
  }
  leadership.readRound = null;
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

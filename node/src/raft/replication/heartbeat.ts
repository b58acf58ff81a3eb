/**
 * The leader's heartbeats. They prevent elections, carry the commit index to idle followers and
 * confirm ReadIndex rounds (§6.4). Followers respond without waiting for their disks.
 */

import type { Message } from "../messages.ts";
import { type Leadership, leadershipOf, type NodeState } from "../node-state.ts";
import type { PeerProgress } from "../tracker.ts";
import type { NodeId } from "../types.ts";
import { lowerIndex } from "../types.ts";

/** Sends a leader's message, delaying it if the leader's own vote isn't durable yet. */
export function sendAsLeader(node: NodeState, message: Message): void {
  if (leadershipOf(node).isVoteDurable) node.outbox.send(message);
  else node.outbox.sendAfterWrite(message);
}

/** Sends a heartbeat to every follower. */
export function broadcastHeartbeat(node: NodeState, leadership: Leadership): void {
  leadership.heartbeatElapsedTicks = 0;
  for (const peer of leadership.peers.values()) sendHeartbeat(node, leadership, peer);
}

/** Sends a heartbeat to every voter to confirm a round of reads. Learners don't count. */
export function broadcastReadRound(node: NodeState, leadership: Leadership): void {
  for (const id of node.configurations.voters) {
    const peer = leadership.peers.get(id);
    if (peer !== undefined) sendHeartbeat(node, leadership, peer);
  }
}

/**
 * Sends a follower an early heartbeat if it hasn't been sent the latest commit index, or if
 * replication to it is paused. Its reads then needn't wait for the next regular heartbeat.
 */
export function hurryFollower(node: NodeState, leadership: Leadership, id: NodeId): void {
  const peer = leadership.peers.get(id);
  if (peer === undefined) return;
  const isBehind = peer.commitSent < lowerIndex(peer.matchIndex, node.commitIndex);
  if (isBehind || peer.isPaused) sendHeartbeat(node, leadership, peer);
}

function sendHeartbeat(node: NodeState, leadership: Leadership, peer: PeerProgress): void {
  // Cap the commit index at the follower's match index. Its later entries may differ from ours.
  const leaderCommit = lowerIndex(peer.matchIndex, node.commitIndex);
  if (leaderCommit > peer.commitSent) peer.commitSent = leaderCommit;
  sendAsLeader(node, {
    type: "heartbeat",
    from: node.id,
    to: peer.id,
    term: node.currentTerm,
    leaderCommit,
    readSequence: leadership.readRounds.at(-1)?.sequence ?? 0,
  });
}

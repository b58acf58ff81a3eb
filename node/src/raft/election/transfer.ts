/**
 * Leadership transfer (thesis §3.10). The leader rejects proposals, brings the target up to date,
 * and sends it TimeoutNow. The transfer is aborted after an election timeout.
 */

import { isLive, type Leadership, type NodeState } from "../node-state.ts";
import { sendAsLeader } from "../replication/heartbeat.ts";
import type { NodeId } from "../types.ts";

/** Handles a `transferLeadership` input. */
export function transferLeadership(node: NodeState, id: number, wanted: NodeId | null): void {
  const { leadership, outbox } = node;
  if (leadership === null) {
    outbox.reject(id, "notLeader", `node ${node.id} is not the leader of term ${node.currentTerm}`);
    return;
  }
  if (node.transfer !== null) {
    outbox.reject(id, "leaderNotReady", `transferring leadership to node ${node.transfer.target}`);
    return;
  }
  const target = wanted ?? mostCaughtUpVoter(node, leadership);
  if (target === null || !node.configurations.isVoter(target)) {
    outbox.reject(
      id,
      "transferFailed",
      `${target === null ? "no other voter" : `node ${target} is not a voter`}`,
    );
    return;
  }
  if (target === node.id) {
    outbox.transferred(id);
    return;
  }
  node.transfer = { id, target, elapsedTicks: 0 };
  continueTransfer(node, leadership);
}

/** Sends TimeoutNow once the target has the whole log. */
export function continueTransfer(node: NodeState, leadership: Leadership): void {
  const target = node.transfer?.target;
  const peer = target === undefined ? undefined : leadership.peers.get(target);
  if (peer === undefined) return;
  if (peer.matchIndex === node.log.lastIndex) sendTimeoutNow(node, peer.id);
  else peer.isAppendDue = true;
}

export function sendTimeoutNow(node: NodeState, to: NodeId): void {
  sendAsLeader(node, { type: "timeoutNow", from: node.id, to, term: node.currentTerm });
}

/** Returns the live voter, other than this node, with the most of the log. Null if there's none. */
export function mostCaughtUpVoter(node: NodeState, leadership: Leadership): NodeId | null {
  let best: NodeId | null = null;
  let bestMatch = -1;
  for (const id of node.configurations.voters) {
    if (id === node.id || !isLive(node, leadership, id)) continue;
    const matchIndex = leadership.peers.get(id)?.matchIndex ?? 0;
    if (matchIndex <= bestMatch) continue;
    best = id;
    bestMatch = matchIndex;
  }
  return best;
}

/** Aborts a transfer after an election timeout. The leader then accepts proposals again. */
export function tickTransfer(node: NodeState): void {
  const { transfer } = node;
  if (transfer === null) return;
  transfer.elapsedTicks += 1;
  if (transfer.elapsedTicks < node.options.electionTimeoutTicks) return;
  node.transfer = null;
  node.outbox.reject(
    transfer.id,
    "transferFailed",
    `node ${transfer.target} did not take over in ${transfer.elapsedTicks} ticks`,
  );
}

/** Ends a leadership transfer once a leader is known. It failed if this node was reelected. */
export function finishTransfer(node: NodeState, leader: NodeId): void {
  const { transfer } = node;
  if (transfer === null) return;
  node.transfer = null;
  if (leader !== node.id) node.outbox.transferred(transfer.id);
  else node.outbox.reject(transfer.id, "transferFailed", `node ${node.id} was elected again`);
}

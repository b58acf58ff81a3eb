/**
 * Membership changes at the leader (thesis §4): one uncommitted change at a time, none before an
 * entry of the leader's term is committed (Ongaro, raft-dev 2015), and none that leaves a voter set
 * without a live majority.
 */

import type { RejectionReason } from "../api.ts";
import { mostCaughtUpVoter, sendTimeoutNow } from "../election/transfer.ts";
import {
  hasCommittedInTerm,
  isLive,
  isRecentlyActive,
  type Leadership,
  type NodeState,
} from "../node-state.ts";
import { appendConfiguration } from "../proposals.ts";
import { hasQuorum } from "../quorum.ts";
import { becomeFollower } from "../roles.ts";
import { catchUpTicks, noteRound, type PeerProgress } from "../tracker.ts";
import type { MembershipChange, NodeId } from "../types.ts";
import { indexAfter } from "../types.ts";
import { planConfiguration, votersOf } from "./changer.ts";

type Rejection = { readonly reason: RejectionReason; readonly detail: string };

/** Handles a `changeMembership` input. */
export function changeMembership(node: NodeState, id: number, change: MembershipChange): void {
  const { leadership, outbox } = node;
  if (leadership === null) {
    outbox.reject(id, "notLeader", `node ${node.id} is not the leader of term ${node.currentTerm}`);
    return;
  }
  const rejection = rejectionOf(node, leadership, change);
  if (rejection !== null) {
    outbox.reject(id, rejection.reason, `${change.type}: ${rejection.detail}`);
    return;
  }
  const index = indexAfter(node.log.lastIndex);
  const plan = planConfiguration(node.configurations.current, change, index);
  if (plan.type === "invalid") {
    outbox.reject(id, "changeInvalid", `${change.type}: ${plan.detail}`);
    return;
  }
  const voters = votersOf(plan.configuration);
  if (changesVoters(change) && !hasQuorum(voters, (voter) => isLive(node, leadership, voter))) {
    const silent = voters.filter((voter) => !isLive(node, leadership, voter));
    outbox.reject(
      id,
      "quorumAtRisk",
      `${change.type}: of voters ${voters}, ${silent} are inactive`,
    );
    return;
  }
  const entry = appendConfiguration(node, leadership, plan.configuration);
  outbox.accept({ id, index: entry.index, term: entry.term });
}

/** Reports whether a change alters the voters. Adding a learner or changing an address doesn't. */
function changesVoters(change: MembershipChange): boolean {
  return change.type !== "addLearner" && change.type !== "updateAddresses";
}

function rejectionOf(
  node: NodeState,
  leadership: Leadership,
  change: MembershipChange,
): Rejection | null {
  const obstacle = changeObstacle(node, leadership);
  if (obstacle !== null) return obstacle;
  if (change.type !== "promote") return null;
  const peer = leadership.peers.get(change.nodeId);
  if (peer === undefined || keepsUp(node, peer)) return null;
  const gap = node.log.lastIndex - peer.matchIndex;
  const silence = isRecentlyActive(node, peer) ? "" : ", and it is inactive";
  const limit = node.options.promotionGapMax;
  const detail = `node ${peer.id} is ${gap} entries behind (at most ${limit})${silence}`;
  return { reason: "learnerLagging", detail };
}

/**
 * Whether a learner is ready to vote: it responds, and it lacks few entries or gets all of them
 * within an election timeout (thesis §4.2.1). Under load, some entries are always in flight.
 */
function keepsUp(node: NodeState, peer: PeerProgress): boolean {
  if (!isRecentlyActive(node, peer)) return false;
  const { promotionGapMax, electionTimeoutTicks } = node.options;
  const gap = node.log.lastIndex - peer.matchIndex;
  return gap <= promotionGapMax || catchUpTicks(peer, node.ticks) <= electionTimeoutTicks;
}

/** Returns the reason why no membership change is possible now, or null. */
function changeObstacle(node: NodeState, leadership: Leadership): Rejection | null {
  if (node.transfer !== null) {
    return {
      reason: "leaderNotReady",
      detail: `transferring leadership to node ${node.transfer.target}`,
    };
  }
  if (!hasCommittedInTerm(node, leadership)) {
    return { reason: "leaderNotReady", detail: `nothing is committed in term ${node.currentTerm}` };
  }
  if (node.configurations.index > node.commitIndex) {
    const detail = `the change at ${node.configurations.index} is not committed`;
    return { reason: "changePending", detail };
  }
  return null;
}

/** Promotes one learner that has kept up for long enough. Others wait until that commits. */
export function tickPromotion(node: NodeState, leadership: Leadership): void {
  const { promotionTicks } = node.options;
  for (const peer of leadership.peers.values()) noteRound(peer, node.log.lastIndex, node.ticks);
  if (promotionTicks === 0) return;
  for (const member of node.configurations.current.members) {
    if (member.role === "voter" || member.demoted === true) continue;
    if (countCaughtUpTicks(node, leadership, member.id) < promotionTicks) continue;
    if (changeObstacle(node, leadership) === null) promote(node, leadership, member.id);
  }
}

function countCaughtUpTicks(node: NodeState, leadership: Leadership, id: NodeId): number {
  const peer = leadership.peers.get(id);
  if (peer === undefined) return 0;
  peer.caughtUpTicks = keepsUp(node, peer) ? peer.caughtUpTicks + 1 : 0;
  return peer.caughtUpTicks;
}

function promote(node: NodeState, leadership: Leadership, nodeId: NodeId): void {
  const { configurations, log } = node;
  const change = { type: "promote", nodeId } as const;
  const plan = planConfiguration(configurations.current, change, indexAfter(log.lastIndex));
  if (plan.type === "invalid") return;
  const isSafe = hasQuorum(votersOf(plan.configuration), (id) => isLive(node, leadership, id));
  if (isSafe) appendConfiguration(node, leadership, plan.configuration);
}

/** A removed member keeps getting messages for one election timeout after its removal commits. */
export function tickLeaving(node: NodeState, leadership: Leadership): void {
  for (const peer of leadership.peers.values()) {
    if (peer.leaving === null || peer.leaving.removalIndex > node.commitIndex) continue;
    peer.leaving.committedTicks += 1;
    if (peer.leaving.committedTicks > node.options.electionTimeoutTicks) {
      leadership.peers.delete(peer.id);
    }
  }
}

/**
 * The leader steps down once its own removal or demotion is committed (thesis §4.2.2). It sends
 * TimeoutNow to the most caught-up voter, after the commit index.
 */
export function stepDownIfRemoved(node: NodeState, leadership: Leadership): void {
  const { configurations } = node;
  if (configurations.isVoter(node.id) || configurations.index > node.commitIndex) return;
  const successor = mostCaughtUpVoter(node, leadership);
  if (successor !== null) sendTimeoutNow(node, successor);
  becomeFollower(node, node.currentTerm, null);
}

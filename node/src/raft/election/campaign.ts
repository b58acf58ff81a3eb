/**
 * The candidate's side of an election: who may campaign, and how it requests and counts votes
 * (§5.2, §5.4.1, thesis §9.6).
 */

import type { RequestPreVoteResponse, RequestVoteResponse, TimeoutNow } from "../messages.ts";
import type { NodeState } from "../node-state.ts";
import { tallyVotes } from "../quorum.ts";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from "../roles.ts";
import { termAfter } from "../types.ts";
import { mostCaughtUpVoter, sendTimeoutNow } from "./transfer.ts";
import { electionViewOf } from "./vote.ts";

/**
 * The highest possible term. A node that reaches it can't hold another election, but keeps running
 * without a leader, so that its data can still be read and backed up.
 */
const TERM_MAX = Number.MAX_SAFE_INTEGER;

/**
 * Reports whether this node may campaign. Voters may, and so may a node whose removal or demotion
 * isn't known to be committed, because its log may be the only one that can win. No node campaigns
 * before it has applied every committed membership change (etcd #7280).
 */
export function mayCampaign(node: NodeState): boolean {
  const { configurations, commitIndex, lastApplied } = node;
  if (node.isBarredFromLeading || node.currentTerm >= TERM_MAX) return false;
  if (configurations.hasChangeIn(lastApplied, commitIndex)) return false;
  return configurations.isVoter(node.id) || configurations.losesVote(node.id, commitIndex);
}

/**
 * Makes this node a follower that never campaigns again. If it's the leader, it first sends
 * TimeoutNow to the most caught-up voter. If that fails, an ordinary election follows.
 */
export function barFromLeading(node: NodeState): void {
  node.isBarredFromLeading = true;
  const { leadership } = node;
  const successor = leadership === null ? null : mostCaughtUpVoter(node, leadership);
  if (successor !== null) sendTimeoutNow(node, successor);
  if (node.role !== "follower") becomeFollower(node, node.currentTerm, null);
}

/** Starts a pre-vote round after the election timeout has passed. */
export function startPreVote(node: NodeState): void {
  becomePreCandidate(node);
  const { voters, lastLogIndex, lastLogTerm } = electionViewOf(node);
  if (tallyVotes(voters, node.votes) === "won") {
    startElection(node, false);
    return;
  }
  for (const to of voters) {
    if (to === node.id) continue;
    node.outbox.send({
      type: "requestPreVote",
      from: node.id,
      to,
      term: termAfter(node.currentTerm),
      lastLogIndex,
      lastLogTerm,
    });
  }
}

function startElection(node: NodeState, leadershipTransfer: boolean): void {
  becomeCandidate(node);
  const { voters, lastLogIndex, lastLogTerm } = electionViewOf(node);
  if (tallyVotes(voters, node.votes) === "won") {
    becomeLeader(node);
    return;
  }
  for (const to of voters) {
    if (to === node.id) continue;
    // The request implies this node's own vote, which must be durable first.
    node.outbox.sendAfterWrite({
      type: "requestVote",
      from: node.id,
      to,
      term: node.currentTerm,
      lastLogIndex,
      lastLogTerm,
      leadershipTransfer,
    });
  }
}

export function handleRequestPreVoteResponse(
  node: NodeState,
  message: RequestPreVoteResponse,
): void {
  const isForThisCampaign = message.voteGranted
    ? message.term === node.currentTerm + 1
    : message.term === node.currentTerm;
  if (node.role !== "preCandidate" || !isForThisCampaign) return;
  const outcome = countVote(node, message);
  if (outcome === "won") startElection(node, false);
  else if (outcome === "lost") becomeFollower(node, node.currentTerm, null);
}

export function handleRequestVoteResponse(node: NodeState, message: RequestVoteResponse): void {
  if (node.role !== "candidate") return;
  const outcome = countVote(node, message);
  if (outcome === "won") becomeLeader(node);
  else if (outcome === "lost") becomeFollower(node, node.currentTerm, null);
}

/** Handles the leader's request to take over: campaigns at once, without a pre-vote. */
export function handleTimeoutNow(node: NodeState, message: TimeoutNow): void {
  if (node.role !== "follower" || node.leader !== message.from) return;
  if (mayCampaign(node)) startElection(node, true);
  // Remember the TimeoutNow, and campaign once pending membership changes have been applied.
  else node.deferredTimeoutNow = { term: message.term, atTick: node.ticks };
}

/** Retries a deferred TimeoutNow after the state machine has applied more entries. */
export function resumeTimeoutNow(node: NodeState): void {
  const deferred = node.deferredTimeoutNow;
  if (deferred === null) return;
  const isStale =
    deferred.term !== node.currentTerm ||
    node.role !== "follower" ||
    node.ticks - deferred.atTick >= node.options.electionTimeoutTicks;
  if (!isStale && !mayCampaign(node)) return;
  node.deferredTimeoutNow = null;
  if (!isStale) startElection(node, true);
}

function countVote(
  node: NodeState,
  message: RequestVoteResponse | RequestPreVoteResponse,
): "won" | "lost" | "pending" {
  // Count only the first vote response from each server. Further ones are duplicates.
  if (!node.votes.has(message.from)) node.votes.set(message.from, message.voteGranted);
  return tallyVotes(electionViewOf(node).voters, node.votes);
}

/**
 * The voter's side of an election (§5.2, §5.4.1, thesis §4.2.3 and §9.6). Learners respond too,
 * because the candidate may know of a promotion that this node doesn't.
 */
import type { RequestPreVote, RequestVote } from "../messages.ts";
import type { NodeState } from "../node-state.ts";
import { indexBefore, type LogIndex, type NodeId, type Term, toTerm } from "../types.ts";

/**
 * The last log entry and the voters that a node uses in elections.
 *
 * A node whose removal or demotion isn't known to be committed acts as if its log ended before that
 * change. With its whole log it could block a healthy majority: its log would be the longest, yet
 * it might need the votes of lost nodes to win. For the same reason, a learner compares candidates
 * only with the entries that it knows to be committed. It may be asked for a vote before it has
 * received its own promotion, but it can't win.
 *
 * This is safe for a removed node. It doesn't count toward committing entries after its removal, so
 * a majority of the other voters has every committed one. Every majority before or after a single
 * change includes such a voter (thesis §4.1), which rejects a log without those entries.
 *
 * It's also safe for a learner, which may count toward entries that it got before it learned of its
 * promotion. A candidate that requests its vote has an entry that promotes it. If that's the same
 * promotion, the candidate has those entries too. A promotion by a later leader also implies them.
 * An earlier leader's promotion can't win: the later leader changed the membership only after a
 * majority without the learner had an entry of its term, and that majority rejects the candidate.
 */
export interface ElectionView {
  readonly voters: readonly NodeId[];
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

export function electionViewOf({ id, commitIndex, configurations, log }: NodeState): ElectionView {
  const { voters, formerVoters } = configurations;
  const withoutVoteSince = configurations.withoutVoteSince(id);
  if (withoutVoteSince === null) {
    return { voters, lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm };
  }
  const isPending = withoutVoteSince > commitIndex;
  const lastLogIndex = isPending ? indexBefore(withoutVoteSince) : commitIndex;
  const lastLogTerm = log.term(lastLogIndex) ?? toTerm(0);
  const isLeaving = configurations.losesVote(id, commitIndex);
  return { voters: isLeaving ? formerVoters : voters, lastLogIndex, lastLogTerm };
}

/** Reports whether a candidate's log is at least as up to date as this node's (§5.4.1). */
export function isUpToDate(
  node: NodeState,
  candidate: Pick<ElectionView, "lastLogIndex" | "lastLogTerm">,
): boolean {
  const own = electionViewOf(node);
  if (candidate.lastLogTerm !== own.lastLogTerm) return candidate.lastLogTerm > own.lastLogTerm;
  return candidate.lastLogIndex >= own.lastLogIndex;
}

/** Drops a new leader's uncommitted log entry that removes or demotes it, and all later ones. */
export function dropOwnRemoval({ id, commitIndex, configurations, log }: NodeState): void {
  if (!configurations.losesVote(id, commitIndex)) return;
  log.truncateFrom(configurations.index);
  configurations.truncateFrom(configurations.index);
}

/**
 * Reports whether this node knows a live leader. If so, it grants no votes, so that a server that
 * was cut off or removed can't depose a working leader (thesis §4.2.3).
 */
export function isLeaderAlive(node: NodeState): boolean {
  if (node.role === "leader") return true;
  return (
    node.leader !== null &&
    node.isLeaderReachable &&
    node.electionElapsedTicks < node.options.electionTimeoutTicks
  );
}

/** Responds to a pre-vote. That changes no state, so the response doesn't wait for a write. */
export function handleRequestPreVote(node: NodeState, message: RequestPreVote): void {
  const voteGranted =
    !isLeaderAlive(node) &&
    (message.term > node.currentTerm || isVoteFree(node, message)) &&
    isUpToDate(node, message);
  node.outbox.send({
    type: "requestPreVoteResponse",
    from: node.id,
    to: message.from,
    // A grant echoes the proposed term. A rejection carries our term, to update a stale candidate.
    term: voteGranted ? message.term : node.currentTerm,
    voteGranted,
  });
}

/** Grants one vote per term, to the first candidate whose log is at least as up to date as ours. */
export function handleRequestVote(node: NodeState, message: RequestVote): void {
  const voteGranted = isVoteFree(node, message) && isUpToDate(node, message);
  if (voteGranted) {
    node.votedFor = message.from;
    node.electionElapsedTicks = 0;
  }
  node.outbox.sendAfterWrite({
    type: "requestVoteResponse",
    from: node.id,
    to: message.from,
    term: node.currentTerm,
    voteGranted,
  });
}

function isVoteFree(node: NodeState, message: RequestVote | RequestPreVote): boolean {
  if (node.votedFor === message.from) return true;
  return node.votedFor === null && node.leader === null;
}

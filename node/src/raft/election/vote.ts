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
 * A node that loses its vote by a change that isn't known to be committed takes part as though its
 * log ended before the change. With its whole log it could block a healthy majority: the log would
 * be the longest, and the node itself might need the votes of nodes that are lost. For the same
 * reason, a learner judges candidates only by what it knows to be committed: one that was promoted
 * by a change it hasn't got may be asked for its vote, but can't win itself.
 *
 * That is safe. From its removal on, a node doesn't count for entries, so if they are committed, a
 * majority of the others has them. Every majority before or after one change includes one of those
 * (thesis §4.1), and that one doesn't vote for a log without the entries.
 *
 * A learner may count for entries that it got before it learned of its promotion. A candidate that
 * asks for its vote has an entry that promotes it. If that's the same one, the candidate's log has
 * the entries too. If another leader made it, that leader is either later and has them, or earlier:
 * a leader changes the members only after a majority without the learner has an entry of its own
 * term, and every majority includes a voter that defends this entry.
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

/** A log at least as up to date as this node's has all that may be committed (§5.4.1). */
export function isUpToDate(
  node: NodeState,
  candidate: Pick<ElectionView, "lastLogIndex" | "lastLogTerm">,
): boolean {
  const own = electionViewOf(node);
  if (candidate.lastLogTerm !== own.lastLogTerm) return candidate.lastLogTerm > own.lastLogTerm;
  return candidate.lastLogIndex >= own.lastLogIndex;
}

/** A new leader has only the log that it was elected with. */
export function dropOwnRemoval({ id, commitIndex, configurations, log }: NodeState): void {
  if (!configurations.losesVote(id, commitIndex)) return;
  log.truncateFrom(configurations.index);
  configurations.truncateFrom(configurations.index);
}

/**
 * Whether a live leader is known: then no vote is given, so that a server which lost contact, or
 * was removed, cannot depose a leader that the others are content with (thesis §4.2.3).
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
    // Granted: the term asked about. Rejected: ours, from which a stale candidate learns.
    term: voteGranted ? message.term : node.currentTerm,
    voteGranted,
  });
}

/** One vote per term, first come, first served, for a log at least as up to date as ours. */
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

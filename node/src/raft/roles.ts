/**
 * The transitions between follower, candidate and leader. Only these change the term, and a vote is
 * cleared only when the term changes: stepping down within a term keeps it (CCF #8094).
 */
import { assertInvariant } from "./assertion.ts";
import { finishTransfer } from "./election/transfer.ts";
import { dropOwnRemoval } from "./election/vote.ts";
import { UncommittedBytes } from "./log/uncommitted-bytes.ts";
import type { Leadership, NodeState } from "./node-state.ts";
import { appendOwn, refreshPeers } from "./proposals.ts";
import { dropForwardedReads, dropReads } from "./read-only.ts";
import { newProgress } from "./tracker.ts";
import type { NodeId, Term } from "./types.ts";
import { indexAfter, termAfter } from "./types.ts";

const NO_DATA = new Uint8Array(0);

/** Follows `leader` (null: none known) in `term`, which is the current one or a later one. */
export function becomeFollower(node: NodeState, term: Term, leader: NodeId | null): void {
  assertInvariant(term >= node.currentTerm, () => `term back from ${node.currentTerm} to ${term}`);
  if (term > node.currentTerm) {
    node.currentTerm = term;
    node.votedFor = null;
  }
  if (node.leadership !== null) dropReads(node, node.leadership);
  node.leadership = null;
  node.role = "follower";
  node.votes = new Map();
  restartElectionTimer(node);
  setLeader(node, leader);
}

/** Follows the current term's leader after a message from it has arrived. */
export function followLeader(node: NodeState, leader: NodeId): void {
  assertInvariant(
    node.role !== "leader",
    () => `node ${node.id} and node ${leader} both lead term ${node.currentTerm}`,
  );
  if (node.role !== "follower" || !node.isLeaderReachable) {
    becomeFollower(node, node.currentTerm, leader);
    return;
  }
  node.electionElapsedTicks = 0;
  setLeader(node, leader);
}

/**
 * Shortens the election timeout to a little more than a heartbeat, because the connection to the
 * leader broke. A dead process breaks all of its connections at once, while a live leader sends
 * another heartbeat. The timeout is random, to avoid split votes. If the leader is alive, the
 * members that hear from it reject the pre-vote (thesis §9.6).
 */
export function doubtLeader(node: NodeState): void {
  node.isLeaderReachable = false;
  const { heartbeatTicks, electionTimeoutTicks } = node.options;
  const spread = Math.floor(node.random() * (electionTimeoutTicks / 2));
  const soon = node.electionElapsedTicks + heartbeatTicks + 1 + spread;
  if (soon < node.electionDeadlineTicks) node.electionDeadlineTicks = soon;
}

/** Forgets the leader after an election timeout without a message from it. */
export function forgetLeader(node: NodeState): void {
  setLeader(node, null);
}

/** Becomes a pre-candidate, which polls the voters without changing the term (§9.6). */
export function becomePreCandidate(node: NodeState): void {
  node.role = "preCandidate";
  restartElectionTimer(node);
  setLeader(node, null);
  startVotes(node);
}

/** Starts a new term and votes for itself, in one durable write (hashicorp/raft #661). */
export function becomeCandidate(node: NodeState): void {
  node.currentTerm = termAfter(node.currentTerm);
  node.votedFor = node.id;
  node.role = "candidate";
  restartElectionTimer(node);
  setLeader(node, null);
  startVotes(node);
}

/** Becomes the leader and appends a noop, whose commit commits all earlier entries (§5.4.2, §8). */
export function becomeLeader(node: NodeState): void {
  assertInvariant(node.role === "candidate", () => `node ${node.id} won as ${node.role}`);
  dropOwnRemoval(node);
  const nextIndex = indexAfter(node.log.lastIndex);
  const isVoteDurable = [...node.votes].some(([id, granted]) => granted && id !== node.id);
  const leadership: Leadership = {
    termStartIndex: nextIndex,
    startedAtTick: node.ticks,
    peers: new Map(),
    uncommitted: new UncommittedBytes(),
    isVoteDurable,
    heartbeatElapsedTicks: 0,
    isCommitDue: true,
    batchStep: node.steps,
    waitingReads: [],
    readRounds: [],
    stalledTicks: 0,
  };
  node.role = "leader";
  node.leadership = leadership;
  setLeader(node, node.id);
  finishTransfer(node, node.id);
  for (const id of node.configurations.membersRemovedAfter(node.commitIndex)) {
    if (id !== node.id) leadership.peers.set(id, newProgress(id, nextIndex, node.options));
  }
  refreshPeers(node, leadership, nextIndex);
  appendOwn(node, "noop", NO_DATA);
}

function startVotes(node: NodeState): void {
  node.votes = new Map([[node.id, true]]);
}

/** Picks a new random election timeout, so that split votes don't repeat (§5.2). */
function restartElectionTimer(node: NodeState): void {
  const { electionTimeoutTicks } = node.options;
  node.electionElapsedTicks = 0;
  node.electionDeadlineTicks =
    electionTimeoutTicks + Math.floor(node.random() * electionTimeoutTicks);
}

function setLeader(node: NodeState, leader: NodeId | null): void {
  node.isLeaderReachable = true;
  if (node.leader === leader) return;
  node.leader = leader;
  dropForwardedReads(node);
  if (leader !== null && leader !== node.id) finishTransfer(node, leader);
}

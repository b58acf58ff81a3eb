/**
 * The state that a member keeps between steps, with the names of Figure 2. This file only has
 * accessors; the rules that change the state are in the other files.
 */

import type { RaftOptions } from "./api.ts";
import { assertInvariant } from "./assertion.ts";
import type { ConfigurationHistory } from "./confchange/history.ts";
import type { RaftLog } from "./log/log.ts";
import type { UncommittedBytes } from "./log/uncommitted-bytes.ts";
import type { Outbox } from "./outbox.ts";
import type { PeerProgress } from "./tracker.ts";
import type { LogIndex, NodeId, Role, Term } from "./types.ts";

/** A read that waits at the leader: either a local one, or a batch that a follower forwarded. */
export type WaitingRead =
  | { readonly type: "local"; readonly id: number }
  | { readonly type: "remote"; readonly from: NodeId; readonly batch: number };

/** A round of reads awaiting confirmation by heartbeat responses with `sequence` or higher. */
export interface ReadRound {
  readonly sequence: number;
  readonly index: LogIndex;
  readonly reads: readonly WaitingRead[];
}

/** The state that only a leader has. It's discarded when the node stops leading the term. */
export interface Leadership {
  /** Index of the term's initial noop. Once it commits, the leader's commit index is current. */
  readonly termStartIndex: LogIndex;
  readonly startedAtTick: number;
  readonly peers: Map<NodeId, PeerProgress>;
  readonly uncommitted: UncommittedBytes;
  /**
   * False while a leader that was elected by its own vote alone hasn't synced that vote. It must
   * send nothing until then, because after a crash it could win the same term again.
   */
  isVoteDurable: boolean;
  heartbeatElapsedTicks: number;
  /** Whether a match index changed in this step, so that the commit index may advance. */
  isCommitDue: boolean;
  /** The Raft core's step counter when the current batch of uncommitted proposals began. */
  batchStep: number;
  waitingReads: WaitingRead[];
  /** The rounds in flight, oldest first. */
  readRounds: ReadRound[];
  /** The ticks since the last commit during which announced entries were uncommitted. */
  stalledTicks: number;
}

/** A follower's reads that are waiting for a read index from the leader. */
export interface ForwardedReads {
  waiting: number[];
  /** The batches of reads whose ReadIndex requests are in flight, oldest first. */
  asked: { readonly batch: number; readonly reads: readonly number[] }[];
  /** When the latest request was sent. */
  askedAtTick: number;
  nextBatch: number;
}

/** A leadership transfer in progress. */
export interface Transfer {
  readonly id: number;
  readonly target: NodeId;
  elapsedTicks: number;
}

export interface NodeState {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly random: () => number;
  readonly log: RaftLog;
  readonly configurations: ConfigurationHistory;
  readonly outbox: Outbox;

  currentTerm: Term;
  votedFor: NodeId | null;
  commitIndex: LogIndex;
  lastApplied: LogIndex;

  role: "follower" | "preCandidate" | "candidate" | "leader";
  leader: NodeId | null;
  /** Whether this node must not lead, because its state has diverged from the other members'. */
  isBarredFromLeading: boolean;
  /** False once the connection to the leader has broken. This node may then grant votes again. */
  isLeaderReachable: boolean;
  /** An index that this node has acknowledged to its leader, according to the last heartbeat. */
  acknowledgedIndex: LogIndex;
  allowsFollowerCommit: boolean;
  /** An index that is durable on the leader of `term`, and up to which this log matches that one's. */
  announced: { readonly term: Term; readonly index: LogIndex } | null;
  /** Number of clock ticks since the Raft core started. */
  ticks: number;
  /** Number of `step` calls since the Raft core started. */
  steps: number;
  electionElapsedTicks: number;
  /** The election timeout, picked at random in [T, 2T) whenever the role or term changes. */
  electionDeadlineTicks: number;
  /** The votes of the current campaign. */
  votes: Map<NodeId, boolean>;

  leadership: Leadership | null;
  forwardedReads: ForwardedReads;
  transfer: Transfer | null;
  /** A TimeoutNow that waits until this node has applied a committed membership change. */
  deferredTimeoutNow: { readonly term: Term; readonly atTick: number } | null;
  /** The number of this node's latest ReadIndex round. It's never reused, even across terms. */
  readSequence: number;
}

/**
 * The leader's state.
 * @throws InvariantViolation on any other role.
 */
export function leadershipOf(node: NodeState): Leadership {
  const { leadership } = node;
  assertInvariant(leadership !== null, () => `node ${node.id} is ${node.role}, not the leader`);
  return leadership;
}

/** Reports whether the leader has committed in its term, so its commit index is current (§8). */
export function hasCommittedInTerm(node: NodeState, leadership: Leadership): boolean {
  return node.commitIndex >= leadership.termStartIndex;
}

/** The role that the status reports. A follower without a vote is a learner. */
export function roleOf(node: NodeState): Role {
  if (node.role === "leader") return "leader";
  if (node.role === "follower") {
    return node.configurations.isVoter(node.id) ? "follower" : "learner";
  }
  return "candidate";
}

/** Whether a follower was heard from within the last election timeout. */
export function isRecentlyActive(node: NodeState, peer: PeerProgress): boolean {
  return (
    peer.heardAtTick !== null && node.ticks - peer.heardAtTick <= node.options.electionTimeoutTicks
  );
}

/** Reports whether `id` is the leader itself or a follower that has responded recently. */
export function isLive(node: NodeState, leadership: Leadership, id: NodeId): boolean {
  if (id === node.id) return true;
  const peer = leadership.peers.get(id);
  return peer !== undefined && isRecentlyActive(node, peer);
}

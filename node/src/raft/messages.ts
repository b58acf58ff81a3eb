/**
 * What the members of a cluster send to each other. Names are those of Figure 2 of the Raft paper
 * and of the thesis.
 */
import type { Entry, LogIndex, NodeId, SnapshotMetadata, Term } from "./types.ts";

interface MessageBase {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

export interface RequestPreVote extends MessageBase {
  readonly type: "requestPreVote";
  /** `term` is the term the candidate would campaign in; nothing is incremented yet (§9.6). */
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}
export interface RequestPreVoteResponse extends MessageBase {
  readonly type: "requestPreVoteResponse";
  readonly voteGranted: boolean;
}
export interface RequestVote extends MessageBase {
  readonly type: "requestVote";
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** Set by TimeoutNow: votes are not rejected although a live leader is known (§3.10). */
  readonly leadershipTransfer: boolean;
}
export interface RequestVoteResponse extends MessageBase {
  readonly type: "requestVoteResponse";
  readonly voteGranted: boolean;
}
export interface AppendEntries extends MessageBase {
  readonly type: "appendEntries";
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  /** Empty in a commit notification or a probe. */
  readonly entries: readonly Entry[];
  /**
   * 0 in an empty probe. A follower doesn't respond to an empty append that advances its commit
   * index.
   */
  readonly leaderCommit: LogIndex;
}
export interface AppendEntriesResponse extends MessageBase {
  readonly type: "appendEntriesResponse";
  readonly success: boolean;
  /** Success: the highest index known durable and equal to the leader's. Else 0. */
  readonly matchIndex: LogIndex;
  /** Rejection: the `prevLogIndex` that did not match, so that a late rejection is recognised. */
  readonly rejectedIndex: LogIndex;
  /**
   * Rejection: where the follower's log may agree: last index whose term ≤ prevLogTerm, its term.
   */
  readonly conflictIndex: LogIndex;
  readonly conflictTerm: Term;
}
export interface Heartbeat extends MessageBase {
  readonly type: "heartbeat";
  /** min(matchIndex of the follower, commitIndex): never beyond what it is known to hold. */
  readonly leaderCommit: LogIndex;
  /** The latest ReadIndex round, 0 when none; returned as it came (§6.4). */
  readonly readSequence: number;
}
export interface HeartbeatResponse extends MessageBase {
  readonly type: "heartbeatResponse";
  readonly readSequence: number;
}
/** Announces a snapshot; its bytes are streamed by the store over the transport. */
export interface InstallSnapshot extends MessageBase {
  readonly type: "installSnapshot";
  readonly snapshot: SnapshotMetadata;
}
export interface TimeoutNow extends MessageBase {
  readonly type: "timeoutNow";
}
export interface ReadIndexRequest extends MessageBase {
  readonly type: "readIndexRequest";
  /** The follower's own number for a batch of reads; means nothing to the leader. */
  readonly batch: number;
}
export interface ReadIndexResponse extends MessageBase {
  readonly type: "readIndexResponse";
  readonly batch: number;
  /** The commit index that the reads must see applied; null: not confirmed, ask again. */
  readonly readIndex: LogIndex | null;
}

export type Message =
  | RequestPreVote
  | RequestPreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | Heartbeat
  | HeartbeatResponse
  | InstallSnapshot
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse;

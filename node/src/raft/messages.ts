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
  /** Set after TimeoutNow, so that voters vote even if they know a live leader (§3.10). */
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
  /** The entries to append. Empty in a commit notification or a probe. */
  readonly entries: readonly Entry[];
  /**
   * The leader's commit index, or 0 in an empty probe. A follower doesn't respond to an empty
   * append that advances its commit index.
   */
  readonly leaderCommit: LogIndex;
  /**
   * The leader's durable index, if the follower may commit by itself (replication/follower-commit.ts).
   * An empty append that has it gets no response.
   */
  readonly durableIndex?: LogIndex | undefined;
}
export interface AppendEntriesResponse extends MessageBase {
  readonly type: "appendEntriesResponse";
  readonly success: boolean;
  /**
   * On success, the highest durable index that matches the leader's log. On rejection, an index that
   * the follower has acknowledged and then lost, as with an older disk, or else 0.
   */
  readonly matchIndex: LogIndex;
  /** On rejection, the `prevLogIndex` that didn't match. It identifies stale rejections. */
  readonly rejectedIndex: LogIndex;
  /** On rejection, a hint for the leader: the follower's last index with a term ≤ `prevLogTerm`. */
  readonly conflictIndex: LogIndex;
  readonly conflictTerm: Term;
}
export interface Heartbeat extends MessageBase {
  readonly type: "heartbeat";
  /** The leader's commit index, capped at the follower's `matchIndex`. */
  readonly leaderCommit: LogIndex;
  /** The latest ReadIndex round, or 0 if there's none. The follower echoes it (§6.4). */
  readonly readSequence: number;
}
export interface HeartbeatResponse extends MessageBase {
  readonly type: "heartbeatResponse";
  readonly readSequence: number;
  /** The follower's durable index, which bounds what it has committed by itself. */
  readonly durableIndex?: LogIndex | undefined;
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
  /** The follower's ID for a batch of reads. The leader copies it into its response. */
  readonly batch: number;
}
export interface ReadIndexResponse extends MessageBase {
  readonly type: "readIndexResponse";
  readonly batch: number;
  /** The index to apply before serving the reads. Null means unconfirmed: the follower retries. */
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

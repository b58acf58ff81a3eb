/**
 * The interface between the Raft core and its driver: options, inputs, effects and status.
 * `Effects` corresponds to `Ready` in etcd-io/raft, and `RaftOptions` to `Config`.
 */
import type { Message } from "./messages.ts";
import type {
  Configuration,
  Entry,
  HardState,
  LogIndex,
  MembershipChange,
  NodeId,
  Role,
  SnapshotMetadata,
  Term,
} from "./types.ts";
/** Limits and timeouts of the core. All times are in ticks. */
export interface RaftOptions {
  readonly electionTimeoutTicks: number;
  readonly heartbeatTicks: number;
  /** Maximum bytes of entry data in one AppendEntries message. */
  readonly appendBytesMax: number;
  /**
   * Number of appends sent to a follower without waiting for a response; fewer if they're large.
   * Further entries are batched until the batch is full, a response arrives, or the first entry is
   * durable locally, because a message costs more than the entries in it.
   */
  readonly appendsAheadMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Maximum size of the leader's uncommitted proposals. More are rejected as `overloaded`. */
  readonly uncommittedBytesMax: number;
  /** Maximum size of the recent entries kept in memory, to serve followers without disk reads. */
  readonly cacheBytesMax: number;
  /** A learner that is at most this many entries behind counts as caught up. */
  readonly promotionGapMax: number;
  /** The leader promotes a learner that stays caught up this long. 0 disables that. */
  readonly promotionTicks: number;
  /** Maximum number of reads that wait for a read index. More are rejected as `overloaded`. */
  readonly pendingReadsMax: number;
  /** Maximum ReadIndex rounds in flight. Further reads wait for the oldest one, and share the next. */
  readonly readRoundsMax: number;
}

/** Why the core rejected an input; each maps to one code of the protocol's error table. */
export type RejectionReason =
  /** This node isn't the leader. Forward the request to the leader in its status. */
  | "notLeader"
  /** The leader is transferring leadership, or hasn't yet committed an entry in its term. */
  | "leaderNotReady"
  /** The uncommitted tail of the log is at its byte limit. */
  | "overloaded"
  /** Another membership change is not yet committed. */
  | "changePending"
  /** The change is impossible: an unknown member, a name in use, removing the last voter, … */
  | "changeInvalid"
  /** The resulting voters would have no active quorum (etcd's strict reconfiguration check). */
  | "quorumAtRisk"
  /** The learner is too far behind the leader to be promoted. */
  | "learnerLagging"
  /** The transfer's target is unknown, a learner or did not catch up in an election timeout. */
  | "transferFailed"
  /** Leadership changed while the read was waiting. It's safe to retry. */
  | "readDropped";

/** An event for the core. The driver assigns the IDs and never reuses them in a process. */
export type Input =
  | { readonly type: "tick" }
  | {
      readonly type: "message";
      readonly message: Message;
      /** If true, an invalid message is ignored. If false, it fails an assertion. */
      readonly isUntrusted?: boolean;
    }
  /**
   * With `term`, the proposal is appended in that term or rejected as `notLeader`. Once an entry of
   * a later term is applied, the proposer then knows that its own never will be.
   */
  | {
      readonly type: "propose";
      readonly id: number;
      readonly data: Uint8Array;
      readonly term?: Term;
    }
  | { readonly type: "readIndex"; readonly id: number }
  | { readonly type: "changeMembership"; readonly id: number; readonly change: MembershipChange }
  | {
      readonly type: "transferLeadership";
      readonly id: number;
      /** The member to transfer leadership to. Null picks the most caught-up voter. */
      readonly target: NodeId | null;
    }
  /**
   * The write that ends at (`index`, `term`) is durable, with its hard state and all earlier
   * writes. The driver sends this input once for each `Effects.write` that has entries, in order.
   */
  | { readonly type: "persisted"; readonly index: LogIndex; readonly term: Term }
  /** The state machine has applied up to `index`. */
  | { readonly type: "applied"; readonly index: LogIndex }
  /**
   * A received snapshot is installed and durable, and the log before it is deleted. During the
   * install, the driver must give the core only ticks, because a new entry could be written after
   * the log was cut. It must not start to install a snapshot at or below `commitIndex`.
   */
  | { readonly type: "snapshotInstalled"; readonly snapshot: SnapshotMetadata }
  /** Reports whether the snapshot that ends at `index` was delivered to the member `to`. */
  | {
      readonly type: "snapshotSent";
      readonly to: NodeId;
      readonly index: LogIndex;
      readonly delivered: boolean;
    }
  /** The store dropped its log up to and including `index`, whose entry has `term`. */
  | { readonly type: "compacted"; readonly index: LogIndex; readonly term: Term }
  /** The response to `Effects.entriesToRead`. Empty if the entries were compacted meanwhile. */
  | { readonly type: "entriesRead"; readonly to: NodeId; readonly entries: readonly Entry[] }
  /** The connection to a peer broke: go back to probing it. */
  | { readonly type: "unreachable"; readonly nodeId: NodeId }
  /** All members understand `durableIndex` in messages, so followers may commit by themselves. */
  | { readonly type: "allowFollowerCommit" }
  /** Sends the commit index that `Effects.isCommitDeferred` has reported. */
  | { readonly type: "sendCommit" }
  /** Bars this node from leading because its data has diverged. It still votes and replicates. */
  | { readonly type: "barFromLeading" };

/** Data to write in one durable step, in this order, before `messagesAfterWrite` are sent. */
export interface LogWrite {
  /** The term and vote, if changed. They're always written together (hashicorp/raft #661). */
  readonly hardState: HardState | null;
  /** Contiguous entries to append. They replace any entries on disk from their first index on. */
  readonly entries: readonly Entry[];
}

/** A request, such as a proposal or a read, that the Raft core rejected. */
export interface Rejection {
  readonly id: number;
  readonly reason: RejectionReason;
  /** A description of the rejected input, with the values involved. */
  readonly detail: string;
}

/** A request that the leader appended to its log. It takes effect if that entry commits. */
export interface Acceptance {
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * A read that may be served once the state machine has applied `index`, or any entry of a term after
 * `term`. The entry at `index` may never be committed.
 */
export interface ReadGrant {
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
}

/** A member that has sent a request, and its term at that time. */
export type Witness = Pick<Message, "from" | "term">;

/** A range of the store's log that a slow follower needs and the core no longer holds. */
export interface EntriesToRead {
  readonly to: NodeId;
  readonly from: LogIndex;
  readonly toIndex: LogIndex;
  readonly bytesMax: number;
}

/** The I/O that the Raft core's caller must do after a step, like `Ready` in etcd-io/raft. */
export interface Effects {
  readonly write: LogWrite | null;
  /** Messages that may be sent at once, in parallel with the write (thesis §10.2.1). */
  readonly messages: readonly Message[];
  /** Messages to send only after `write` and every earlier write are durable. */
  readonly messagesAfterWrite: readonly Message[];
  /** Commit index after the step: the driver applies up to it, in order. */
  readonly commitIndex: LogIndex;
  /**
   * Whether a follower wasn't sent the commit index, because it's about to commit by itself. If that
   * lasts, its disk is slow, and the driver should give the input `sendCommit`.
   */
  readonly isCommitDeferred: boolean;
  readonly accepted: readonly Acceptance[];
  readonly rejected: readonly Rejection[];
  readonly reads: readonly ReadGrant[];
  readonly entriesToRead: readonly EntriesToRead[];
  /** The followers to which the caller of the Raft core must stream a snapshot. */
  readonly snapshotsToSend: readonly NodeId[];
  /** IDs of the leadership transfers that succeeded, which means that another leader is known. */
  readonly transferred: readonly number[];
}

/** A follower's replication progress, like `tracker.Progress` in etcd-io/raft. */
export interface Progress {
  readonly id: NodeId;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly state: "probe" | "replicate" | "snapshot";
  /** Whether the follower has responded within the last election timeout. */
  readonly recentActive: boolean;
}

/** A cheap view of the core for the driver, `/v1/cluster` and the metrics. */
export interface RaftStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: Term;
  readonly votedFor: NodeId | null;
  readonly leader: NodeId | null;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Term of the entry at `lastIndex`. */
  readonly lastTerm: Term;
  /** The highest log index that is durable on this node. */
  readonly persistedIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  readonly transferTarget: NodeId | null;
  /** The replication progress of the other members. Empty unless this node is the leader. */
  readonly progress: readonly Progress[];
}

/** What a node finds on its disk when it starts. */
export interface RaftRestore {
  readonly id: NodeId;
  readonly hardState: HardState;
  /** The index of the last compacted entry. It's 0, with term 0, if the log starts at 1. */
  readonly compactedIndex: LogIndex;
  readonly compactedTerm: Term;
  /** Start index of each run of equal terms in the log after `compactedIndex`, ascending. */
  readonly termRuns: readonly { readonly index: LogIndex; readonly term: Term }[];
  readonly lastIndex: LogIndex;
  /** The highest index that the state machine has applied. It's therefore committed. */
  readonly appliedIndex: LogIndex;
  /** The membership configuration as of `appliedIndex`. */
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  /** The configuration entries after `appliedIndex`, ascending. They apply even if uncommitted. */
  readonly configurationEntries: readonly Entry[];
}

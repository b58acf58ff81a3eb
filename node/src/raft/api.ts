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
  /** Bytes of entry data in one AppendEntries. */
  readonly appendBytesMax: number;
  /**
   * Appends that are sent to a follower without waiting for its response; fewer if they are large.
   * Further entries are batched until the batch is full, a response arrives, or the first entry is
   * durable locally, because a message costs more than the entries in it.
   */
  readonly appendsAheadMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Maximum size of the leader's uncommitted proposals. More are rejected as `overloaded`. */
  readonly uncommittedBytesMax: number;
  /** Recent entries that the core keeps in memory to serve followers without reading the disk. */
  readonly cacheBytesMax: number;
  /** A learner that is at most this many entries behind counts as caught up. */
  readonly promotionGapMax: number;
  /** The leader promotes a learner that stays caught up this long. 0 disables that. */
  readonly promotionTicks: number;
  /** Maximum number of reads that wait for a read index. More are rejected as `overloaded`. */
  readonly pendingReadsMax: number;
}

/** Why the core rejected an input; each maps to one code of the protocol's error table. */
export type RejectionReason =
  /** Not the leader; forward to `leader` of the status. */
  | "notLeader"
  /** The leader is handing over, or has not yet committed in its term. */
  | "leaderNotReady"
  /** The uncommitted tail of the log is at its byte limit. */
  | "overloaded"
  /** Another membership change is not yet committed. */
  | "changePending"
  /** The change is impossible: an unknown member, a name in use, removing the last voter, … */
  | "changeInvalid"
  /** The resulting voters would have no active quorum (etcd's strict reconfiguration check). */
  | "quorumAtRisk"
  /** The learner's gap is above the promotion limit. */
  | "learnerLagging"
  /** The transfer's target is unknown, a learner or did not catch up in an election timeout. */
  | "transferFailed"
  /** Leadership moved while the read waited; safe to ask again. */
  | "readDropped";

/** An event for the core. The driver assigns the IDs and never reuses them in a process. */
export type Input =
  | { readonly type: "tick" }
  | {
      readonly type: "message";
      readonly message: Message;
      /** If set, an impossible message is ignored. Otherwise it fails an assertion. */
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
      /** null: the most caught-up voter. */
      readonly target: NodeId | null;
    }
  /**
   * The write whose last entry is (`index`, `term`), its hard state and every write before it are
   * durable. One for each `Effects.write` with entries, in order; none for a write without entries.
   */
  | { readonly type: "persisted"; readonly index: LogIndex; readonly term: Term }
  /** The state machine has applied up to `index`. */
  | { readonly type: "applied"; readonly index: LogIndex }
  /**
   * A received snapshot is installed and durable; the log before it is gone. From the moment the
   * store begins to replace its state until this input the driver steps the core with ticks only
   * and starts no install of a snapshot at or below `commitIndex`: an entry appended meanwhile
   * could be written behind a log that the install has cut.
   */
  | { readonly type: "snapshotInstalled"; readonly snapshot: SnapshotMetadata }
  /** The bytes of a snapshot for `to`, ending at `index`, were delivered or were not. */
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
  /** This node's state has diverged. It keeps voting and acknowledging, but never leads. */
  | { readonly type: "barFromLeading" };

/** What must be written in one durable step, in this order, before `messagesAfterWrite` leave. */
export interface LogWrite {
  /** Present when it changed. Term and vote always travel together (hashicorp/raft #661). */
  readonly hardState: HardState | null;
  /** Contiguous. When entries[0].index ≤ the last index on disk, that suffix is replaced. */
  readonly entries: readonly Entry[];
}

/** An input that the core didn't accept. */
export interface Rejection {
  readonly id: number;
  readonly reason: RejectionReason;
  /** What was attempted, with values. */
  readonly detail: string;
}

/** A proposal or change that the leader appended. It takes effect if (index, term) is applied. */
export interface Acceptance {
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
}

/** A read that may be served once the state machine has applied `index`. */
export interface ReadGrant {
  readonly id: number;
  readonly index: LogIndex;
}

/** A range of the store's log that a slow follower needs and the core no longer holds. */
export interface EntriesToRead {
  readonly to: NodeId;
  readonly from: LogIndex;
  readonly toIndex: LogIndex;
  readonly bytesMax: number;
}

/** What the driver must do after a step. All lists are in order and may be empty. */
export interface Effects {
  readonly write: LogWrite | null;
  /** May leave at once, in parallel with the write (thesis §10.2.1). */
  readonly messages: readonly Message[];
  /** Must wait until `write` (or, without one, every earlier write) is durable. */
  readonly messagesAfterWrite: readonly Message[];
  /** Commit index after the step: the driver applies up to it, in order. */
  readonly commitIndex: LogIndex;
  readonly accepted: readonly Acceptance[];
  readonly rejected: readonly Rejection[];
  readonly reads: readonly ReadGrant[];
  readonly entriesToRead: readonly EntriesToRead[];
  /** Followers that need the state itself; the driver opens a snapshot and streams it. */
  readonly snapshotsToSend: readonly NodeId[];
  /** Ids of transfers that ended well (another leader is known). */
  readonly transferred: readonly number[];
}

/** A follower's replication progress, like `tracker.Progress` in etcd-io/raft. */
export interface Progress {
  readonly id: NodeId;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly state: "probe" | "replicate" | "snapshot";
  /** Heard from within the last election timeout. */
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
  /** Durable on this node. */
  readonly persistedIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  readonly transferTarget: NodeId | null;
  /** The leader's view of the others; empty on other roles. */
  readonly progress: readonly Progress[];
}

/** What a node finds on its disk when it starts. */
export interface RaftRestore {
  readonly id: NodeId;
  readonly hardState: HardState;
  /** Everything up to here was compacted; (0, 0) when the log starts at 1. */
  readonly compactedIndex: LogIndex;
  readonly compactedTerm: Term;
  /** Start index of each run of equal terms in the log after `compactedIndex`, ascending. */
  readonly termRuns: readonly { readonly index: LogIndex; readonly term: Term }[];
  readonly lastIndex: LogIndex;
  /** Applied by the state machine, hence committed. */
  readonly appliedIndex: LogIndex;
  /** As of `appliedIndex`. */
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  /** Configuration entries in (appliedIndex, lastIndex], ascending: in force though uncommitted. */
  readonly configurationEntries: readonly Entry[];
}

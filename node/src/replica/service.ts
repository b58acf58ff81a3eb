/**
 * What the layers above may ask of a node: the driver implements `ReplicaService`, the composition
 * root implements `NodeService` around it (a node may be blank and have no replica yet).
 */
import type { Alarm } from "@kvcluster/protocol";
import type { Command, CommandResult, Revision } from "../kv/index.ts";
import type {
  ClusterId,
  Incarnation,
  LogIndex,
  Member,
  NodeId,
  RaftStatus,
  RejectionReason,
} from "../raft/index.ts";
import type {
  AdminRequest,
  Identity,
  LeaseAsk,
  LeaseChange,
  SnapshotSource,
  StateSummary,
  StorageStats,
} from "./ports.ts";
import type { KeyNeed, PendingChange } from "./settings/plan.ts";
import type { UnreadableValue } from "./settings/reencryption.ts";
import type { StateReader } from "./state-reader.ts";

/** Why a request was not carried out. Codes are those of the protocol's error table. */
export type ReplicaErrorCode =
  /** No leader is known within the deadline; nothing was proposed. */
  | "NO_LEADER"
  /** A queue is at its limit; nothing was proposed. */
  | "OVERLOADED"
  /** The node is going down; nothing was proposed. */
  | "SHUTTING_DOWN"
  /** The deadline passed after the proposal left: it may or may not take effect. */
  | "OUTCOME_UNKNOWN"
  /** The deadline passed, of a write before a leader took it; nothing was changed. */
  | "DEADLINE_EXCEEDED"
  /** A membership change or transfer was rejected; `detail` says why. */
  | "CHANGE_REJECTED"
  /** This replica has diverged or its disk is damaged; it serves nothing. */
  | "CORRUPT"
  /** This node was removed from the cluster. */
  | "REMOVED"
  /** The program is older than the data: it serves nothing and changes nothing. */
  | "NEWER_VERSION"
  /** Not every member supports the command yet; nothing was proposed. */
  | "UPGRADE_PENDING"
  /** This node can't be used yet. */
  | "STARTING"
  /** This node has no identity yet. */
  | "NOT_BOOTSTRAPPED"
  /** Bootstrap or join on a node that already has an identity. */
  | "ALREADY_BOOTSTRAPPED"
  /** The join request admits another node, or an earlier incarnation of this one. */
  | "STALE_ADMISSION";

export class ReplicaError extends Error {
  override readonly name = "ReplicaError";
  readonly code: ReplicaErrorCode;
  /** CHANGE_REJECTED: the core's reason. */
  readonly reason: RejectionReason | null;
  constructor(code: ReplicaErrorCode, detail: string, reason: RejectionReason | null = null) {
    super(detail);
    this.code = code;
    this.reason = reason;
  }
}

/** Changes of leases that this node has applied, and renewals that it responded as the leader. */
export type LeaseCounts = Readonly<Record<LeaseChange["type"] | "renewed", number>>;

/** Counters and gauges since start, pulled by the metrics. */
export interface ReplicaCounters {
  readonly leaderChanges: number;
  readonly proposalsAccepted: number;
  readonly proposalsFailed: number;
  readonly proposalsPending: number;
  readonly readsPending: number;
  readonly entriesApplied: number;
  readonly inboxItems: number;
  readonly inboxBytes: number;
  readonly snapshotsSent: number;
  readonly snapshotsFailed: number;
  readonly snapshotsInstalled: number;
  /** Corruption checks in which hashes differed and none was proven right. */
  readonly hashChecksUndecided: number;
  readonly leases: LeaseCounts;
}

export interface ReplicaStatus {
  readonly raft: RaftStatus;
  readonly state: StateSummary;
  readonly counters: ReplicaCounters;
  /** Serves linearizable reads: knows a leader, is a voter or caught-up learner, not corrupt. */
  readonly ready: boolean;
  /** Why not, in words; empty when ready. */
  readonly notReadyReason: string;
  /**
   * The state may be older than one that this node served before it restarted: the state isn't
   * synced, and the log doesn't say which of its entries were applied.
   */
  readonly isRecovering: boolean;
  readonly corrupt: boolean;
  readonly removed: boolean;
  /** Changes of the cluster's settings that wait for members; known to the leader only. */
  readonly pendingChanges: readonly PendingChange[];
  /** Who needs which encryption key; known to the leader only. */
  readonly keyNeeds: readonly KeyNeed[];
  /** What keeps a re-encryption from going on; known to the leader only. */
  readonly unreadable: UnreadableValue | null;
}

export interface ReplicaService {
  readonly reader: StateReader;
  /**
   * Proposes on this node or through the leader; settles once this node has applied the entry.
   * @throws ReplicaError NO_LEADER, OVERLOADED, SHUTTING_DOWN, OUTCOME_UNKNOWN, CORRUPT, REMOVED,
   * UPGRADE_PENDING, DEADLINE_EXCEEDED
   */
  propose(command: Command, deadlineMs: number): Promise<CommandResult>;
  /**
   * Resolves once a read of local state is linearizable (ReadIndex, §6.4), with the index seen.
   * @throws ReplicaError NO_LEADER, OVERLOADED, DEADLINE_EXCEEDED, CORRUPT, REMOVED
   */
  readBarrier(deadlineMs: number): Promise<LogIndex>;
  /**
   * Asks the leader about a lease, or renews it. @returns what the lease has left at least, counted
   * from this call, ms; 0: it doesn't exist
   * @throws ReplicaError OVERLOADED, DEADLINE_EXCEEDED, SHUTTING_DOWN, CORRUPT, REMOVED,
   * UPGRADE_PENDING
   */
  lease(ask: LeaseAsk, deadlineMs: number): Promise<number>;
  /**
   * Upper bound on the age of this node's data, for stale reads: every write that was acknowledged
   * earlier than so many milliseconds ago is in its state. Kept low by read barriers, on the leader
   * too. null until the first barrier since the start has passed.
   */
  stalenessMs(): number | null;
  /** @throws ReplicaError CHANGE_REJECTED, NO_LEADER, DEADLINE_EXCEEDED, SHUTTING_DOWN */
  admin(request: AdminRequest, deadlineMs: number): Promise<LogIndex>;
  status(): ReplicaStatus;
  storageStats(): StorageStats;
}

export type NodePhase =
  | "blank"
  | "starting"
  | "serving"
  | "draining"
  | "removed"
  | "corrupt"
  /** The program is older than the data. */
  | "incompatible";

export interface JoinRequest {
  readonly clusterId: ClusterId;
  /** As told by the leader's response to addLearner. */
  readonly nodeId: NodeId;
  /** The cluster when it admitted this node, with the node itself and its incarnation. */
  readonly members: readonly Member[];
}

export type AppliedListeners = Set<(revision: Revision) => void>;

/** Who writes, as their token says. */
export interface ClientIdentity {
  readonly issuer: string;
  readonly subject: string;
}

/** A node as its service sees it. */
export interface NodeService {
  readonly name: string;
  phase(): NodePhase;
  identity(): Identity | null;
  /** Picked at random at each start of a blank node. A member keeps the one that was admitted. */
  incarnation(): Incarnation;
  /**
   * null while blank, starting or incompatible, and when the disk is damaged.
   * @param writer who is going to write; null when nobody is
   */
  replica(writer?: ClientIdentity | null): ReplicaService | null;
  /** Called with each revision that can be read from now on. */
  readonly applied: AppliedListeners;
  /**
   * Why the program can't use its data: it's damaged or too new, or its encryption keys aren't
   * available yet. null when it can.
   */
  dataFault(): string | null;
  /** Why writes fail on this node although it serves. Empty if they don't. */
  alarms(): readonly Alarm[];
  /** Makes a one-member cluster of this blank node. @throws ReplicaError ALREADY_BOOTSTRAPPED */
  bootstrap(): Promise<Identity>;
  /**
   * Gives this blank node its identity.
   * @throws ReplicaError ALREADY_BOOTSTRAPPED, STALE_ADMISSION
   */
  join(request: JoinRequest): Promise<Identity>;
  /**
   * Hands leadership over and fails readiness. Requests are still served.
   * @param durationMs the node is ready again after this time; by default it never is
   */
  drain(durationMs?: number): Promise<void>;
  /**
   * An unchanging view of the whole state as it is applied now, for a backup; the caller closes it.
   * @throws ReplicaError NOT_BOOTSTRAPPED, SHUTTING_DOWN, CORRUPT
   */
  openSnapshot(): Promise<SnapshotSource>;
}

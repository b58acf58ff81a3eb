/**
 * What the driver needs from the world. Storage, transport and the composition root implement
 * these; the simulator implements them again, so that it runs the very driver that ships.
 *
 * Every callback is called exactly once, later (never before the call returns), on the driver's
 * own thread. A failed write or fsync is never reported here: it goes to the composition root's
 * supervisor, which crashes the process, because nothing after it can be trusted.
 */
import type {
  ClusterSettings,
  CommandResult,
  LeaseEnd,
  Revision,
  SealingKey,
  StoredLease,
} from "../kv/index.ts";
import type {
  ClusterId,
  Configuration,
  Entry,
  Incarnation,
  LogIndex,
  LogWrite,
  Member,
  MembershipChange,
  Message,
  NodeId,
  RaftRestore,
  RejectionReason,
  SnapshotMetadata,
  Term,
} from "../raft/index.ts";
import type { HashComparison } from "./checks/hash-comparison.ts";
import type { ReplicaOptions } from "./options.ts";
import type { PendingChange } from "./settings/plan.ts";
import type { StateReader } from "./state-reader.ts";

/** Who this node is; absent on a blank node. Written once, atomically, before anything else. */
export interface Identity {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  /** Under which this node was admitted; peers accept no other. */
  readonly incarnation: Incarnation;
  readonly name: string;
}

/** Stats of the state machine after a batch of applies. */
export interface StateSummary {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  readonly revision: Revision;
  /** Reads before this revision answer REVISION_COMPACTED. */
  readonly compactRevision: Revision;
  /** Keys that exist. */
  readonly keys: number;
  readonly leases: number;
  /** Time that leaders have counted for idle leases, in ms (lease-keeper.ts). */
  readonly leaseClockMs: number;
  /** Rolling CRC-32 of every effect since bootstrap; equal on equal states. */
  readonly hash: number;
  /** The latest index whose hash every replica remembers, for `verifyHash`; null: none yet. */
  readonly checkpoint: { readonly index: LogIndex; readonly hash: number } | null;
  /** What all members use together. */
  readonly settings: ClusterSettings;
}

/** The response to a command whose origin is this life of this node. */
export interface SettledCommand {
  readonly sequence: number;
  readonly result: CommandResult;
}

/** What a verifyHash entry compared. */
export interface ComparedHashes {
  readonly index: LogIndex;
  /** The majority's hash after the entry at `index`. */
  readonly expected: number;
  readonly actual: number;
}

/** The hashes differ, so this replica must neither serve nor lead. */
export type Divergence = ComparedHashes;

/** A replica's hash at a checkpoint. */
export interface HashReport {
  readonly hash: number;
  /** The state came in a snapshot that no check has confirmed: it has its sender's errors. */
  readonly isCopy: boolean;
}

/** A lease was granted, or has ended. */
export type LeaseChange =
  | ({ readonly type: "granted"; readonly lease: bigint } & Pick<
      StoredLease,
      "ttlMs" | "grantedAt"
    >)
  | { readonly type: LeaseEnd; readonly lease: bigint };

/** What one `apply` came to. */
export interface Applied {
  readonly summary: StateSummary;
  /** Only commands proposed by this life of this node, in log order. */
  readonly settled: readonly SettledCommand[];
  /** In log order. */
  readonly leases: readonly LeaseChange[];
  /** Set when a verifyHash entry met another hash; it is durable by then. */
  readonly divergence: Divergence | null;
}

export type SnapshotPurpose = "transfer" | "backup";

/** An open, unchanging view of the whole state, streamed in checksummed chunks. */
export interface SnapshotSource {
  readonly metadata: SnapshotMetadata;
  readonly revision: Revision;
  /**
   * The next chunk, null after the last. Chunks are self-checking and at most 256 KiB. `onAborted`
   * is called instead when the state had to make room: the chunks so far are no snapshot.
   */
  next(done: (chunk: Uint8Array | null) => void, onAborted: () => void): void;
  close(): void;
}

/** Receives a snapshot beside the live state; nothing changes before `install`. */
export interface SnapshotSink {
  /** `ok: false`: the chunk is damaged or out of order; the sink is dead, call `abort`. */
  write(chunk: Uint8Array, done: (ok: boolean) => void): void;
  /**
   * Verifies the whole, makes it durable, puts it in the place of the state and drops the log up to
   * it (all of the log when it does not hold an entry (index, term) of the snapshot).
   */
  install(done: (outcome: { readonly summary: StateSummary } | null) => void): void;
  abort(): void;
}

/** What is stored under a prefix. */
export interface PrefixUsage {
  readonly keys: number;
  /** Of keys and their encrypted values, without their history. */
  readonly bytes: number;
}

/** Counts what is stored under some prefixes, while it changes. */
export interface UsageMeter {
  /** Counts these from now on, and no others. */
  countUsage(prefixes: readonly Uint8Array[]): void;
  /**
   * As of the last entry that was applied, in the order of the prefixes. Empty before the first
   * response. For a while after a start, there may be more than was counted yet.
   */
  readonly usage: readonly PrefixUsage[];
}

/** Log and state of this node. Calls are carried out first in, first out. */
export interface Storage {
  readonly reader: StateReader;
  /** Durable (fdatasync) when `done` is called. Waiting calls share one sync (group commit). */
  append(write: LogWrite, done: () => void): void;
  /** Applies all entries up to `index`, which were appended before. */
  apply(index: LogIndex, done: (applied: Applied) => void): void;
  /** [from, to] as far as `bytesMax` allows, at least one entry; empty when compacted. */
  readEntries(
    from: LogIndex,
    to: LogIndex,
    bytesMax: number,
    done: (entries: readonly Entry[]) => void,
  ): void;
  /** The state's hash after the entry at a checkpoint; null: not yet applied, or forgotten. */
  hashAt(index: LogIndex, done: (report: HashReport | null) => void): void;
  /** Makes the state durable up to its applied index, then drops the log up to `index`. */
  compactLog(
    index: LogIndex,
    done: (compacted: { readonly index: LogIndex; readonly term: Term }) => void,
  ): void;
  /** Keeps the history from this revision on, even if it's compacted, until the next call. */
  retainHistory(revision: number): void;
  /** @param purpose a backup omits the history; the default is a transfer to another member */
  openSnapshot(done: (source: SnapshotSource) => void, purpose?: SnapshotPurpose): void;
  beginInstall(metadata: SnapshotMetadata, done: (sink: SnapshotSink) => void): void;
  /** Stats for metrics; cheap. */
  stats(): StorageStats;
  /** What must go for log and history to be within their bytes, as of about a second ago. */
  excess(): StorageExcess;
}

export interface StorageExcess {
  /** The log is too large as long as it has this entry. */
  readonly logIndex: number;
  /** The history is too large until it is compacted at this revision; 0: it isn't. */
  readonly historyRevision: number;
  /** Nothing from before this revision is left that can't be read any more. */
  readonly removedRevision: number;
}

export interface StorageStats {
  readonly logBytes: number;
  readonly stateBytes: number;
}

/** What the driver needs to start on what storage found. */
export interface Recovered {
  readonly identity: Identity;
  readonly restore: RaftRestore;
  readonly summary: StateSummary;
  /** Found in an earlier life; it stays until the member is replaced. */
  readonly divergence: Divergence | null;
}

/** A proposal on its way from the node that took it to the leader. */
export interface ForwardedProposal {
  /** The whole encoded command (kv/ codec), header included. */
  readonly data: Uint8Array;
  readonly sequence: number;
  /** When the leader must not append it any more, in the leader's own monotonic clock. */
  readonly expiresAtMs: number;
}

/** Why a leader did not append a forwarded proposal. */
export type ForwardRejection = RejectionReason | "expired";

/** What a node tells its leader, so that it changes the settings once all members can follow. */
export interface Announcement {
  /** Highest feature version that the node's program supports. */
  readonly featureVersion: number;
  /** The key that the node's key ring names as active; null: it seals nothing. */
  readonly activeKey: SealingKey | null;
  /** Ids of all keys that the node may need beside the active one. */
  readonly olderKeys: readonly string[];
}

/** The administrative requests that only a leader can carry out. */
export type AdminRequest =
  | { readonly type: "changeMembership"; readonly change: MembershipChange }
  | { readonly type: "transferLeadership"; readonly target: NodeId | null };

export type AdminOutcome =
  | { readonly type: "done"; readonly index: LogIndex }
  | { readonly type: "rejected"; readonly reason: RejectionReason; readonly detail: string };

/** A question about a lease that only the leader can respond. */
export interface LeaseAsk {
  readonly lease: bigint;
  /** Also gives it its whole time to live again. */
  readonly renews: boolean;
}

/**
 * What peers say to each other beside Raft's own messages. At most once and in order for one
 * connection; never repeated by the transport. Raft's messages and the leader's clock may overtake
 * the others.
 */
export type PeerMessage =
  | { readonly type: "raft"; readonly message: Message }
  | {
      readonly type: "forward";
      readonly origin: number;
      /** Term of the leader that it is for; one of another term rejects it. */
      readonly term: Term;
      readonly proposals: readonly ForwardedProposal[];
    }
  /** The leader did not append these; they have no effect and never will. */
  | {
      readonly type: "forwardRejected";
      readonly origin: number;
      /** As in the `forward` that is rejected: one that was routed again since is not meant. */
      readonly term: Term;
      readonly sequences: readonly number[];
      readonly reason: ForwardRejection;
    }
  /** The monotonic time of the leader of a term, in which deadlines of forwarded writes are set. */
  | { readonly type: "leaderClock"; readonly term: Term; readonly leaderMs: number }
  /** The leader asks for the hash of the state after the entry at a checkpoint. */
  | { readonly type: "hashRequest"; readonly index: LogIndex }
  | { readonly type: "hashReport"; readonly index: LogIndex; readonly report: HashReport }
  | { readonly type: "announcement"; readonly announcement: Announcement }
  | {
      readonly type: "leaseRequest";
      readonly requestId: number;
      readonly asks: readonly LeaseAsk[];
    }
  | {
      readonly type: "leaseResponse";
      readonly requestId: number;
      /** What each lease has left, 0: it doesn't exist. null: the node doesn't lead. */
      readonly remainingMs: readonly number[] | null;
    }
  | { readonly type: "adminRequest"; readonly requestId: number; readonly request: AdminRequest }
  | { readonly type: "adminResponse"; readonly requestId: number; readonly outcome: AdminOutcome };

/** A snapshot arriving from a peer, offered to the driver after its first frame. */
export interface IncomingSnapshot {
  readonly from: NodeId;
  readonly term: Term;
  readonly metadata: SnapshotMetadata;
  /** Starts the flow of chunks, one at a time; null ends it. `failed`: the connection broke. */
  read(onChunk: (chunk: Uint8Array | null, next: () => void) => void, onFailed: () => void): void;
  /** Rejects or gives up; the sender is told. */
  reject(): void;
  /** The snapshot is installed; the sender is told. */
  accept(): void;
}

export interface TransportHandlers {
  onMessage(from: NodeId, message: PeerMessage): void;
  onSnapshot(snapshot: IncomingSnapshot): void;
  /** The connection to a peer broke or could not be made. */
  onUnreachable(peer: NodeId): void;
}

/** Peers of this node. Sending never blocks and never fails: what cannot be sent is dropped. */
export interface Transport {
  /** Handlers are set once, by the driver, before the first `setPeers`. */
  start(handlers: TransportHandlers): void;
  /** Connects to new members, drops removed ones, follows changed addresses. */
  setPeers(members: readonly Member[]): void;
  send(to: NodeId, message: PeerMessage): void;
  /** False when what is sent now may be dropped: no connection is up, or it has no room. */
  reaches(peer: NodeId): boolean;
  /** Streams over a connection of its own, so that heartbeats are not stuck behind it. */
  sendSnapshot(
    to: NodeId,
    term: Term,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void;
}

/** The encryption keys of this node, as far as the cluster has to agree on them. */
export interface SealingKeys {
  /** The key that the key ring names as active; null: this node seals nothing. */
  active(): SealingKey | null;
  /** Every node seals new values with `key` from now on. */
  use(key: SealingKey): void;
  /** Why this node can't seal; empty when it can. */
  problem(): string;
  /** Ids of all keys in the key ring. */
  readonly ids: readonly string[];
  /** Ids of the keys that this node may need beside the active one and the one that seals. */
  readonly olderKeys: readonly string[];
  /**
   * The same value, encrypted with the key that seals; null when it already is.
   * @throws Error when it can't be decrypted
   */
  reseal(key: Uint8Array, sealed: Uint8Array): Uint8Array | null;
  /** No value of this node needs one of `olderKeys` any more. */
  retireOlderKeys(): void;
}

/** Time and chance. `defer` runs a task soon, after what is already waiting (setImmediate). */
export interface Runtime {
  defer(task: () => void): void;
  /** Calls `task` every `ms` until the returned function is called. */
  every(ms: number, task: () => void): () => void;
  /** Calls `task` once after `ms` unless the returned function is called before. */
  after(ms: number, task: () => void): () => void;
  /** Milliseconds of a clock that never goes back. */
  monotonicMs(): number;
  /** Milliseconds since 1970. */
  wallMs(): number;
  /** A number in [0, 1). */
  random(): number;
  /** An impossible state: report and crash. Never returns. */
  fatal(error: Error): never;
}

/** Told after each applied batch, for health and metrics. */
export interface ReplicaObserver {
  /** The state can be read up to here. On the hot path. */
  onApplied(revision: Revision): void;
  onConfiguration(configuration: Configuration): void;
  onRemoved(): void;
  /** This replica has diverged; told once in each life. */
  onDiverged(divergence: Divergence): void;
  /** This node leads, and its members' hashes differ, or too few have reported one. */
  onHashesDiffer(comparison: HashComparison): void;
  /** On the leader, whenever it waits for other members than before; empty: for none. */
  onPendingChanges(pending: readonly PendingChange[]): void;
}

/** All that a driver is made from. */
export interface ReplicaSetup {
  readonly options: ReplicaOptions;
  readonly recovered: Recovered;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly runtime: Runtime;
  readonly observer: ReplicaObserver;
  readonly keys: SealingKeys;
  /** False while the disk has no room for deleting the keys of expired leases. */
  readonly takesExpiry: () => boolean;
  /** False while the disk has no room for new values. */
  readonly takesValues: () => boolean;
}

/**
 * The ports of the driver: storage, the transport, encryption keys, time and randomness. Production
 * code and the simulator both implement them, so the simulator runs the driver that ships.
 *
 * Unless a method says otherwise, its callback is called exactly once, on the driver's thread, and
 * never before the method returns. A failed write or fsync is never reported here. It goes to the
 * supervisor, which crashes the process, because the state of the disk is then unknown.
 */
import type { Epoch } from "@kvcluster/protocol";
import type {
  ClusterSettings,
  CommandResult,
  EventPosition,
  KvRecord,
  LeaseEnd,
  Revision,
  SealingKey,
  StoredEvent,
  StoredLease,
  StoredRecord,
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
import type { ReplicaOptions } from "./options.ts";
import type { StateReader } from "./state-reader.ts";

/** The identity of a member. A blank node has none. It's written atomically, before any data. */
export interface Identity {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  /** The random ID of this data directory, recorded when it joined. Peers reject any other. */
  readonly incarnation: Incarnation;
  readonly name: string;
}

/** A summary of the state machine after a batch of entries was applied. */
export interface StateSummary {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  readonly revision: Revision;
  /** Reads before this revision fail with REVISION_COMPACTED. */
  readonly compactRevision: Revision;
  /** Number of keys that exist. */
  readonly keys: number;
  readonly leases: number;
  /** The total ms for which leaders have led. It times unrenewed leases across elections. */
  readonly leaseClockMs: number;
  /** Rolling CRC-32 of every effect since bootstrap; equal on equal states. */
  readonly hash: number;
  /** The latest state hash saved for corruption checks, with its log index, or null if none. */
  readonly checkpoint: { readonly index: LogIndex; readonly hash: number } | null;
  /** The replicated settings: the feature version and the encryption key in use. */
  readonly settings: ClusterSettings;
}

/** The result of a command that this process proposed. `sequence` is from the command's header. */
export interface ProposalResult {
  readonly sequence: number;
  readonly result: CommandResult;
}

/** The two state hashes that a corruption check compared: the majority's and this replica's. */
export interface ComparedHashes {
  readonly index: LogIndex;
  /** The state hash that a majority of members had after applying the checked log entry. */
  readonly expected: number;
  readonly actual: number;
}

/** A mismatch with the majority's state hash. The replica must then neither serve nor lead. */
export type Divergence = ComparedHashes;

/** A replica's hash at a checkpoint. */
export interface HashReport {
  readonly hash: number;
  /** Whether the state came from a peer's snapshot, and no hash check has confirmed it yet. */
  readonly isCopy: boolean;
}

/** One member's part in a corruption check. */
export interface MemberHash {
  readonly nodeId: NodeId;
  readonly name: string;
  /** The member's state hash at the compared log index, or null if it hasn't reported one. */
  readonly report: HashReport | null;
}

/** The result of a corruption check at a checkpoint. */
export interface HashComparison {
  readonly index: LogIndex;
  /** The correct hash. null: no hash has a majority, so no replica is marked corrupt. */
  readonly majority: number | null;
  readonly members: readonly MemberHash[];
}

/** A leader's run of entries, with the term of the entry before it. */
export interface LinkedEpoch extends Epoch {
  readonly previousTerm: number;
}

/** The finding that a member's history lacks committed writes. */
export interface Rollback {
  /** The proof, for people. */
  readonly reason: string;
  /** An epoch from after the rollback, if one is known. Every log with it has the same history. */
  readonly epochId: number | null;
}

/** What a member stores about its history. */
export interface LineageRecord {
  /** Sorted by term. */
  readonly epochs: readonly LinkedEpoch[];
  readonly rollback: Rollback | null;
}

/** What a member sends about its history. The epochs are those of its log, committed or not. */
export interface LineageReport extends LineageRecord {
  readonly commitIndex: number;
  readonly commitTerm: number;
}

/** A lease was granted, has expired or was revoked. */
export type LeaseChange =
  | ({ readonly type: "granted"; readonly lease: bigint } & Pick<
      StoredLease,
      "ttlMs" | "grantedAt" | "owner"
    >)
  | { readonly type: LeaseEnd; readonly lease: bigint };

/** A lease expiry that has deleted keys. */
export interface ExpiredLease {
  readonly lease: bigint;
  readonly revision: Revision;
  /** The number of keys that the expiry deleted. */
  readonly deleted: number;
}

/** A put or delete that was just applied, with the key's records. */
export interface AppliedChange extends EventPosition, StoredEvent {
  /** The key as a Latin-1 string. */
  readonly order: string;
  /** The key's record after the change. Undefined for a delete. */
  readonly record: KvRecord | undefined;
  /** The key's record before the change. Undefined if the change created the key. */
  readonly previous: StoredRecord | undefined;
}

/** All changes of a batch of entries. They must be used before the callback that got them returns. */
export interface AppliedChanges {
  /** The store's revision before the first change. */
  readonly after: Revision;
  readonly list: readonly AppliedChange[];
  readonly source: {
    /** Returns a change's previous record with its value, or null if that needs a disk read. */
    previousOf(change: AppliedChange): KvRecord | undefined | null;
  };
}

/** The outcome of one call of `Storage.apply`. */
export interface Applied {
  readonly summary: StateSummary;
  /** Results of the commands that this process proposed, in log order. */
  readonly proposalResults: readonly ProposalResult[];
  /** The lease grants, expiries and revocations in the batch, in log order. */
  readonly leases: readonly LeaseChange[];
  /** Set if a `verifyHash` entry found a different hash. That finding is already durable. */
  readonly divergence: Divergence | null;
  /** The batch's changes, if they are in memory. Otherwise they must be read as events. */
  readonly changes?: AppliedChanges;
}

/** What a snapshot is for. One sent to a member includes old revisions, and a backup doesn't. */
export type SnapshotPurpose = "transfer" | "backup";

/** An immutable view of the whole state, streamed in checksummed chunks (Raft §7). */
export interface SnapshotSource {
  readonly metadata: SnapshotMetadata;
  readonly revision: Revision;
  /**
   * Reads the snapshot's next chunk (at most 256 KiB), or null after the last. If storage has
   * deleted the snapshot's data, it calls `onAborted`, and earlier chunks must be discarded.
   */
  next(done: (chunk: Uint8Array | null) => void, onAborted: () => void): void;
  /** Releases the view. The caller must call it, whether or not it has read all chunks. */
  close(): void;
}

/** Receives a snapshot. The node's current state doesn't change until `install` is called. */
export interface SnapshotSink {
  /** Writes the next chunk. If `ok` is false, it's damaged or out of order, so call `abort`. */
  write(chunk: Uint8Array, done: (ok: boolean) => void): void;
  /**
   * Verifies the snapshot, makes it durable and replaces the state with it. Drops the log up to the
   * snapshot's index, or all of it if it doesn't have that entry with the same term (Raft, Figure
   * 13). The outcome is null if the snapshot wasn't installed.
   */
  install(done: (outcome: { readonly summary: StateSummary } | null) => void): void;
  /** Discards the snapshot chunks that were received so far. */
  abort(): void;
}

/** The usage of a key prefix, for quotas. */
export interface PrefixUsage {
  readonly keys: number;
  /** Total size of the keys and their encrypted values, without history. */
  readonly bytes: number;
}

/** Keeps running totals of what is stored under some prefixes. */
export interface UsageMeter {
  /** Sets the key prefixes whose keys and bytes are counted for quotas. */
  countUsage(prefixes: readonly Uint8Array[]): void;
  /**
   * The usage as of the last applied entry, in the order of the prefixes. It may be too low
   * while the initial count of a prefix is running.
   */
  readonly usage: readonly PrefixUsage[];
}

/** Like `UsageMeter`, for many prefixes whose totals are rarely read and may be a moment old. */
export interface PrefixObserver {
  observe(prefixes: readonly Uint8Array[]): void;
  /** Returns this shard's totals. The map's keys are the prefixes, converted with `toBound`. */
  observed(): ReadonlyMap<string, PrefixUsage>;
}

/** The Raft log and the state machine of this node. Calls are executed in order. */
export interface Storage {
  readonly reader: StateReader;
  /** Writes entries and hard state. Calls `done` after fdatasync, which queued calls share. */
  append(write: LogWrite, done: () => void): void;
  /** Applies all entries up to `index`, which were appended before. */
  apply(index: LogIndex, done: (applied: Applied) => void): void;
  /** Reads the entries in [from, to]: up to `bytesMax`, at least one, but none if compacted. */
  readEntries(
    from: LogIndex,
    to: LogIndex,
    bytesMax: number,
    done: (entries: readonly Entry[]) => void,
  ): void;
  /** Reads the state hash saved at a log index. null if that isn't applied or no longer kept. */
  hashAt(index: LogIndex, done: (report: HashReport | null) => void): void;
  /** Makes the applied state durable, then drops the log up to at most `index`. */
  compactLog(
    index: LogIndex,
    done: (compacted: { readonly index: LogIndex; readonly term: Term }) => void,
  ): void;
  /** Keeps old versions from this revision on, even if compacted, until it's called again. */
  retainHistory(revision: number): void;
  /** Replaces the stored lineage. It's durable before any entry that is applied afterwards. */
  saveLineage(record: LineageRecord): void;
  /**
   * Opens a snapshot.
   * @param purpose by default, a transfer to a peer; a backup omits history
   */
  openSnapshot(done: (source: SnapshotSource) => void, purpose?: SnapshotPurpose): void;
  /** Starts to receive a snapshot. The live state stays in use until `SnapshotSink.install`. */
  beginInstall(metadata: SnapshotMetadata, done: (sink: SnapshotSink) => void): void;
  /** Returns sizes on disk. It's cheap enough to call for every request. */
  stats(): StorageStats;
  /** Returns how far the log and the history exceed their size limits, about a second ago. */
  excess(): StorageExcess;
  /** The monotonic time at which a long apply, such as a large delete, last made progress. */
  readonly progressAtMs?: number;
}

/** How far the log and the history exceed their size limits. */
export interface StorageExcess {
  /** The Raft log must be trimmed up to and including this index to meet its size limit. */
  readonly logIndex: number;
  /** Trimming the log up to this index leaves just the bytes kept for lagging followers. */
  readonly catchUpIndex: number;
  /** The history must be compacted at this revision to meet its size limit. 0 if it fits. */
  readonly historyRevision: number;
  /** All compacted history before this revision has been deleted. */
  readonly removedRevision: number;
}

/** The sizes of the log and the state on disk. */
export interface StorageStats {
  readonly logBytes: number;
  /** The fraction of the log's size limit in use. Absent until storage has reported it. */
  readonly logShare?: number;
  readonly stateBytes: number;
}

/** Whether RocksDB keeps up with its writes and its reads. */
export interface EngineStats {
  /** For how long RocksDB has held back writes since it was opened, and whether it does now. */
  readonly stalledMs: number;
  readonly isStopped: boolean;
  readonly compactionDebtBytes: number;
  /** The blocks that the calling thread has read. Null without the native add-on. */
  readonly cache: { readonly hits: number; readonly misses: number } | null;
}

/** What storage recovered from the disk, and the driver starts from. */
export interface Recovered {
  readonly identity: Identity;
  readonly restore: RaftRestore;
  readonly summary: StateSummary;
  /** A state hash mismatch found before the restart. It stays until the member is replaced. */
  readonly divergence: Divergence | null;
  readonly lineage: LineageRecord;
}

/** A proposal that a follower forwards to the leader. */
export interface ForwardedProposal {
  /** The whole encoded command (kv/ codec), header included. */
  readonly data: Uint8Array;
  readonly sequence: number;
  /** The proposal's deadline, in the leader's monotonic clock. It isn't appended after that. */
  readonly expiresAtMs: number;
}

/** Why a leader did not append a forwarded proposal. */
export type ForwardRejection = RejectionReason | "expired";

/** What a member supports. The leader changes a setting only when all members support it. */
export interface Announcement {
  /** Highest feature version that the node's binary supports and its settings allow. */
  readonly featureVersion: number;
  /** The active key in the node's key ring, or null if the node encrypts nothing. */
  readonly activeKey: SealingKey | null;
  /** IDs of all encryption keys that the node may need besides the active one. */
  readonly olderKeys: readonly string[];
  /** Absent unless the node prefers some zone for its leader. */
  readonly placement?: Placement | undefined;
}

/** Where a member runs, and where it wants its leader. */
export interface Placement {
  /** Empty if it's unknown. */
  readonly zone: string;
  /** The most preferred zone comes first. */
  readonly preferredZones: readonly string[];
  /** Whether it could lead: it's ready, it has no alarm or stalled disk, and it reaches the shards. */
  readonly isFit: boolean;
}

/** A change of the cluster settings that is waiting until all members support it. */
export interface PendingChange {
  readonly change: "featureVersion" | "sealingKey";
  /** The feature version, or the ID of the encryption key, that the cluster is switching to. */
  readonly to: string;
  /** Names of the members that don't support the change, or haven't announced their support. */
  readonly awaited: readonly string[];
}

/** The administrative requests that only a leader can execute. */
export type AdminRequest =
  | { readonly type: "changeMembership"; readonly change: MembershipChange }
  | { readonly type: "transferLeadership"; readonly target: NodeId | null };

/** The leader's response to an `AdminRequest`. */
export type AdminOutcome =
  | { readonly type: "done"; readonly index: LogIndex }
  | { readonly type: "rejected"; readonly reason: RejectionReason; readonly detail: string };

/** A request for the remaining time of a lease, which only the leader knows. */
export interface LeaseQuery {
  readonly lease: bigint;
  /** Whether the query also resets the lease to its full TTL. */
  readonly renews: boolean;
  /** If set, the lease counts as missing unless `holdsGuard`. */
  readonly grantedAt?: number;
}

/**
 * Messages between members: Raft's own, and others such as forwarded proposals. Each is delivered
 * at most once, and in order within a connection, except that Raft's messages, lineages and the
 * leader's clock may overtake. `origin` identifies the process that proposed.
 */
export type PeerMessage =
  | { readonly type: "raft"; readonly message: Message }
  | {
      readonly type: "forward";
      readonly origin: number;
      /** The term of the intended leader. A leader of another term rejects the message. */
      readonly term: Term;
      readonly proposals: readonly ForwardedProposal[];
    }
  /** The leader rejected these forwarded proposals. They'll never take effect. */
  | {
      readonly type: "forwardRejected";
      readonly origin: number;
      /** The term the rejected proposals were sent in. Later resends aren't affected. */
      readonly term: Term;
      readonly sequences: readonly number[];
      readonly reason: ForwardRejection;
    }
  /** The leader's monotonic time. Followers express deadlines of forwarded writes in this clock. */
  | { readonly type: "leaderClock"; readonly term: Term; readonly leaderMs: number }
  /** The leader asks for the hash of the state after the entry at a checkpoint. */
  | { readonly type: "hashRequest"; readonly index: LogIndex }
  | { readonly type: "hashReport"; readonly index: LogIndex; readonly report: HashReport }
  | { readonly type: "announcement"; readonly announcement: Announcement }
  /** The sender's history. A `request` also asks for the receiver's. From feature version 2 on. */
  | {
      readonly type: "lineage";
      readonly kind: "periodic" | "request" | "response";
      readonly report: LineageReport;
    }
  | {
      readonly type: "leaseRequest";
      readonly requestId: number;
      readonly queries: readonly LeaseQuery[];
      /** The sender's term, with which the request confirms the leader. From feature version 2 on. */
      readonly term?: Term;
    }
  | {
      readonly type: "leaseResponse";
      readonly requestId: number;
      /** Each lease's remaining ms (0 if it doesn't exist), or null if the node doesn't lead. */
      readonly remainingMs: readonly number[] | null;
    }
  | { readonly type: "adminRequest"; readonly requestId: number; readonly request: AdminRequest }
  | { readonly type: "adminResponse"; readonly requestId: number; readonly outcome: AdminOutcome };

/** A snapshot arriving from a peer, which the replica can read or decline. */
export interface IncomingSnapshot {
  readonly from: NodeId;
  readonly term: Term;
  readonly metadata: SnapshotMetadata;
  /** Reads the snapshot chunk by chunk, ending with null. `onFailed` reports a lost connection. */
  read(onChunk: (chunk: Uint8Array | null, next: () => void) => void, onFailed: () => void): void;
  /** Declines or aborts the transfer, and notifies the sender. */
  reject(): void;
  /** Notifies the sender that the snapshot is installed. */
  accept(): void;
}

/** The driver's callbacks for the transport. Each may be called any number of times. */
export interface TransportHandlers {
  onMessage(from: NodeId, message: PeerMessage): void;
  onSnapshot(snapshot: IncomingSnapshot): void;
  /** The connection to a peer broke or could not be made. */
  onUnreachable(peer: NodeId): void;
}

/** Connections to the peers. Sending never blocks or throws: undeliverable messages are dropped. */
export interface Transport {
  /** Starts the transport with its message handlers. Call it once, before setting the peers. */
  start(handlers: TransportHandlers): void;
  /** Connects to new members, drops removed ones, follows changed addresses. */
  setPeers(members: readonly Member[]): void;
  send(to: NodeId, message: PeerMessage): void;
  /** False if a message would probably be dropped now: the peer is disconnected or congested. */
  reaches(peer: NodeId): boolean;
  /** Streams a snapshot over a separate connection, so that it doesn't delay heartbeats. */
  sendSnapshot(
    to: NodeId,
    term: Term,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void;
}

/** This node's encryption keys, as needed to agree on the cluster's active key. */
export interface SealingKeys {
  /** Returns the active key in the key ring, or null if this node encrypts nothing. */
  active(): SealingKey | null;
  /** Makes this node encrypt new values with `key`, the encryption key the cluster agreed on. */
  use(key: SealingKey): void;
  /** Returns why this node can't encrypt values, or an empty string if it can. */
  problem(): string;
  /** Ids of all keys in the key ring. */
  readonly ids: readonly string[];
  /** IDs of the encryption keys that this node may still need, other than the active ones. */
  readonly olderKeys: readonly string[];
  /**
   * Re-encrypts a value with the cluster's current key. Returns null if it already uses that key.
   * @throws Error when it can't be decrypted
   */
  reseal(key: Uint8Array, sealed: Uint8Array): Uint8Array | null;
  /** Stops using the older encryption keys, because no value on this node needs them any more. */
  retireOlderKeys(): void;
}

/** Timers, clocks and randomness. The simulator replaces them to make runs deterministic. */
export interface Runtime {
  /** Runs `task` soon, after the tasks that are already queued (`setImmediate`). */
  defer(task: () => void): void;
  /** Runs `task` when the current callback has returned, before any I/O (a microtask). */
  soon(task: () => void): void;
  /** Calls `task` every `ms` until the returned function is called. The first call may be early. */
  every(ms: number, task: () => void): () => void;
  /**
   * Calls `task` once after `ms` unless the returned function is called before.
   * @param kind a background timer doesn't keep the process alive
   */
  after(ms: number, task: () => void, kind?: "background"): () => void;
  /** Returns the time in ms of a clock that never goes backwards. */
  monotonicMs(): number;
  /** Returns the wall-clock time in milliseconds since 1970. */
  wallMs(): number;
  /** Returns a random number in [0, 1). */
  random(): number;
  /** Reports an unrecoverable error and crashes the process. It never returns. */
  fatal(error: Error): never;
}

/** What the request path needs from its machine, in addition to what a replica does. */
export interface ServiceRuntime extends Runtime {
  /** Returns the total time in ms for which the event loop has been busy. */
  busyMs(): number;
  /** Returns bytes that no client can predict, for IDs and salts. */
  randomBytes(length: number): Uint8Array;
  /** Returns a random UUID (RFC 9562, version 4). */
  randomUuid(): string;
}

/** Receives the driver's events, for watches, the log and metrics. Calls are synchronous. */
export interface ReplicaObserver {
  /** Called on the hot path after each applied batch, with the latest readable revision. */
  onApplied(revision: Revision, changes?: AppliedChanges): void;
  /** Called when the Raft membership changes, possibly before the change is committed. */
  onConfiguration(configuration: Configuration): void;
  /** Called when this member learns of a leader, or loses it. */
  onLeader?(name: string | null, term: number): void;
  /** Called when a committed configuration has removed this node. */
  onRemoved(): void;
  /** Called, at most once, when this replica's state hash differs from the majority's. */
  onDiverged(divergence: Divergence): void;
  /** Called, at most once, when this replica stops because its history lacks committed writes. */
  onRolledBack?(message: string): void;
  /** Called when this leader starts to hand over to a member in a preferred zone. */
  onPreferredZone?(zone: string): void;
  /** Called when this leader finds that no member is in a preferred zone. */
  onZoneMissing?(problem: string): void;
  /** Called on the leader if the members' state hashes differ, or too few have reported one. */
  onHashesDiffer(comparison: HashComparison): void;
  /** Called on the leader when the set of members that block a cluster setting's change differs. */
  onPendingChanges(pending: readonly PendingChange[]): void;
  /** Called when a lease expiry that this node proposed as the leader has been applied. */
  onLeaseExpired?(expired: ExpiredLease): void;
}

/** What a replica needs to run: its options, storage, transport and runtime. */
export interface ReplicaSetup {
  readonly options: ReplicaOptions;
  readonly recovered: Recovered;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly runtime: Runtime;
  readonly observer: ReplicaObserver;
  readonly keys: SealingKeys;
  /** False while the disk has no space for deleting the keys of expired leases. */
  readonly takesExpiry: () => boolean;
  /** False while the disk has no space for new values. */
  readonly takesValues: () => boolean;
  /** Whether writes fail on this node, although it may be ready. */
  readonly hasAlarm?: () => boolean;
  /** Access to the other shards. Absent on a node without the setting `sharding.shard`. */
  readonly otherShards?: OtherShards;
  /** Whether the log keeps entries until they're archived, within its size limit. */
  readonly isArchived?: boolean;
}

/** A member's announced capabilities, which are undefined if it can't be reached. */
export interface MemberAnnouncement {
  readonly name: string;
  readonly announcement: Announcement | undefined;
}

/** What a replica must know about the rest of a sharded store. */
export interface OtherShards {
  /** Returns the other shards' members, which must have the same encryption keys as this node. */
  members(): readonly MemberAnnouncement[];
  /** Reports whether other shards may have values encrypted with this node's older keys. */
  needOlderKeys(): boolean;
  /** Names the members in this shard that reach more of the store than this node does. */
  betterConnected(): readonly string[];
  /** Returns the zone of shard 0's leader, if that is known and this is another shard. */
  sequencerZone(): string | undefined;
}

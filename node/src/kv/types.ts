/**
 * The types of the state machine, which has etcd's data model. The store has one revision, which
 * never decreases. All effects of a command share one new revision. A sharded store skips some.
 */

import type { CopyCursor, Interval, Move, ShardMap, ShardState, Size } from "./shard/types.ts";

/** The store's revision: 1 in a new cluster, plus one for each command that changes keys. */
export type Revision = number & { readonly __brand: "Revision" };

/**
 * Brands a revision.
 * @throws RangeError unless it is a safe integer of at least 0.
 */
export function toRevision(value: number): Revision {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`revision must be a safe integer of at least 0, got ${value}`);
  }
  return value as Revision;
}

/** A key's metadata, as in etcd's `mvccpb.KeyValue`. */
export interface RecordMetadata {
  /** The revision of the key's last change. */
  readonly modRevision: Revision;
  /** Revision at which the key was last created. */
  readonly createRevision: Revision;
  /** The key's version: 1 at creation, plus one for each later put. */
  readonly version: number;
  /** The ID of the key's lease, or 0 for none. All 64 bits are used, as in etcd. */
  readonly lease: bigint;
}

/** What is stored for a key that exists. */
export interface KvRecord extends RecordMetadata {
  /** The value, which was encrypted before it was proposed (crypto/). Opaque here. */
  readonly value: Uint8Array;
}

/** A record whose value is so large that it is stored in a separate row (engine-layout.ts). */
export interface DetachedRecord extends RecordMetadata {
  readonly value: null;
  readonly valueBytes: number;
}

/** A record in its stored form, with the value either inline or in a separate row. */
export type StoredRecord = KvRecord | DetachedRecord;

/** A compare-and-set guard on one key (RFC 9110 If-Match / If-None-Match). */
export type Condition =
  | { readonly type: "none" }
  /** The key must not exist (`If-None-Match: *`). */
  | { readonly type: "absent" }
  /** The key must exist (`If-Match: *`). */
  | { readonly type: "exists" }
  /** The key must have this modRevision (`If-Match` with an ETag). 0 never matches. */
  | { readonly type: "modRevision"; readonly revision: Revision };

/** Creates or replaces a key. */
export interface PutOperation {
  readonly type: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The key's new lease. "kept" keeps the current one. If omitted, the key has no lease. */
  readonly lease?: bigint | "kept";
}

/** Deletes a key if it exists. */
export interface DeleteOperation {
  readonly type: "delete";
  readonly key: Uint8Array;
}

/** The net growth that a write causes under a prefix: additions minus removals. */
export interface Growth {
  readonly prefix: Uint8Array;
  readonly keys: number;
  /** The growth in bytes, counting keys and their encrypted values. */
  readonly bytes: number;
}

/** Limits how much a write may add to the store. It's set if a quota is nearly used up. */
export interface LimitedGrowth {
  /** How much this write may add under each quota prefix before it fails with CONFLICT. */
  readonly growthMax?: readonly Growth[];
}

/** A lease. When it ends, its keys are deleted. Only the leader's memory has its renewals. */
export interface Lease {
  /** Time after which the lease ends, unless it's renewed. */
  readonly ttlMs: number;
  /** Describes the lease's creator. lease-owner.ts has its format. */
  readonly owner: string;
}

export type LeaseEnd = "expired" | "revoked";

/** A lease in its stored form. */
export interface StoredLease extends Lease {
  /** An upper bound on the bytes that deleting all of the lease's keys writes to the engine. */
  readonly keyBytes: number;
  /** The log index of the grant. It distinguishes the lease from an earlier one with this ID. */
  readonly grantedAt: number;
  /** Since when the lease wasn't renewed, in ms on the replicated clock. Null if unknown. */
  readonly idleSinceMs: number | null;
  /**
   * In a sharded store, the store's revision at the grant. All of the lease's keys were written
   * later, so it tells them from those of an earlier lease with this ID. If absent, it's 0.
   */
  readonly grantRevision?: number;
  /** The other shards that may have keys of shard 0's lease. A guest has only its own entry. */
  readonly hosts?: readonly LeaseHost[];
  /**
   * Whether its creator could write every key that it ever had, and its hosts' whole prefixes.
   * Unknown for a guest, or if it was granted before feature version 2.
   */
  readonly isConfined?: boolean;
}

/** Identifies one grant of a lease, even if its ID is granted again later. */
export interface LeaseRef {
  readonly lease: bigint;
  readonly grantedAt: number;
}

/** Lets a write use leases whose permissions were checked without a read barrier. */
export interface GuardedLeases {
  /** The write fails with CONFLICT unless these grants of its puts' leases are still confined. */
  readonly leaseGuards?: readonly LeaseRef[] | undefined;
}

/** One key if `end` is null, else the range [start, end). An empty end means to the last key. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | null;
}

export type ComparisonOperator = "=" | "!=" | "<" | ">";

/** Compares a field of a key, or of every key in a range. A missing key's fields are 0. */
export interface MetadataComparison {
  readonly range: KeySpan;
  readonly target: keyof RecordMetadata;
  readonly operator: ComparisonOperator;
  readonly operand: number | bigint;
}

/**
 * The result of a transaction's value comparison, computed by the proposer as the state machine
 * can't decrypt. The transaction fails with CONFLICT if the compared keys have changed since then.
 */
export interface ComparedValues {
  readonly range: KeySpan;
  readonly target: "value";
  readonly holds: boolean;
  /** How many keys the compared range had when the proposer evaluated the value comparison. */
  readonly keys: number;
  readonly revision: Revision;
}

export type Comparison = MetadataComparison | ComparedValues;

/**
 * How a transaction's read at a given revision is stored in the Raft log. Applying it only fails
 * the transaction if the revision is compacted or in the future. Other reads aren't logged.
 */
export interface PastRead {
  readonly revision: Revision;
}

/**
 * If all comparisons hold, runs `success`, else `failure` (etcd's TxnRequest). `C` is the type of
 * its comparisons and `R` that of its reads, which differ between a request and the log.
 */
export interface Transaction<C = Comparison, R = PastRead> {
  readonly comparisons: readonly C[];
  readonly success: readonly TransactionOperation<C, R>[];
  readonly failure: readonly TransactionOperation<C, R>[];
}

/** A put in a transaction (etcd's `PutRequest`). */
export interface TransactionPut extends PutOperation {
  readonly returnsPrevious: boolean;
  /** The transaction fails with KEY_NOT_FOUND if the key doesn't exist. */
  readonly mustExist?: boolean;
  /** Whether the put leaves the existing key's value unchanged (etcd's `ignore_value`). */
  readonly keepsValue?: boolean;
  /**
   * Set for a put with etcd's `ignore_value`: the modRevision at which the proposer read the value
   * that it re-encrypted into this put. The copy is stored unless the key has changed since, so
   * that the new version doesn't depend on a retired encryption key.
   */
  readonly valueRevision?: Revision;
}

/** One operation in a branch of a transaction (etcd's `RequestOp`). */
export type TransactionOperation<C = Comparison, R = PastRead> =
  | TransactionPut
  | { readonly type: "delete"; readonly range: KeySpan; readonly returnsPrevious: boolean }
  | ({ readonly type: "range" } & R)
  | ({ readonly type: "transaction" } & Transaction<C, R>)
  /** Fails the transaction if its branch runs. It stands in for a put that isn't allowed. */
  | { readonly type: "reject"; readonly code: CommandFailure };

/** Size limits for a command's key ranges. They're in the log entry, so all members agree. */
export interface RangeLimits {
  /** Maximum number of keys that are compared or deleted. */
  readonly keysMax: number;
  /** Maximum bytes that deleting the command's key ranges may write to storage. */
  readonly bytesMax: number;
}

/** Identifies the key in the key ring that encrypts values. Exposes no key material. */
export interface SealingKey {
  readonly id: string;
  /** A fingerprint that distinguishes different encryption keys with the same ID. */
  readonly fingerprint: string;
}

/** Replicated settings, which all members use. */
export interface ClusterSettings {
  /** Commands and row formats up to this version may be used. Never decreases. */
  readonly featureVersion: number;
  /** The key that all nodes encrypt new values with. null until a leader has chosen one. */
  readonly sealingKey: SealingKey | null;
  /** The progress of re-encryption with the current key. If absent, values may use any key. */
  readonly reencryption?: Reencryption;
  /** The latest import. Only `import` commands change it. */
  readonly import?: ImportState;
  /** The shard's state, if sharding was ever configured. Only `shard` commands change it. */
  readonly sharding?: ShardState;
  /** The state that orders the shards' changes. Routers don't get it, as it changes often. */
  readonly ledger?: Ledger;
  /** On shard 0, the shards that it has started without. From feature version 2 on. */
  readonly absences?: readonly Absence[];
  /** The state of continuous backups. Absent if the store was never archived. */
  readonly archive?: ArchiveState;
  /** The revision at which the store became read-only. Absent while it accepts writes. */
  readonly demotedAt?: number;
  /** How often the users and roles were stored. Absent if never. They have their own row. */
  readonly usersVersion?: number;
}

/**
 * How a backup history began. "resume": a store restored itself after losing its data. "snapshot":
 * it was restored from a backup file. "branch": it restarted from an outdated copy of its disks.
 */
export type TimelineOrigin =
  | "blank"
  | "restore"
  | "resume"
  | "promotion"
  | "snapshot"
  | "recovery"
  | "branch";

/** A backup history: one unbranched sequence of a store's changes in the backup archive. */
export interface Timeline {
  /** The ID of this backup history. It's shard 0's cluster ID, unless the history branched. */
  readonly id: string;
  readonly beganAtMs: number;
  /** The ID of the backup history that this history's data came from, or empty if none. */
  readonly parent: string;
  readonly origin: TimelineOrigin;
  /** The last revision that this backup history shares with the one it branched from. */
  readonly parentRevision: number;
  readonly firstRevision: number;
}

/** How far the log is archived, as of the leader's last checkpoint. */
export interface ArchiveProgress {
  /** The last archived log index. Members keep later entries, and a new leader resumes here. */
  readonly index: number;
  /** The revision and time of the latest write that was uploaded to the backup archive. */
  readonly revision: number;
  readonly timeMs: number;
  /** The encryption keys that backups need, each with the log index at which it was retired. */
  readonly keys: readonly { readonly id: string; readonly until: number | null }[];
  /** IDs of encryption keys that backups taken before this store was restored may still need. */
  readonly inheritedKeys: readonly string[];
}

/** The replicated state of continuous backups (archive/). */
export interface ArchiveState extends ArchiveProgress {
  /** The archiving cluster's ID. After a restore, it's the old ID until archiving begins. */
  readonly clusterId: string;
  readonly timeline: Timeline;
  /** On shard 0 of a restored store: the cluster IDs that the other shards had in the backup. */
  readonly inheritedShards: readonly string[];
  /** The recent leaders allowed to upload backups, oldest first, with their last log indexes. */
  readonly writers: readonly { readonly id: string; readonly end: number | null }[];
  /** The last Raft term whose leader has tried to check the cluster against its backups. */
  readonly checkedTerm: number;
  /** Whether a standby cluster was promoted to take over from this cluster. */
  readonly isReplaced: boolean;
  /** The ID of a pending request to make a read-only store writable again, or empty if none. */
  readonly cancellation: string;
  /** Where a restored cluster's data came from, to be recorded in its new backup history. */
  readonly restored: Pick<Timeline, "origin" | "parentRevision"> | null;
}

/** A command that changes the backup state. One that names a Raft term applies in no other. */
export type ArchiveStep =
  /** Starts a new backup history, unless another command has already replaced the old one. */
  | {
      readonly type: "begin";
      readonly term: number;
      readonly clusterId: string;
      readonly timeline: Timeline;
      readonly inheritedShards: readonly string[];
      readonly progress: ArchiveProgress;
    }
  /** Registers this term's leader as an uploader of backups. May raise the store's revision. */
  | {
      readonly type: "claim";
      readonly term: number;
      readonly timeline: string;
      readonly writer: string;
      readonly revisionMin: number;
    }
  | {
      readonly type: "checkpoint";
      readonly term: number;
      readonly timeline: string;
      readonly progress: ArchiveProgress;
    }
  | { readonly type: "demote" }
  /** Makes a store read-only because a standby has replaced it. */
  | { readonly type: "fence" }
  /** Requests that a store made read-only for a standby's takeover become writable again. */
  | { readonly type: "cancel"; readonly cancellation: string }
  /** Makes a read-only store writable, if the request for that with this ID is still pending. */
  | { readonly type: "resume"; readonly cancellation: string }
  /** Makes the store writable at once. This needs `clearsFence` if a standby has taken over. */
  | { readonly type: "promote"; readonly clearsFence: boolean };

/** The progress of an import from etcd (apply/import.ts). */
export interface ImportState {
  /** Identifies the source etcd and the key range. The state machine doesn't parse it. */
  readonly source: string;
  /** Identifies the sender of the latest import step. */
  readonly run: string;
  readonly sequence: number;
  /** Whether the import is running. Meanwhile, other writes fail and leases don't expire. */
  readonly isActive: boolean;
  /** Whether the import is still loading the keys as of its first revision, `base`. */
  readonly isLoading: boolean;
  /** The latest revision imported from etcd, and how many of its changes have been replayed. */
  readonly revision: Revision;
  readonly changes: number;
  /** The revision at which the imported history starts. */
  readonly base: Revision;
  /** The last revision imported before etcd's keys had to be loaded again. They must be newer. */
  readonly floor: Revision;
}

/** A record from etcd. Version 0 is a deletion at `modRevision`. */
export interface ImportedChange extends KvRecord {
  readonly key: Uint8Array;
}

/** A lease from etcd. Its remaining time counts from the end of the import. */
export interface ImportedLease {
  readonly lease: bigint;
  /** The lease's TTL, or 0 if the lease has ended. */
  readonly ttlMs: number;
  readonly remainingMs: number;
}

export type ImportStep =
  /** Starts an import. The store must have had no writes, except imports from `source`. */
  | { readonly type: "begin"; readonly source: string }
  /** Skips the import ahead to a later revision and compacts there, before keys are reloaded. */
  | { readonly type: "rebase"; readonly revision: Revision }
  /** An import step that stores keys as of the import's first revision, without watch events. */
  | { readonly type: "load"; readonly changes: readonly ImportedChange[] }
  /** Replays etcd's changes, each at its original revision, up to `revision`. */
  | {
      readonly type: "replay";
      readonly revision: Revision;
      readonly changes: readonly ImportedChange[];
    }
  | { readonly type: "leases"; readonly leases: readonly ImportedLease[] }
  | { readonly type: "finish" };

/** One step of an import. It takes effect only directly after the step `sequence - 1`. */
export interface ImportCommand {
  readonly type: "import";
  /** The importing process's ID. It distinguishes a retry from another importer's command. */
  readonly run: string;
  readonly sequence: number;
  readonly step: ImportStep;
}

/** The data that one copy step of a move has read from the source shard. */
export interface CopiedBatch {
  /** Where the next batch resumes copying a key range from one shard to another. */
  readonly cursor: CopyCursor;
  /** The copied keys' current records, one for each key. Version 0 marks a deleted key. */
  readonly changes: readonly ImportedChange[];
  readonly records: readonly IdempotencyRecord[];
}

/** A command of the sharding protocol (apply/shard.ts). */
export type ShardStep = OwnStep | Decision | SequencerStep | ParticipantStep;

/** A change of a shard's own state. A `move` is a move or its ID. */
export type OwnStep =
  /** Stores the list of shards and their settings. The first one sets this shard's number. */
  | { readonly type: "configure"; readonly shard: number; readonly map: ShardMap }
  /** Does nothing. Its stamp raises the shard's revision. */
  | { readonly type: "advance" }
  /** Compacts the history, and forgets formerly owned key ranges whose history is all gone. */
  | { readonly type: "forget"; readonly revision: number }
  /** In a recovery, drops the shard's history and moves, and makes it own exactly `ranges`. */
  | {
      readonly type: "reset";
      /** A hash of the shard's state when the reset was planned, to detect later changes. */
      readonly expected: string;
      readonly ranges: readonly Interval[];
      readonly revision: number;
      readonly map: ShardMap;
      /** After this reset, the shard rejects late commands of range moves up to this ID. */
      readonly move: number;
      /** Whether this shard and shard 0 are both intact, so that writes in flight can finish. */
      readonly isOrdered: boolean;
    }
  /** On the target shard: starts to copy the moving range. */
  | { readonly type: "begin"; readonly move: Move }
  /** Stores one batch of a moving key range on the target shard. Batches apply in order. */
  | {
      readonly type: "copy";
      readonly move: number;
      readonly steps: number;
      readonly batch: CopiedBatch;
    }
  /** On the source shard: starts to reject writes to the moving range. */
  | { readonly type: "freeze"; readonly move: Move }
  /** Unblocks writes to a moving range on its source shard, if they were blocked at `revision`. */
  | { readonly type: "thaw"; readonly revision: number }
  /** Permanently cancels a move of a key range, on the shard that it was moving from. */
  | { readonly type: "cancel"; readonly move: number }
  /** On the target shard: marks the copy of a canceled move for deletion. */
  | { readonly type: "discard"; readonly move: number }
  /** Deletes a batch of leftover keys that this shard doesn't own after a range move. */
  | { readonly type: "purge"; readonly move: number }
  /** On shard 0: pauses all changes of the store for a backup. Returns the pause's revision. */
  | { readonly type: "pause" }
  /** Ends the backup pause that began at `revision`. Fails if it has already ended. */
  | { readonly type: "resume"; readonly revision: number };

/** The progress of re-encrypting all values with the cluster's current encryption key. */
export interface Reencryption {
  /** The log index at which re-encryption began. Later entries use only the current key. */
  readonly startedAt: number;
  /** Number of keys processed so far. */
  readonly keysDone: number;
  /** The first key whose current value isn't re-encrypted yet, or null when all are done. */
  readonly next: Uint8Array | null;
  /** The revision at which re-encryption ended. Older versions need the old encryption key. */
  readonly revision: Revision;
  /** The leader's time at completion, in ms since 1970. */
  readonly endedAtMs: number;
}

/** A current value that has been re-encrypted with the new key. */
export interface ReencryptedValue {
  readonly key: Uint8Array;
  /** The modRevision of the value to replace. A key that has changed since is skipped. */
  readonly modRevision: Revision;
  readonly value: Uint8Array;
}

/** Identifies a write, so that it takes effect only once if it is retried. */
export interface IdempotencyMark {
  /** 16 bytes, derived from the idempotency key and the caller's identity. */
  readonly id: Uint8Array;
  /** A 16-byte hash of the request, to detect the reuse of an idempotency key for another one. */
  readonly fingerprint: Uint8Array;
  /**
   * A data key of the request. When that key moves to another shard, so does the idempotency
   * record. With `LAST`, the record never moves. If absent, every range move copies it.
   */
  readonly key?: string;
}

/** The stored result of a write with an idempotency key. */
export interface IdempotencyRecord extends IdempotencyMark {
  /** When the record was created, by the replicated clock. */
  readonly atMs: number;
  readonly result: CommandResult;
}

/** The commands that can be made idempotent: client writes, and the rejection of one. */
export type RetryableCommand = Extract<
  PlainCommand,
  {
    readonly type:
      | "put"
      | "delete"
      | "deleteRange"
      | "batch"
      | "transaction"
      | "readOnlyTransaction"
      | "grantLease"
      | "reject";
  }
>;

/** The commands that a shard other than shard 0 applies at a reserved revision. */
export type StampedCommand =
  | RetryableCommand
  | Extract<PlainCommand, { readonly type: "idempotent" | "shard" | "compact" }>;

/**
 * The payload of a log entry, like etcd's `InternalRaftRequest`. apply/apply.ts applies it, and
 * codec/command.ts encodes it.
 */
export type Command =
  | PlainCommand
  /** Applies `command` at a revision that was reserved on shard 0. */
  | { readonly type: "stamped"; readonly stamp: Stamp; readonly command: StampedCommand };

/** A command without a stamp. */
export type PlainCommand =
  | ImportCommand
  | { readonly type: "archive"; readonly step: ArchiveStep }
  | { readonly type: "shard"; readonly step: ShardStep }
  | (PutOperation & { readonly condition: Condition } & LimitedGrowth & GuardedLeases)
  | (DeleteOperation & { readonly condition: Condition })
  /** Deletes the keys in [start, end), or none if there are too many. Empty end: no bound. */
  | ({
      readonly type: "deleteRange";
      readonly start: Uint8Array;
      readonly end: Uint8Array;
    } & RangeLimits)
  /** Applies puts and deletes atomically in one revision. Rejected if it names a key twice. */
  | ({
      readonly type: "batch";
      readonly operations: readonly (PutOperation | DeleteOperation)[];
    } & LimitedGrowth &
      GuardedLeases)
  /** Applies a transaction atomically, in one revision. */
  | ({ readonly type: "transaction" } & Transaction & RangeLimits & LimitedGrowth & GuardedLeases)
  /**
   * Reports a transaction that its proposer evaluated at `revision`, and that changed nothing.
   * Inside `idempotent`, it keeps later copies of the request from taking effect.
   */
  | {
      readonly type: "readOnlyTransaction";
      readonly revision: Revision;
      readonly succeeded: boolean;
    }
  /** Grants a lease, unless `leasesMax` leases exist or the client has used up its share. */
  | ({ readonly type: "grantLease"; readonly lease: bigint; readonly leasesMax: number } & Lease)
  /** Ends a lease: deletes all of its keys in one revision. */
  | {
      readonly type: "revokeLease";
      readonly lease: bigint;
      /** If set, the revoke fails with CONDITION_FAILED if a leased key is outside these (sorted). */
      readonly intervals?: readonly Interval[];
    }
  /**
   * Ends a lease that the leader of `term` has found expired. It does nothing in an entry of
   * another term, because a later leader may have renewed the lease. It also does nothing if the
   * lease was revoked and its ID granted again before this entry.
   */
  | {
      readonly type: "expireLease";
      readonly lease: bigint;
      readonly term: number;
      readonly grantedAt: number;
    }
  /**
   * Advances the replicated lease clock to `clockMs`, and records which leases are idle (not
   * renewed) or were renewed (replica/leases/lessor.ts). Ignored unless the entry has `term`.
   */
  | {
      readonly type: "checkpointLeases";
      readonly term: number;
      readonly clockMs: number;
      readonly idle: readonly LeaseRef[];
      readonly renewed: readonly LeaseRef[];
    }
  /** Applies `command` and stores its result, unless its idempotency ID already has a result. */
  | {
      readonly type: "idempotent";
      readonly mark: IdempotencyMark;
      readonly command: RetryableCommand;
    }
  /** A command that always fails. Stored under an idempotency key, it makes retries fail too. */
  | { readonly type: "reject"; readonly code: CommandFailure }
  /** Discards the history before `revision`. Reads there then fail with REVISION_COMPACTED. */
  | { readonly type: "compact"; readonly revision: Revision }
  /**
   * Corruption check: the proposer's rolling state hash as it was after applying `index`. A replica
   * that has another hash for that index has diverged.
   */
  | { readonly type: "verifyHash"; readonly index: number; readonly hash: number }
  /** Changes the settings, which all members as of entry `configurationIndex` support. */
  | {
      readonly type: "changeSettings";
      readonly settings: ClusterSettings;
      readonly configurationIndex: number;
    }
  /** Replaces all users and roles, unless they have changed since `version`. Takes no revision. */
  | {
      readonly type: "setUsers";
      readonly version: number;
      /** The users and roles, encrypted like a value. Only the service decodes them. */
      readonly sealed: Uint8Array;
      /** Whether only the encryption key changes, which a read-only store allows. */
      readonly isResealed: boolean;
    }
  /** Starts a re-encryption. From then on, only values with the current key are stored. */
  | { readonly type: "beginReencryption" }
  /**
   * Replaces values with their re-encrypted form. The keys don't count as changed: there is no new
   * revision and no event. It does nothing unless the re-encryption that began at `startedAt` is
   * due to continue at `from`.
   */
  | {
      readonly type: "reencrypt";
      readonly startedAt: number;
      readonly from: Uint8Array;
      /** The data key at which the next re-encryption batch starts, or null if none is left. */
      readonly next: Uint8Array | null;
      /** The number of keys that this re-encryption step has scanned. */
      readonly keys: number;
      readonly values: readonly ReencryptedValue[];
    };

/** Who proposed a command, so that the proposing node can respond to its client after apply. */
export interface CommandHeader {
  /** A random 48-bit ID of the proposing process, so that a restarted one ignores old results. */
  readonly origin: number;
  /** Numbers a process's proposals. It has 64 bits, because 32 would overflow within days. */
  readonly sequence: number;
  /** The leader's clock at the proposal, in ms since 1970. Commands use no other time. */
  readonly timestampMs: number;
}

/** The result of applying a command, for the node that proposed it. */
export type CommandResult =
  | {
      readonly type: "put";
      readonly revision: Revision;
      readonly created: boolean;
      /** The ID of the lease that the put attached its key to, if it specified one. */
      readonly lease?: bigint;
    }
  /** The result of a delete. If `count` is 0, nothing matched and the revision is unchanged. */
  | { readonly type: "deleted"; readonly revision: Revision; readonly count: number }
  | {
      readonly type: "batch";
      readonly revision: Revision;
      readonly puts: number;
      readonly deletes: number;
    }
  | {
      readonly type: "transaction";
      readonly revision: Revision;
      /** Whether the transaction's top-level comparisons succeeded. */
      readonly succeeded: boolean;
      /** The number of keys that changed. If it's 0, the revision is unchanged. */
      readonly changes: number;
    }
  | { readonly type: "checkpointed"; readonly revision: Revision }
  | { readonly type: "granted"; readonly revision: Revision; readonly lease: bigint }
  /** The write was a duplicate and changed nothing. Idempotency record `record` has its result. */
  | { readonly type: "repeated"; readonly revision: Revision; readonly record: number }
  | { readonly type: "compacted"; readonly revision: Revision; readonly compactRevision: Revision }
  | { readonly type: "verified"; readonly revision: Revision }
  /** A settings, re-encryption or import command was applied. */
  | { readonly type: "settings"; readonly revision: Revision }
  | {
      readonly type: "failed";
      readonly code: CommandFailure;
      /** The store's revision, which the rejected command didn't change. */
      readonly revision: Revision;
      /** For CONDITION_FAILED, the key's modRevision, or 0 if the key doesn't exist. */
      readonly current: Revision;
    };

/** The error codes with which the state machine rejects a command, equally on all replicas. */
export type CommandFailure =
  | "CONDITION_FAILED"
  /** Values that a transaction compared have changed. Its proposer retries; no client sees this. */
  | "CONFLICT"
  | "KEY_NOT_FOUND"
  | "RANGE_TOO_LARGE"
  | "LEASE_EXISTS"
  | "LEASE_NOT_FOUND"
  /** The lease is full: it has as many keys as one command can delete. */
  | "LEASE_FULL"
  | "TOO_MANY_LEASES"
  /** A quota is exceeded. It's checked before proposing, so only `reject` commands have it. */
  | "QUOTA_EXCEEDED"
  /** A value is encrypted with a key that the cluster has replaced. */
  | "SEALING_KEY_REPLACED"
  | "DUPLICATE_KEY"
  | "DEMOTED"
  | "IMPORT_IN_PROGRESS"
  | "IMPORT_CONFLICT"
  | "IMPORT_INVALID"
  /** This shard doesn't own the keys, or blocks writes to them for now. The router retries. */
  | "WRONG_SHARD"
  /** A write that spans shards has locked the keys. The shard's leader retries. */
  | "LOCKED"
  | "REVISION_COMPACTED"
  | "REVISION_IN_FUTURE";

/** The lease ID that means "no lease". */
export const NO_LEASE = 0n;

export const LEASE_ID_MAX: bigint = 2n ** 64n - 1n;

/** Allows one command of a shard other than shard 0 to use one revision. */
export interface Stamp {
  /** The term of the leader that reserved the revision. The stamp is void in any other. */
  readonly term: number;
  readonly revision: number;
  /** The revision of the last decision for this shard before `revision`, or 0 if it's applied. */
  readonly after: number;
}

/** What shard 0 knows about another shard. */
export interface Participant {
  /** The highest term in which a leader of that shard has reserved. */
  readonly term: number;
  /** That shard may have released what it locked below this revision, so that can't commit. */
  readonly watermark: number;
  /** The revision of the last decision for that shard, or 0. */
  readonly latest: number;
  readonly progress: Progress;
}

/** A revision that a shard has applied. If it's ever below that again, it has lost its data. */
export interface Progress {
  /** The shard's cluster at that time. It says nothing about a cluster that replaces that one. */
  readonly clusterId: string;
  readonly applied: number;
}

/** A shard that has received nothing from shard 0 since a revision, so it can't have a later one. */
export interface Absence {
  readonly shard: number;
  readonly clusterId: string;
  readonly revision: number;
}

/** What a leader must know about a prepared part, without reading its row. */
export interface PartSummary {
  readonly id: number;
  readonly snapshot: number;
  /** How long the part may wait for its decision before the leader aborts it. */
  readonly holdMs: number;
  readonly bytes: number;
  /** The log index at which the part was prepared. */
  readonly index: number;
}

/** The small part of the ordering state. Decisions and prepared parts have rows of their own. */
export interface Ledger {
  /** On shard 0: the other shards, by number. */
  readonly participants: readonly Participant[];
  /** On shard 0: the ID of the last move whose range was handed over. */
  readonly handedOver: number;
  /** On the other shards: the prepared parts, oldest first. */
  readonly parts: readonly PartSummary[];
}

/** One grant of a lease on shard 0. */
export interface HostedLease {
  readonly lease: bigint;
  /** See `StoredLease.grantRevision`. */
  readonly grantRevision: number;
}

/** Records on shard 0 that another shard may have keys of a lease. */
export interface LeaseHost {
  readonly shard: number;
  /** A prefix of all keys that were attached there. */
  readonly prefix: string;
  /** The revision at which that shard learned of the lease. */
  readonly revision: number;
}

/** A comparison, and the outcome that a transaction's branch was chosen for. */
export interface Guard {
  readonly comparison: Comparison;
  readonly holds: boolean;
}

/** A write, and the `sub` of its first event, which orders the events of all shards. */
export interface OrderedWrite<Put = TransactionPut> {
  readonly sub: number;
  readonly write: Put | { readonly type: "delete"; readonly range: KeySpan };
}

/** One shard's share of a write that spans shards. Its writes don't overlap. */
export interface Part extends RangeLimits, LimitedGrowth {
  readonly guards: readonly Guard[];
  readonly writes: readonly OrderedWrite[];
  /** Set in the part that owns the mark's key. That part stores the whole write's result. */
  readonly mark?: IdempotencyMark;
}

/** A lease whose end would change what a prepared part does. */
export interface LeaseUse extends HostedLease {
  /** How many of the keys that the part deletes have this lease. */
  readonly deletes: number;
  /** Whether the part's guards or puts rely on the lease. */
  readonly isRequired: boolean;
}

/** What a shard promises when it prepares a part. */
export interface Vote {
  /** The number of keys that the part changes. */
  readonly changes: number;
  /** How much of the write's `bytesMax` the part uses. */
  readonly rangeBytes: number;
  readonly leases: readonly LeaseUse[];
  /** How much the part adds under each prefix of its `growthMax`. */
  readonly growth: readonly Growth[];
}

/** A part that has passed all checks, and whose keys are locked until it's decided. */
export interface PreparedPart extends Vote {
  readonly id: number;
  readonly writes: readonly OrderedWrite<PutOperation>[];
  readonly mark?: IdempotencyMark;
  /** The keys that no other part may read, and those that no one may write. Sorted and disjoint. */
  readonly written: readonly Interval[];
  readonly read: readonly Interval[];
}

/** A change that shard 0 has decided for a shard, which applies it at the decision's revision. */
export type Decision =
  /** Applies a prepared part. `result` is that of the whole write. */
  | { readonly type: "finish"; readonly id: number; readonly result: CommandResult }
  /** Creates copies of leases, so that this shard's keys can be attached to them. */
  | { readonly type: "host"; readonly leases: readonly HostedLease[] }
  /** Replaces `host` from shard 0's feature version 2 on, which all shards' members then support. */
  | { readonly type: "hostPrefixes"; readonly leases: readonly (HostedLease & LeaseHost)[] }
  /** Deletes this shard's keys of a lease that has ended. */
  | ({ readonly type: "endGuest"; readonly why: LeaseEnd } & HostedLease)
  /** On the source of a move: gives up the range. */
  | { readonly type: "release"; readonly move: Move; readonly size: Size }
  /** On the target of a move: starts to serve the range. */
  | { readonly type: "adopt"; readonly move: number };

/** A decision that waits on shard 0 until its shard has applied it. */
export interface QueuedDecision {
  readonly revision: number;
  /** The revision of the same shard's previous decision, or 0. */
  readonly after: number;
  readonly decision: Decision;
}

/** A leader's request for revisions. */
export interface Reservation {
  readonly shard: number;
  readonly term: number;
  /** The number of revisions. With 0, the leader only learns the store's revision. */
  readonly count: number;
  /** The revision that the leader has applied. */
  readonly applied: number;
  /** Raises the shard's watermark to this revision. */
  readonly watermark: number;
  /**
   * A recorded term that the leader has proved obsolete, or 0. That happens only if a shard has
   * lost its log, or was replaced by a new cluster.
   */
  readonly replacesTerm: number;
}

/** A lease, and the sorted intervals in which its revocation may delete keys. */
export interface Revocation {
  readonly lease: bigint;
  readonly intervals: readonly Interval[];
}

/** The commands of the sequencer, which only shard 0 applies. */
export type SequencerStep =
  /** Takes `count` revisions, and results in the last of them. */
  | ({ readonly type: "reserve" } & Reservation)
  /** Records that a shard is absent. Its next reservation ends that. */
  | { readonly type: "absent"; readonly shard: number }
  /** Records how far a shard has applied, and deletes decisions up to there. */
  | {
      readonly type: "confirm";
      readonly shard: number;
      readonly revisions: readonly number[];
      readonly progress: Progress;
    }
  /** Lets a shard attach keys with these prefixes to leases. Missing leases are skipped. */
  | {
      readonly type: "attach";
      readonly shard: number;
      readonly leases: readonly { readonly lease: bigint; readonly prefix: string }[];
    }
  /** The commit point of a write that spans shards. All of `shards` have prepared their parts. */
  | {
      readonly type: "commit";
      readonly id: number;
      readonly snapshot: number;
      readonly shards: readonly number[];
      readonly leases: readonly LeaseUse[];
      /** The part of shard 0, which may be empty. */
      readonly part: Part;
      /** The write's result, counting only the other shards' deletes. */
      readonly result: CommandResult;
    }
  /** Revokes a lease for a client that may not write all keys. All of `shards` have locked it. */
  | ({
      readonly type: "revoke";
      readonly snapshot: number;
      readonly shards: readonly number[];
    } & Revocation &
      HostedLease)
  /** The commit point of a move. `frozenAt` identifies the freeze that the copy has reached. */
  | {
      readonly type: "handover";
      readonly move: Move;
      readonly frozenAt: number;
      readonly size: Size;
    };

/** The commands with which a shard other than shard 0 takes part in a write that spans shards. */
export type ParticipantStep =
  /** Checks a part, and locks its keys. `snapshot` is a revision from before the attempt. */
  | ({ readonly type: "prepare"; readonly part: Part } & Omit<PartSummary, "bytes" | "index">)
  /** Checks a revocation, and keeps new keys off its lease. It's a part without keys. */
  | ({ readonly type: "lockLease" } & Revocation &
      HostedLease &
      Omit<PartSummary, "bytes" | "index">)
  /** Releases a part that its coordinator will never commit. */
  | { readonly type: "abort"; readonly id: number }
  /** Releases the parts with a snapshot below a watermark that shard 0 has recorded. */
  | { readonly type: "expire"; readonly watermark: number };

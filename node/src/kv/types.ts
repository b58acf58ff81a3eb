/**
 * The types of the state machine, which has etcd's data model. The store has one revision, which
 * never decreases. All effects of a command share one new revision, and nothing else advances it.
 */

import type { CopyCursor, Interval, Move, ShardMap, ShardState, Size } from "./shard/types.ts";

/** The store's revision: 1 in a new cluster, plus one for each command that changes keys. */
export type Revision = number & { readonly __brand: "Revision" };

/** Brands a revision. @throws RangeError unless it is a safe integer of at least 0. */
export function toRevision(value: number): Revision {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`revision must be a safe integer of at least 0, got ${value}`);
  }
  return value as Revision;
}

/** A key's metadata, as in etcd's `mvccpb.KeyValue`. */
export interface RecordMetadata {
  /** Revision of the last change. */
  readonly modRevision: Revision;
  /** Revision at which the key was last created. */
  readonly createRevision: Revision;
  /** 1 at creation, plus one for each later put. */
  readonly version: number;
  /** All 64 bits are in use, as in etcd. 0: no lease. */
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

/** A record as its row holds it. */
export type StoredRecord = KvRecord | DetachedRecord;

/** A compare-and-set guard on one key (RFC 9110 If-Match / If-None-Match). */
export type Condition =
  | { readonly type: "none" }
  /** If-None-Match: * */
  | { readonly type: "absent" }
  /** If-Match: * */
  | { readonly type: "exists" }
  /** If-Match with an ETag. Revision 0 never matches. */
  | { readonly type: "modRevision"; readonly revision: Revision };

/** Creates or replaces a key. */
export interface PutOperation {
  readonly type: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The key's lease from now on; "kept": the one that it has. Absent: none. */
  readonly lease?: bigint | "kept";
}

/** Deletes a key if it exists. */
export interface DeleteOperation {
  readonly type: "delete";
  readonly key: Uint8Array;
}

/** What a write adds under a prefix, less what it replaces and deletes there. */
export interface Growth {
  readonly prefix: Uint8Array;
  readonly keys: number;
  /** Of the keys and their encrypted values. */
  readonly bytes: number;
}

/** A write that is close to a quota. */
export interface LimitedGrowth {
  /** The write fails with CONFLICT if it would add more. */
  readonly growthMax?: readonly Growth[];
}

/** When a lease ends, its keys are deleted. Renewals are in the memory of the leader only. */
export interface Lease {
  /** Time after which the lease ends, unless it's renewed. */
  readonly ttlMs: number;
  /** Describes its creator. Opaque here, except for `creatorOf` (service/lease/owner.ts). */
  readonly owner: string;
}

export type LeaseEnd = "expired" | "revoked";

/** A lease as its row holds it. */
export interface StoredLease extends Lease {
  /** Upper bound on the bytes that deleting its keys writes (`deletionBytesMax`). */
  readonly keyBytes: number;
  /** The log entry that granted it. Distinguishes it from an earlier lease with this ID. */
  readonly grantedAt: number;
  /** The lease hasn't been renewed since this time of the lease clock, in ms. null: it may have. */
  readonly idleSinceMs: number | null;
  /** In a sharded store: encloses all keys that were ever attached. Absent before the first. */
  readonly span?: Interval;
}

/** Identifies a lease, although its ID can be granted again. */
export interface LeaseRef {
  readonly lease: bigint;
  readonly grantedAt: number;
}

/** One key if `end` is null, else the range [start, end). An empty end means to the last key. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | null;
}

export type ComparisonOperator = "=" | "!=" | "<" | ">";

/** Compares a field of a key, or of every key in a range. It is 0 if there is no key. */
export interface MetadataComparison {
  readonly range: KeySpan;
  readonly target: keyof RecordMetadata;
  readonly operator: ComparisonOperator;
  readonly operand: number | bigint;
}

/**
 * The result of a comparison of values. The state machine can't decrypt, so the proposer compares.
 * The transaction fails with CONFLICT if the range has changed since then.
 */
export interface ComparedValues {
  readonly range: KeySpan;
  readonly target: "value";
  readonly holds: boolean;
  /** The range had this many keys at `revision`. */
  readonly keys: number;
  readonly revision: Revision;
}

export type Comparison = MetadataComparison | ComparedValues;

/**
 * All that the log has of a read at an explicit revision: the transaction fails if that revision is
 * compacted or in the future. Other reads aren't in the log.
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
  /** The key, which must exist, keeps its value (etcd's `ignore_value`). */
  readonly keepsValue?: boolean;
  /**
   * With `keepsValue`: `value` is the value of this modRevision, encrypted with the current key.
   * The stored one may have a key that is being retired. It is used only if it's a later version.
   */
  readonly valueRevision?: Revision;
}

/** One operation in a branch of a transaction (etcd's `RequestOp`). */
export type TransactionOperation<C = Comparison, R = PastRead> =
  | TransactionPut
  | { readonly type: "delete"; readonly range: KeySpan; readonly returnsPrevious: boolean }
  | ({ readonly type: "range" } & R)
  | ({ readonly type: "transaction" } & Transaction<C, R>)
  /** Fails the transaction if its branch runs. Replaces a put that the proposer doesn't allow. */
  | { readonly type: "reject"; readonly code: CommandFailure };

/** Limits on the ranges of a command. They're in the log so that all members use the same. */
export interface RangeLimits {
  /** Keys that are compared or deleted. */
  readonly keysMax: number;
  /** Size of the deletions (apply/range-budget.ts). */
  readonly bytesMax: number;
}

/** A key of the key ring that seals values. Exposes no key material. */
export interface SealingKey {
  readonly id: string;
  /** Distinguishes different keys with the same ID. */
  readonly fingerprint: string;
}

/** Replicated settings, which all members use. */
export interface ClusterSettings {
  /** Commands and row formats up to this version may be used. Never decreases. */
  readonly featureVersion: number;
  /** Every node seals new values with it; null before the first leader has chosen one. */
  readonly sealingKey: SealingKey | null;
  /** Absent: values may be encrypted with any key. It begins again with each new sealing key. */
  readonly reencryption?: Reencryption;
  /** The latest import. Only `import` commands change it. */
  readonly import?: ImportState;
  /** Absent if sharding was never configured. Only `shard` commands change it. */
  readonly sharding?: ShardState;
  /** Absent if the store was never archived. */
  readonly archive?: ArchiveState;
  /** The revision at which the store became read-only. Absent: it accepts writes. */
  readonly demotedAt?: number;
}

/**
 * How a timeline began. `resume`: a store restored itself after it had lost its data. `snapshot`:
 * from a backup file. `branch`: from an outdated disk.
 */
export type TimelineOrigin =
  | "blank"
  | "restore"
  | "resume"
  | "promotion"
  | "snapshot"
  | "recovery"
  | "branch";

/** One history of a store in an archive. */
export interface Timeline {
  /** The cluster ID of shard 0 until it branches. A further shard has an ID for its own part. */
  readonly id: string;
  readonly beganAtMs: number;
  /** The timeline that its data came from; empty if there is none. */
  readonly parent: string;
  readonly origin: TimelineOrigin;
  /** The last revision that it has in common with the parent. */
  readonly parentRevision: number;
  readonly firstRevision: number;
}

/** How far the log is archived, as of the leader's last checkpoint. */
export interface ArchiveProgress {
  /** Members keep their log after this entry, and a new leader continues there. */
  readonly index: number;
  /** The latest archived revision and time. */
  readonly revision: number;
  readonly timeMs: number;
  /** The keys that the archive needs, each with the entry by which its use had ended. */
  readonly keys: readonly { readonly id: string; readonly until: number | null }[];
  /** The keys that earlier timelines may need. */
  readonly inheritedKeys: readonly string[];
}

/** The replicated state of continuous backups (archive/). */
export interface ArchiveState extends ArchiveProgress {
  /** In a restored state, it names the earlier cluster until the new one archives. */
  readonly clusterId: string;
  readonly timeline: Timeline;
  /** On shard 0: the further shards that had archived to the parent timeline, by cluster ID. */
  readonly inheritedShards: readonly string[];
  /** The latest leaders that could upload, oldest first, and the last entry of each one's term. */
  readonly writers: readonly { readonly id: string; readonly end: number | null }[];
  /** The term of the last leader that has compared the cluster with its archive, or has tried. */
  readonly checkedTerm: number;
  /** A standby was promoted in this cluster's place. */
  readonly isReplaced: boolean;
  /** Identifies a request to end the demotion, which has to be archived first; or is empty. */
  readonly cancellation: string;
  /** Set by a restore, for the timeline that the new cluster begins. */
  readonly restored: Pick<Timeline, "origin" | "parentRevision"> | null;
}

/** A step with a `term` does nothing in an entry of another term. */
export type ArchiveStep =
  /** Begins a timeline, unless its parent is no longer the current one. */
  | {
      readonly type: "begin";
      readonly term: number;
      readonly clusterId: string;
      readonly timeline: Timeline;
      readonly inheritedShards: readonly string[];
      readonly progress: ArchiveProgress;
    }
  /** Adds the leader to the writers, and raises the revision to `revisionMin`. */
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
  /** Demotes a store that a standby has replaced. */
  | { readonly type: "fence" }
  /** Requests the end of a demotion. The store stays read-only until `resume`. */
  | { readonly type: "cancel"; readonly cancellation: string }
  /** Ends the demotion if this request is still pending. */
  | { readonly type: "resume"; readonly cancellation: string }
  /** Ends the demotion at once. Only `clearsFence` does so in a replaced store. */
  | { readonly type: "promote"; readonly clearsFence: boolean };

/** The progress of an import from etcd (apply/import.ts). */
export interface ImportState {
  /** Identifies the etcd and the key range. Opaque here. */
  readonly source: string;
  /** Of the latest step. */
  readonly run: string;
  readonly sequence: number;
  /** Other writes are rejected, and leases don't expire. */
  readonly isActive: boolean;
  /** The records of `base` may be incomplete. */
  readonly isLoading: boolean;
  /** The latest imported revision, and how many of its changes have been replayed. */
  readonly revision: Revision;
  readonly changes: number;
  /** The revision at which the imported history starts. */
  readonly base: Revision;
  /** The store was complete at this revision, so a loaded record must be newer. */
  readonly floor: Revision;
}

/** A record from etcd. Version 0 is a deletion at `modRevision`. */
export interface ImportedChange extends KvRecord {
  readonly key: Uint8Array;
}

/** A lease from etcd. Its remaining time counts from the end of the import. */
export interface ImportedLease {
  readonly lease: bigint;
  /** 0: the lease has ended. */
  readonly ttlMs: number;
  readonly remainingMs: number;
}

export type ImportStep =
  /** Needs a store that has had no writes, except those imported from `source`. */
  | { readonly type: "begin"; readonly source: string }
  /** Jumps to a later revision and compacts there. `load` steps follow. */
  | { readonly type: "rebase"; readonly revision: Revision }
  /** Sets records as of the base revision, without events. */
  | { readonly type: "load"; readonly changes: readonly ImportedChange[] }
  /** Applies changes at their own revisions, and advances to `revision`, which may continue. */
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
  /** Identifies the sender, to distinguish its retry from the step of a second sender. */
  readonly run: string;
  readonly sequence: number;
  readonly step: ImportStep;
}

/** What one step of a move has read from its source. */
export interface CopiedBatch {
  /** Where the next step starts. */
  readonly cursor: CopyCursor;
  /** The current records of distinct keys. Version 0: the key no longer exists. */
  readonly changes: readonly ImportedChange[];
  readonly records: readonly IdempotencyRecord[];
}

/** A change of a shard's state (apply/shard.ts). A `move` is a move or its ID. */
export type ShardStep =
  /** Stores the map. The first one also tells the cluster which shard it is. */
  | { readonly type: "configure"; readonly shard: number; readonly map: ShardMap }
  /** Raises the revision: the shard will never write at or below it. */
  | { readonly type: "advance"; readonly revision: number }
  /** Compacts, and drops the tenures that have no history left. */
  | { readonly type: "forget"; readonly revision: number }
  /** In a recovery: drops its history and its part of any move, and owns exactly `ranges`. */
  | {
      readonly type: "reset";
      /** The `fingerprintOf` the state that it was planned for. */
      readonly expected: string;
      readonly ranges: readonly Interval[];
      readonly revision: number;
      readonly map: ShardMap;
      /** No late step of a move up to this ID may apply. */
      readonly move: number;
    }
  /** On the target: starts the copy. */
  | { readonly type: "begin"; readonly move: Move }
  /** On the target: installs a batch that was read after `steps` earlier ones. */
  | {
      readonly type: "copy";
      readonly move: number;
      readonly steps: number;
      readonly batch: CopiedBatch;
    }
  /** On the source: rejects writes to the range. */
  | { readonly type: "freeze"; readonly move: Move }
  /** On the source: ends the freeze of this revision. The move may freeze the range again. */
  | { readonly type: "thaw"; readonly revision: number }
  /** On the source: decides that the move never happens. */
  | { readonly type: "cancel"; readonly move: number }
  /** On the source: gives the range up, if the copy is complete as of its freeze. */
  | {
      readonly type: "release";
      readonly move: Move;
      readonly copiedRevision: number;
      readonly targetRevision: number;
      readonly size: Size;
    }
  /** On the target, after the release: starts to serve the range. */
  | { readonly type: "adopt"; readonly move: number; readonly until: number }
  /** On the target, after the cancellation: turns the copy into garbage. */
  | { readonly type: "discard"; readonly move: number }
  /** Deletes a part of the move's garbage. */
  | { readonly type: "purge"; readonly move: number }
  /** For a backup: keeps keys and tenures as they are. The result's revision names the pause. */
  | { readonly type: "pause" }
  /** Ends the pause of this revision. It fails if that has ended before. */
  | { readonly type: "resume"; readonly revision: number }
  /** On shard 0: records that the lease may get keys in `span`. */
  | { readonly type: "widenLease"; readonly lease: bigint; readonly span: Interval }
  /** Deletes the keys of a lease that has ended, unless one was attached after `grantedAt`. */
  | { readonly type: "endGuest"; readonly lease: bigint; readonly grantedAt: number };

/** The progress of re-encrypting all values with the sealing key. */
export interface Reencryption {
  /** The log entry that began it. Later entries store no value with another key. */
  readonly startedAt: number;
  /** Number of keys processed so far. */
  readonly keysDone: number;
  /** The current values of all keys before this one are done; null: those of all keys. */
  readonly next: Uint8Array | null;
  /**
   * The store's revision at completion. Values that were superseded by then weren't re-encrypted.
   */
  readonly revision: Revision;
  /** The leader's time at completion, in ms since 1970. */
  readonly endedAtMs: number;
}

/** A current value, encrypted again. */
export interface ReencryptedValue {
  readonly key: Uint8Array;
  /** Of the value that it replaces. If the key was changed since, nothing happens to it. */
  readonly modRevision: Revision;
  readonly value: Uint8Array;
}

/** Identifies a write, so that it takes effect only once if it is retried. */
export interface IdempotencyMark {
  /** 16 bytes, derived from the idempotency key and the caller's identity. */
  readonly id: Uint8Array;
  /** 16 bytes that only the same request has. Opaque here. */
  readonly fingerprint: Uint8Array;
  /**
   * A key of the request (see `toBound`), with which its record moves between shards. `LAST`: it
   * never moves. Absent: the key is unknown, so every move copies the record.
   */
  readonly key?: string;
}

/** The stored result of a write with an idempotency key. */
export interface IdempotencyRecord extends IdempotencyMark {
  /** The replicated clock when it was made. */
  readonly atMs: number;
  readonly result: CommandResult;
}

/** The commands that can be made idempotent: client writes, and the rejection of one. */
export type RetryableCommand = Extract<
  Command,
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

/**
 * The payload of a log entry, like etcd's `InternalRaftRequest`. apply/apply.ts applies it, and
 * codec/command.ts encodes it.
 */
export type Command =
  | ImportCommand
  | { readonly type: "archive"; readonly step: ArchiveStep }
  | { readonly type: "shard"; readonly step: ShardStep }
  | (PutOperation & { readonly condition: Condition } & LimitedGrowth)
  | (DeleteOperation & { readonly condition: Condition })
  /** Deletes [start, end); an empty end means to the last key. Rejected whole above its limits. */
  | ({
      readonly type: "deleteRange";
      readonly start: Uint8Array;
      readonly end: Uint8Array;
    } & RangeLimits)
  /** All or nothing, in one revision. Rejected if it names a key twice. */
  | ({
      readonly type: "batch";
      readonly operations: readonly (PutOperation | DeleteOperation)[];
    } & LimitedGrowth)
  /** All or nothing, in one revision. */
  | ({ readonly type: "transaction" } & Transaction & RangeLimits & LimitedGrowth)
  /**
   * Reports a transaction that its proposer evaluated at `revision`, and that changed nothing.
   * Inside `idempotent`, it keeps later copies of the request from taking effect.
   */
  | {
      readonly type: "readOnlyTransaction";
      readonly revision: Revision;
      readonly succeeded: boolean;
    }
  /** Rejected if there are `leasesMax` leases, or if its creator has its share of them. */
  | ({ readonly type: "grantLease"; readonly lease: bigint; readonly leasesMax: number } & Lease)
  /** Ends a lease: deletes all of its keys in one revision. */
  | {
      readonly type: "revokeLease";
      readonly lease: bigint;
      /** At least one. It fails with CONDITION_FAILED if a key has none of these prefixes. */
      readonly prefixes?: readonly Uint8Array[];
    }
  /**
   * As `revokeLease`, when the leader of `term` decides that the lease has expired. In an entry of
   * another term it does nothing: a later leader may have renewed the lease. Neither does it if the
   * lease was revoked and its ID granted again before this entry.
   */
  | {
      readonly type: "expireLease";
      readonly lease: bigint;
      readonly term: number;
      readonly grantedAt: number;
    }
  /**
   * Advances the lease clock to `clockMs`, marks some leases as idle since then, and removes that
   * mark from others (replica/leases/lessor.ts). Does nothing in an entry of another term.
   */
  | {
      readonly type: "checkpointLeases";
      readonly term: number;
      readonly clockMs: number;
      readonly idle: readonly LeaseRef[];
      readonly renewed: readonly LeaseRef[];
    }
  /** Applies `command` and stores its result, unless a result with the same mark is stored. */
  | {
      readonly type: "idempotent";
      readonly mark: IdempotencyMark;
      readonly command: RetryableCommand;
    }
  /** Fails. Inside `idempotent`, it keeps retries of a rejected request from taking effect. */
  | { readonly type: "reject"; readonly code: CommandFailure }
  /** Discards the history before `revision`. Reads there then fail with REVISION_COMPACTED. */
  | { readonly type: "compact"; readonly revision: Revision }
  /**
   * Corruption check: the proposer's rolling state hash as it was after applying `index`. A replica
   * that has another hash for that index has diverged.
   */
  | { readonly type: "verifyHash"; readonly index: number; readonly hash: number }
  /** All members of the configuration made by entry `configurationIndex` support `settings`. */
  | {
      readonly type: "changeSettings";
      readonly settings: ClusterSettings;
      readonly configurationIndex: number;
    }
  /** From now on, only values that the sealing key encrypts are stored. */
  | { readonly type: "beginReencryption" }
  /**
   * Replaces values by the same ones, encrypted with the sealing key. That is no change of a key:
   * it has no revision and no event. It does nothing unless the re-encryption that began at
   * `startedAt` continues at `from`.
   */
  | {
      readonly type: "reencrypt";
      readonly startedAt: number;
      readonly from: Uint8Array;
      /** All keys between `from` and this one are done; null: up to the last key. */
      readonly next: Uint8Array | null;
      /** How many keys those are. */
      readonly keys: number;
      readonly values: readonly ReencryptedValue[];
    };

/** Who proposed a command, so that the proposing node can respond to its client after apply. */
export interface CommandHeader {
  /** A random 48-bit number for each run of a process, so that results never reach a later run. */
  readonly origin: number;
  /** Counts the proposals of that run. It has 64 bits, because 32 would overflow within days. */
  readonly sequence: number;
  /** Wall clock of the leader when it proposed, ms since 1970; the only time a command knows. */
  readonly timestampMs: number;
}

/** The result of applying a command, for the node that proposed it. */
export type CommandResult =
  | {
      readonly type: "put";
      readonly revision: Revision;
      readonly created: boolean;
      /** The one that the put named, if any. */
      readonly lease?: bigint;
    }
  /** `count` 0: there was nothing, and the revision did not move. */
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
      /** Whether the outermost comparisons held. */
      readonly succeeded: boolean;
      /** Number of keys that changed. 0: the revision didn't move. */
      readonly changes: number;
    }
  | { readonly type: "checkpointed"; readonly revision: Revision }
  | { readonly type: "granted"; readonly revision: Revision; readonly lease: bigint }
  /** A duplicate, which changed nothing. The idempotency record with this number has the result. */
  | { readonly type: "repeated"; readonly revision: Revision; readonly record: number }
  | { readonly type: "compacted"; readonly revision: Revision; readonly compactRevision: Revision }
  | { readonly type: "verified"; readonly revision: Revision }
  /** A settings, re-encryption or import command was applied. The summary has the settings. */
  | { readonly type: "settings"; readonly revision: Revision }
  | {
      readonly type: "failed";
      readonly code: CommandFailure;
      /** The store's revision when it was rejected; it did not move. */
      readonly revision: Revision;
      /** CONDITION_FAILED: modRevision of the key, 0 when absent. */
      readonly current: Revision;
    };

/** Rejections decided by the state machine, the same on every replica. Codes of the error table. */
export type CommandFailure =
  | "CONDITION_FAILED"
  /** Values that a transaction compared have changed. Its proposer retries; no client sees this. */
  | "CONFLICT"
  | "KEY_NOT_FOUND"
  | "RANGE_TOO_LARGE"
  | "LEASE_EXISTS"
  | "LEASE_NOT_FOUND"
  /** The lease has as many keys as one command can delete. */
  | "LEASE_FULL"
  | "TOO_MANY_LEASES"
  /** Decided by a node before it proposes a write; only `reject` has it. */
  | "QUOTA_EXCEEDED"
  /** A value is encrypted with a key that the cluster has replaced. */
  | "SEALING_KEY_REPLACED"
  | "DUPLICATE_KEY"
  | "DEMOTED"
  | "IMPORT_IN_PROGRESS"
  | "IMPORT_CONFLICT"
  | "IMPORT_INVALID"
  /** This shard doesn't own the keys, or has frozen them. The router retries. */
  | "WRONG_SHARD"
  | "REVISION_COMPACTED"
  | "REVISION_IN_FUTURE";

/** The lease of a key that has none. */
export const NO_LEASE = 0n;

export const LEASE_ID_MAX: bigint = 2n ** 64n - 1n;

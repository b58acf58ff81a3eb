/**
 * The vocabulary of the state machine: etcd's data model. One global revision; every effect of one
 * command has one revision and nothing else moves it; it never goes back.
 */

/** The global revision: 1 when nothing was ever written, then one more per effective command. */
export type Revision = number & { readonly __brand: "Revision" };

/** Brands a revision. @throws RangeError unless it is a safe integer of at least 0. */
export function toRevision(value: number): Revision {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`revision must be a safe integer of at least 0, got ${value}`);
  }
  return value as Revision;
}

/** What is known of a record without its value. */
export interface RecordMetadata {
  /** Revision of the last change. */
  readonly modRevision: Revision;
  /** Revision at which the key came into being, since its last deletion. */
  readonly createRevision: Revision;
  /** Changes since it came into being, from 1. */
  readonly version: number;
  /** All 64 bits are in use, as in etcd. 0: no lease. */
  readonly lease: bigint;
}

/** What is stored for a key that exists. */
export interface KvRecord extends RecordMetadata {
  /** The sealed value (crypto/): encrypted before it was proposed; opaque here. */
  readonly value: Uint8Array;
}

/** A record whose value is in a row of its own (key-space.ts), because it is large. */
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

export interface PutOperation {
  readonly type: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The key's lease from now on; "kept": the one that it has. Absent: none. */
  readonly lease?: bigint | "kept";
}

export interface DeleteOperation {
  readonly type: "delete";
  readonly key: Uint8Array;
}

/** When a lease ends, its keys are deleted. Renewals are in the memory of the leader only. */
export interface Lease {
  /** Time after which the lease ends, unless it's renewed. */
  readonly ttlMs: number;
  /** Who created it; opaque here. */
  readonly owner: string;
}

export type LeaseEnd = "expired" | "revoked";

/** A lease as its row holds it. */
export interface StoredLease extends Lease {
  /** What deleting its keys takes at most, see leases.ts. */
  readonly keyBytes: number;
  /** The log entry that granted it. Distinguishes it from an earlier lease with this ID. */
  readonly grantedAt: number;
  /** The lease hasn't been renewed since this time of the lease clock, in ms. null: it may have. */
  readonly idleSinceMs: number | null;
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

/** If all comparisons hold, runs `success`, else `failure` (etcd's TxnRequest). */
export interface Transaction<C = Comparison> {
  readonly comparisons: readonly C[];
  readonly success: readonly TransactionOperation<C>[];
  readonly failure: readonly TransactionOperation<C>[];
}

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

export type TransactionOperation<C = Comparison> =
  | TransactionPut
  | { readonly type: "delete"; readonly range: KeySpan; readonly returnsPrevious: boolean }
  | {
      readonly type: "range";
      readonly range: KeySpan;
      /** At least 1. null: all keys. */
      readonly limit: number | null;
      readonly keysOnly: boolean;
    }
  | ({ readonly type: "transaction" } & Transaction<C>)
  /** Fails the transaction if its branch runs. Replaces a put that the proposer doesn't allow. */
  | { readonly type: "reject"; readonly code: CommandFailure };

/** Limits on everything that a transaction compares, deletes and returns. */
export interface TransactionLimits {
  readonly keysMax: number;
  /** Of keys and encrypted values. */
  readonly bytesMax: number;
}

/** A key of the key ring that seals values. Exposes no key material. */
export interface SealingKey {
  readonly id: string;
  /** Tells two keys with the same id apart, and keys of different key rings. */
  readonly fingerprint: string;
}

/** What all members use together. */
export interface ClusterSettings {
  /** Commands and row formats up to this version may be used. Never falls. */
  readonly featureVersion: number;
  /** Every node seals new values with it; null before the first leader has chosen one. */
  readonly sealingKey: SealingKey | null;
  /** Absent: values may be encrypted with any key. It begins again with each new sealing key. */
  readonly reencryption?: Reencryption;
}

/** How far all values are encrypted with the sealing key. */
export interface Reencryption {
  /** The log entry that began it. Later entries store no value with another key. */
  readonly startedAt: number;
  /** Keys that it has passed. */
  readonly keysDone: number;
  /** The current values of all keys before this one are done; null: those of all keys. */
  readonly next: Uint8Array | null;
  /** When it was done: the store's revision. What was superseded up to there was left out. */
  readonly revision: Revision;
  /** When it was done: the time of its leader, ms since 1970. */
  readonly endedAtMs: number;
}

/** A current value, encrypted again. */
export interface ReencryptedValue {
  readonly key: Uint8Array;
  /** Of the value that it replaces. If the key was changed since, nothing happens to it. */
  readonly modRevision: Revision;
  readonly value: Uint8Array;
}

/** Names a write, so that it takes effect once, however often it arrives. */
export interface IdempotencyMark {
  /** 16 bytes, made of the idempotency key and of who sent it. */
  readonly id: Uint8Array;
  /** 16 bytes that only the same request has. Opaque here. */
  readonly fingerprint: Uint8Array;
}

/** What is remembered of a write with an idempotency key. */
export interface IdempotencyRecord extends IdempotencyMark {
  /** The replicated clock when it was made. */
  readonly atMs: number;
  readonly result: CommandResult;
}

/** What can take effect once: whatever clients write, and that a write was rejected. */
export type OnceCommand = Extract<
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
 * What can be proposed. The codec gives each type a number of its own and rejects numbers it does
 * not know.
 */
export type Command =
  | (PutOperation & { readonly condition: Condition })
  | (DeleteOperation & { readonly condition: Condition })
  /** Deletes [start, end); an empty end means to the last key. Rejected whole above `keysMax`. */
  | {
      readonly type: "deleteRange";
      readonly start: Uint8Array;
      readonly end: Uint8Array;
      readonly keysMax: number;
    }
  /** All or nothing, in one revision. Rejected if it names a key twice. */
  | { readonly type: "batch"; readonly operations: readonly (PutOperation | DeleteOperation)[] }
  /** All or nothing, in one revision. Reads in it are only checked against the limits. */
  | ({ readonly type: "transaction" } & Transaction & TransactionLimits)
  /**
   * Reports a transaction that its proposer evaluated at `revision`, and that changed nothing.
   * Inside of `once`, it keeps later copies of the request from taking effect.
   */
  | {
      readonly type: "readOnlyTransaction";
      readonly revision: Revision;
      readonly succeeded: boolean;
    }
  /** Rejected if there are `leasesMax` leases. */
  | ({ readonly type: "grantLease"; readonly lease: bigint; readonly leasesMax: number } & Lease)
  /** Ends a lease: deletes all of its keys in one revision. */
  | { readonly type: "revokeLease"; readonly lease: bigint }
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
  /** Does nothing if a command with the same mark is remembered; its record has the result. */
  | { readonly type: "once"; readonly mark: IdempotencyMark; readonly command: OnceCommand }
  /** Fails. Inside of `once`, no later copy of a rejected request can take effect. */
  | { readonly type: "reject"; readonly code: CommandFailure }
  /** Forget history before `revision`; reads there answer COMPACTED afterwards. */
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
  /** Random 48-bit number drawn by a node at each start: answers never reach another life. */
  readonly origin: number;
  /** Counts the proposals of that life. Has 64 bits: 32 would be used up within days. */
  readonly sequence: number;
  /** Wall clock of the leader when it proposed, ms since 1970; the only time a command knows. */
  readonly timestampMs: number;
}

/** What applying a command came to, for the node that proposed it. */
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
  /** Nothing changed: the record with this number has what an earlier copy came to. */
  | { readonly type: "repeated"; readonly revision: Revision; readonly record: number }
  | { readonly type: "compacted"; readonly revision: Revision; readonly compactRevision: Revision }
  | { readonly type: "verified"; readonly revision: Revision }
  /** The settings of the cluster are what they are now; the state's summary has them. */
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
  /** The lease has so many keys that they could hardly be deleted at once. */
  | "LEASE_FULL"
  | "TOO_MANY_LEASES"
  /** Decided by a node before it proposes a write; only `reject` has it. */
  | "QUOTA_EXCEEDED"
  /** A value is encrypted with a key that the cluster has replaced. */
  | "SEALING_KEY_REPLACED"
  | "DUPLICATE_KEY"
  | "REVISION_COMPACTED"
  | "REVISION_IN_FUTURE";

export const NO_LEASE = 0n;

export const LEASE_ID_MAX: bigint = 2n ** 64n - 1n;

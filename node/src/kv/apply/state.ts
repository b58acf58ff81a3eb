/** The interfaces through which a command reads and changes the state. mvcc/write/ has both. */

import type { StoredEvent } from "../codec/event.ts";
import type { EventPosition } from "../engine-layout.ts";
import type { ReencryptionView } from "../reencryption.ts";
import type {
  ClusterSettings,
  CommandFailure,
  CommandResult,
  IdempotencyMark,
  KvRecord,
  LeaseEnd,
  PreparedPart,
  QueuedDecision,
  RecordMetadata,
  Revision,
  StoredLease,
  StoredRecord,
} from "../types.ts";
import { toRevision } from "../types.ts";

/** A read-only view of the state after all earlier commands. */
export interface StateView extends LeaseView, ReencryptionView {
  /** The term of the log entry that is being applied. */
  readonly term: number;
  readonly compactRevision: Revision;
  readonly leaseClockMs: number;
  get(key: Uint8Array): StoredRecord | undefined;
  /** Returns a current record's value that is stored in a separate row. */
  detachedValue(key: Uint8Array, modRevision: Revision): Uint8Array;
  /** Iterates over the keys in [start, end) in order, as they were when the iteration began. */
  range(
    start: Uint8Array,
    end: Uint8Array,
  ): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  lease(id: bigint): StoredLease | undefined;
  /** The total number of leases. */
  readonly leases: number;
  /** Returns the number of leases that this client has created (see `creatorOf`). */
  leasesOf(creator: string): number;
  /** Iterates over a lease's keys in order, as they were when the iteration began. */
  leased(id: bigint): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  /** Returns the sequence number of a request's idempotency record, or null if it has none. */
  recordOf(mark: IdempotencyMark): number | null;
  /** Returns the parts that this shard has prepared. */
  parts(): readonly PreparedPart[];
}

export type LeaseMarks = Partial<Pick<StoredLease, "idleSinceMs" | "hosts" | "isConfined">>;

/** A range delete in progress: its key range, and how many keys it has deleted so far. */
export interface RangeDelete {
  readonly start: Uint8Array;
  /** The end of the range, exclusive. Empty means up to the last key. */
  readonly end: Uint8Array;
  readonly revision: Revision;
  /** The number of keys that the range delete has deleted so far. */
  readonly deleted: number;
}

/** Receives a command's changes in order. They share one revision, except in an etcd import. */
export interface EffectSink {
  put(key: Uint8Array, record: KvRecord, previous: StoredRecord | undefined): void;
  delete(key: Uint8Array, revision: Revision, previous: StoredRecord): void;
  /** Deletes one key as part of a range delete. It must be called for every key in the range. */
  deleteInRange(key: Uint8Array, of: RangeDelete, previous: StoredRecord): void;
  /** Creates a lease. If the lease already exists, it keeps its keys. */
  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void;
  /** Updates the metadata of an existing lease without resetting its timer. */
  markLease(id: bigint, marks: LeaseMarks): void;
  /** Advances the replicated lease clock. Does nothing if it's already later. */
  advanceLeaseClock(clockMs: number): void;
  /** Removes a lease. Call it after the lease's last key has been deleted. */
  endLease(id: bigint, why: LeaseEnd): void;
  /** Stores an idempotency record. If it's moved here from another shard, it keeps its time. */
  remember(mark: IdempotencyMark & { readonly atMs?: number }, result: CommandResult): void;
  /** Replaces a stored value with the same value encrypted with another key. */
  replaceValue(key: Uint8Array, value: Uint8Array, record: StoredRecord): void;
  compact(compactRevision: Revision): void;
  changeSettings(settings: ClusterSettings): void;
  /** Replaces the encrypted users and roles. */
  storeUsers(sealed: Uint8Array): void;
  /** Raises the revision without changing a key, and compacts up to it unless `keepsHistory`. */
  skipTo(revision: Revision, options: { readonly keepsHistory: boolean }): void;
  /** Reopens the latest revision for more changes. `changes` is how many it already has. */
  resumeRevision(changes: number): void;
  /** Sets or removes a record without a watch event, and without keeping its old version. */
  load(key: Uint8Array, record: KvRecord | undefined, previous: StoredRecord | undefined): void;
  /** Adds an event to the latest revision, and changes no record. */
  addEvent(event: StoredEvent): void;
  /** Sets the `sub` of a revision's next event. It must be above those of its earlier events. */
  orderNext(position: EventPosition): void;
  storePart(part: PreparedPart): void;
  dropPart(id: number): void;
  /** Queues a decision for another shard. */
  enqueue(shard: number, queued: QueuedDecision): void;
  dequeue(shard: number, revision: number): void;
}

const NO_REVISION = toRevision(0);

/** Returns the result of a rejected command. */
export function failed(
  view: StateView,
  code: CommandFailure,
  current: Revision = NO_REVISION,
): Extract<CommandResult, { readonly type: "failed" }> {
  return {
    type: "failed",
    code,
    revision: view.revision,
    current,
  };
}

export function nextRevision(view: StateView): Revision {
  return toRevision(view.revision + 1);
}

/** The lookups that are needed to check whether a put may attach its key to a lease. */
export interface LeaseView {
  get(key: Uint8Array): RecordMetadata | undefined;
  lease(id: bigint): (Partial<StoredLease> & { readonly keyBytes: number }) | undefined;
}

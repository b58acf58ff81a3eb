/** The interfaces through which a command reads and changes the state. mvcc/write/ has both. */

import type { StoredEvent } from "../codec/event.ts";
import type { ReencryptionView } from "../reencryption.ts";
import { revisionAfter } from "../shard/fence.ts";
import type {
  ClusterSettings,
  CommandFailure,
  CommandResult,
  IdempotencyMark,
  KvRecord,
  LeaseEnd,
  RecordMetadata,
  Revision,
  StoredLease,
  StoredRecord,
} from "../types.ts";
import { toRevision } from "../types.ts";

/** The state as all commands before this one left it. */
export interface StateView extends LeaseView, ReencryptionView {
  /** Of the entry that is applied. */
  readonly term: number;
  readonly compactRevision: Revision;
  readonly leaseClockMs: number;
  get(key: Uint8Array): StoredRecord | undefined;
  /** The value of a current record that has it in a row of its own. */
  detachedValue(key: Uint8Array, modRevision: Revision): Uint8Array;
  /** Keys that exist in [start, end), in order, as they were when the iteration began. */
  range(
    start: Uint8Array,
    end: Uint8Array,
  ): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  lease(id: bigint): StoredLease | undefined;
  /** How many leases there are. */
  readonly leases: number;
  /** How many of them have this creator (`creatorOf`). */
  leasesOf(creator: string): number;
  /** Keys that have the lease, in order, as they were when the iteration began. */
  leased(id: bigint): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  /** The number of the idempotency record with this mark, or null. */
  recordOf(mark: IdempotencyMark): number | null;
}

export type LeaseMarks = Partial<Pick<StoredLease, "idleSinceMs" | "span">>;

/** The progress of a command that deletes all keys of a range, and puts none there. */
export interface RangeDelete {
  readonly start: Uint8Array;
  /** Exclusive; empty: to the last key. */
  readonly end: Uint8Array;
  readonly revision: Revision;
  /** Keys that it has deleted before this one. */
  readonly deleted: number;
}

/** Receives the effects of a command in order. Only an import has several revisions. */
export interface EffectSink {
  put(key: Uint8Array, record: KvRecord, previous: StoredRecord | undefined): void;
  delete(key: Uint8Array, revision: Revision, previous: StoredRecord): void;
  /** Like `delete`. It must be called for every key of the range. */
  deleteInRange(key: Uint8Array, of: RangeDelete, previous: StoredRecord): void;
  /** A lease that exists keeps its keys. */
  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void;
  /** Changes a lease that exists, but not its timer. */
  markLease(id: bigint, marks: LeaseMarks): void;
  /** Does nothing if the clock is already further. */
  advanceLeaseClock(clockMs: number): void;
  /** After its last key was deleted. */
  endLease(id: bigint, why: LeaseEnd): void;
  /** A record from another shard keeps its time. */
  remember(mark: IdempotencyMark & { readonly atMs?: number }, result: CommandResult): void;
  /** The same value, encrypted with another key. */
  replaceValue(key: Uint8Array, value: Uint8Array, record: StoredRecord): void;
  compact(compactRevision: Revision): void;
  changeSettings(settings: ClusterSettings): void;
  /** Advances to a revision without a change. Without the history, it also compacts there. */
  skipTo(revision: Revision, options: { readonly keepsHistory: boolean }): void;
  /** Continues the latest revision, to which earlier entries have added this many changes. */
  resumeRevision(changes: number): void;
  /** Sets or removes a record without an event. No reader may need the key's past. */
  load(key: Uint8Array, record: KvRecord | undefined, previous: StoredRecord | undefined): void;
  /** Adds an event to the latest revision, and changes no record. */
  addEvent(event: StoredEvent): void;
}

const NO_REVISION = toRevision(0);

/** The result of a rejected command. */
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
  return revisionAfter(view.settings, view.revision);
}

/** What a put needs to check its lease. */
export interface LeaseView {
  get(key: Uint8Array): RecordMetadata | undefined;
  lease(id: bigint): { readonly keyBytes: number } | undefined;
}

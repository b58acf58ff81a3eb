/**
 * Read access to the applied state. Storage implements it (mvcc/read/state-reader.ts). The service
 * reads through its asynchronous `ReplicaPort` instead, whose local adapter calls this reader.
 */
import type {
  EventPosition,
  IdempotencyRecord,
  KeyRange,
  KvRecord,
  Revision,
  ShardState,
  StoredEvent,
  StoredLease,
} from "../kv/index.ts";

/** One key with its record, as a scan or a read gives it. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly record: KvRecord;
}

/** Shows keys with the same beginning, up to and including a delimiter, as one group. */
export interface KeyGrouping {
  /** Not empty. */
  readonly delimiter: Uint8Array;
  /** Where the search for the delimiter begins: behind the prefix that all keys have. */
  readonly prefixBytes: number;
}

/**
 * How far back a read can go. `visible`: to the compact revision, as clients see it. `retained`: as
 * far as this node still has the history, for work that began before a compaction.
 */
export type HistoryWindow = "visible" | "retained";

export interface ScanRequest {
  /** Inclusive. */
  readonly start: Uint8Array;
  /** Exclusive; empty: to the last key. */
  readonly end: Uint8Array;
  /** null: the current revision. The result reports it, so that the next page can use it. */
  readonly revision: Revision | null;
  readonly limit: number;
  /** The page also ends when its keys and values exceed this size, but has at least one row. */
  readonly bytesMax: number;
  readonly keysOnly: boolean;
  /** Also count all keys of the range, beyond the page (up to `countMax` keys). */
  readonly countMax: number;
  /** A group counts as one row of the page. Requires a `countMax` of 0. */
  readonly grouping?: KeyGrouping;
  /** Default: `visible`. */
  readonly window?: HistoryWindow;
  /** Awaited between the time slices of a scan in this process. Default: one turn of the loop. */
  readonly defer?: () => Promise<void>;
}

export type ReadFailure = "REVISION_COMPACTED" | "REVISION_IN_FUTURE";

export type ScanResult =
  | {
      readonly type: "page";
      readonly rows: readonly KeyValue[];
      /** What the keys of each group begin with, in order. */
      readonly groups: readonly Uint8Array[];
      readonly revision: Revision;
      /** There is at least one more key in the range. */
      readonly more: boolean;
      /** Keys in the range, at most `countMax`; 0 when not asked for. */
      readonly count: number;
    }
  | { readonly type: "failed"; readonly code: ReadFailure; readonly revision: Revision };

export type GetResult =
  | { readonly type: "found"; readonly record: KvRecord; readonly revision: Revision }
  | { readonly type: "absent"; readonly revision: Revision }
  | { readonly type: "failed"; readonly code: ReadFailure; readonly revision: Revision };

/** A lease as the state has it. */
export interface LeaseRow extends Omit<StoredLease, "keyBytes"> {
  readonly id: bigint;
  /** Its end takes as long to apply as that of this many small leases. Absent if it's small. */
  readonly weight?: number;
}

/** Reads the applied state. Consistency (ReadIndex) is the driver's business, not the reader's. */
export interface StateReader {
  /**
   * Current records of the first of `keys`, undefined where absent: of one at least, and of no more
   * than have 4 MiB of values. Synchronous.
   */
  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[];
  /** @param revision null: the current one, which comes with the response. */
  getAt(key: Uint8Array, revision: Revision | null, window?: HistoryWindow): GetResult;
  scan(request: ScanRequest): Promise<ScanResult>;
  /**
   * Events from a position on, in order, until they take about `bytesMax`. The result has either
   * whole revisions or a part of a single one. Synchronous.
   */
  events(from: EventPosition, bytesMax: number, window?: HistoryWindow): EventsResult;
  /** The lease with this ID. Synchronous. */
  lease(id: bigint): LeaseRow | undefined;
  /** The first `max` leases from an ID on, by ID; none beyond the highest ID. Synchronous. */
  leases(from: bigint, max: number): readonly LeaseRow[];
  /** The first `max` keys of a lease from a key on, in order. Synchronous. */
  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[];
  /** The idempotency record with this number. Synchronous. */
  idempotencyRecord(number: number): IdempotencyRecord | undefined;
  /** About `max` idempotency records from a number on. Synchronous. */
  idempotencyRecords(from: number, max: number): RecordPage;
  /** The first `max` keys of a range, without reading their large values. */
  sizes(range: KeyRange, max: number): Promise<readonly KeySize[]>;
  /** Unlike the driver's summary, this is never older than an earlier read. Synchronous. */
  position(): ShardPosition;
}

export interface RecordPage {
  readonly records: readonly IdempotencyRecord[];
  /** The number after that of the last record. */
  readonly next: number;
  readonly more: boolean;
}

export interface KeySize {
  readonly key: Uint8Array;
  /** Of the key and its encrypted value. */
  readonly bytes: number;
}

/** How far a replica has applied its log, and what its shard owned at that point. */
export interface ShardPosition {
  readonly index: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The entry that made `state`; 0 if there is none. */
  readonly stateIndex: number;
  readonly state: ShardState | null;
}

export type EventsResult =
  | {
      readonly type: "events";
      readonly events: readonly (EventPosition & StoredEvent)[];
      /** Where the next read begins. Its `sub` is 0 if the last revision is complete. */
      readonly next: EventPosition;
    }
  /** @param revision the oldest one that can be read */
  | { readonly type: "compacted"; readonly revision: Revision };

/**
 * Read access to the applied state. Storage implements it (mvcc/read/state-reader.ts). The service
 * reads through its asynchronous `ReplicaPort` instead, whose local adapter calls this reader.
 */
import type {
  EventPosition,
  IdempotencyRecord,
  KeyRange,
  KvRecord,
  PreparedPart,
  QueuedDecision,
  Revision,
  ShardState,
  StoredEvent,
  StoredLease,
} from "../kv/index.ts";

/** One key with its record, as a scan or a read returns it. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly record: KvRecord;
}

/** Groups the keys that share a prefix, up to and including a delimiter. */
export interface KeyGrouping {
  /** The delimiter that ends a group's prefix. It must not be empty. */
  readonly delimiter: Uint8Array;
  /** The length of the prefix that all keys share. The search for the delimiter starts after it. */
  readonly prefixBytes: number;
}

/**
 * How far back a read can go. `visible`: to the compact revision, as clients see it. `retained`: as
 * far as this node still has the history, for work that began before a compaction.
 */
export type HistoryWindow = "visible" | "retained";

export interface ScanRequest {
  /** The first key of the range, inclusive. */
  readonly start: Uint8Array;
  /** The end of the range, exclusive. If it's empty, the range extends to the last key. */
  readonly end: Uint8Array;
  /** The revision to read at, or null for the latest. The result reports it for the next page. */
  readonly revision: Revision | null;
  readonly limit: number;
  /** The page also ends when its keys and values exceed this size, but has at least one row. */
  readonly bytesMax: number;
  readonly keysOnly: boolean;
  /** The scan also counts up to this many keys of the range, including those beyond the page. */
  readonly countMax: number;
  /** If set, keys with a common prefix are returned as one row. Counting must be off. */
  readonly grouping?: KeyGrouping;
  /** Whether the scan may read compacted, not yet deleted history. By default, it may not. */
  readonly window?: HistoryWindow;
  /** Returns memory for the rows' large values. The scan may ignore it. */
  readonly allocate?: ((bytes: number) => Uint8Array) | undefined;
  /** How a long scan yields to other work. By default, it waits one turn of the event loop. */
  readonly defer?: () => Promise<void>;
  /** How a scan waits for unwritten changes to reach the engine. It may give up by throwing. */
  readonly awaitFlush?: (flushed: Promise<void>) => Promise<void>;
}

export type ReadFailure = "REVISION_COMPACTED" | "REVISION_IN_FUTURE";

export type ScanResult =
  | {
      readonly type: "page";
      readonly rows: readonly KeyValue[];
      /** The common prefix of each group of keys, in order. */
      readonly groups: readonly Uint8Array[];
      readonly revision: Revision;
      /** Whether the range has more keys after this page. */
      readonly more: boolean;
      /** The number of keys in the range, up to `countMax`. It's 0 if no count was requested. */
      readonly count: number;
    }
  | { readonly type: "failed"; readonly code: ReadFailure; readonly revision: Revision };

export type GetResult =
  | { readonly type: "found"; readonly record: KvRecord; readonly revision: Revision }
  | { readonly type: "absent"; readonly revision: Revision }
  | { readonly type: "failed"; readonly code: ReadFailure; readonly revision: Revision };

/** A lease as it's stored in the applied state. */
export interface LeaseRow extends Omit<StoredLease, "keyBytes"> {
  readonly id: bigint;
  /** How costly the lease's expiry is, by its keys' size. Absent if it has only a few keys. */
  readonly weight?: number;
}

/** Reads the local applied state. For a linearizable read, callers run ReadIndex first. */
export interface StateReader {
  /**
   * Synchronously reads the current records of a prefix of `keys`: at least one, and at most 4 MiB
   * of values. A missing key gives undefined.
   */
  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[];
  /**
   * Reads one key at a revision.
   * @param revision null for the latest, which the result reports
   */
  getAt(key: Uint8Array, revision: Revision | null, window?: HistoryWindow): GetResult;
  scan(request: ScanRequest): Promise<ScanResult>;
  /**
   * Events from a position on, in order, until they take about `bytesMax`. The result has either
   * whole revisions or a part of a single one. Synchronous.
   */
  events(from: EventPosition, bytesMax: number, window?: HistoryWindow): EventsResult;
  /** Synchronously reads the lease with this ID. */
  lease(id: bigint): LeaseRow | undefined;
  /** Synchronously lists up to `max` leases with an ID of `from` or higher, ordered by ID. */
  leases(from: bigint, max: number): readonly LeaseRow[];
  /** Synchronously lists up to `max` keys of a lease, in order, starting at the key `from`. */
  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[];
  /** Synchronously reads the idempotency record with this sequence number. */
  idempotencyRecord(number: number): IdempotencyRecord | undefined;
  /** Synchronously reads about `max` idempotency records, starting at the number `from`. */
  idempotencyRecords(from: number, max: number): RecordPage;
  /** Synchronously reads up to `max` decisions for a shard that follow the revision `after`. */
  decisions(shard: number, after: number, max: number): readonly QueuedDecision[];
  /** Synchronously reads the encrypted users and roles, if any were ever stored. */
  users(): Uint8Array | undefined;
  /** Synchronously reads a part that this shard has prepared. */
  preparedPart(id: number): PreparedPart | undefined;
  /** Returns the sizes of the first `max` keys of a range, without reading large values. */
  sizes(range: KeyRange, max: number): Promise<readonly KeySize[]>;
  /** Reads from storage how far the log is applied, so it's never behind an earlier read. */
  position(): ShardPosition;
}

export interface RecordPage {
  readonly records: readonly IdempotencyRecord[];
  /** The sequence number that follows the page's last idempotency record. */
  readonly next: number;
  readonly more: boolean;
}

export interface KeySize {
  readonly key: Uint8Array;
  /** The size of the key and its encrypted value, in bytes. */
  readonly bytes: number;
}

/** How far a replica has applied its log, and what its shard owned at that point. */
export interface ShardPosition {
  readonly index: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The index of the log entry that last changed the sharding state, or 0 if there's none. */
  readonly stateIndex: number;
  readonly state: ShardState | null;
}

export type EventsResult =
  | {
      readonly type: "events";
      readonly events: readonly (EventPosition & StoredEvent)[];
      /** Where the next read of events begins, which may be in the middle of a revision. */
      readonly next: EventPosition;
    }
  /** The events are compacted. `revision` is the oldest revision that can still be read. */
  | { readonly type: "compacted"; readonly revision: Revision };

/** The replicated state of sharding (docs/internals/sharding.md). */

/** The keys in [start, end), with bounds as in intervals.ts. */
export interface Interval {
  readonly start: string;
  readonly end: string;
}

/** A shard's ownership of a range. */
export interface Tenure extends Interval {
  /** The shard has the range's state at this revision, and its later events. */
  readonly since: number;
  /** The shard that has the history before that. */
  readonly source: number;
  /** The balancer leaves the range alone until then, in ms since 1970. */
  readonly restsUntilMs: number;
}

/** A tenure that a move has ended. Its history stays on this shard. */
export interface PastTenure extends Tenure {
  readonly move: number;
  /** The target's `since`. No event has this revision. */
  readonly until: number;
  readonly target: number;
  /** The revision by which its records were deleted here. null: not yet. */
  readonly purgedAt: number | null;
}

/** A number of records, and the size of their keys and encrypted values. */
export interface Size {
  readonly keys: number;
  readonly bytes: number;
}

/** The transfer of a range from one shard to another. */
export interface Move extends Interval {
  /** The version of the first map that has it. */
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly reason: "manual" | "fill" | "drain" | "gather" | "bytes" | "requests";
  /** An estimate, for reporting the progress. */
  readonly size: Size;
  readonly startedAtMs: number;
}

/** How far a move has read its source. */
export interface CopyCursor {
  /** Keys before this one are copied, unless they have an event from `revision` and `sub` on. */
  readonly key: string;
  /** 0 before the first step. */
  readonly revision: number;
  readonly sub: number;
  /** The number of the next idempotency record. */
  readonly record: number;
  /** The step found no further key, event or idempotency record. */
  readonly isCaughtUp: boolean;
}

/** The target's side of a move, with the size of its copy. */
export interface Incoming extends Size {
  readonly move: Move;
  readonly steps: number;
  readonly cursor: CopyCursor;
}

/** Records that a move has left behind: the source's originals, or a canceled copy. */
export interface Garbage extends Interval, Size {
  readonly move: number;
}

export interface ShardMember {
  readonly name: string;
  readonly peerAddress: string;
}

export interface ShardEntry {
  /** Of the shard's Raft group. That of shard 0 identifies the whole store. */
  readonly clusterId: string;
  readonly members: readonly ShardMember[];
  readonly phase: "filling" | "active" | "draining";
}

/**
 * The store's shards and what they should do. Shard 0 has the original, and the others a copy. It
 * doesn't say who owns a range: only each shard's own tenures do.
 */
export interface ShardMap {
  /** Plus one for each change. */
  readonly version: number;
  /** Indexed by shard number. */
  readonly shards: readonly ShardEntry[];
  /** The declared prefixes in force, sorted. */
  readonly prefixes: readonly string[];
  /** They take effect once the partitions of the removed ones are on shard 0. */
  readonly wantedPrefixes: readonly string[];
  readonly balances: boolean;
  /** How long a drained shard still serves its history. */
  readonly retainMs: number;
  /** An administrator's request, which takes one move for each present owner. */
  readonly goal: (Interval & { readonly to: number }) | null;
  readonly move: Move | null;
  /** Why `move` should be canceled; empty if it shouldn't. */
  readonly cancelReason: string;
  /** The latest move that has ended, and why it was canceled; empty if it wasn't. */
  readonly last: { readonly move: Move; readonly cancelReason: string } | null;
}

export interface ShardState {
  readonly shard: number;
  readonly map: ShardMap;
  /** Sorted and disjoint. */
  readonly owned: readonly Tenure[];
  /** Oldest first. */
  readonly past: readonly PastTenure[];
  /** Tenures that ended by this revision may be forgotten, so earlier events can't be read. */
  readonly floor: number;
  /** The range that rejects writes, and the revision at which that began. */
  readonly frozen: (Interval & { readonly revision: number }) | null;
  /** As a source: the latest move that it has decided. `until` is null if it was canceled. */
  readonly decided: { readonly move: number; readonly until: number | null; readonly atMs: number };
  readonly incoming: Incoming | null;
  /** As a target: the latest move that it has begun, and the latest that it has adopted. */
  readonly begun: number;
  readonly adopted: number;
  readonly garbage: readonly Garbage[];
  /** The history starts a new segment after this revision, to keep tenures apart. */
  readonly splitAt: number;
  /** The log entry that added a second shard. A lease from before may have keys anywhere. */
  readonly shardedAt: number;
  /** The revision at which a backup paused all changes of keys and tenures. 0: not paused. */
  readonly pausedAt: number;
}

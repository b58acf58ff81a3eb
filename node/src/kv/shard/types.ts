/** The replicated state of sharding (docs/internals/sharding.md). */

/** The keys in [start, end), with bounds as in intervals.ts. */
export interface Interval {
  readonly start: string;
  readonly end: string;
}

/** The record that a shard owns a key range: since which revision, and who owned it before. */
export interface Tenure extends Interval {
  /** The revision from which this shard owns the range and can serve its history. */
  readonly since: number;
  /** The shard that owned this key range before. It has the range's history up to the move. */
  readonly source: number;
  /** The balancer doesn't move the range before this time, in ms since 1970. */
  readonly restsUntilMs: number;
}

/** A shard's former ownership of a range that has moved. The history stays on this shard. */
export interface PastTenure extends Tenure {
  readonly move: number;
  /** The revision at which another shard took over the key range. No event has this revision. */
  readonly until: number;
  readonly target: number;
  /** The revision by which this shard had deleted the range that moved away. Null until then. */
  readonly purgedAt: number | null;
}

/** A number of records, and the size of their keys and encrypted values. */
export interface Size {
  readonly keys: number;
  readonly bytes: number;
}

/** The transfer of a range from one shard to another. */
export interface Move extends Interval {
  /** The move's ID: the version of the first shard map that contains it. */
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly reason: "manual" | "fill" | "drain" | "bytes" | "requests";
  /** The estimated size of the range, for reporting progress. */
  readonly size: Size;
  readonly startedAtMs: number;
}

/** How far a move between shards has got in copying the source shard's data. */
export interface CopyCursor {
  /** The next key to copy. Earlier keys were copied, but their later changes may be pending. */
  readonly key: string;
  /** The revision of the next change to copy to a move's target shard, or 0 at the start. */
  readonly revision: number;
  readonly sub: number;
  /** The sequence number of the next idempotency record to copy to a move's target shard. */
  readonly record: number;
  /** Whether a range move's last batch found nothing more to copy from the source shard. */
  readonly isCaughtUp: boolean;
}

/** The state of a key range that is moving into this shard, with the size copied so far. */
export interface Incoming extends Size {
  readonly move: Move;
  readonly steps: number;
  readonly cursor: CopyCursor;
}

/** Keys left to delete after a move between shards: the originals, or a canceled move's copies. */
export interface Garbage extends Interval, Size {
  readonly move: number;
}

export interface ShardMember {
  readonly name: string;
  readonly peerAddress: string;
}

export interface ShardEntry {
  /** The ID of the shard's Raft group. Shard 0's ID identifies the whole store. */
  readonly clusterId: string;
  readonly members: readonly ShardMember[];
  readonly phase: "filling" | "active" | "draining";
}

/**
 * The store's shards and their desired state. Shard 0 has the original, and the others a copy. It
 * doesn't record which shard owns a key range: each shard stores the ranges that it owns.
 */
export interface ShardMap {
  /** The map's version, which increases by one with each change. */
  readonly version: number;
  /** The store's shards, indexed by shard number. */
  readonly shards: readonly ShardEntry[];
  /** The hinted prefixes, sorted. The balancer keeps each directory below them together. */
  readonly prefixes: readonly string[];
  readonly balances: boolean;
  /** The shards that hold only the keys of one prefix. The balancer ignores them. */
  readonly dedicated: readonly { readonly shard: number; readonly prefix: string }[];
  /** How long a shard whose keys have all moved away still serves their past revisions. */
  readonly retainMs: number;
  /** A key range that an administrator wants on shard `to`. This may take several moves. */
  readonly goal: (Interval & { readonly to: number }) | null;
  readonly move: Move | null;
  /** Why the running move of a key range should be canceled, or empty if it should go on. */
  readonly cancelReason: string;
  /** The latest move that has ended, and why it was canceled; empty if it wasn't. */
  readonly last: { readonly move: Move; readonly cancelReason: string } | null;
  /** The latest recovery of shards: the IDs of the replaced clusters, and what they took along. */
  readonly recovery: { readonly replaced: string; readonly losses: readonly Loss[] } | null;
}

/** A key range whose owner was lost. */
export interface Loss extends Interval {
  /** What is gone: the writes after an older copy, the rest of a partial copy, or everything. */
  readonly lost: "recentWrites" | "someKeys" | "allKeys";
}

/** A range that rejects writes during the last step of its move. */
export interface Frozen extends Interval {
  /** The ID of the move. A freeze can outlast a move that ended while this shard was down. */
  readonly move: number;
  /** The revision at which the freeze began. */
  readonly revision: number;
  /** The revision that a complete copy must reach. Null while a prepared part has a lock here. */
  readonly settledAt: number | null;
}

export interface ShardState {
  readonly shard: number;
  readonly map: ShardMap;
  /** The ranges that the shard owns, sorted and disjoint. */
  readonly owned: readonly Tenure[];
  /** The ranges that the shard used to own, oldest first. */
  readonly past: readonly PastTenure[];
  /** The oldest revision whose events can be read. Older range ownership may be forgotten. */
  readonly floor: number;
  readonly frozen: Frozen | null;
  /** The last finished or canceled move of a key range out of this shard. */
  readonly decided: { readonly move: number; readonly until: number | null; readonly atMs: number };
  readonly incoming: Incoming | null;
  /** The IDs of the last range move into this shard that began, and the last that finished. */
  readonly begun: number;
  readonly adopted: number;
  readonly garbage: readonly Garbage[];
  /** The revision of a change in key range ownership. A new history segment starts after it. */
  readonly splitAt: number;
  /** The revision at which a shard was last added, removed or rebuilt. See `LeaseHost`. */
  readonly regroupedAt: number;
  /** On shard 0: the revision at which a backup paused all changes, or 0. */
  readonly pausedAt: number;
}

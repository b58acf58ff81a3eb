/** What the two kinds of copy have in common: an import (import.ts) and a merge (merge.ts). */

/** The outcome of a comparison. */
export interface Compared {
  /** Of the source. */
  readonly revision: bigint;
  readonly keys: number;
  /** Puts and deletes of this run. */
  readonly changed: number;
  /** The number of keys that only the target has, and the first one. */
  readonly additional: number;
  readonly firstAdditional: Uint8Array | null;
}

export interface Copy {
  /** The latest revision of the source that the target has. */
  readonly revision: bigint;
  /** Catches up with the source's current revision, and compares all keys there. */
  synchronize(): Promise<Compared>;
  /** Replays changes until the signal fires, or until another `synchronize` is needed. */
  follow(signal: AbortSignal): Promise<void>;
  /** Synchronizes a last time, and hands the target over to its clients. */
  finish(): Promise<Compared>;
}

/** How often a copy starts another round because the source has compacted what it was reading. */
export const ROUNDS_MAX = 64;

/** What the two kinds of copy have in common: an import (import.ts) and a merge (merge.ts). */

/** The result of comparing the source store with the target store. */
export interface Compared {
  /** The source's revision at which the stores were compared. */
  readonly revision: bigint;
  readonly keys: number;
  /** The number of puts and deletes that this run has made. */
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
  /** Copies the last changes and compares all keys, so that clients can switch to the target. */
  finish(): Promise<Compared>;
}

/** Maximum number of times that a copy restarts because the source compacted its history. */
export const ROUNDS_MAX = 64;

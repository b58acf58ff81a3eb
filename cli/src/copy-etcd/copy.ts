/** What the two kinds of copy have in common: an import (import.ts) and a merge (merge.ts). */

/** The result of comparing the source store with the target store. */
export interface Compared {
  /** The source's revision at which the stores were compared. */
  readonly revision: bigint;
  readonly keys: number;
  /** The number of puts and deletes that this run has made. */
  readonly changed: number;
  /** The number of keys that are in the target store but not in the source store. */
  readonly additional: number;
  readonly firstAdditional: Uint8Array | null;
}

export interface Copy {
  /** The latest revision of the source that the target has. */
  readonly revision: bigint;
  /** Copies up to the source's current revision, then compares all keys in both stores. */
  synchronize(): Promise<Compared>;
  /** Copies the source's changes live, until aborted or until the stores must be compared. */
  follow(signal: AbortSignal): Promise<void>;
  /** Copies the last changes and compares all keys, so that clients can switch to the target. */
  finish(): Promise<Compared>;
}

/** Maximum number of times that a copy restarts because the source compacted its history. */
export const ROUNDS_MAX = 64;

/** The progress of the restore that a store begins with, from a file or from an archive. */

export interface RestoreState {
  /**
   * - `running`: the restore's volume claim and pod exist or are being created.
   * - `standby`: all shards keep replaying a backup archive, and have caught up.
   * - `waiting`: the restore can't begin yet.
   * - `failed`: the backup was rejected, or can't be read.
   * - `blocked`: a person has to decide how to continue.
   */
  readonly type: "running" | "standby" | "waiting" | "failed" | "blocked";
  readonly why: string;
  /** What a person can allow to get past the error. `kubectl kv promote` has a flag for each. */
  readonly override?: "NeedsForce" | "NeedsAcceptLoss" | undefined;
  /** The pods that the restore needs. Set only for a restore from an archive. */
  readonly work?: ArchiveWork;
}

/** The pods that should exist for a restore from an archive. */
export interface ArchiveWork {
  readonly isPlanning?: boolean;
  readonly isFollowing?: boolean;
  /** The restore plan, which fixes the timeline and the point to restore. */
  readonly plan?: string;
  /** Whether to delete the restore's volume claim, as it may hold an outdated restore. */
  readonly isDiscarding?: boolean;
}

export const DISCARDING: RestoreState = {
  type: "running",
  why: "the spec has changed: discarding the unfinished restore",
  work: { isDiscarding: true },
};

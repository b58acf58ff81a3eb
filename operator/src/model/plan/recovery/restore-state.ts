/** The progress of the restore that a store begins with, from a file or from an archive. */

export interface RestoreState {
  /**
   * - `running`: the claim and the pod are created, or exist.
   * - `standby`: all shards follow an archive, and have caught up.
   * - `waiting`: it can't begin yet.
   * - `failed`: the backup was rejected, or can't be read.
   * - `blocked`: a person has to decide.
   */
  readonly type: "running" | "standby" | "waiting" | "failed" | "blocked";
  readonly why: string;
  /** Only for an archive. */
  readonly work?: ArchiveWork;
}

/** The pods that should exist. */
export interface ArchiveWork {
  readonly isPlanning?: boolean;
  readonly isFollowing?: boolean;
  /** The plan to restore with. */
  readonly plan?: string;
  /** The claim may have the result of an outdated plan, and has to be deleted. */
  readonly isDiscarding?: boolean;
}

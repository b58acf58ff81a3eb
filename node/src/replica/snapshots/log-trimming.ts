/** Decides how far the log may be trimmed. Pure: everything it needs is an argument. */
import { type LogIndex, type NodeId, type RaftStatus, toLogIndex } from "../../raft/index.ts";

/** Log trimming treats a follower as down after this long a silence, more than a restart. */
export const SILENCE_MS_MAX = 60_000;

/**
 * Tracks the followers that have installed a snapshot and are still behind. The log after the
 * snapshot is kept for them, because under writes, another snapshot would arrive just as outdated.
 */
export class CatchingUp {
  /** When each follower that is catching up was last active. */
  readonly #activeAtMs = new Map<NodeId, number>();
  readonly #gapMax: number;

  /**
   * Creates the tracker.
   * @param gapMax how many entries a caught-up follower may lag behind
   */
  constructor(gapMax: number) {
    this.#gapMax = gapMax;
  }

  /** Starts tracking a follower that has just installed a snapshot. */
  begin(id: NodeId, nowMs: number): void {
    this.#activeAtMs.set(id, nowMs);
  }

  /** Returns the followers that are still catching up. There are none unless this node leads. */
  followers({ progress, lastIndex }: RaftStatus, nowMs: number): ReadonlySet<NodeId> {
    for (const [id, lastActiveAtMs] of this.#activeAtMs) {
      const peer = progress.find((each) => each.id === id);
      const isActive = peer?.recentActive === true;
      const activeAtMs = isActive ? nowMs : lastActiveAtMs;
      const hasCaughtUp = isActive && lastIndex - peer.matchIndex <= this.#gapMax;
      const isGone = peer === undefined || nowMs - activeAtMs > SILENCE_MS_MAX;
      if (hasCaughtUp || isGone) this.#activeAtMs.delete(id);
      else this.#activeAtMs.set(id, activeAtMs);
    }
    return new Set(this.#activeAtMs.keys());
  }
}

/** The size from which sending the state as a snapshot counts as slow (more than seconds). */
const LARGE_STATE_BYTES = 256 * 1024 * 1024;
/** Replaying a log is about this many times slower per byte than installing a snapshot. */
const LOG_COST = 4;

/** Whether a member would catch up much sooner from the whole log than from a snapshot. */
export function isSnapshotCostly({
  logBytes,
  stateBytes,
}: {
  readonly logBytes: number;
  readonly stateBytes: number;
}): boolean {
  return stateBytes > Math.max(LARGE_STATE_BYTES, LOG_COST * logBytes);
}

export interface TrimLimits {
  readonly logEntriesKept: number;
  readonly logEntriesKeptMax: number;
  readonly logTrimEntries: number;
}

export interface TrimFacts {
  readonly status: RaftStatus;
  readonly appliedIndex: LogIndex;
  /** The index of a snapshot in transfer to a follower, which will need the log after it. */
  readonly snapshotInFlight: LogIndex | null;
  /** Followers that have installed a snapshot and are still catching up. */
  readonly catchingUp: ReadonlySet<NodeId>;
  /** Whether the state is so large that the log is kept even for followers that are down. */
  readonly isSnapshotCostly?: boolean;
  /** The index through which entries must be trimmed to bring the log within its size limit. */
  readonly excessIndex: number;
  /** Trim up to this index, once followers have it, to keep only the configured log bytes. */
  readonly catchUpIndex?: number;
  /** The last log index in the continuous backup. Every member keeps the entries after it. */
  readonly archivedIndex?: number | undefined;
}

/**
 * Returns the index up to which to trim the log, or null if there's too little to trim. It keeps
 * `logEntriesKept` applied entries, or fewer large ones. A leader also keeps what a live follower
 * needs, up to `logEntriesKeptMax`, beyond which a snapshot is faster. All entries after a snapshot
 * stay until its follower has caught up, or the follower would need snapshots forever. An oversized
 * log loses its oldest entries even if a follower or the archive needs them.
 */
export function trimTarget(limits: TrimLimits, facts: TrimFacts): LogIndex | null {
  const { status, appliedIndex, snapshotInFlight, catchingUp } = facts;
  const excessIndex = Math.min(facts.excessIndex, appliedIndex);
  // Find the followers that can catch up from the log, or whose match index is unknown (0).
  const servable = status.progress.filter(
    ({ matchIndex }) => matchIndex === 0 || matchIndex >= status.firstIndex - 1,
  );
  const replicatedIndex = Math.min(appliedIndex, ...servable.map(({ matchIndex }) => matchIndex));
  const catchUpIndex = Math.min(facts.catchUpIndex ?? 0, replicatedIndex);
  let target = Math.max(appliedIndex - limits.logEntriesKept, catchUpIndex);
  for (const { matchIndex, recentActive } of status.progress) {
    if (recentActive) target = Math.min(target, matchIndex);
  }
  target = Math.max(target, appliedIndex - limits.logEntriesKeptMax);
  for (const { id, matchIndex } of status.progress) {
    if (catchingUp.has(id)) target = Math.min(target, matchIndex);
  }
  if (facts.isSnapshotCostly) target = Math.min(target, replicatedIndex);
  if (snapshotInFlight !== null) target = Math.min(target, snapshotInFlight);
  target = Math.max(Math.min(target, facts.archivedIndex ?? target), excessIndex);
  const trimmed = target - (status.firstIndex - 1);
  const isTooLarge = Math.max(excessIndex, catchUpIndex) >= status.firstIndex;
  const isWorthIt = trimmed >= limits.logTrimEntries || (isTooLarge && trimmed > 0);
  return isWorthIt ? toLogIndex(target) : null;
}

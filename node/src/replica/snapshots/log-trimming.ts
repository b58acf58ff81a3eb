/** Decides how far the log may be trimmed. Pure: everything it needs is an argument. */
import { type LogIndex, type NodeId, type RaftStatus, toLogIndex } from "../../raft/index.ts";

/** A follower that is silent for longer is gone. A restart takes less. */
export const SILENCE_MS_MAX = 60_000;

/**
 * The followers that have installed a snapshot and lag since. The log after it must stay for them:
 * while clients write, the next snapshot would be just as outdated when it arrives.
 */
export class CatchingUp {
  /** When each of them was active last. */
  readonly #activeAtMs = new Map<NodeId, number>();
  readonly #gapMax: number;

  /** @param gapMax entries that a follower may lack and still count as caught up */
  constructor(gapMax: number) {
    this.#gapMax = gapMax;
  }

  /** A follower has installed a snapshot. */
  begin(id: NodeId, nowMs: number): void {
    this.#activeAtMs.set(id, nowMs);
  }

  /** Those that still lag. There are none on a node that doesn't lead. */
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

/** A snapshot of a smaller state takes seconds. */
const LARGE_STATE_BYTES = 256 * 1024 * 1024;
/** Applying a byte of the log costs about as much as this many bytes of a snapshot. */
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
  /** A snapshot that ends here is on its way to a follower, which will need the log after it. */
  readonly snapshotInFlight: LogIndex | null;
  /** Followers that have installed a snapshot and lag since. */
  readonly catchingUp: ReadonlySet<NodeId>;
  /** The log then stays for every follower, also for one that is down. */
  readonly isSnapshotCostly?: boolean;
  /** The log has too many bytes as long as it has this entry. */
  readonly excessIndex: number;
  /** The log is long by its bytes. Entries up to here go as soon as every follower has them. */
  readonly catchUpIndex?: number;
  /** With continuous backups: any member may have to archive the entries after this one. */
  readonly archivedIndex?: number | undefined;
}

/**
 * The index up to which the log may go, or null when it is not worth the work yet. Keeps
 * `logEntriesKept` applied entries, or fewer large ones; on a leader also what a live follower
 * still needs, up to `logEntriesKeptMax`: then a snapshot is faster. What follows a snapshot stays
 * until its follower has caught up, however many entries that are, or it would need one snapshot
 * after the other. An oversized log loses its oldest entries even if a follower or the archive
 * needs them.
 */
export function trimTarget(limits: TrimLimits, facts: TrimFacts): LogIndex | null {
  const { status, appliedIndex, snapshotInFlight, catchingUp } = facts;
  const excessIndex = Math.min(facts.excessIndex, appliedIndex);
  // A new leader doesn't know how far a silent follower is.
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

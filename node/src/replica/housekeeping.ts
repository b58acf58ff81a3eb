/**
 * A node's periodic background work. At each tick it trims the log. The leader also checks the
 * replicas for corruption, compacts the history, and hands over if another should lead.
 */

import { type Command, toRevision } from "../kv/index.ts";
import type { LogIndex, NodeId, Progress, Term } from "../raft/index.ts";
import { HashCheck, type HashCheckOptions } from "./checks/hash-check.ts";
import { describeUnpreferred, LeaderPlacement, type PlacementFacts } from "./leader-placement.ts";
import type { StateSummary, Storage } from "./ports.ts";
import { RevisionTimes } from "./revision-times.ts";
import {
  CatchingUp,
  isSnapshotCostly,
  type TrimLimits,
  trimTarget,
} from "./snapshots/log-trimming.ts";

/** How long a running read may delay deleting compacted history, in `historyGraceMs` units. */
const GRACE_PERIODS_MAX = 24;

export interface HousekeepingLimits extends TrimLimits {
  readonly hashCheckMs: number;
  readonly diskStallMs: number;
  readonly historyKeptRevisions: number;
  readonly historyKeptMs: number;
  readonly historyCheckMs: number;
  readonly historyGraceMs: number;
}

export interface HousekeepingOptions extends HashCheckOptions {
  readonly storage: Pick<Storage, "compactLog" | "excess" | "hashAt" | "retainHistory" | "stats">;
  /** Reports whether the disk has space. It's false while the disk is almost full. */
  hasSpace(): boolean;
  state(): StateSummary;
  /** Returns how many ms the oldest unfinished log write, log read or apply has been waiting. */
  stalledMs(): number;
  archivedIndex?(): number | undefined;
  snapshotInFlight(): LogIndex | null;
  /** Reports whether storage is installing a snapshot, which may replace the Raft log. */
  isInstalling(): boolean;
  compacted(at: { readonly index: LogIndex; readonly term: Term }): void;
  /** See `OtherShards.betterConnected`. */
  betterConnected(): readonly string[];
  placementOf: PlacementFacts["placementOf"];
  onPreferredZone(zone: string): void;
  onZoneMissing(problem: string): void;
  /**
   * Transfers leadership.
   * @param target null for the most caught-up voter
   */
  handOver(target: NodeId | null): Promise<unknown>;
}

/** How often the history's size is checked. Large values can fill a disk within a minute. */
const HISTORY_SIZE_CHECK_MS = 1000;
const PLACEMENT_CHECK_MS = 1000;

/** A task that starts at most every `intervalMs` (0: never) and never overlaps itself. */
class Chore {
  readonly #intervalMs: number;
  #lastMs: number;
  #running = false;
  #failures = 0;

  constructor(intervalMs: number, nowMs: number) {
    this.#intervalMs = intervalMs;
    this.#lastMs = nowMs;
  }

  get failures(): number {
    return this.#failures;
  }

  isDue(nowMs: number): boolean {
    return !this.#running && this.#intervalMs > 0 && nowMs - this.#lastMs >= this.#intervalMs;
  }

  begin(nowMs: number, work: Promise<unknown>): void {
    this.#running = true;
    this.#lastMs = nowMs;
    const ended = (): void => {
      this.#running = false;
    };
    work.then(ended, () => {
      this.#failures += 1;
      ended();
    });
  }
}

export class Housekeeping {
  readonly hashCheck: HashCheck;
  readonly #limits: HousekeepingLimits;
  readonly #options: HousekeepingOptions;
  readonly #hashCheckChore: Chore;
  readonly #historyCheck: Chore;
  readonly #historySizeCheck: Chore;
  readonly #handOver: Chore;
  readonly #placementCheck: Chore;
  readonly #placement = new LeaderPlacement();
  readonly #catchingUp: CatchingUp;
  readonly #revisionTimes: RevisionTimes;
  #trimming = false;
  #zoneProblem = "";
  /** Since when a follower has been better connected than this leader, or null if none is. */
  #cutOffSinceMs: number | null = null;
  /** The oldest revision whose history storage must keep. Null before the first tick. */
  #retainedRevision: number | null = null;
  /** A compaction whose old revisions stay on disk until a grace period for readers ends. */
  #compaction: { readonly revision: number; readonly seenMs: number; dueMs: number } | null = null;

  constructor(limits: HousekeepingLimits, options: HousekeepingOptions) {
    this.#limits = limits;
    this.#options = options;
    this.hashCheck = new HashCheck(options);
    const nowMs = options.monotonicMs();
    this.#hashCheckChore = new Chore(limits.hashCheckMs, nowMs);
    this.#historyCheck = new Chore(limits.historyCheckMs, nowMs);
    this.#historySizeCheck = new Chore(HISTORY_SIZE_CHECK_MS, nowMs);
    this.#handOver = new Chore(limits.diskStallMs, nowMs);
    this.#placementCheck = new Chore(PLACEMENT_CHECK_MS, nowMs);
    this.#catchingUp = new CatchingUp(limits.logEntriesKept);
    this.#revisionTimes = new RevisionTimes(limits.historyKeptMs);
  }

  /** Number of checks, compactions and leadership transfers that failed. They are retried. */
  get failures(): number {
    const chores = [
      this.#hashCheckChore,
      this.#historyCheck,
      this.#historySizeCheck,
      this.#handOver,
      this.#placementCheck,
    ];
    return chores.reduce((sum, { failures }) => sum + failures, 0);
  }

  /** Records that a follower has installed a snapshot, and needs the log after it. */
  snapshotDelivered(to: NodeId): void {
    this.#catchingUp.begin(to, this.#options.monotonicMs());
  }

  tick(): void {
    this.#trim();
    this.#releaseHistory();
    this.hashCheck.tick();
    const nowMs = this.#options.monotonicMs();
    this.#revisionTimes.record(nowMs, this.#options.state().revision);
    if (this.#options.status().role !== "leader") {
      this.#cutOffSinceMs = null;
      return;
    }
    if (this.#hashCheckChore.isDue(nowMs)) this.#checkHash(nowMs);
    if (this.#historyCheck.isDue(nowMs)) this.#compactHistory(nowMs);
    if (this.#historySizeCheck.isDue(nowMs)) this.#shrinkHistory(nowMs);
    this.#handOverIfBlocked(nowMs);
    if (this.#placementCheck.isDue(nowMs))
      this.#placementCheck.begin(nowMs, this.#placeLeader(nowMs));
  }

  async #placeLeader(nowMs: number): Promise<void> {
    const { placementOf } = this.#options;
    const facts = { nowMs, status: this.#options.status(), placementOf };
    const problem = describeUnpreferred(facts);
    if (problem !== "" && problem !== this.#zoneProblem) this.#options.onZoneMissing(problem);
    this.#zoneProblem = problem;
    const target = this.#placement.choose(facts);
    if (target === null) return;
    this.#options.onPreferredZone(placementOf(target)?.zone ?? "");
    await this.#options.handOver(target);
  }

  #trim(): void {
    if (this.#trimming || this.#options.isInstalling()) return;
    const status = this.#options.status();
    const { logIndex, catchUpIndex } = this.#options.storage.excess();
    const target = trimTarget(this.#limits, {
      status,
      appliedIndex: this.#options.state().appliedIndex,
      archivedIndex: this.#options.archivedIndex?.(),
      snapshotInFlight: this.#options.snapshotInFlight(),
      catchingUp: this.#catchingUp.followers(status, this.#options.monotonicMs()),
      isSnapshotCostly: this.#options.hasSpace() && isSnapshotCostly(this.#options.storage.stats()),
      excessIndex: logIndex,
      catchUpIndex,
    });
    if (target === null) return;
    this.#trimming = true;
    this.#options.storage.compactLog(target, (at) => {
      this.#trimming = false;
      this.#options.compacted(at);
    });
  }

  /** Restarts the grace period of a compacted revision that a request is still reading. */
  touchHistory(revision: number): void {
    if (this.#compaction === null || revision >= this.#compaction.revision) return;
    const { historyGraceMs } = this.#limits;
    const latestMs = this.#compaction.seenMs + GRACE_PERIODS_MAX * historyGraceMs;
    this.#compaction.dueMs = Math.min(latestMs, this.#options.monotonicMs() + historyGraceMs);
  }

  /** Lets storage delete compacted history after a grace period, or at once if space is low. */
  #releaseHistory(): void {
    const { compactRevision } = this.#options.state();
    if (compactRevision === this.#retainedRevision) return;
    const { storage } = this.#options;
    const nowMs = this.#options.monotonicMs();
    this.#compaction ??= {
      revision: compactRevision,
      seenMs: nowMs,
      dueMs: nowMs + this.#limits.historyGraceMs,
    };
    const isUrgent = this.#retainedRevision === null || !this.#options.hasSpace();
    const revision = Math.max(
      this.#retainedRevision ?? 0,
      nowMs >= this.#compaction.dueMs ? this.#compaction.revision : 0,
      isUrgent ? compactRevision : Math.min(compactRevision, storage.excess().historyRevision),
    );
    if (revision >= this.#compaction.revision) this.#compaction = null;
    if (revision !== this.#retainedRevision) storage.retainHistory(revision);
    this.#retainedRevision = revision;
  }

  #checkHash(nowMs: number): void {
    const { checkpoint } = this.#options.state();
    if (checkpoint === null || checkpoint.index <= this.hashCheck.decidedIndex) return;
    this.#hashCheckChore.begin(nowMs, this.hashCheck.begin(checkpoint.index));
  }

  /** Compacts what both retention settings allow. If space is low, the age doesn't count. */
  #compactHistory(nowMs: number): void {
    const { revision, compactRevision } = this.#options.state();
    const { historyKeptRevisions } = this.#limits;
    const expired = this.#options.hasSpace() ? this.#revisionTimes.expiredRevision : revision;
    const target = Math.min(revision - historyKeptRevisions, expired);
    if (historyKeptRevisions === 0 || target <= compactRevision) return;
    const command: Command = { type: "compact", revision: toRevision(target) };
    this.#historyCheck.begin(nowMs, this.#options.propose(command));
  }

  /** Compacts the history when it has too many bytes, even if it has few enough revisions. */
  #shrinkHistory(nowMs: number): void {
    const { historyRevision } = this.#options.storage.excess();
    if (historyRevision <= this.#options.state().compactRevision) return;
    const command: Command = { type: "compact", revision: toRevision(historyRevision) };
    this.#historySizeCheck.begin(nowMs, this.#options.propose(command));
  }

  /**
   * Transfers leadership if this leader has been unable to do its work for too long: its disk hangs,
   * or it can't reach shards that a follower reaches. Heartbeats show neither to the followers.
   */
  #handOverIfBlocked(nowMs: number): void {
    const successor = this.#betterConnectedVoter();
    this.#cutOffSinceMs = successor === null ? null : (this.#cutOffSinceMs ?? nowMs);
    const blockedMs = Math.max(this.#options.stalledMs(), nowMs - (this.#cutOffSinceMs ?? nowMs));
    if (blockedMs < this.#limits.diskStallMs || !this.#handOver.isDue(nowMs)) return;
    this.#handOver.begin(nowMs, this.#options.handOver(successor));
  }

  /** Picks the most caught-up of the live voters that are better connected than this leader. */
  #betterConnectedVoter(): NodeId | null {
    const { configuration, progress } = this.#options.status();
    let best: Progress | null = null;
    for (const name of this.#options.betterConnected()) {
      const voter = configuration.members.find((one) => one.name === name && one.role === "voter");
      const peer = progress.find(({ id, recentActive }) => id === voter?.id && recentActive);
      if (peer !== undefined && peer.matchIndex > (best?.matchIndex ?? 0)) best = peer;
    }
    return best?.id ?? null;
  }
}

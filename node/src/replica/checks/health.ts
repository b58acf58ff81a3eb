/**
 * The readiness check: a read barrier at a fixed interval. A node is ready if one has succeeded
 * recently.
 *
 * A large delete delays the reads of all members at once, so no other one would serve better. A
 * ready node therefore stays ready while it works on such an entry and a quorum confirms its probes.
 */
import type { NodeId, RaftStatus } from "../../raft/index.ts";

export interface HealthLimits {
  readonly healthCheckMs: number;
  readonly healthTimeoutMs: number;
  /** A learner that is more than this many entries behind isn't ready. */
  readonly learnerGapMax: number;
}

export interface HealthFacts {
  readonly nowMs: number;
  readonly raft: RaftStatus;
  readonly appliedIndex: number;
}

/** How long progress can stand in for a read. No entry takes this long on a working disk. */
const EXTENSION_MS_MAX = 60_000;

export class Health {
  readonly #limits: HealthLimits;
  #lastProbeMs = Number.NEGATIVE_INFINITY;
  #lastSuccessMs = Number.NEGATIVE_INFINITY;
  #extendedToMs = Number.NEGATIVE_INFINITY;
  #longApply = { seenAtMs: Number.NEGATIVE_INFINITY, wasReady: false };
  #leader: NodeId | null = null;

  constructor(limits: HealthLimits) {
    this.#limits = limits;
  }

  /** Reports whether a readiness probe is due. The caller then runs it and reports the result. */
  due(nowMs: number): boolean {
    if (nowMs - this.#lastProbeMs < this.#limits.healthCheckMs) return false;
    this.#lastProbeMs = nowMs;
    return true;
  }

  /** Makes the next readiness probe due at once, for example after a leader change. */
  hasten(): void {
    this.#lastProbeMs = Number.NEGATIVE_INFINITY;
  }

  /** Records a readiness probe's outcome. After a failure, the next probe is due at once. */
  follow(probe: Promise<unknown>, monotonicMs: () => number): void {
    probe.then(
      () => this.succeeded(monotonicMs()),
      () => this.hasten(),
    );
  }

  succeeded(nowMs: number): void {
    this.#lastSuccessMs = nowMs;
  }

  /**
   * Keeps a ready node ready. Call it at each tick while a long apply makes progress.
   * @param confirmedAtMs when the latest barrier that a quorum has confirmed was requested
   * @returns whether the node is still ready
   */
  extend(nowMs: number, confirmedAtMs: number): boolean {
    // A node that wasn't ready when the apply began is catching up, so the others serve better.
    const hasBegun = nowMs - this.#longApply.seenAtMs > this.#limits.healthTimeoutMs;
    const wasReady = this.#isRecent(nowMs) || (!hasBegun && this.#longApply.wasReady);
    this.#longApply = { seenAtMs: nowMs, wasReady };
    if (wasReady && nowMs - this.#lastSuccessMs <= EXTENSION_MS_MAX)
      this.#extendedToMs = confirmedAtMs;
    return this.#isRecent(nowMs);
  }

  #isRecent(atMs: number): boolean {
    return atMs - Math.max(this.#lastSuccessMs, this.#extendedToMs) <= this.#limits.healthTimeoutMs;
  }

  /** Records the current leader, and returns true if it has changed. */
  noteLeader(leader: NodeId | null): boolean {
    if (leader === this.#leader) return false;
    this.#leader = leader;
    return true;
  }

  /** Returns why the node isn't ready, or an empty string if it's ready. */
  notReadyReason(facts: HealthFacts): string {
    const { raft } = facts;
    if (raft.leader === null) return "no leader is known";
    const gap = raft.commitIndex - facts.appliedIndex;
    if (raft.role === "learner" && gap > this.#limits.learnerGapMax) {
      return `this learner is ${gap} entries behind`;
    }
    if (this.#isRecent(facts.nowMs)) return "";
    const age = facts.nowMs - this.#lastSuccessMs;
    return Number.isFinite(age)
      ? `the last linearizable read succeeded ${Math.round(age)} ms ago`
      : "no linearizable read has succeeded yet";
  }
}

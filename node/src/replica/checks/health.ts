/**
 * The readiness check: a read barrier at a fixed interval. A node is ready if one has succeeded
 * recently.
 */
import type { NodeId, RaftStatus } from "../../raft/index.ts";

export interface HealthLimits {
  readonly healthCheckMs: number;
  readonly healthTimeoutMs: number;
  /** A learner further behind than this is not ready. */
  readonly learnerGapMax: number;
}

export interface HealthFacts {
  readonly nowMs: number;
  readonly raft: RaftStatus;
  readonly appliedIndex: number;
}

export class Health {
  readonly #limits: HealthLimits;
  #lastProbeMs = Number.NEGATIVE_INFINITY;
  #lastSuccessMs = Number.NEGATIVE_INFINITY;
  #leader: NodeId | null = null;

  constructor(limits: HealthLimits) {
    this.#limits = limits;
  }

  /** True when the next probe is due; the caller then makes one and reports its end. */
  due(nowMs: number): boolean {
    if (nowMs - this.#lastProbeMs < this.#limits.healthCheckMs) return false;
    this.#lastProbeMs = nowMs;
    return true;
  }

  /** The next probe is due at once: leadership has just changed. */
  hasten(): void {
    this.#lastProbeMs = Number.NEGATIVE_INFINITY;
  }

  /** Notes how a probe ends. One that fails makes the node not ready, and that is all. */
  follow(probe: Promise<unknown>, monotonicMs: () => number): void {
    probe.then(
      () => this.succeeded(monotonicMs()),
      () => this.hasten(),
    );
  }

  succeeded(nowMs: number): void {
    this.#lastSuccessMs = nowMs;
  }

  /** Notes who leads; true when it changed. */
  noteLeader(leader: NodeId | null): boolean {
    if (leader === this.#leader) return false;
    this.#leader = leader;
    return true;
  }

  /** Empty when ready. */
  notReadyReason(facts: HealthFacts): string {
    const { raft } = facts;
    if (raft.leader === null) return "no leader is known";
    const gap = raft.commitIndex - facts.appliedIndex;
    if (raft.role === "learner" && gap > this.#limits.learnerGapMax) {
      return `this learner is ${gap} entries behind`;
    }
    const age = facts.nowMs - this.#lastSuccessMs;
    if (age <= this.#limits.healthTimeoutMs) return "";
    return Number.isFinite(age)
      ? `the last linearizable read succeeded ${Math.round(age)} ms ago`
      : "no linearizable read has succeeded yet";
  }
}

/**
 * Carries the idle time of leases from one leader to the next.
 *
 * Renewals aren't in the log, so a new leader must assume that every lease has just been renewed.
 * On its own, that would let frequent elections keep an abandoned lease alive forever. So a new
 * leader marks the leases that it inherits as idle, in the log, and removes the mark before it
 * acknowledges a renewal. A later leader that finds a mark continues the lease's countdown. Time is
 * measured by the lease clock: a replicated counter that each leader advances by the time it has
 * led. It never runs ahead of real time, and it stops without a leader.
 *
 * etcd's lease checkpoints (server/lease/lessor.go) are similar, but run every five minutes. Here a
 * cluster with a stable leader writes nothing.
 */
import type { Command, LeaseRef } from "../../kv/index.ts";

/** Maximum number of leases that one log entry marks as idle. */
const MARKS_MAX = 4096;
/** A leader first writes the lease clock to the log this long after its election. */
const FIRST_INTERVAL_MS = 100;
/** The factor by which the delay between a leader's lease checkpoints in the log grows. */
const INTERVAL_GROWTH = 1.5;

export interface CheckpointOptions {
  readonly term: number;
  /** The replicated time counter for idle leases when this node became the leader, in ms. */
  readonly clockStartMs: number;
  /** Returns how long this node has been the leader, in ms. */
  elapsedMs(): number;
  propose(command: Command): Promise<unknown>;
}

/** Writes one leader's lease checkpoints, one entry at a time so that they stay in order. */
export class LeaseCheckpoints {
  readonly #options: CheckpointOptions;
  /** Leases that the log may record as idle (not renewed since a leader change). */
  readonly #marked = new Map<bigint, LeaseRef>();
  readonly #toMark = new Map<bigint, LeaseRef>();
  readonly #toUnmark = new Map<bigint, LeaseRef>();
  /** A promise for the pending log entry that clears the "idle" flag of renewed leases. */
  #unmarking: { readonly done: Promise<void>; settle(entry: Promise<void>): void } | null = null;
  #isProposing = false;
  #clockDueMs = FIRST_INTERVAL_MS;

  constructor(options: CheckpointOptions) {
    this.#options = options;
  }

  /** Tracks a lease from an earlier term, so the log can record that it hasn't been renewed. */
  inherit(ref: LeaseRef, { isMarked }: { readonly isMarked: boolean }): void {
    (isMarked ? this.#marked : this.#toMark).set(ref.lease, ref);
  }

  /** Stops tracking a lease that has expired or was revoked. */
  forget(lease: bigint): void {
    this.#marked.delete(lease);
    this.#toMark.delete(lease);
  }

  /**
   * Records in the log that these leases are no longer idle. Check the leadership afterwards.
   * @throws ReplicaError if the entry may not have been committed
   */
  async unmark(leases: readonly bigint[]): Promise<void> {
    let isNeeded = false;
    for (const lease of leases) {
      this.#toMark.delete(lease);
      const ref = this.#marked.get(lease);
      if (ref === undefined) continue;
      this.#toUnmark.set(lease, ref);
      isNeeded = true;
    }
    if (!isNeeded) return;
    if (this.#unmarking === null) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#unmarking = { done: promise, settle: resolve };
    }
    const { done } = this.#unmarking;
    this.#propose();
    await done;
  }

  tick(): void {
    const isClockDue = this.#marked.size > 0 && this.#options.elapsedMs() >= this.#clockDueMs;
    if (isClockDue || this.#toMark.size > 0) this.#propose();
  }

  #propose(): void {
    if (this.#isProposing) return;
    this.#isProposing = true;
    const entry = this.#commit();
    this.#unmarking?.settle(entry);
    this.#unmarking = null;
    const proposeNext = (): void => {
      this.#isProposing = false;
      if (this.#unmarking !== null) this.#propose();
    };
    entry.then(proposeNext, proposeNext);
  }

  async #commit(): Promise<void> {
    const { term, clockStartMs } = this.#options;
    const elapsedMs = Math.floor(this.#options.elapsedMs());
    const idle: LeaseRef[] = [];
    for (const [lease, ref] of this.#toMark) {
      if (idle.length === MARKS_MAX) break;
      idle.push(ref);
      this.#toMark.delete(lease);
      this.#marked.set(lease, ref);
    }
    const renewed = [...this.#toUnmark.values()];
    this.#toUnmark.clear();
    const clockMs = clockStartMs + elapsedMs;
    try {
      await this.#options.propose({ type: "checkpointLeases", term, clockMs, idle, renewed });
    } catch (error) {
      for (const ref of idle) {
        const isIdle = this.#marked.has(ref.lease) && !this.#toUnmark.has(ref.lease);
        if (isIdle) this.#toMark.set(ref.lease, ref);
      }
      throw error;
    }
    for (const { lease } of renewed) this.#marked.delete(lease);
    this.#clockDueMs = Math.max(elapsedMs + FIRST_INTERVAL_MS, elapsedMs * INTERVAL_GROWTH);
  }
}

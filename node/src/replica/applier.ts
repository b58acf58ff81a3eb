/**
 * Applies committed entries to the state machine. It sends apply requests to the storage at once,
 * up to a limit in flight, and the storage merges waiting requests into one batch.
 */
import type { LogIndex } from "../raft/index.ts";
import type { Applied, Runtime, StateSummary, Storage } from "./ports.ts";

/** Maximum number of apply requests in flight. More would only queue in storage. */
const APPLIES_IN_FLIGHT_MAX = 4;

/** When the first entry of a batch was committed, and when the batch was applied. */
export interface ApplyTimes {
  readonly committedAtMs: number;
  readonly appliedAtMs: number;
}

export interface ApplierOptions {
  readonly clock: Pick<Runtime, "monotonicMs">;
  readonly storage: Pick<Storage, "apply">;
  /**
   * Reports whether storage is installing a snapshot. No entries are applied meanwhile, since that
   * would announce a state that readers can't see yet. Call `resume` after the install.
   */
  paused(): boolean;
  applied(applied: Applied, times: ApplyTimes): void;
}

export class Applier {
  readonly #options: ApplierOptions;
  #summary: StateSummary;
  #requested: LogIndex;
  #wanted: LogIndex;
  /** When the first entry that isn't requested yet was committed. */
  #wantedAtMs = 0;
  #inFlight = 0;
  #entriesApplied = 0;
  /** When `stalledMs` first found the current apply unfinished. */
  #waitingSinceMs: number | null = null;

  constructor(summary: StateSummary, options: ApplierOptions) {
    this.#options = options;
    this.#summary = summary;
    this.#requested = summary.appliedIndex;
    this.#wanted = summary.appliedIndex;
  }

  /** Stats of the state as of the last completed apply. */
  get summary(): StateSummary {
    return this.#summary;
  }
  get entriesApplied(): number {
    return this.#entriesApplied;
  }

  /** Returns how long an apply has been in flight without any completing. Call it periodically. */
  stalledMs(nowMs: number): number {
    if (this.#inFlight === 0) return 0;
    this.#waitingSinceMs ??= nowMs;
    return nowMs - this.#waitingSinceMs;
  }

  request(commitIndex: LogIndex): void {
    if (commitIndex > this.#wanted) {
      if (this.#wanted === this.#requested) this.#wantedAtMs = this.#options.clock.monotonicMs();
      this.#wanted = commitIndex;
    }
    if (this.#wanted <= this.#requested || this.#inFlight >= APPLIES_IN_FLIGHT_MAX) return;
    if (this.#options.paused()) return;
    this.#requested = this.#wanted;
    this.#inFlight += 1;
    const sinceMs = this.#wantedAtMs;
    this.#options.storage.apply(this.#requested, (applied) => this.#completed(applied, sinceMs));
  }

  /** Continues from a snapshot that has replaced the state. */
  restart(summary: StateSummary): void {
    this.#summary = summary;
    if (summary.appliedIndex > this.#requested) this.#requested = summary.appliedIndex;
    if (summary.appliedIndex > this.#wanted) this.#wanted = summary.appliedIndex;
  }

  /** Resumes applying log entries, which is paused while a snapshot is being installed. */
  resume(): void {
    this.request(this.#wanted);
  }

  #completed(applied: Applied, committedAtMs: number): void {
    this.#inFlight -= 1;
    this.#waitingSinceMs = null;
    this.#entriesApplied += applied.summary.appliedIndex - this.#summary.appliedIndex;
    this.#summary = applied.summary;
    const appliedAtMs = this.#options.clock.monotonicMs();
    this.#options.applied(applied, { committedAtMs, appliedAtMs });
    this.request(this.#wanted);
  }
}

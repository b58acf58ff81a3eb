/**
 * The term of every index of the log, held as runs of equal terms. There are as many runs as there
 * were elections, so the term of any entry is known without holding the entry.
 */
import { assertInvariant } from "../assertion.ts";
import type { LogIndex, Term } from "../types.ts";
import { indexBefore } from "../types.ts";

/** Where a run of entries with equal terms starts. */
export interface TermRun {
  readonly index: LogIndex;
  readonly term: Term;
}

export class TermRuns {
  #runs: TermRun[];

  /** Takes the first index of each term in the log, in ascending order. */
  constructor(runs: readonly TermRun[]) {
    this.#runs = [];
    for (const run of runs) this.append(run.index, run.term);
  }

  /** The runs of entries with equal terms, oldest first. */
  get all(): readonly TermRun[] {
    return this.#runs;
  }

  /** Records the term of the entry appended at `index`. Terms never decrease along a log. */
  append(index: LogIndex, term: Term): void {
    const last = this.#runs.at(-1);
    if (last !== undefined && last.term === term) return;
    assertInvariant(
      last === undefined || (term > last.term && index > last.index),
      () => `entry ${index} of term ${term} after a run of term ${last?.term} from ${last?.index}`,
    );
    this.#runs.push({ index, term });
  }

  /** The term at `index`, null before the first run. The caller checks the end of the log. */
  termAt(index: LogIndex): Term | null {
    return this.#runs[this.#runAt(index)]?.term ?? null;
  }

  /** Forgets the terms of the log entries from `index` on, when the log is truncated. */
  truncateFrom(index: LogIndex): void {
    for (let last = this.#runs.at(-1); last !== undefined; last = this.#runs.at(-1)) {
      if (last.index < index) return;
      this.#runs.pop();
    }
  }

  /** Forgets every entry before `first`. */
  dropBefore(first: LogIndex): void {
    const at = this.#runAt(first);
    const run = this.#runs[at];
    if (run === undefined) return;
    this.#runs = [{ index: first, term: run.term }, ...this.#runs.slice(at + 1)];
  }

  /** Returns the highest index at or below `index` whose term is at most `term`, or null. */
  lastAtMost(index: LogIndex, term: Term): TermRun | null {
    let end = index;
    for (let at = this.#runAt(index); at >= 0; at -= 1) {
      const run = this.#runs[at];
      if (run === undefined) return null;
      if (run.term <= term) return { index: end, term: run.term };
      if (run.index === 0) return null;
      end = indexBefore(run.index);
    }
    return null;
  }

  /** Returns the array position of the run that contains `index`, or -1 if it precedes all runs. */
  #runAt(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    // Nearly all lookups on the hot path are in the newest run.
    if (index >= (this.#runs[high]?.index ?? Number.POSITIVE_INFINITY)) return high;
    while (low <= high) {
      const middle = (low + high) >> 1;
      if ((this.#runs[middle]?.index ?? 0) <= index) low = middle + 1;
      else high = middle - 1;
    }
    return high;
  }
}

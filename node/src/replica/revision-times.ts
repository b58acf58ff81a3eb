/**
 * Remembers when this node reached which revision, so that compaction can keep history by age.
 *
 * It uses only the monotonic clock, and every member keeps its own record. So a new leader knows
 * the ages too, and a jump of the wall clock changes nothing. A node that has just started counts
 * all revisions as new, which can only keep more history.
 */

/** The number of samples per retention period. One more interval than needed may be kept. */
const SAMPLES_PER_PERIOD = 64;

export class RevisionTimes {
  readonly #retentionMs: number;
  /** The samples that are younger than the retention period, oldest first. */
  readonly #young: { readonly atMs: number; readonly revision: number }[] = [];
  #expired = 0;

  constructor(retentionMs: number) {
    this.#retentionMs = retentionMs;
  }

  /** A revision that was reached at least the retention period ago, or 0 if none is known. */
  get expiredRevision(): number {
    return this.#expired;
  }

  record(nowMs: number, revision: number): void {
    const last = this.#young.at(-1);
    if (last === undefined || nowMs - last.atMs >= this.#retentionMs / SAMPLES_PER_PERIOD) {
      this.#young.push({ atMs: nowMs, revision });
    }
    while (this.#young[0] !== undefined && nowMs - this.#young[0].atMs >= this.#retentionMs) {
      this.#expired = this.#young[0].revision;
      this.#young.shift();
    }
  }
}

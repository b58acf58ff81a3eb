/**
 * Limits how many lines clients can add to the log in a second, so that a flood of bad requests
 * can't fill the disk.
 */

const WINDOW_MS = 1000;

export class LineLimit {
  readonly #linesMax: number;
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #lines = 0;
  #suppressed = 0;

  /** @param linesMax the maximum lines per second */
  constructor(linesMax: number) {
    this.#linesMax = linesMax;
  }

  /** Returns how many lines were suppressed since the last one, or null to suppress this one. */
  admit(nowMs: number): number | null {
    if (nowMs - this.#windowStartMs >= WINDOW_MS || nowMs < this.#windowStartMs) {
      this.#windowStartMs = nowMs;
      this.#lines = 0;
    }
    if (this.#lines >= this.#linesMax) {
      this.#suppressed += 1;
      return null;
    }
    this.#lines += 1;
    const suppressed = this.#suppressed;
    this.#suppressed = 0;
    return suppressed;
  }
}

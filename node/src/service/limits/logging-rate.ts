/**
 * Limits how many lines clients can add to the log in a second, so that a flood of bad requests
 * can't fill the disk.
 */

/** The part of pino's logger that the APIs use. */
export interface ApiLog {
  isLevelEnabled(level: string): boolean;
  debug(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

const WINDOW_MS = 1000;

export class LineLimit {
  readonly #linesMax: number;
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #lines = 0;
  #suppressed = 0;

  /** Creates a rate limiter for logging. @param linesMax the maximum lines per second */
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

/** Maximum error lines per second. It's low because each line has a stack trace. */
const ERROR_LINES_MAX = 10;

/** Wraps a log so that it writes at most ten error lines per second. */
export function limitErrorLines(log: ApiLog, nowMs: () => number): ApiLog {
  const limit = new LineLimit(ERROR_LINES_MAX);
  return {
    isLevelEnabled: (level) => log.isLevelEnabled(level),
    debug: (fields, message) => log.debug(fields, message),
    error: (fields, message) => {
      const suppressed = limit.admit(nowMs());
      if (suppressed !== null) log.error({ ...fields, suppressed }, message);
    },
  };
}

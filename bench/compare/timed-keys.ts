/**
 * Keys that report when they were put, so that a watcher of either system knows how long ago that
 * was without taking the event apart. Both systems send keys as they are.
 */

const MARK = "@";
const MICROS_DIGITS = 16;
const MARK_BYTE = MARK.charCodeAt(0);
const ZERO = "0".charCodeAt(0);

function nowMicros(): number {
  return Math.round((performance.timeOrigin + performance.now()) * 1000);
}

/** What all keys of one group begin with. */
export function groupPrefix(group: number): string {
  return `watched/${String(group).padStart(5, "0")}/`;
}

export function timedKey(group: number): string {
  return `${groupPrefix(group)}${MARK}${nowMicros()}`;
}

/** Finds timed keys in what one connection receives, in chunks that may end anywhere. */
export class TimedKeyReader {
  readonly #found: (ageMs: number) => void;
  /** Digits so far of the key that is being read; -1: none is. */
  #digits = -1;
  #micros = 0;

  /** @param found called with the age of each key */
  constructor(found: (ageMs: number) => void) {
    this.#found = found;
  }

  read(chunk: Uint8Array): void {
    let at = 0;
    while (at < chunk.length) {
      if (this.#digits < 0) {
        at = chunk.indexOf(MARK_BYTE, at);
        if (at < 0) return;
        this.#digits = 0;
        this.#micros = 0;
        at += 1;
        continue;
      }
      const digit = (chunk[at] ?? 0) - ZERO;
      at += 1;
      if (digit < 0 || digit > 9) {
        // A length or a flag that happens to be the mark.
        this.#digits = -1;
        continue;
      }
      this.#micros = this.#micros * 10 + digit;
      this.#digits += 1;
      if (this.#digits < MICROS_DIGITS) continue;
      this.#digits = -1;
      this.#found((nowMicros() - this.#micros) / 1000);
    }
  }
}

/**
 * Shares the event loop between the connections of a server and everything else. A minimal request
 * has a dozen bytes, so one read from each of a few sockets could delay heartbeats for seconds.
 */

/** For all connections together. Those with more frames wait for the next turn, in order. */
export const FRAMES_PER_TURN = 1024;
/** Connections of unknown clients that can wait. Each holds up to three reads of 64 KiB. */
export const WAITING_STRANGERS_MAX = 256;

export class Turns {
  #frames = 0;
  readonly #waiting = new Set<() => void>();
  readonly #strangers = new Set<() => void>();

  get isOver(): boolean {
    return this.#frames >= FRAMES_PER_TURN;
  }

  countFrame(): void {
    this.#frames += 1;
    if (this.#frames === FRAMES_PER_TURN) setImmediate(() => this.#begin());
  }

  /** Calls `resume` in a later turn. Returns false if too many strangers wait already. */
  wait(resume: () => void, isKnown: boolean): boolean {
    if (!isKnown && this.#strangers.size >= WAITING_STRANGERS_MAX) return false;
    if (!isKnown) this.#strangers.add(resume);
    this.#waiting.add(resume);
    return true;
  }

  #begin(): void {
    this.#frames = 0;
    for (const resume of this.#waiting) {
      if (this.isOver) return;
      this.#waiting.delete(resume);
      this.#strangers.delete(resume);
      resume();
    }
  }
}

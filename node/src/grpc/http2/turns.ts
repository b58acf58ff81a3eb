/**
 * Shares the event loop between the connections of a server and everything else. A minimal request
 * has a dozen bytes, so one read from each of a few sockets could delay heartbeats for seconds.
 */

/** For all connections together. Those with more frames wait for the next turn, in order. */
export const framesPerTurn = 1024;
/** Each waiting connection holds up to three reads of 64 KiB. */
export const waitingConnectionsMax = 256;

export class Turns {
  #frames = 0;
  readonly #waiting = new Set<() => void>();

  get isOver(): boolean {
    return this.#frames >= framesPerTurn;
  }

  countFrame(): void {
    this.#frames += 1;
    if (this.#frames === framesPerTurn) setImmediate(() => this.#begin());
  }

  /** Calls `resume` in a later turn. Returns false if too many wait already. */
  wait(resume: () => void): boolean {
    if (this.#waiting.size >= waitingConnectionsMax) return false;
    this.#waiting.add(resume);
    return true;
  }

  #begin(): void {
    this.#frames = 0;
    for (const resume of this.#waiting) {
      if (this.isOver) return;
      this.#waiting.delete(resume);
      resume();
    }
  }
}

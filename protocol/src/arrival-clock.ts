/**
 * Limits how long bytes may have waited before a server reads them. While a process is stopped or
 * too busy, requests wait in its socket buffers, and their deadlines pass unnoticed. A timer that
 * should have fired meanwhile shows it. Pure: the owner passes the time of its monotonic clock.
 */

/** How often `beat` must be called. */
export const ARRIVAL_BEAT_MS = 100;

/**
 * How long a write may wait in a client or proxy for a connection. Its headers already state the
 * remaining time, so a write that waits longer isn't sent.
 */
export const QUEUED_MS_MAX = 1_000;

/** Waits up to this are not reported: they are part of the margin that the API documents. */
const UNNOTICED_MS_MAX = 500;

/**
 * Bytes are read in the turn of the event loop after the one that accepted their connection, and a
 * timer may fire in between. So what is read now can be older than the last two beats, but not
 * older than the one before them.
 */
const BEATS_KEPT = 3;

/** Turns without a new connection after which everything that waited has been read. */
const QUIET_TURNS = 3;

/** Connections that can wait to be accepted: the backlog with which Node listens. */
const BACKLOG_MAX = 511;

/** Estimates how long a request waited in socket buffers, from the delays of a periodic timer. */
export class ArrivalClock {
  readonly #beats: number[] = [];
  /** Start of a stall from which connections may still wait to be accepted. */
  #stalledSinceMs: number | null = null;
  #quietTurns = 0;
  #accepted = 0;

  /** @param defer runs a task at the end of this turn of the event loop, as `setImmediate` does */
  beat(nowMs: number, defer: (task: () => void) => void): void {
    const last = this.#beats.at(-1) ?? nowMs;
    if (nowMs - last > UNNOTICED_MS_MAX) {
      this.#quietTurns = 0;
      this.#accepted = 0;
      if (this.#stalledSinceMs === null) this.#followTurns(defer);
      this.#stalledSinceMs ??= this.#beats[0] ?? nowMs;
    }
    this.#beats.push(nowMs);
    if (this.#beats.length > BEATS_KEPT) this.#beats.shift();
  }

  /** A connection was accepted. libuv accepts one in each turn, however many wait. */
  accept(): void {
    this.#accepted += 1;
    this.#quietTurns = -1;
  }

  /**
   * The longest time that a request read at `nowMs` may have waited; 0 when it isn't worth it.
   * @param connectedMs when its connection was accepted. Only a new one was in the backlog.
   */
  waitedMs(nowMs: number, connectedMs: number = nowMs): number {
    const oldestMs = this.#beats[0] ?? nowMs;
    const waitedMs = nowMs - ((connectedMs >= oldestMs ? this.#stalledSinceMs : null) ?? oldestMs);
    return waitedMs > UNNOTICED_MS_MAX ? waitedMs : 0;
  }

  /** Ends the stall once nothing from it can still wait. */
  #followTurns(defer: (task: () => void) => void): void {
    defer(() => {
      this.#quietTurns += 1;
      const isOver = this.#quietTurns >= QUIET_TURNS || this.#accepted > BACKLOG_MAX;
      if (isOver) this.#stalledSinceMs = null;
      else this.#followTurns(defer);
    });
  }
}

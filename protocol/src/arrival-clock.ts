/**
 * Estimates how long bytes may have waited before a server read them. While a process is stopped or
 * too busy, requests wait in its socket buffers, and their deadlines pass unnoticed. A late timer
 * reveals such a stall. Pure: the caller passes the time of its monotonic clock.
 */

/** Interval of the timer that an `ArrivalClock` uses to notice that the process was paused. */
export const ARRIVAL_BEAT_MS = 100;

/**
 * How long a write may wait in a client or proxy for a connection. Its headers already state the
 * remaining time, so a write that waits longer isn't sent.
 */
export const QUEUED_MS_MAX = 1_000;

/** Waits up to this long aren't reported, because the API's documented margin covers them. */
const UNNOTICED_MS_MAX = 500;

/**
 * How many timer ticks are remembered. Bytes are read one event loop turn after their connection is
 * accepted, and the timer may fire in between. So they can be older than the last two ticks, but
 * not older than the third.
 */
const BEATS_KEPT = 3;

/** After this many event loop turns without a new connection, the backlog has been read. */
const QUIET_TURNS = 3;

/** Maximum number of connections that wait to be accepted: Node's default listen backlog. */
const BACKLOG_MAX = 511;

/** Estimates how long a request waited in socket buffers, from the delays of a periodic timer. */
export class ArrivalClock {
  readonly #beats: number[] = [];
  /** When the event loop's last stall began. Null once the backlog of connections is read. */
  #stalledSinceMs: number | null = null;
  #quietTurns = 0;
  #accepted = 0;

  /**
   * Records a timer tick.
   * @param defer runs a task after this turn, as `setImmediate` does
   */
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

  /** Records an accepted connection. libuv accepts only one per event loop turn. */
  accept(): void {
    this.#accepted += 1;
    this.#quietTurns = -1;
  }

  /**
   * Returns how long a request read at `nowMs` may have waited unread, or 0 if negligible.
   * @param connectedMs when its connection was accepted. Only a new one was in the backlog.
   */
  waitedMs(nowMs: number, connectedMs: number = nowMs): number {
    const oldestMs = this.#beats[0] ?? nowMs;
    const waitedMs = nowMs - ((connectedMs >= oldestMs ? this.#stalledSinceMs : null) ?? oldestMs);
    return waitedMs > UNNOTICED_MS_MAX ? waitedMs : 0;
  }

  /** Ends an event loop stall once the connections that queued up during it have been read. */
  #followTurns(defer: (task: () => void) => void): void {
    defer(() => {
      this.#quietTurns += 1;
      const isOver = this.#quietTurns >= QUIET_TURNS || this.#accepted > BACKLOG_MAX;
      if (isOver) this.#stalledSinceMs = null;
      else this.#followTurns(defer);
    });
  }
}

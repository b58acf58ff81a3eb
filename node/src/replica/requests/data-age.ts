/**
 * Upper bound on the age of this node's data. A read barrier that was asked for at some moment
 * returns an index that covers every write acknowledged before that moment, because a majority
 * confirmed the leader afterwards. Once the index is applied, the state is as recent as that
 * moment. Messages from the leader prove nothing: they can be delayed, and this node can be
 * catching up. Only this node's monotonic clock is read.
 */
import type { LogIndex } from "../../raft/index.ts";

/** Every write acknowledged before `askedAtMs` is in the log up to `index`. */
export interface Confirmation {
  readonly askedAtMs: number;
  readonly index: LogIndex;
}

/**
 * A node that lags remembers only confirmations that lie further apart than this part of its lag:
 * about a thousand in a month. The age is then reported from an older one: too high, never too low.
 */
const RESOLUTION = 1 / 64;

export class DataAge {
  /** Confirmed, not applied yet; oldest first. */
  #pending: Confirmation[] = [];
  /** The state contains every write acknowledged before this moment. */
  #currentAsOfMs: number | null = null;

  confirmed(confirmation: Confirmation): void {
    const { askedAtMs } = confirmation;
    const oldestMs = this.#pending[0]?.askedAtMs ?? askedAtMs;
    const newestMs = this.#pending.at(-1)?.askedAtMs ?? Number.NEGATIVE_INFINITY;
    if (askedAtMs - newestMs < (askedAtMs - oldestMs) * RESOLUTION) return;
    this.#pending.push(confirmation);
  }

  applied(appliedIndex: LogIndex): void {
    if (this.#pending.length === 0) return;
    const later: Confirmation[] = [];
    for (const confirmation of this.#pending) {
      if (confirmation.index > appliedIndex) later.push(confirmation);
      else this.#raise(confirmation.askedAtMs);
    }
    this.#pending = later;
  }

  /** null: nothing was confirmed and applied since this node started. */
  ageMs(nowMs: number): number | null {
    return this.#currentAsOfMs === null ? null : nowMs - this.#currentAsOfMs;
  }

  #raise(momentMs: number): void {
    this.#currentAsOfMs = Math.max(momentMs, this.#currentAsOfMs ?? momentMs);
  }
}

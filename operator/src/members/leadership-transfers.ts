/**
 * Backoff for leadership transfers. A transfer that the leader accepts can still fail if the target
 * doesn't win, and each attempt pauses writes. The state is in memory only: a restart costs one
 * extra attempt.
 */
import type { ClusterKey } from "../reconcile/index.ts";

const BACKOFF_BASE_MS = 5_000;
const BACKOFF_MAX_MS = 60_000;
/** The backoff resets after this time without an attempt. */
const FORGOTTEN_AFTER_MS = 300_000;

interface Asked {
  readonly leader: string;
  readonly times: number;
  /** The time of the last transfer attempt, in monotonic ms. */
  readonly at: number;
}

/** `first`: request it. `again`: retry after a failed transfer. `wait`: still in backoff. */
export type TransferDecision = "first" | "again" | "wait";

export class LeadershipTransfers {
  readonly #asked = new Map<string, Asked>();
  readonly #monotonic: () => number;

  /**
   * Creates the limiter of leadership transfers.
   * @param monotonic a monotonic clock in ms
   */
  constructor(monotonic: () => number) {
    this.#monotonic = monotonic;
  }

  /** Decides whether a transfer may be requested now, and if so records the attempt. */
  take(key: ClusterKey, leader: string): TransferDecision {
    const now = this.#monotonic();
    const known = this.#asked.get(textOf(key));
    const isKnown = known?.leader === leader && now - known.at <= FORGOTTEN_AFTER_MS;
    const times = isKnown ? known.times : 0;
    const delayMs = Math.min(BACKOFF_MAX_MS, BACKOFF_BASE_MS * 2 ** (times - 1));
    if (isKnown && now < known.at + delayMs) return "wait";
    this.#asked.set(textOf(key), { leader, times: times + 1, at: now });
    return times === 0 ? "first" : "again";
  }

  forget(key: ClusterKey): void {
    this.#asked.delete(textOf(key));
  }
}

function textOf({ namespace, name }: ClusterKey): string {
  return `${namespace}/${name}`;
}

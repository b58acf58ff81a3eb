/**
 * Decides whether and when a failed attempt is retried. Pure.
 *
 * A write without an idempotency key is retried only if it certainly had no effect. Retrying one
 * with an unknown outcome could apply it twice, or make a compare-and-set conflict with itself (a
 * bug that jetcd and TiDB's client have had).
 */

/** How an attempt failed, as far as it matters for a retry. */
export type AttemptFailure =
  /** No byte was sent: the connection was refused, DNS failed, or the request was queued. */
  | { readonly type: "notSent" }
  /** The server didn't execute the request, and a retry may succeed. */
  | { readonly type: "rejected"; readonly retryAfterMs: number | null }
  /** The server didn't execute the request, and a retry won't help. */
  | { readonly type: "final" }
  /** The request was sent, but no conclusive response arrived. */
  | { readonly type: "broken" };

/** The kinds of request. An "idempotentWrite" has an idempotency key, so it's safe to retry. */
export type RequestKind = "read" | "idempotentWrite" | "write";

export type RetryVerdict = "retry" | "fail" | "outcomeUnknown";

/** Decides whether a request may be sent again. The caller checks limits and deadlines. */
export function judge(kind: RequestKind, failure: AttemptFailure): RetryVerdict {
  switch (failure.type) {
    case "notSent":
    case "rejected":
      return "retry";
    case "final":
      return "fail";
    case "broken":
      return kind === "write" ? "outcomeUnknown" : "retry";
  }
}

export interface BackoffSettings {
  readonly backoffBaseMs: number;
  readonly backoffMaxMs: number;
  /** Maximum pause that a server's Retry-After can impose. */
  readonly retryAfterMaxMs: number;
}

/** Returns an exponential pause with "equal jitter", and at least the capped Retry-After. */
export function backoffMs(
  retry: { readonly number: number; readonly retryAfterMs: number | null },
  settings: BackoffSettings,
  random: () => number,
): number {
  const ceiling = Math.min(
    settings.backoffMaxMs,
    settings.backoffBaseMs * 2 ** Math.min(retry.number, 30),
  );
  const own = ceiling / 2 + (ceiling / 2) * random();
  return Math.max(own, Math.min(retry.retryAfterMs ?? 0, settings.retryAfterMaxMs));
}

export interface RetryBudgetSettings {
  /** Retries that may be made in a burst. */
  readonly retryBudgetMax: number;
  /** What each request that is not a retry adds to the budget: 0.2 allows one retry in five. */
  readonly retryBudgetRatio: number;
}

/**
 * Limits retries so that they don't overload a struggling cluster (gRPC A6, Finagle). Each request
 * adds a fraction of a retry to the budget, and each retry takes one from it.
 */
export class RetryBudget {
  readonly #settings: RetryBudgetSettings;
  #balance: number;

  constructor(settings: RetryBudgetSettings) {
    this.#settings = settings;
    this.#balance = settings.retryBudgetMax;
  }

  get balance(): number {
    return this.#balance;
  }

  deposit(): void {
    const { retryBudgetMax, retryBudgetRatio } = this.#settings;
    this.#balance = Math.min(retryBudgetMax, this.#balance + retryBudgetRatio);
  }

  /** Takes one retry from the budget. Returns false if none is left. */
  withdraw(): boolean {
    if (this.#balance < 1) return false;
    this.#balance -= 1;
    return true;
  }
}

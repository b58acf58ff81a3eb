/**
 * Proposals whose callers got OUTCOME_UNKNOWN, and whose outcome may still become known. The audit
 * log needs it: a write that commits after its deadline changes the store like any other.
 */
import type { CommandResult } from "../../kv/index.ts";
import type { LateOutcome } from "../api.ts";

interface Awaited<Route> {
  readonly resolve: (result: CommandResult | null) => void;
  /** The leader that the proposal was last sent to, or null if it may have been applied unseen. */
  route: Route | null;
}

export class LateOutcomes<Route = never> {
  readonly #awaited = new Map<number, Awaited<Route>>();
  readonly #max: number;

  /** Tracks up to `max` proposals of unknown outcome. Beyond that, the oldest are forgotten. */
  constructor(max: number) {
    this.#max = max;
  }

  add(id: number, route: Route | null): LateOutcome {
    if (this.#awaited.size >= this.#max) {
      const [oldest = id] = this.#awaited.keys();
      this.#awaited.delete(oldest);
    }
    return new Promise((resolve) => this.#awaited.set(id, { resolve, route }));
  }

  /** Reports a proposal's outcome: its result, or null if it will never be applied. */
  settle(id: number, result: CommandResult | null): void {
    this.#awaited.get(id)?.resolve(result);
    this.#awaited.delete(id);
  }

  /** Reports a rejected proposal as never applied, unless it was resent after that rejection. */
  dismiss(id: number, route: Route): void {
    if (this.#awaited.get(id)?.route === route) this.settle(id, null);
  }

  /** Reports proposals as never applied if their destination can no longer commit them. */
  dismissAll(hasEnded: (route: Route) => boolean): void {
    for (const [id, { route }] of this.#awaited) {
      if (route !== null && hasEnded(route)) this.settle(id, null);
    }
  }

  /** Marks all tracked proposals as possibly applied, so none is reported as never applied. */
  doubt(): void {
    for (const awaited of this.#awaited.values()) awaited.route = null;
  }

  /** Stops tracking all proposals, so that their outcomes stay unknown. */
  clear(): void {
    this.#awaited.clear();
  }
}

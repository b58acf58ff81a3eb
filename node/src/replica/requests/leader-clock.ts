/**
 * Expresses this node's deadlines in the leader's clock. A forwarded write may wait for any time in
 * buffers of stopped processes, so only the leader can tell whether its deadline has passed. No two
 * clocks need to agree: the leader sends its monotonic time, and what it sent was true when it
 * arrived or earlier. A deadline derived from it is never too late, and early by the delay of that
 * message.
 */
import type { Term } from "../../raft/index.ts";

export class LeaderClock {
  #term: Term | null = null;
  /** The leader's clock minus this node's, at least. */
  #aheadMs = 0;

  /** @param leaderMs what the leader of `term` sent, which arrived at `nowMs` */
  heard(term: Term, leaderMs: number, nowMs: number): void {
    if (this.#term !== null && term < this.#term) return;
    this.#term = term;
    this.#aheadMs = leaderMs - nowMs;
  }

  /** Whether the leader of `term` has sent its time. */
  knows(term: Term): boolean {
    return this.#term === term;
  }

  /** A time of this node in the clock of the leader that was heard last, in whole milliseconds. */
  toLeaderMs(ms: number): number {
    // Whoever has the peer secret can send any time. Messages have room for safe integers only.
    const leaderMs = Math.min(Number.MAX_SAFE_INTEGER, ms + this.#aheadMs);
    return Math.max(0, Math.floor(leaderMs));
  }
}

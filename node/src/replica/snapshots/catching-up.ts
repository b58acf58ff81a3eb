/**
 * The followers that have installed a snapshot and lag since. The log after it must stay for them:
 * while clients write, the next snapshot would be just as outdated when it arrives.
 */
import type { NodeId, RaftStatus } from "../../raft/index.ts";

/** A follower that is silent for longer is gone. A restart takes less. */
export const SILENCE_MS_MAX = 60_000;

export class CatchingUp {
  /** When each of them was active last. */
  readonly #activeAtMs = new Map<NodeId, number>();
  readonly #gapMax: number;

  /** @param gapMax entries that a follower may lack and still count as caught up */
  constructor(gapMax: number) {
    this.#gapMax = gapMax;
  }

  /** A follower has installed a snapshot. */
  begin(id: NodeId, nowMs: number): void {
    this.#activeAtMs.set(id, nowMs);
  }

  /** Those that still lag. There are none on a node that doesn't lead. */
  followers({ progress, lastIndex }: RaftStatus, nowMs: number): ReadonlySet<NodeId> {
    for (const [id, lastActiveAtMs] of this.#activeAtMs) {
      const peer = progress.find((each) => each.id === id);
      const isActive = peer?.recentActive === true;
      const activeAtMs = isActive ? nowMs : lastActiveAtMs;
      const hasCaughtUp = isActive && lastIndex - peer.matchIndex <= this.#gapMax;
      const isGone = peer === undefined || nowMs - activeAtMs > SILENCE_MS_MAX;
      if (hasCaughtUp || isGone) this.#activeAtMs.delete(id);
      else this.#activeAtMs.set(id, activeAtMs);
    }
    return new Set(this.#activeAtMs.keys());
  }
}

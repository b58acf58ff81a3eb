/**
 * Decides when a leader hands over to a member in a more preferred zone (etcd-io/etcd#11836). Pure.
 *
 * A transfer delays writes, and isn't urgent. So it waits until the members have been stable for a
 * while, which they aren't during a rolling update, and it waits longer each time that it's repeated.
 */
import type { NodeId, RaftStatus } from "../raft/index.ts";
import type { Placement } from "./ports.ts";

/** How long the same members must have been fit and caught up. */
export const STABLE_MS = 30_000;
/** While a member is missing, an update may be waiting for it. So the wait is this much longer. */
const DEGRADED_FACTOR = 10;
const DOUBLINGS_MAX = 6;
/** After this long without a transfer, the earlier ones no longer lengthen the wait. */
const FORGET_MS = 3_600_000;

export interface PlacementFacts {
  readonly nowMs: number;
  readonly status: Pick<RaftStatus, "id" | "term" | "commitIndex" | "configuration" | "progress">;
  /** Returns what a member, or the leader itself, has last announced. */
  placementOf(id: NodeId): Placement | undefined;
}

/** Returns a zone's position in the list. Unlisted zones come last. */
function rankOf({ zone, preferredZones }: Placement): number {
  return [...preferredZones, zone].indexOf(zone);
}

export class LeaderPlacement {
  /** Describes the term and the fit members, to detect a change. */
  #stable = { members: "", sinceMs: 0 };
  #transfers = { count: 0, lastMs: 0 };
  #lastCommitIndex = 0;

  /** Returns the member to hand over to now, or null. Call it on the leader about once a second. */
  choose({ nowMs, status, placementOf }: PlacementFacts): NodeId | null {
    const { id: self, term, progress, configuration } = status;
    // Under load, a follower always lacks a few entries. It must have those of the last call.
    const needed = this.#lastCommitIndex;
    this.#lastCommitIndex = status.commitIndex;
    const fit = progress.flatMap(({ id, recentActive, matchIndex }) => {
      const placement = placementOf(id);
      return placement?.isFit && recentActive && matchIndex >= needed ? { id, ...placement } : [];
    });
    const own = placementOf(self);
    const members = JSON.stringify([term, own?.preferredZones, progress.length, fit]);
    if (members !== this.#stable.members) this.#stable = { members, sinceMs: nowMs };
    const [best] = fit
      .filter(({ id }) =>
        configuration.members.some((one) => one.id === id && one.role === "voter"),
      )
      // A member with other preferences might hand the leadership straight back.
      .filter(({ preferredZones }) => preferredZones.join() === own?.preferredZones.join())
      .sort((one, other) => rankOf(one) - rankOf(other));
    if (own === undefined || best === undefined || rankOf(best) >= rankOf(own)) return null;
    const count = nowMs - this.#transfers.lastMs < FORGET_MS ? this.#transfers.count : 0;
    const factor = Math.max(
      2 ** Math.min(count, DOUBLINGS_MAX),
      fit.length < progress.length ? DEGRADED_FACTOR : 1,
    );
    if (nowMs - this.#stable.sinceMs < factor * STABLE_MS) return null;
    this.#stable.sinceMs = nowMs;
    this.#transfers = { count: count + 1, lastMs: nowMs };
    return best.id;
  }
}

/**
 * Decides when a leader hands over to a member in a more preferred zone (etcd-io/etcd#11836). Pure.
 *
 * A transfer delays writes, and isn't urgent. So it waits until the members have been stable for a
 * while, which they aren't during a rolling update, and it waits longer each time that it's repeated.
 */
import type { NodeId, RaftStatus } from "../raft/index.ts";
import type { Placement } from "./ports.ts";

/** How long all members must have been fit and caught up. */
export const STABLE_MS = 30_000;
/** How long only the target must. Until then, an update may be waiting for a missing member. */
const DEGRADED_MS = 300_000;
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

/** Describes the members' zones if all are known and none is preferred, as after a typo. Else "". */
export function describeUnpreferred({ status, placementOf }: PlacementFacts): string {
  const wanted = placementOf(status.id)?.preferredZones ?? ["*"];
  const zones = status.configuration.members.map(({ id }) => placementOf(id)?.zone);
  if (["*", ...zones].some((zone) => zone === undefined || wanted.includes(zone))) return "";
  const actual = zones.map((zone) => zone || "unknown").join(", ");
  return `no member is in a preferred zone (${wanted.join(", ")}); their zones are: ${actual}`;
}

export class LeaderPlacement {
  /** The chosen member and the term, and since when they've been the same. */
  #target = { name: "", sinceMs: 0 };
  /** When a member was last missing. */
  #degradedAtMs = Number.NEGATIVE_INFINITY;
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
    if (fit.length < progress.length) this.#degradedAtMs = nowMs;
    const [best] = fit
      .filter(({ id }) =>
        configuration.members.some((one) => one.id === id && one.role === "voter"),
      )
      // A member with other preferences might hand the leadership straight back.
      .filter(({ preferredZones }) => preferredZones.join() === own?.preferredZones.join())
      .sort((one, other) => rankOf(one) - rankOf(other));
    const name = `${term} ${best?.id} ${own?.preferredZones}`;
    if (name !== this.#target.name) this.#target = { name, sinceMs: nowMs };
    if (own === undefined || best === undefined || rankOf(best) >= rankOf(own)) return null;
    const count = nowMs - this.#transfers.lastMs < FORGET_MS ? this.#transfers.count : 0;
    const backoffMs = STABLE_MS * 2 ** Math.min(count, DOUBLINGS_MAX);
    const isStable = nowMs - this.#degradedAtMs > STABLE_MS;
    if (nowMs - this.#target.sinceMs < Math.max(backoffMs, isStable ? 0 : DEGRADED_MS)) return null;
    this.#target.sinceMs = nowMs;
    this.#transfers = { count: count + 1, lastMs: nowMs };
    return best.id;
  }
}

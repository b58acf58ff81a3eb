/**
 * The fence: which keys a shard may write, and at which revisions it may read them. It depends only
 * on the shard's own state, so a router with outdated knowledge gets a rejection, never wrong data.
 */
import { ALL_KEYS, covers, findInterval, hasKey, overlaps } from "./intervals.ts";
import type { Interval, ShardMap, ShardState } from "./types.ts";

export const SHARDS_MAX = 16;

export const NO_MAP: ShardMap = {
  version: 0,
  shards: [],
  prefixes: [],
  balances: true,
  dedicated: [],
  retainMs: 0,
  goal: null,
  move: null,
  cancelReason: "",
  last: null,
  recovery: null,
};

/** Returns the state of a shard that joins a store. Shard 0 starts with all keys. */
export function firstShardState(shard: number, map: ShardMap): ShardState {
  return {
    shard,
    map,
    owned: shard === 0 ? [{ ...ALL_KEYS, since: 0, source: 0, restsUntilMs: 0 }] : [],
    past: [],
    floor: 0,
    frozen: null,
    decided: { move: 0, until: null, atMs: 0 },
    incoming: null,
    begun: 0,
    adopted: 0,
    garbage: [],
    splitAt: 0,
    regroupedAt: 0,
    pausedAt: 0,
  };
}

/** Whether the store has several shards, so that keys can be on other shards. */
export function isSharded(state: ShardState | undefined): boolean {
  return state !== undefined && (state.shard > 0 || state.map.shards.length > 1);
}

/** Whether this shard takes its revisions from shard 0. */
export function isParticipant(state: ShardState | undefined): boolean {
  return state !== undefined && state.shard > 0;
}

export function owns({ owned }: ShardState, { start, end }: Interval): boolean {
  for (let key = start; key < end; ) {
    const tenure = findInterval(owned, key);
    if (tenure === undefined) return false;
    key = tenure.end;
  }
  return true;
}

export function acceptsWrites(state: ShardState, interval: Interval): boolean {
  if (state.pausedAt > 0) return false;
  return owns(state, interval) && !(state.frozen !== null && overlaps(state.frozen, interval));
}

/**
 * Whether a shard must delete leftover records before it receives a range. It may keep other ranges
 * that it has released, as it does while their new owner is down.
 */
export function mustPurgeBefore({ garbage, past }: ShardState, range: Interval): boolean {
  return garbage.some(({ move }) => {
    const released = past.filter((one) => one.move === move);
    return released.length === 0 || released.some((one) => overlaps(one, range));
  });
}

/** Whether watches see an event. A shard's cleanup of keys that it doesn't own is hidden. */
export function isVisibleEvent(
  { owned, past }: ShardState,
  key: string,
  revision: number,
): boolean {
  if (revision > (findInterval(owned, key)?.since ?? revision)) return true;
  return past.some((one) => one.since < revision && revision < one.until && hasKey(one, key));
}

/**
 * Returns the highest revision of the rows that a historical read may use, or infinity. Later rows
 * are from after the range moved away from this shard and back.
 *
 * @returns null if this shard can't serve the interval at the revision in one read
 */
export function readCeiling(
  state: ShardState,
  interval: Interval,
  revision: number,
): number | null {
  const isRead = (one: Interval & { readonly since: number }): boolean =>
    one.since <= revision && overlaps(one, interval);
  const tenures = [
    ...state.owned.filter(isRead).map((one) => ({ ...one, purgedAt: null })),
    ...state.past.filter((one) => revision <= one.until && isRead(one)),
  ];
  const purgedAt = tenures[0]?.purgedAt ?? null;
  if (!covers(tenures, interval) || tenures.some((one) => one.purgedAt !== purgedAt)) return null;
  return purgedAt ?? Number.POSITIVE_INFINITY;
}

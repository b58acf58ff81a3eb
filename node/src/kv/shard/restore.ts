/**
 * Derives the shards' states in a restored store from those in a backup. A move may be at any step,
 * and salvaged shards are from different moments, so a key may have several owners, or none.
 */
import { firstShardState } from "./fence.ts";
import { ALL_KEYS, byStart, clip, encloses, subtract } from "./intervals.ts";
import type { Interval, Loss, ShardMap, ShardState, Tenure } from "./types.ts";

export interface RestoredShards {
  /** Each shard's sharding state after a restore. Its member addresses aren't updated yet. */
  readonly states: readonly ShardState[];
  /** Key ranges that no restored shard has in full. Only a recovery from quorum loss has any. */
  readonly incomplete: readonly Interval[];
  /** The key ranges that no intact shard owns, and what is left of each. */
  readonly losses: readonly Loss[];
}

/**
 * Computes which shard owns which keys after a restore.
 * @param states of all shards, by number
 * @param intact the shards that have lost nothing and still serve, so they keep what they own
 * @param heir the shard that gets the key ranges of which no shard has a copy
 */
export function restoreShards(
  states: readonly ShardState[],
  intact: readonly number[] = [],
  heir = 0,
): RestoredShards {
  const tenures: Tenure[] = [];
  let unowned: readonly Interval[] = [ALL_KEYS];
  const assign = (source: number, range: Interval, restsUntilMs = 0): void => {
    for (const part of clip(unowned, range))
      tenures.push({ ...part, since: 0, source, restsUntilMs });
    unowned = subtract(unowned, range);
  };
  // If shard 0 was lost during a handover, only the target may have learned of it. So an intact
  // shard keeps a frozen range only if no other shard has a newer copy.
  const kept = states.flatMap(({ shard, owned, frozen }) => {
    const serving = frozen === null ? owned : subtract(owned, frozen);
    return intact.includes(shard) ? serving.map((tenure) => ({ ...tenure, shard })) : [];
  });
  for (const { shard, start, end } of kept.sort((one, other) => other.since - one.since))
    assign(shard, { start, end });
  const orphaned = unowned;
  // Give each unowned key range to the shard whose complete copy of it is the newest.
  const copies = states.flatMap(completeCopies).sort((one, other) => other.since - one.since);
  for (const copy of copies) assign(copy.shard, copy, copy.restsUntilMs);
  const incomplete = unowned;
  for (const { shard, incoming } of states) if (incoming !== null) assign(shard, incoming.move);
  // The heir keeps the records that it hasn't purged yet.
  for (const range of states[heir]?.garbage ?? []) assign(heir, range);
  const empty = unowned;
  assign(heir, ALL_KEYS);
  const losses = firstLosses([
    ...empty.map((range) => ({ ...range, lost: "allKeys" as const })),
    ...incomplete.map((range) => ({ ...range, lost: "someKeys" as const })),
    ...orphaned.map((range) => ({ ...range, lost: "recentWrites" as const })),
  ]);
  tenures.sort(byStart);
  const idle = { goal: null, move: null, cancelReason: "", last: null, recovery: null };
  const map = { ...newestMap(states.map((state) => state.map)), ...idle };
  const restore = (state: ShardState): ShardState => {
    const { shard, splitAt, regroupedAt } = state;
    const owned = tenures.filter(({ source }) => source === shard);
    const garbage = owned.reduce(subtract, storedRanges(state));
    return { ...firstShardState(shard, map), owned, garbage, splitAt, regroupedAt };
  };
  return { states: states.map(restore), incomplete, losses };
}

/** Sorts losses and makes them disjoint. Where they overlap, the earlier one in the list counts. */
export function firstLosses(losses: readonly Loss[]): readonly Loss[] {
  const disjoint: Loss[] = [];
  for (const loss of losses) disjoint.push(...disjoint.reduce<readonly Loss[]>(subtract, [loss]));
  return disjoint.sort(byStart);
}

/** Returns a fingerprint of all the shard state that `restoreShards` depends on. */
export function fingerprintOf(state: ShardState): string {
  const { map, begun, adopted, incoming, decided, garbage, floor } = state;
  const purges = garbage.filter(({ move }) => move > 0).map(({ start }) => start);
  return JSON.stringify([map.version, begun, adopted, !incoming, decided.move, floor, purges]);
}

/**
 * Returns what a running shard owns, and what it must delete, so that it owns exactly `ranges`.
 * @param since the revision at which its ownership of newly gained ranges begins
 */
export function reassign(
  state: ShardState,
  ranges: readonly Interval[],
  since: number,
): Pick<ShardState, "owned" | "garbage"> {
  const kept = ranges.flatMap((range) => clip(state.owned, range));
  const gained = kept
    .reduce<readonly Interval[]>(subtract, ranges)
    .map((range) => ({ ...range, since, source: state.shard, restsUntilMs: 0 }));
  const garbage = ranges.reduce(subtract, storedRanges(state));
  return { owned: [...kept, ...gained].sort(byStart), garbage };
}

/** Returns the key ranges a shard has in full: owned, or moved away but not yet being deleted. */
function completeCopies({ shard, owned, past, garbage }: ShardState) {
  const released = past.filter((one) =>
    garbage.some((left) => left.move === one.move && encloses(left, one)),
  );
  return [...owned, ...released].map((tenure) => ({ ...tenure, shard }));
}

/** Returns the ranges in which a shard may have records. */
function storedRanges({ owned, incoming, garbage }: ShardState): ShardState["garbage"] {
  return [
    ...owned.map((one) => ({ ...one, keys: 0, bytes: 0 })),
    ...(incoming === null ? [] : [{ ...incoming.move, ...incoming }]),
    ...garbage,
  ].map(({ start, end, keys, bytes }) => ({ start, end, keys, bytes, move: 0 }));
}

/** Returns the shard map with the highest version from a list that must not be empty. */
export function newestMap(maps: readonly ShardMap[]): ShardMap {
  return maps.reduce((newest, map) => (map.version > newest.version ? map : newest));
}

/** Records in the shard map what a store has lost that was salvaged as a whole. */
export function withLosses(restored: RestoredShards, outdated: readonly number[]): RestoredShards {
  const { states } = restored;
  const ranges = outdated.flatMap((shard) => states[shard]?.owned ?? []);
  const losses = firstLosses([
    ...restored.losses.filter(({ lost }) => lost !== "recentWrites"),
    ...ranges.map(({ start, end }) => ({ start, end, lost: "recentWrites" as const })),
  ]);
  const recovery = losses.length === 0 ? null : { replaced: "", losses };
  return {
    ...restored,
    losses,
    states: states.map((one) => ({ ...one, map: { ...one.map, recovery } })),
  };
}

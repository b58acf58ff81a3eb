/**
 * Derives which shards a store had at a restore's target time or revision, and which keys each
 * owned. Each shard's restore process must get the same result. It replays a shard's log to learn
 * what it owned, unless archived samples show that this didn't change near the target.
 */
import type { RestoreTarget } from "@kvcluster/protocol";
import { ByteReader } from "../../codec/index.ts";
import {
  ALL_KEYS,
  covers,
  fingerprintOf,
  firstShardState,
  isSharded,
  newestMap,
  overlaps,
  restoreShards,
  type ShardState,
  shardStateFormat,
} from "../../kv/index.ts";
import { type Catalog, CatalogReader } from "../catalog.ts";
import { type StateSample, samplePath } from "../names.ts";
import { DamageError, readObject, timeOf } from "../objects.ts";
import { type Chain, chainsOf, compareTo, includes, notRestorable } from "../periods.ts";
import { type Archive, ArchiveError } from "../ports.ts";
import { type StoreCatalog, shardDirectoryOf } from "../store-catalog.ts";
import { listSegments, readLog } from "./downloads.ts";

export interface RestoredShard {
  readonly catalog: Catalog;
  /** The key ranges and shard map that this shard is restored with. Undefined if unsharded. */
  readonly state: ShardState | undefined;
  /** A hash of the key ranges that the shard should own after a restore to a point in time. */
  readonly fingerprint?: string;
}

export interface LayoutRequest {
  readonly archive: Archive;
  readonly store: StoreCatalog;
  readonly target: RestoreTarget;
  /** Replays a shard's archive to the restore target, and returns its sharding state. */
  replay(catalog: Catalog): Promise<ShardState | undefined>;
}

/** Derives a restore's layout. @returns the shards by number @throws ArchiveError */
export async function readLayout(request: LayoutRequest): Promise<readonly RestoredShard[]> {
  const { archive, store, target } = request;
  const home = await stateAt(request, store.home);
  if (home === undefined || !isSharded(home)) return [{ catalog: store.home, state: undefined }];
  const shards = [{ catalog: store.home, state: home }];
  let { map } = home;
  for (let entry = map.shards[1]; entry !== undefined; entry = map.shards[shards.length]) {
    const directory = shardDirectoryOf(store, entry.clusterId);
    const catalog =
      store.catalogs.get(directory) ?? (await new CatalogReader(archive.store, directory).read());
    const state = (await stateAt(request, catalog)) ?? firstShardState(shards.length, map);
    shards.push({ catalog, state });
    if (shards.length < map.shards.length) continue;
    // Keep adding shards to the restore until every key has an owner. At the restore point, keys
    // may have moved to a shard that shard 0's copy of the shard map doesn't list yet.
    const known = finishMoves(shards.map((one) => one.state));
    if (
      covers(
        known.flatMap(({ owned }) => owned),
        ALL_KEYS,
      )
    )
      break;
    const larger = known.map((one) => one.map).filter((one) => one.shards.length > shards.length);
    map = newestMap([map, ...larger]);
  }
  // Set the shard map's version to 1, so that all restore processes derive the same map. An idle
  // store can change the version without a new revision.
  const states = shards.map(({ state }) => ({ ...state, map: { ...map, version: 1 } }));
  const prefixes = [...new Set(shards.flatMap(({ state }) => state.map.prefixes))].sort();
  const settled = (target.type === "time" ? states : finishMoves(states)).map((one) => ({
    ...one,
    map: { ...one.map, prefixes },
  }));
  const restored = restoreShards(settled);
  if (restored.incomplete.length > 0) {
    const why =
      "a range was moving at that moment, and the shards' clocks disagree about its owner";
    throw new ArchiveError("ARCHIVE_GAP", `${why}: restore to a revision or to another time`);
  }
  return shards.map(({ catalog, state }, number) => ({
    catalog,
    state: restored.states[number],
    ...(target.type === "time" && { fingerprint: fingerprintOf(state) }),
  }));
}

/**
 * Decides which shard owns each key range that was moving at the restore point. The destination
 * shard gets the range if the source had already given it up, which it does only after a complete
 * copy. An ownerless range goes to the destination of the last move that its source had decided.
 */
function finishMoves(states: readonly ShardState[]): readonly ShardState[] {
  const finished = [...states];
  const moves = states.flatMap(({ incoming }) => incoming?.move ?? []);
  for (const move of moves.sort((one, other) => other.id - one.id)) {
    const { id, from, to, start, end } = move;
    const state = states[to];
    const isOwned = finished.some(({ owned }) => owned.some((one) => overlaps(one, move)));
    if (state === undefined || isOwned || (states[from]?.decided.move ?? 0) < id) continue;
    const tenure = { start, end, since: Number.MAX_SAFE_INTEGER, source: from, restsUntilMs: 0 };
    finished[to] = { ...state, incoming: null, owned: [...state.owned, tenure] };
  }
  return finished;
}

/** Finds the last entry to replay for a time. It reads the entries, because clocks can jump. */
async function indexAt(
  { archive, target }: LayoutRequest,
  catalog: Catalog,
  { fulls, last }: Chain,
): Promise<number> {
  if (target.type !== "time") return last;
  const start = fulls.findLast((one) => compareTo(one, target) <= 0)?.index ?? last;
  for await (const { first, timeMs } of listSegments(archive, catalog, { after: start, last })) {
    if (timeMs < target.timeMs) continue;
    const after = Math.max(start, first - 1);
    for await (const { entries } of readLog(archive, catalog, { after, last })) {
      const later = entries.find((one) => timeOf(one) > target.timeMs);
      if (later !== undefined) return later.index - 1;
    }
    break;
  }
  return last;
}

async function stateAt(request: LayoutRequest, catalog: Catalog): Promise<ShardState | undefined> {
  const { archive, target, replay } = request;
  const { samples, directory } = catalog;
  const chains = chainsOf(catalog);
  const chain = chains.findLast((one) => includes(one, target));
  if (chain === undefined) throw notRestorable(chains, target);
  if (samples.length === 0) return undefined;
  const last = await indexAt(request, catalog, chain);
  const isReached = ({ index, revision }: StateSample["since"]): boolean =>
    index <= last && (target.type !== "revision" || revision <= target.revision);
  const base = samples.findLast(isReached);
  const later = samples.filter((one) => !isReached(one) && isReached(one.since));
  if (base === undefined) return later.length === 0 ? undefined : await replay(catalog);
  const states: ShardState[] = [];
  try {
    for (const sample of [base, ...later]) {
      const plain = await readObject(archive, samplePath(directory, sample), { ...sample, id: "" });
      states.push(shardStateFormat.read(new ByteReader(plain)));
    }
  } catch (error) {
    // If the saved sharding state is damaged or its encryption key is gone, replay the log.
    const lacksKey = error instanceof ArchiveError && error.code === "ARCHIVE_KEY_MISSING";
    if (!(error instanceof DamageError || lacksKey)) throw error;
    return await replay(catalog);
  }
  return new Set(states.map(fingerprintOf)).size === 1 ? states[0] : await replay(catalog);
}

/**
 * Checks that a shard's replayed state matches the key ranges that the restore assumed for it.
 * @throws ArchiveError ARCHIVE_DAMAGED if not, since keys could be lost
 */
export function checkLayout(
  { catalog, state, fingerprint }: RestoredShard,
  replayed: ShardState | undefined,
): void {
  const isAssumed = !fingerprint || !replayed || fingerprint === fingerprintOf(replayed);
  if (state === undefined ? !isSharded(replayed) : isAssumed && agrees(state, replayed)) return;
  const what = `objects in ${catalog.directory}/states are missing`;
  throw new ArchiveError("ARCHIVE_DAMAGED", `${what}: put them back, or restore another point`);
}

function agrees(
  { shard, map, owned, garbage }: ShardState,
  replayed: ShardState | undefined,
): boolean {
  const actual = replayed ?? firstShardState(shard, map);
  const stored = [
    ...actual.owned,
    ...actual.garbage,
    ...(actual.incoming ? [actual.incoming.move] : []),
  ];
  return (
    owned.every((one) => covers(stored, one)) &&
    actual.owned.every((one) => covers([...owned, ...garbage], one))
  );
}

/**
 * Derives which shards a store had at a restore's target time or revision, and which keys each
 * owned. Each shard's restore process must get the same result. It replays a shard's log to learn
 * what it owned, unless archived samples show that this didn't change near the target.
 */
import type { RestoreTarget } from "@kvcluster/protocol";
import { ByteReader } from "../../codec/index.ts";
import {
  covers,
  fingerprintOf,
  firstShardState,
  isSharded,
  restoreShards,
  type ShardState,
  shardStateFormat,
} from "../../kv/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import { type Catalog, CatalogReader } from "../catalog.ts";
import { type StateSample, samplePath } from "../names.ts";
import { DamageError, readObject } from "../objects.ts";
import { chainsOf, includes, notRestorable } from "../periods.ts";
import { type Archive, ArchiveError } from "../ports.ts";
import { type StoreCatalog, shardDirectoryOf } from "../store-catalog.ts";

export interface RestoredShard {
  readonly catalog: Catalog;
  /** The key ranges and shard map that this shard is restored with. Undefined if unsharded. */
  readonly state: ShardState | undefined;
  /** Where this shard's replay ends. All stop at one revision, unless they're idle before it. */
  readonly target: RestoreTarget;
}

export interface LayoutRequest {
  readonly archive: Archive;
  readonly store: StoreCatalog;
  readonly target: RestoreTarget;
  /** Replays a shard's archive up to a target, and returns its state there. */
  replay(
    catalog: Catalog,
    target: RestoreTarget,
  ): Promise<Pick<StateSummary, "revision" | "settings">>;
}

/**
 * Derives a restore's layout.
 * @returns the shards by number
 * @throws ArchiveError
 */
export async function readLayout(asked: LayoutRequest): Promise<readonly RestoredShard[]> {
  const { archive, store } = asked;
  const target = await commonTarget(asked);
  const request = { ...asked, target };
  const home = target.type === "time" ? undefined : await stateAt(request, store.home);
  if (home === undefined || !isSharded(home))
    return [{ catalog: store.home, state: undefined, target }];
  const { map } = home;
  const shards = [{ catalog: store.home, state: home, target }];
  for (const { clusterId } of map.shards.slice(1)) {
    const directory = shardDirectoryOf(store, clusterId);
    const catalog =
      store.catalogs.get(directory) ?? (await new CatalogReader(archive.store, directory).read());
    const revision = store.end?.idleSince[directory] ?? Number.POSITIVE_INFINITY;
    const isIdle = target.type === "revision" && revision < target.revision;
    const own = { ...request, target: isIdle ? { ...target, revision } : target };
    const state = (await stateAt(own, catalog)) ?? firstShardState(shards.length, map);
    shards.push({ catalog, state, target: own.target });
  }
  // Set the shard map's version to 1, so that all restore processes derive the same map. An idle
  // store can change the version without a new revision.
  const restored = restoreShards(
    shards.map(({ state }) => ({ ...state, map: { ...map, version: 1 } })),
  );
  if (restored.incomplete.length > 0) {
    const why = "no shard owns some keys at that point, because a shard had lost data";
    throw new ArchiveError("ARCHIVE_GAP", `${why}: restore to another point`);
  }
  return shards.map((shard, number) => ({ ...shard, state: restored.states[number] }));
}

/**
 * Converts a time to the revision that shard 0 had then, if the store was sharded. The shards' own
 * clocks would split a write that spans them.
 */
async function commonTarget({ store, target, replay }: LayoutRequest): Promise<RestoreTarget> {
  if (target.type !== "time" || store.home.samples.length === 0) return target;
  const { revision, settings } = await replay(store.home, target);
  if (!isSharded(settings.sharding)) return target;
  const period = store.periods.findLast((one) => includes(one, target));
  if (period === undefined) throw notRestorable(store.periods, target);
  // The revision is outside the period only if clocks have jumped, or differ between the shards.
  const { from, to } = period;
  return { type: "revision", revision: Math.min(Math.max(revision, from.revision), to.revision) };
}

async function stateAt(request: LayoutRequest, catalog: Catalog): Promise<ShardState | undefined> {
  const { archive, target } = request;
  const replay = async (one: Catalog) => (await request.replay(one, target)).settings.sharding;
  const { samples, directory } = catalog;
  const chains = chainsOf(catalog);
  const chain = chains.findLast((one) => includes(one, target));
  if (chain === undefined) throw notRestorable(chains, target);
  if (samples.length === 0) return undefined;
  const isReached = ({ index, revision }: StateSample["since"]): boolean =>
    index <= chain.last && (target.type !== "revision" || revision <= target.revision);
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
  { catalog, state }: RestoredShard,
  replayed: ShardState | undefined,
): void {
  if (state === undefined ? !isSharded(replayed) : agrees(state, replayed)) return;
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

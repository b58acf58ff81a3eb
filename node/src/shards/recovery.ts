/**
 * Replaces shards that have lost their quorum with salvaged clusters, while the other shards keep
 * serving (docs/internals/sharding.md). A shard without a survivor is replaced in the same way, by
 * a cluster that was built from the archive, from a backup, or empty.
 *
 * A salvaged cluster serves none of its keys until the shard map names it. Its survivor may have
 * missed moves, so every shard's ranges are first reset to give each key one owner. Each reset and
 * the change of the map is a compare-and-swap, so an interrupted recovery can be repeated.
 */
import {
  type Command,
  clip,
  fingerprintOf,
  firstLosses,
  type Interval,
  type Loss,
  lateFinish,
  newestMap,
  restoreShards,
  type ShardEntry,
  type ShardMap,
  type ShardState,
  type ShardStep,
} from "../kv/index.ts";
import { type Deadline, ReplicaError } from "../replica/index.ts";
import { highestRevision, stateOf } from "./routing/topology.ts";
import type { RequestOf, ResponseOf, Standing } from "./rpc/calls.ts";
import type { ShardClient } from "./rpc/shard-client.ts";

/**
 * Recovering shard 0 rounds the shard map's version up to a multiple of this, to exceed any version
 * that was lost. Rounding makes repeated and concurrent attempts pick the same version.
 */
const VERSION_GAP = 1_000_000;

export interface Candidate extends Omit<ShardEntry, "phase">, Partial<Pick<Standing, "written">> {
  readonly state: ShardState;
}

export interface RecoveryPlan {
  /** The numbers of the lost shards that the recovery replaces with rebuilt clusters. */
  readonly replaced: readonly number[];
  /** The commands to propose to the shards, in order. Afterwards, the recovery is replanned. */
  readonly steps: readonly { readonly shard: number; readonly step: ShardStep }[];
  /** The key ranges that may have lost keys, because no remaining shard has a complete copy. */
  readonly incomplete: readonly Interval[];
}

interface ReadPlan extends RecoveryPlan {
  /** By shard number. */
  readonly standings: readonly Standing[];
}

function conflict(detail: string): ReplicaError {
  return new ReplicaError("SHARDING_CONFLICT", detail);
}

/**
 * Plans the next steps of a shard recovery. Pure.
 * @param candidates by shard number, with states of one moment. Any beyond the map are ignored.
 * @param revision a revision higher than that of every shard
 * @throws ReplicaError SHARDING_CONFLICT
 */
export function planRecovery(candidates: readonly Candidate[], revision: number): RecoveryPlan {
  const before = newestMap(candidates.map(({ state }) => state.map));
  const shards = before.shards.map(({ phase }, number) => {
    const candidate = candidates[number];
    if (candidate === undefined) throw conflict(`shard ${number} is missing: name all shards`);
    return { ...candidate, phase, number };
  });
  const replaced = shards.filter((one) => isReplacement(before, one)).map(({ number }) => number);
  if (replaced.length === 0) return { replaced, steps: [], incomplete: [] };
  const intact = shards.filter(({ number }) => !replaced.includes(number));
  const { states, incomplete, losses } = restoreShards(
    shards.map(({ state }) => state),
    intact.map(({ number }) => number),
    replaced[0],
  );
  const lostIds = replaced.map((number) => before.shards[number]?.clusterId).join();
  // The lost shard 0 may have committed the parts that the intact shards are about to drop.
  const dropped = (replaced.includes(0) ? intact : []).flatMap(({ state, written = [] }) =>
    written
      .flatMap((range) => clip(state.owned, range))
      .map(({ start, end }) => ({ start, end, lost: "recentWrites" as const })),
  );
  const known = withRecorded([...losses, ...dropped], candidates, lostIds);
  const recovery = { replaced: lostIds, losses: known };
  const restored = { ...(states[0]?.map ?? before), recovery };
  const gap = replaced.includes(0) ? VERSION_GAP : 1;
  const version = Math.ceil(restored.version / gap) * gap;
  // Reset the surviving shards first, because only their key ranges can still change. Reset a
  // recovered shard 0 last, because the other shards would copy its newer shard map.
  const resets = [...new Set([...intact, ...shards.toReversed()])].map(({ number, state }) => {
    const ranges = (states[number]?.owned ?? []).map(({ start, end }) => ({ start, end }));
    const map = number === 0 ? { ...restored, version } : restored;
    const expected = fingerprintOf(state);
    const isOrdered = !replaced.includes(0) && !replaced.includes(number);
    const step = {
      type: "reset",
      expected,
      ranges,
      revision,
      map,
      move: version,
      isOrdered,
    } as const;
    return { shard: number, step };
  });
  const entries = shards.map(({ clusterId, members, phase }) => ({ clusterId, members, phase }));
  const next = { ...restored, shards: entries, version: version + 1 };
  const publish = { shard: 0, step: { type: "configure", shard: 0, map: next } } as const;
  return { replaced, steps: [...resets, publish], incomplete };
}

/** Adds the losses that an interrupted attempt has recorded, as its resets erased the evidence. */
function withRecorded(
  losses: readonly Loss[],
  candidates: readonly Candidate[],
  replaced: string,
): readonly Loss[] {
  const recorded = candidates.flatMap(({ state: { map } }) =>
    map.recovery?.replaced === replaced ? map.recovery.losses : [],
  );
  const all = [...losses, ...recorded];
  const worstFirst = ["allKeys", "someKeys", "recentWrites"];
  return firstLosses(worstFirst.flatMap((kind) => all.filter(({ lost }) => lost === kind)));
}

/** Reports whether a new cluster was rebuilt from a shard's data, and is to replace that shard. */
function isReplacement(
  map: ShardMap,
  { number, clusterId, state }: Candidate & { readonly number: number },
): boolean {
  const current = map.shards[number]?.clusterId;
  if (clusterId === current) return false;
  if (state.shard === number && state.map.shards[number]?.clusterId === current) return true;
  throw conflict(`cluster ${clusterId} wasn't salvaged from shard ${number} (cluster ${current})`);
}

/**
 * Plans how to replace lost shards.
 * @returns null if a shard's state changed meanwhile
 */
export async function readPlan(
  shards: readonly ShardClient[],
  deadline: Deadline,
): Promise<ReadPlan | null> {
  const fingerprint = (): string => JSON.stringify(shards.map(stateOf).map(fingerprintOf));
  await Promise.all(shards.map((shard) => shard.readBarrier(deadline)));
  const first = fingerprint();
  const standings = await Promise.all(shards.map((one) => one.call("standing", null, deadline)));
  const candidates = shards.map((shard) => ({
    written: standings[shard.number]?.written ?? [],
    clusterId: shard.clusterId,
    members: shard.report?.members ?? shard.links.map(({ address }) => address),
    state: stateOf(shard),
  }));
  const plan = planRecovery(candidates, highestRevision(shards) + 1);
  // An intact shard must apply its decisions first, or it could adopt a range that the plan has
  // given back to its source.
  const isOrdered = (number: number): boolean =>
    plan.steps.some(
      ({ shard, step }) => shard === number && step.type === "reset" && step.isOrdered,
    );
  await Promise.all(
    shards.map((one) => (isOrdered(one.number) ? one.sync(deadline) : one.readBarrier(deadline))),
  );
  return first === fingerprint() ? { ...plan, standings } : null;
}

/**
 * Catches the shards up on what their resets would lose: a demotion of the store, and the prepared
 * parts that shard 0 has committed.
 * @returns whether it has proposed anything, so the plan is stale
 */
export async function catchUp(
  shards: readonly ShardClient[],
  { replaced, standings }: ReadPlan,
  deadline: Deadline,
): Promise<boolean> {
  const intact = standings.filter((_, number) => !replaced.includes(number));
  const isDemoted = (intact.length > 0 ? intact : standings).some((one) => one.isDemoted);
  let hasProposed = false;
  for (const [number, { parts, ...standing }] of standings.entries()) {
    const [home, shard] = [shards[0], shards[number]];
    if (home === undefined || shard === undefined) continue;
    const propose = (command: Command): Promise<unknown> => {
      hasProposed = true;
      return shard.call("propose", { command, writer: null }, deadline);
    };
    if (isDemoted && !standing.isDemoted && replaced.includes(number))
      await propose({ type: "archive", step: { type: "demote" } });
    if (parts.length === 0 || !(replaced.includes(0) || replaced.includes(number))) continue;
    const oldest = Math.min(...parts.map(({ snapshot }) => snapshot));
    for await (const queued of decisionsOf(home, { shard: number, after: oldest }, deadline)) {
      const at = { term: shard.report?.term ?? 0, revision: shard.position.revision };
      const command = lateFinish(queued, parts, at);
      if (command !== null) await propose(command);
    }
  }
  return hasProposed;
}

async function* decisionsOf(home: ShardClient, from: RequestOf<"decisions">, deadline: Deadline) {
  for (let after: number | undefined = from.after; after !== undefined; ) {
    const page: ResponseOf<"decisions"> = await home.call(
      "decisions",
      { ...from, after },
      deadline,
    );
    yield* page;
    after = page.at(-1)?.revision;
  }
}

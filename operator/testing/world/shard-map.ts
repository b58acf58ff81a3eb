/**
 * The shard map of a simulated store, as node/src/shards/admin.ts, recovery.ts and
 * balancing/coordinator.ts change it. A shard either has keys or has none.
 */
import type { ShardAddress, ShardingRequest, ShardsResponse } from "@kvcluster/protocol";
import { Violation } from "./rules.ts";
import type { World } from "./world.ts";

interface Entry extends ShardAddress {
  readonly phase: "filling" | "active" | "draining";
  /** The time since which the shard has had no keys. Null if it has keys. */
  readonly emptySince: number | null;
}

export interface MapState extends Required<Omit<ShardingRequest, "clearLosses">> {
  readonly version: number;
  readonly shards: readonly Entry[];
}

export const NO_MAP: MapState = {
  version: 0,
  shards: [],
  prefixes: [],
  balance: false,
  retainMs: 600_000,
};
const VERSION_GAP = 1_000_000;

function conflict(message: string): Error {
  return Object.assign(new Error(message), { code: "SHARDING_CONFLICT" });
}

export function activeEntry(clusterId: string): Entry {
  return { clusterId, members: [], phase: "active", emptySince: null };
}

export class SimShardMap {
  current: MapState = NO_MAP;
  /** The outdated shard map that shard 0 has after being recovered from a lagging member. */
  salvaged: MapState | null = null;
  /** Probability that a shard map response is stale, or that a timed-out request is applied. */
  unreliability = 0;
  /** If true, no shard has enough disk space to take over a key range from another. */
  isFull = false;
  /** The ID of a cluster that has lost committed writes. */
  rolledBackId: string | null = null;
  losses: ShardsResponse["losses"] = [];
  /** Whether that cluster has also lost its joining, so that it doesn't know of the store. */
  isUnjoined = false;
  /** The IDs of the clusters that have keys, whatever a rolled-back map says. */
  readonly withKeys: Set<string | null> = new Set();
  #previous: MapState = NO_MAP;
  /** The map that shard 0 lost in a rollback. The other shards use it until it's outdated. */
  #lost: MapState = NO_MAP;
  #delayed: { readonly request: ShardingRequest; readonly at: number }[] = [];
  readonly #home: World;

  constructor(home: World) {
    this.#home = home;
  }

  names(shard: World): boolean {
    return this.#home.shards.indexOf(shard) < Math.max(1, this.current.shards.length);
  }

  isDetached(shard: World): boolean {
    if (this.isUnjoined && shard.store.clusterId === this.rolledBackId) return true;
    const newest = this.#lost.version > this.current.version ? this.#lost : this.current;
    const { shards } = shard === this.#home ? (this.salvaged ?? this.current) : newest;
    if (shards.length <= 1) return shard !== this.#home;
    return shards[shard.shards.indexOf(shard)]?.clusterId !== shard.store.clusterId;
  }

  #isUp(number: number): boolean {
    const shard = this.#home.shards[number];
    return shard !== undefined && shard.store.leader !== null && !this.isDetached(shard);
  }

  #change(change: Partial<MapState>): void {
    this.#previous = this.current;
    this.current = { ...this.current, version: this.current.version + 1, ...change };
    for (const { clusterId, emptySince } of this.current.shards)
      this.withKeys[emptySince === null ? "add" : "delete"](clusterId);
    const phases = this.current.shards.map(({ phase }) => phase);
    this.#home.log.push(`map ${this.current.version}: ${phases.join(" ")}`);
  }

  /** Simulates the shard map that a restore writes, with the new shards' future cluster IDs. */
  restore(count: number): void {
    const shards = this.#home.shards.slice(0, count).map(({ store }) => activeEntry(store.nextId));
    this.#change({ shards, prefixes: ["users/"] });
  }

  /** Simulates a restore of older volumes of shard 0. */
  rollBack(older: MapState): void {
    this.#lost = this.current;
    this.current = older;
  }

  /**
   * Simulates `GET /v1/shards` on a leader.
   * @param isSetUp whether sharding is on
   */
  respond(isSetUp: boolean): ShardsResponse {
    const { random, store } = this.#home;
    const isStale = random.chance(this.unreliability);
    const map = isSetUp ? (this.salvaged ?? (isStale ? this.#previous : this.current)) : NO_MAP;
    const entries = map.shards.length > 1 ? map.shards : [activeEntry(store.clusterId ?? "")];
    const usage = { keys: 1, bytes: 1, requestsPerSecond: 0 };
    return {
      ...map,
      ...{ requested: null, hotspots: [], losses: this.losses, move: null, lastMove: null },
      confirmed: isSetUp && !isStale && this.#isUp(0),
      settled: entries.every(({ phase }) => phase === "active"),
      shards: entries.map(({ emptySince: _, ...entry }, number) => ({
        ...{ ...entry, ...usage, number, leader: null, revision: 1, freeBytes: 1 },
        available: this.#isUp(number),
        ...(entry.clusterId === this.rolledBackId && { available: false, rolledBack: true }),
      })),
      ranges: entries.flatMap(({ emptySince }, shard) =>
        emptySince === null ? { ...usage, shard, start: {}, end: null } : [],
      ),
    };
  }

  /** Simulates `PUT /v1/shards`. */
  request(request: ShardingRequest): void {
    const { random, now, shards } = this.#home;
    for (const shard of shards.slice(1, (request.shards?.length ?? 0) + 1)) {
      const { members = [] } = shard.findCluster()?.status ?? {};
      const healthy = members.filter(
        ({ health, role }) => health === "healthy" && role !== "learner",
      );
      if (this.names(shard) || healthy.length === shard.findCluster()?.spec.replicas) continue;
      throw new Violation(`${shard.name} joins with ${healthy.length} healthy voters`);
    }
    if (random.chance(this.unreliability)) {
      this.#delayed.push({ request, at: now + random.below(15_000) });
      throw Object.assign(new Error("no response"), { code: "OUTCOME_UNKNOWN" });
    }
    const rejection = this.#configure(request);
    if (rejection !== null) throw conflict(rejection);
  }

  /**
   * Applies a sharding request.
   * @returns why it is rejected, or null
   */
  #configure(request: ShardingRequest): string | null {
    const { now, store, shards: worlds } = this.#home;
    if (!this.#isUp(0) || this.salvaged !== null) return "shard 0 is down";
    if (request.shards === undefined) throw new Violation("a request doesn't list the shards");
    const known = this.current.shards.length > 1 ? this.current.shards : [];
    const addresses = [activeEntry(store.clusterId ?? ""), ...request.shards];
    for (const [number, { clusterId }] of addresses.entries()) {
      const expected = known[number]?.clusterId ?? enlistedId(worlds[number]);
      if (expected !== clusterId) return `shard ${number} doesn't run as cluster ${clusterId}`;
    }
    const wanted = addresses.map((address, number): Entry => {
      const phase = number === 0 || known[number]?.phase === "active" ? "active" : "filling";
      return { emptySince: now, ...known[number], ...address, phase };
    });
    const draining = known
      .slice(wanted.length)
      .map((one): Entry => ({ ...one, phase: "draining" }));
    this.#change({ ...request, shards: [...wanted, ...draining] });
    return null;
  }

  /** Simulates `POST /v1/shards/recover`. */
  recover(addresses: readonly ShardAddress[]): void {
    if (addresses.length < 2) throw new Violation("a recovery names fewer than two shards");
    if (this.salvaged?.version === 0) throw conflict("it wasn't salvaged from shard 0");
    for (const [number, { clusterId }] of addresses.entries()) {
      const { store } = this.#home.shards[number] ?? {};
      if (store?.clusterId !== clusterId || store.leader === null) throw conflict("it is down");
    }
    const { shards: before, version } = this.current;
    if (addresses.length < before.length) throw conflict("a shard is missing");
    const shards = before.map((entry, number) => ({ ...entry, ...addresses[number] }));
    const gap = shards[0]?.clusterId === before[0]?.clusterId ? 0 : VERSION_GAP;
    this.salvaged = null;
    this.#change({ shards, version: version + gap + 1 });
  }

  tick(): void {
    const { now, random } = this.#home;
    for (const { request, at } of this.#delayed) if (at <= now) this.#configure(request);
    this.#delayed = this.#delayed.filter(({ at }) => at > now);
    const { shards, retainMs } = this.current;
    const isUp = this.salvaged === null && shards.every((_, number) => this.#isUp(number));
    const at = shards.findLastIndex(({ phase }) => phase !== "active");
    const entry = shards[at];
    if (entry === undefined || !isUp || this.isFull || random.chance(0.5)) return;
    if (entry.phase === "filling") {
      this.#change({ shards: shards.with(at, { ...entry, phase: "active", emptySince: null }) });
    } else if (entry.emptySince === null) {
      this.#change({ shards: shards.with(at, { ...entry, emptySince: now }) });
    } else if (now >= entry.emptySince + retainMs) this.#change({ shards: shards.slice(0, -1) });
  }
}

/** The ID of a cluster whose members all run with `sharding.shard`. Otherwise null. */
function enlistedId(shard: World | undefined): string | null {
  if (shard === undefined || shard.store.leader === null) return null;
  const { store, kubernetes, shardedRevisions } = shard;
  const pods = kubernetes.pods.filter((pod) => pod.isUp && shardedRevisions.has(pod.revision));
  const isComplete = store.members.every(({ name }) => pods.some((pod) => pod.name === name));
  return isComplete ? store.clusterId : null;
}

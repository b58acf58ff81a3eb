/**
 * A sharded store of the nodes in `logs.ts`, whose volumes can go back in time and whose links can
 * fail. Its checks read only the volumes, and share no code with the planner.
 */
import assert from "node:assert/strict";
import type { ShardAddress, ShardingRequest, ShardsResponse } from "@kvcluster/protocol";
import { type Action, conditionOf } from "../../src/model/index.ts";
import type { SimPod } from "./kubernetes.ts";
import {
  areForked,
  type Entry,
  hasEntry,
  isLinked,
  type LoggedDisk,
  LoggedNodes,
  LoggedStore,
  type Network,
  type Process,
} from "./logs.ts";
import type { ShardsReport } from "./nodes.ts";
import { Violation } from "./rules.ts";
import { activeEntry, type MapState, NO_MAP } from "./shard-map.ts";
import { ShardedWorld } from "./sharded-world.ts";
import type { SimClaim } from "./volumes.ts";
import type { World } from "./world.ts";

function nodesOf({ nodes }: World): LoggedNodes {
  return nodes as LoggedNodes;
}

function mapOf({ disk }: Process): MapState {
  return disk.log.map ?? NO_MAP;
}

function logOf({ disk }: SimClaim): Entry | undefined {
  return disk?.isCorrupt === false ? (disk as LoggedDisk).log : undefined;
}

function keysOn(claims: readonly SimClaim[]): bigint {
  return claims.reduce((keys, claim) => keys | (logOf(claim)?.keys ?? 0n), 0n);
}

/** Whether a node lacks an entry that another shard has seen it commit. */
function isBehind({ disk }: Process, witness: Process): boolean {
  const seen = witness.disk.log.seen?.[disk.clusterId];
  return seen !== undefined && !hasEntry(disk.log, seen);
}

export class LoggedWorld extends ShardedWorld implements Network {
  cut: readonly string[] = [];
  readonly isLegacy: boolean;
  /** A snapshot of all volumes after each tick, by the names of their claims. */
  readonly moments: ReadonlyMap<string, LoggedDisk | null>[] = [];
  /** The acknowledged writes, except those that a fault or a person has destroyed. */
  #acknowledged = 0n;
  #nextKey = 1n;

  constructor(seed: number, isLegacy = false) {
    super(seed);
    this.isLegacy = isLegacy;
    for (const shard of this.shards) {
      shard.store = new LoggedStore(shard);
      shard.nodes = new LoggedNodes(shard, this);
    }
  }

  /** The claims of all shards that aren't being deleted. */
  claims(): readonly SimClaim[] {
    return this.shards
      .flatMap(({ kubernetes }) => [...kubernetes.claims, ...kubernetes.inactiveClaims])
      .filter(({ isDeleting }) => !isDeleting);
  }

  /** Stops a claim's pod, and gives the volume the contents that it had at an earlier moment. */
  rollBack({ kubernetes, log }: World, claim: SimClaim, moment: number): void {
    log.push(`${claim.name} goes back to moment ${moment} of ${this.moments.length}`);
    const pod = kubernetes.podAt(claim.ordinal);
    if (pod !== undefined) kubernetes.removePod(pod);
    const disk = this.moments[moment]?.get(claim.name) ?? null;
    if (claim.capacity !== null) claim.disk = disk && { ...disk };
    this.#acknowledged &= keysOn(this.claims());
  }

  /**
   * Checks the claims that the operator has just deleted.
   * @param before from `claims`
   */
  checkDeletions(before: readonly SimClaim[]): void {
    const left = this.claims();
    const logs = left.flatMap((claim) => logOf(claim) ?? []);
    for (const claim of before.filter(({ isDeleting }) => isDeleting)) {
      const log = logOf(claim);
      if (log === undefined || logs.some((other) => hasEntry(other, log))) continue;
      if ((log.keys & this.#acknowledged & ~keysOn(left)) !== 0n)
        throw new Violation(`${claim.name} had the last copy of an acknowledged write`);
    }
  }

  /** Checks a status that the operator has just written. */
  checkReady(shard: World): void {
    if (conditionOf(shard.findCluster()?.status, "Ready")?.status !== "True") return;
    const serving = nodesOf(shard).serving();
    for (const one of serving) {
      if (
        serving.some(
          (other) => areForked(one, other) && isLinked(this, one.pod.name, other.pod.name),
        )
      )
        throw new Violation(`${shard.name} is Ready while its members serve different histories`);
    }
  }

  override tick(): void {
    for (const shard of this.shards) nodesOf(shard).tick();
    for (const home of nodesOf(this.parent).leaders()) {
      if (!this.#isListed(home, 0)) continue;
      this.#write(this.parent, home);
      for (const [number, shard] of this.shards.entries()) {
        if (number === 0 || !isLinked(this, this.parent.name, shard.name)) continue;
        for (const leader of nodesOf(shard).leaders())
          if (!home.disk.isRolledBack) this.#exchange(home, shard, leader);
      }
    }
    this.moments.push(
      new Map(this.claims().map(({ name, disk }) => [name, disk && { ...(disk as LoggedDisk) }])),
    );
  }

  #write(shard: World, leader: Process): void {
    nodesOf(shard).commit(leader, { keys: leader.disk.log.keys | this.#nextKey });
    this.#acknowledged |= this.#nextKey;
    this.#nextKey <<= 1n;
  }

  #isListed(node: Process, number: number, { shards } = mapOf(node)): boolean {
    return shards.length <= 1 ? number === 0 : shards[number]?.clusterId === node.disk.clusterId;
  }

  /** Lets shard 0 and another shard compare their logs, share the map, and move keys. */
  #exchange(home: Process, shard: World, leader: Process): void {
    const [first, own, map] = [nodesOf(this.parent), nodesOf(shard), mapOf(home)];
    const number = this.shards.indexOf(shard);
    if (!this.#isListed(leader, number, map)) {
      if (map.version > mapOf(leader).version) own.commit(leader, { map });
      return;
    }
    const stopped = [
      ...(isBehind(home, leader) ? first.followersOf(home) : []),
      ...(isBehind(leader, home) ? own.followersOf(leader) : []),
    ];
    for (const { disk } of stopped) disk.isRolledBack = !this.isLegacy;
    if (stopped.length > 0) return;
    own.commit(leader, { map, seen: { [home.disk.clusterId]: home.disk.log } });
    if (map.shards[number]?.phase !== "draining") this.#write(shard, leader);
    if (shard.random.chance(0.4)) this.#move(home, shard, leader);
    first.commit(home, {
      seen: { ...home.disk.log.seen, [leader.disk.clusterId]: leader.disk.log },
    });
  }

  /** Takes the next step of filling or draining a shard. */
  #move(home: Process, shard: World, leader: Process): void {
    const { shards } = mapOf(home);
    const number = this.shards.indexOf(shard);
    const entry = shards[number] ?? assert.fail();
    if (entry.phase === "active") return;
    if (entry.phase === "draining" && entry.emptySince !== null) {
      if (number === shards.length - 1) this.#changeMap(home, { shards: shards.slice(0, -1) });
      return;
    }
    const keys = home.disk.log.keys | leader.disk.log.keys;
    const isFilling = entry.phase === "filling";
    nodesOf(shard).commit(leader, { keys: isFilling ? keys : 0n });
    nodesOf(this.parent).commit(home, { keys: isFilling ? 0n : keys });
    const change = isFilling ? { phase: "active" as const } : { emptySince: shard.now };
    this.#changeMap(home, { shards: shards.with(number, { ...entry, ...change }) });
  }

  #changeMap(home: Process, change: Partial<MapState>): void {
    const map = mapOf(home);
    nodesOf(this.parent).commit(home, { map: { ...map, version: map.version + 1, ...change } });
  }

  #leaderOf(number: number, { clusterId }: ShardAddress): Process | undefined {
    const shard = this.shards[number] ?? assert.fail();
    const leaders = isLinked(this, this.parent.name, shard.name) ? nodesOf(shard).leaders() : [];
    return leaders.find(({ disk }) => disk.clusterId === clusterId);
  }

  override isDetached(shard: World): boolean {
    const [leader] = nodesOf(shard).leaders();
    return leader !== undefined && !this.#isListed(leader, this.shards.indexOf(shard));
  }

  override report(shard: World, pod: SimPod): ShardsReport {
    const home = nodesOf(this.parent)
      .leaders()
      .find((one) => one.pod === pod);
    return { isDetached: this.isDetached(shard), ...(home && { shards: this.#describe(home) }) };
  }

  #describe(home: Process): ShardsResponse {
    const map = mapOf(home);
    const entries = map.shards.length > 1 ? map.shards : [activeEntry(home.disk.clusterId)];
    const usage = { keys: 1, bytes: 1, requestsPerSecond: 0 };
    return {
      ...{ ...map, requested: null, hotspots: [], losses: [], move: null, lastMove: null },
      confirmed: this.#isListed(home, 0),
      settled: entries.every(({ phase }) => phase === "active"),
      shards: entries.map((entry, number) => ({
        ...{ ...entry, ...usage, number, leader: null, revision: 1, freeBytes: 1 },
        available: this.#leaderOf(number, entry) !== undefined,
      })),
      ranges: entries.flatMap(({ emptySince }, shard) =>
        emptySince === null ? { ...usage, shard, start: {}, end: null } : [],
      ),
    };
  }

  override execute(actor: World, action: Action): boolean {
    if (action.type === "configureShards") this.#configure(action.request);
    else if (action.type === "recoverShards") this.#recover(action.shards);
    else return super.execute(actor, action);
    return true;
  }

  #configure(request: ShardingRequest): void {
    const home = nodesOf(this.parent).reachedLeader();
    const known = mapOf(home).shards.slice(1);
    const wanted = (request.shards ?? []).map((address, at) => {
      assert.ok(
        known[at] ?? this.#leaderOf(at + 1, address)?.disk.log.keys === 0n,
        "a new shard must be empty",
      );
      return {
        ...address,
        emptySince: null,
        phase: known[at]?.phase === "active" ? "active" : "filling",
      } as const;
    });
    const draining = known
      .slice(wanted.length)
      .map((one) => ({ ...one, phase: "draining" as const }));
    this.#changeMap(home, {
      ...request,
      shards: [activeEntry(home.disk.clusterId), ...wanted, ...draining],
    });
  }

  #recover(addresses: readonly ShardAddress[]): void {
    const leaders = addresses.map(
      (one, number) => this.#leaderOf(number, one) ?? assert.fail("a shard is down"),
    );
    const newest = leaders.map(mapOf).reduce((a, b) => (b.version > a.version ? b : a));
    const shards = newest.shards.map((one, number) => ({
      ...one,
      ...addresses[number],
      emptySince: null,
    }));
    this.#changeMap(leaders[0] ?? assert.fail(), { shards, version: newest.version + 1_000_000 });
  }
}

/**
 * Coordinates moves on the leader of shard 0. It starts one move at a time, records its end, and
 * removes drained shards. Each decision is a compare-and-swap, so a deposed leader has no effect.
 */

import {
  ALL_KEYS,
  covers,
  encloses,
  ledgerOf,
  type Move,
  owns,
  prefixInterval,
  type ShardMap,
  type ShardMember,
  subtract,
} from "../../kv/index.ts";
import { tolerate } from "../../replica/index.ts";
import { CANCELED_BY_ADMIN, withoutGoal } from "../admin.ts";
import type { ShardsOptions } from "../ports.ts";
import { stateOf, type Topology } from "../routing/topology.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { BACKGROUND_MS } from "../tasks.ts";
import {
  type BalanceFacts,
  drain,
  evict,
  fill,
  findHotspots,
  gather,
  type Hotspot,
  type Proposal,
  rebalance,
} from "./balancer.ts";
import { survey } from "./survey.ts";

/** How often the shards are measured: `busy` while moves are pending, and `idle` if none are. */
const SURVEY_MS = { busy: 500, idle: 10_000 };
/** The wait after a load-balancing move, so that the load meters can show its effect. */
const SETTLE_MS = 30_000;
/** After a key range move is canceled, the balancer starts no move for this long. */
const BACKOFF_MS = 30_000;

type Change = Partial<ShardMap> | null;

/** Reports whether no key range move or change of shards is running or pending. */
export function isSettled(map: ShardMap): boolean {
  const isActive = map.shards.every(({ phase }) => phase === "active");
  return isActive && map.move === null && map.goal === null;
}

function hasOtherKeys(
  shards: readonly ShardClient[],
  { shard, prefix }: ShardMap["dedicated"][number],
): boolean {
  const client = shards[shard];
  return client !== undefined && subtract(stateOf(client).owned, prefixInterval(prefix)).length > 0;
}

function hasFormerHome(shard: ShardClient, home: ShardClient): boolean {
  return (stateOf(shard).map.shards[0] ?? home).clusterId !== home.clusterId;
}

function areSameMembers(one: readonly ShardMember[], other: readonly ShardMember[]): boolean {
  const isSame = ({ name, peerAddress }: ShardMember, at: number): boolean =>
    name === other[at]?.name && peerAddress === other[at].peerAddress;
  return one.length === other.length && one.every(isSame);
}

/** Returns the move request to keep in the shard map after `move` is canceled, or null. */
function laterGoal({ goal, cancelReason }: ShardMap, move: Move): ShardMap["goal"] {
  const isSame = goal?.to === move.to && encloses(goal, move);
  return isSame && cancelReason !== CANCELED_BY_ADMIN ? null : goal;
}

export class Coordinator {
  /** The hotspots that the last survey of the shards found. */
  hotspots: readonly Hotspot[] = [];
  readonly #options: ShardsOptions;
  readonly #topology: Topology;
  #surveyed = { version: 0, atMs: 0 };
  #imbalance = { name: "", sinceMs: 0 };
  #pausedUntilMs = 0;
  #movedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ShardsOptions, topology: Topology) {
    this.#options = options;
    this.#topology = topology;
  }

  /** Updates the shard map's members, or plans or ends a range move. True if the map changed. */
  async step(): Promise<boolean> {
    const { map, home, shards } = this.#topology;
    // Send the shard map to any shard that still has shard 0's address from before its recovery.
    const stray = shards.find((one) => one.leader !== null && hasFormerHome(one, home));
    await stray?.step({ type: "configure", shard: stray.number, map });
    const change =
      this.#followMembers(map) ??
      (map.move === null ? await this.#plan(map) : this.#finish(map, map.move));
    if (change === null) return false;
    const result = await home.step({
      type: "configure",
      shard: 0,
      map: { ...map, ...change, version: map.version + 1 },
    });
    if (result.type === "failed") return false;
    const move = change.move ?? change.last?.move;
    if (move !== undefined) {
      const { id, from, to, reason, size } = move;
      const { cancelReason = "" } = change.last ?? {};
      const outcome = cancelReason === "" ? "finished" : `canceled: ${cancelReason}`;
      this.#options.log.info(
        { move: id, from, to, reason, ...size },
        `move ${change.move ? "started" : outcome}`,
      );
    }
    return true;
  }

  #followMembers(map: ShardMap): Change {
    for (const [number, entry] of map.shards.entries()) {
      const shard = this.#topology.shards[number];
      const { members } = (shard?.leader && shard.report) || entry;
      if (!areSameMembers(members, entry.members))
        return { shards: map.shards.with(number, { ...entry, members }) };
    }
    return null;
  }

  /** Ends a move of keys between shards, if its outcome is final. */
  #finish(map: ShardMap, move: Move): Change {
    const outcome = this.#outcomeOf(map, move);
    if (outcome === null) return null;
    const ended = { move: null, cancelReason: "" };
    this.#movedAtMs = this.#options.runtime.monotonicMs();
    if (outcome === "finished")
      return { ...ended, last: { move, cancelReason: "" }, goal: this.#goalAfter(map, move) };
    const last = { move, cancelReason: map.cancelReason };
    if (move.reason === "manual") {
      const goal = laterGoal(map, move);
      return { ...ended, last, goal, dedicated: goal === null ? withoutGoal(map) : map.dedicated };
    }
    this.#pausedUntilMs = this.#movedAtMs + BACKOFF_MS;
    return { ...ended, last };
  }

  /** Drops a request that a finished move has completed, if its target is down and can't say so. */
  #goalAfter({ goal }: ShardMap, move: Move): ShardMap["goal"] {
    const target = this.#topology.shards[move.to];
    if (goal?.to !== move.to || target?.isDown !== true) return goal;
    return covers([...stateOf(target).owned, move], goal) ? null : goal;
  }

  /** Returns how a move has ended, or null. A shard that is down catches up when it returns. */
  #outcomeOf(map: ShardMap, move: Move): "finished" | "canceled" | null {
    const { shards } = this.#topology;
    const [source, target] = [shards[move.from], shards[move.to]];
    if (source === undefined) throw new Error(`move ${move.id} has no source`);
    const { decided, garbage } = stateOf(source);
    // Wait until the source has released or kept the range, and deleted any leftovers.
    if (decided.move === move.id && !garbage.some((one) => one.move === move.id))
      return decided.until === null ? "canceled" : "finished";
    const { settings } = this.#options.driver().position().state;
    const isReleased = decided.move === move.id || source.isDown;
    if (target?.isDown && isReleased && ledgerOf(settings).handedOver === move.id)
      return "finished";
    if (!source.isDown) return null;
    if (target !== undefined && stateOf(target).adopted === move.id) return "finished";
    // Only a state that has the cancellation proves that no handover came before it. The map may
    // be from another shard, and newer than this replica.
    const isCanceled = settings.sharding?.map.version === map.version && map.cancelReason !== "";
    return isCanceled && ledgerOf(settings).handedOver < move.id ? "canceled" : null;
  }

  async #plan(map: ShardMap): Promise<Change> {
    const { runtime } = this.#options;
    const topology = this.#topology;
    const { shards } = topology;
    const nowMs = runtime.monotonicMs();
    const isIdle = isSettled(map) && !map.dedicated.some((one) => hasOtherKeys(shards, one));
    const isDue = nowMs - this.#surveyed.atMs >= SURVEY_MS[isIdle ? "idle" : "busy"];
    if (
      isSettled(map)
        ? !(isDue && topology.isSharded)
        : !isDue && map.version === this.#surveyed.version
    )
      return null;
    this.#surveyed = { version: map.version, atMs: nowMs };
    const deadline = topology.deadline(BACKGROUND_MS);
    // A source that was down claims a range that has moved until it has applied its decisions.
    const barriers = shards.map((one) => one.sync(deadline).then(() => true, tolerate));
    const isUp = await Promise.all(barriers);
    const surveys = await Promise.all(shards.map((shard) => survey(topology, shard)));
    const facts = { map, surveys, nowMs: runtime.wallMs() };
    if (map.goal !== null) {
      const target = shards[map.goal.to];
      if (target === undefined || (isUp[map.goal.to] && owns(stateOf(target), map.goal)))
        return { goal: null };
      const sources = surveys.filter(({ shard }) => isUp[shard]);
      return this.#start(map, gather(sources, map.goal, { to: map.goal.to, reason: "manual" }));
    }
    const isComplete = !isUp.includes(null) && surveys.every(({ isCurrent }) => isCurrent);
    if (
      !isComplete ||
      !covers(
        surveys.flatMap(({ owned }) => owned),
        ALL_KEYS,
      )
    )
      return null;
    this.hotspots = findHotspots(facts);
    return nowMs < this.#pausedUntilMs ? null : await this.#planAutomatic(map, facts);
  }

  async #planAutomatic(map: ShardMap, facts: BalanceFacts): Promise<Change> {
    const { surveys } = facts;
    if (map.shards.at(-1)?.phase === "draining") {
      return this.#start(map, drain(facts)) ?? (await this.#removeDrained(map));
    }
    const eviction = evict(facts);
    if (eviction !== null) return this.#start(map, eviction);
    const filling = surveys.findLast(({ shard }) => map.shards[shard]?.phase === "filling");
    if (filling !== undefined) {
      const shards = map.shards.map((one, at) =>
        at === filling.shard ? { ...one, phase: "active" as const } : one,
      );
      return this.#start(map, map.balances ? fill(facts, filling) : null) ?? { shards };
    }
    const move = map.balances ? rebalance(facts) : null;
    const nowMs = this.#options.runtime.monotonicMs();
    const name = move === null ? "" : `${move.reason} ${move.from}`;
    if (name !== this.#imbalance.name) this.#imbalance = { name, sinceMs: nowMs };
    if (move?.reason === "requests" && nowMs - this.#movedAtMs < SETTLE_MS) return null;
    return nowMs - this.#imbalance.sinceMs >= this.#options.imbalanceMs
      ? this.#start(map, move)
      : null;
  }

  #start({ version }: ShardMap, move: Proposal | null): Change {
    const startedAtMs = Math.floor(this.#options.runtime.wallMs());
    return move && { move: { ...move, id: version + 1, startedAtMs } };
  }

  /** Removes a shard whose keys have all moved away. Its history is lost, so compact first. */
  async #removeDrained(map: ShardMap): Promise<Change> {
    const { shards } = this.#topology;
    const states = shards.map(stateOf);
    const last = states.at(-1);
    if (last === undefined || last.owned.length > 0) return null;
    if (states.some(({ incoming, garbage }) => incoming !== null || garbage.length > 0))
      return null;
    if (this.#options.runtime.wallMs() < last.decided.atMs + map.retainMs) return null;
    const revision = Math.max(last.floor, ...last.past.map(({ until }) => until));
    const results = await Promise.all(shards.map((one) => one.step({ type: "forget", revision })));
    if (results.some(({ type }) => type === "failed")) return null;
    return { shards: map.shards.slice(0, -1) };
  }
}

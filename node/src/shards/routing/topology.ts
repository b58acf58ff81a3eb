/**
 * Tracks which shard owns which keys at which revisions, as far as this node knows. It combines the
 * states that the shards report themselves, so it needs no particular shard to be up. If it's
 * outdated, a shard rejects the request, which only costs a retry.
 */
import {
  ALL_KEYS,
  clip,
  covers,
  findInterval,
  firstShardState,
  hasKey,
  type Interval,
  NO_MAP,
  overlaps,
  type ShardEntry,
  type ShardMap,
  type ShardState,
  type Tenure,
} from "../../kv/index.ts";
import { Deadline, ReplicaError } from "../../replica/index.ts";
import type { Host } from "../host.ts";
import type { ShardsOptions } from "../ports.ts";
import { ShardClient } from "../rpc/shard-client.ts";
import { Signal, TICK_MS } from "../tasks.ts";

/** The part of a key interval that a single shard owns or owned, and since which revision. */
export interface Piece extends Interval {
  readonly shard: ShardClient;
  readonly since: number;
}

/** A set of shards: bit n is shard n. */
export type ShardSet = number;

const FIRST_STATES = { home: firstShardState(0, NO_MAP), other: firstShardState(1, NO_MAP) };
/** How long a shard must be unreachable from only this node before it counts as cut off. */
const CUT_OFF_MS = 6000;
const LATEST = Number.POSITIVE_INFINITY;

/** Returns a shard's state. A shard that hasn't reported yet owns nothing. */
export function stateOf({ number, position }: ShardClient): ShardState {
  return position.state ?? FIRST_STATES[number === 0 && position.index > 0 ? "home" : "other"];
}

export class Topology {
  /** This node's shard, even if it isn't in the shard map. */
  readonly own: ShardClient;
  /** The shards by number. Empty if this node's shard isn't shard 0 and hasn't joined a store. */
  shards: readonly ShardClient[] = [];
  /** The newest shard map that any shard has reported. */
  map: ShardMap = NO_MAP;
  /** A counter that increases whenever a shard gains or loses a range. */
  layout = 0;
  /**
   * The oldest revision that watches can start at. Earlier events may have been on a removed shard.
   * Each shard also checks this, but a lagging replica may not know of the removal yet.
   */
  floor = 0;
  /** Notified when any shard's state changes, and at each tick. */
  readonly changed: Signal = new Signal();
  /** Called with the keys that have moved between shards, before any later revision is used. */
  readonly listeners: Set<(moved: readonly Interval[]) => void> = new Set();
  readonly #options: ShardsOptions;
  readonly #host: Host;
  readonly #cutOffMs = new Map<number, number>();
  #isClosed = false;

  constructor(options: ShardsOptions, host: Host) {
    this.#options = options;
    this.#host = host;
    this.own = this.#createClient(options.shard, options.clusterId, host);
  }

  get isSharded(): boolean {
    return this.shards.length > 1;
  }

  /** Whether this node's cluster isn't in the shard map, as it's new, removed or just rebuilt. */
  get isDetached(): boolean {
    return !this.shards.includes(this.own);
  }

  /**
   * The client for shard 0.
   * @throws ReplicaError NOT_BOOTSTRAPPED, STARTING
   */
  get home(): ShardClient {
    const [home] = this.shards;
    if (home !== undefined) return home;
    // After a crash, the entry with which this shard joined may not be applied yet.
    if (this.#options.driver().status().isRecovering)
      throw new ReplicaError("STARTING", "this node is still applying its log");
    throw new ReplicaError(
      "NOT_BOOTSTRAPPED",
      `shard ${this.own.number} hasn't joined a store yet`,
    );
  }

  /** The store's latest revision, as far as this node knows. */
  get revision(): number {
    return highestRevision(this.shards);
  }

  deadline(ms: number): Deadline {
    return new Deadline(this.#options.runtime, ms);
  }

  tick(): void {
    for (const shard of new Set([this.own, ...this.shards])) shard.tick();
    for (const { number, isDown } of this.shards) {
      const reaches = ({ links }: ShardClient): boolean =>
        links.some(({ report }) => report?.reaches.includes(number));
      const isCutOff = isDown && this.shards.some(reaches);
      this.#cutOffMs.set(number, isCutOff ? (this.#cutOffMs.get(number) ?? 0) + TICK_MS : 0);
    }
    this.changed.notify();
  }

  /** The numbers of the shards whose leaders this node is connected to. */
  get reached(): readonly number[] {
    return this.shards.flatMap(({ number, leader }) => (leader === null ? [] : number));
  }

  /** Whether other nodes reach shard 0, which every write needs, and this node doesn't. */
  get isCutOff(): boolean {
    return this.isSharded && this.findCutOff(1) !== undefined;
  }

  /**
   * Names the members in this shard that reach more shards than this node. Shard 0 outweighs all
   * others. All members rank alike, so leaders that hand over to these don't go in a circle.
   */
  betterConnected(): readonly string[] {
    const { own, shards } = this;
    const rankOf = (reached: readonly number[]): number =>
      reached.reduce((sum, one) => sum + (one === own.number ? 0 : one > 0 ? 1 : shards.length), 0);
    const rank = rankOf(this.reached);
    return own.links.flatMap(({ address, report }) =>
      report !== null && report.role !== "leaderless" && rankOf(report.reaches) > rank
        ? address.name
        : [],
    );
  }

  /** Finds a shard in the set whose leader other nodes can reach, but this node can't. */
  findCutOff(set: ShardSet): ShardClient | undefined {
    return this.membersOf(set).find(({ number }) => (this.#cutOffMs.get(number) ?? 0) > CUT_OFF_MS);
  }

  /** Updates the connections to match the shards and members in the shard map. */
  connect(): void {
    if (this.#isClosed) return;
    const { own } = this;
    const ownEntry = { clusterId: own.clusterId, members: this.#host.members() };
    const isAlone = own.number === 0 && this.map.shards.length <= 1;
    const entries: readonly Omit<ShardEntry, "phase">[] = isAlone ? [ownEntry] : this.map.shards;
    const before = this.shards;
    this.shards = entries.map((entry, number) => {
      const known = [own, ...before].find(
        (one) => one.number === number && one.clusterId === entry.clusterId,
      );
      const shard = known ?? this.#createClient(number, entry.clusterId, null);
      shard.connect(shard === own ? ownEntry : entry);
      return shard;
    });
    const removed = before.filter((one) => !this.shards.includes(one));
    for (const shard of removed) if (shard !== own) shard.close();
    if (removed.length > 0 || before.length !== entries.length) this.#relayout([ALL_KEYS]);
  }

  close(): void {
    this.#isClosed = true;
    for (const shard of [this.own, ...this.shards]) shard.close();
    this.changed.notify();
  }

  /**
   * Splits an interval among the shards that own it at a revision, by default the current one.
   * @returns the pieces in order, or the first key that has no known owner
   */
  route({ start, end }: Interval, revision: number = LATEST): readonly Piece[] | string {
    const pieces: Piece[] = [];
    for (let key = start; key < end; ) {
      const piece = this.#pieceAt({ start: key, end }, revision);
      if (piece === null) return key;
      pieces.push(piece);
      key = piece.end;
    }
    return pieces;
  }

  /** Splits several intervals among their current owners, as `route` does. */
  routeAll(intervals: readonly Interval[]): readonly Piece[] | string {
    const [only] = intervals;
    if (only !== undefined && intervals.length === 1) return this.route(only);
    const all: Piece[] = [];
    for (const interval of intervals) {
      const pieces = this.route(interval);
      if (typeof pieces === "string") return pieces;
      all.push(...pieces);
    }
    return all;
  }

  /** Whether the shard that held a key at a past revision has discarded that history. */
  isForgotten(key: string, revision: number): boolean {
    const later = this.#tenuresOf(key).find(({ since }) => since > revision);
    if (later === undefined) return false;
    return (this.shards[later.source]?.position.revision ?? LATEST) >= later.since;
  }

  /**
   * Waits for an update on a key that has no owner now, as during a handover between shards.
   * @throws ReplicaError SHARD_UNAVAILABLE if the shard that it waits for is down, or too slow
   */
  async awaitOwner(key: string, deadline: Deadline): Promise<void> {
    const last = this.#tenuresOf(key).at(-1);
    const expected = last === undefined ? undefined : this.shards[last.holder];
    const suspects =
      expected === undefined
        ? this.shards.filter((one) => one.position.index === 0 || one.isDown)
        : [expected];
    const [first = this.home] = suspects;
    if (first.isDown && suspects.every(({ isDown }) => isDown)) throw first.unavailable();
    if (deadline.hasPassed) throw first.unavailable("it didn't take the request in time");
    await this.changed.wait();
  }

  /** Waits to learn which shard held a key at a past revision. Throws if that shard is down. */
  async awaitHistory(key: string, revision: number, deadline: Deadline): Promise<void> {
    const later = this.#tenuresOf(key).find(({ since }) => since > revision);
    const source = later && this.shards[later.source];
    if (source?.isDown) throw source.unavailable();
    await this.awaitOwner(key, deadline);
  }

  /** Returns the shards that may have events in a key interval from a revision on. */
  holders(interval: Interval, from: number = LATEST): ShardSet {
    const all = (1 << this.shards.length) - 1;
    const placed: Interval[] = [];
    let set = 0;
    const add = (shard: number, { since, source }: Tenure): void => {
      set |= (1 << shard) | (since > from ? 1 << source : 0);
    };
    for (const shard of this.shards) {
      const { owned, past } = stateOf(shard);
      for (const tenure of owned.filter((one) => overlaps(one, interval))) {
        if (shard.isDown && this.isSuperseded(shard, clip([tenure], interval), from)) continue;
        add(shard.number, tenure);
        placed.push(tenure);
      }
      for (const tenure of past.filter((one) => overlaps(one, interval))) {
        const target = this.shards[tenure.target];
        const isInTransit = target !== undefined && stateOf(target).adopted < tenure.move;
        if (isInTransit) placed.push(tenure);
        if (isInTransit || tenure.until > from) set |= 1 << tenure.target;
        if (tenure.until > from) add(shard.number, tenure);
      }
    }
    return covers(placed, interval) ? set & all : all;
  }

  membersOf(set: ShardSet): readonly ShardClient[] {
    return this.shards.filter(({ number }) => set & (1 << number));
  }

  /**
   * Whether other shards have adopted these keys of a shard by a revision. A source that goes down
   * during a handover still claims them in its last known state.
   */
  isSuperseded(shard: ShardClient, claimed: readonly Interval[], revision: number): boolean {
    const isAdopted = (piece: Piece): boolean => piece.shard !== shard && piece.since < revision;
    const pieces = this.routeAll(claimed);
    return typeof pieces !== "string" && pieces.every(isAdopted);
  }

  /** Finds the shard that owns the start of a key interval. If two claim it, the later one wins. */
  #pieceAt({ start, end }: Interval, revision: number): Piece | null {
    let found: Piece | null = null;
    for (const shard of this.shards) {
      const { owned, past } = stateOf(shard);
      let tenure = findInterval(owned, start);
      if (revision !== LATEST && (tenure === undefined || tenure.since > revision)) {
        tenure = past.find(
          (one) => one.since <= revision && revision <= one.until && hasKey(one, start),
        );
      }
      if (tenure === undefined || (found !== null && found.since >= tenure.since)) continue;
      found = { start, end: tenure.end < end ? tenure.end : end, shard, since: tenure.since };
    }
    if (found === null || revision !== LATEST || !found.shard.isDown) return found;
    // A source that went down during a handover still claims keys that may be moving on.
    const { since } = found;
    return this.#tenuresOf(start).some((one) => one.since > since) ? null : found;
  }

  /** Lists the revision ranges in which each shard has owned a key, now or in the past. */
  #tenuresOf(key: string): readonly (Tenure & { readonly holder: number })[] {
    const tenures = this.shards.flatMap((shard) => {
      const { owned, past } = stateOf(shard);
      return [
        ...owned.filter((one) => hasKey(one, key)).map((one) => ({ ...one, holder: shard.number })),
        ...past.filter((one) => hasKey(one, key)).map((one) => ({ ...one, holder: one.target })),
      ];
    });
    return tenures.sort((one, other) => one.since - other.since);
  }

  #createClient(number: number, clusterId: string, host: Host | null): ShardClient {
    const shard: ShardClient = new ShardClient(this.#options, {
      number,
      clusterId,
      local: host,
      hasJoined: host === null,
      onState: (before) => this.#onState(before, stateOf(shard)),
    });
    return shard;
  }

  #onState(before: ShardState | null, now: ShardState): void {
    const floor = this.floor;
    this.floor = Math.max(floor, removalFloor([now, ...this.shards.map(stateOf)]));
    if (now.map.version > this.map.version) {
      this.map = now.map;
      this.connect();
    }
    // Recompute the shard of every key if this node may have missed a move of a key range.
    if (
      before === null ||
      this.floor > floor ||
      (before.floor !== now.floor && before.decided.move !== now.decided.move)
    ) {
      this.#relayout([ALL_KEYS]);
    } else if (layoutOf(before) !== layoutOf(now)) {
      this.#relayout(now.past.filter(({ move }) => move > before.decided.move));
    }
    this.changed.notify();
  }

  #relayout(moved: readonly Interval[]): void {
    this.layout += 1;
    for (const listener of this.listeners) listener(moved);
  }
}

/** Returns the oldest safe revision for watches if a shard missed another's removal, or 0. */
export function removalFloor(states: readonly ShardState[]): number {
  const { shards } = states.reduce((a, b) => (b.map.version > a.map.version ? b : a)).map;
  const isLagging = ({ map }: ShardState): boolean =>
    map.shards.some(({ clusterId }, number) => clusterId !== shards[number]?.clusterId);
  return states.some(isLagging) ? Math.max(...states.map(({ floor }) => floor)) : 0;
}

function layoutOf({ decided, adopted, owned, past }: ShardState): string {
  return `${decided.move} ${adopted} ${owned.length} ${past.length}`;
}

export function highestRevision(shards: readonly ShardClient[]): number {
  return shards.reduce((most, { position }) => Math.max(most, position.revision), 0);
}

export function shardsOf(pieces: readonly Piece[]): readonly ShardClient[] {
  return [...new Set(pieces.map(({ shard }) => shard))];
}

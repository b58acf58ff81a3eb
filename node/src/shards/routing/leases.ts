/**
 * Leases in a sharded store. A lease is stored on shard 0, and its keys may be on any shard. Before
 * another shard attaches a key, shard 0 records that shard as a host of the lease. So a lease depends
 * only on shard 0 and its hosts, and its end reaches exactly those.
 */
import {
  ALL_KEYS,
  type Command,
  type CommandResult,
  commonPrefix,
  findInterval,
  fromBound,
  hasKey,
  holdsGuard,
  hostsToCheck,
  type Interval,
  type LeaseHost,
  type LeaseRef,
  prefixInterval,
  type Revision,
  toBound,
} from "../../kv/index.ts";
import type { LeasedKeysRequest } from "../../replica/index.ts";
import {
  codeOf,
  type Deadline,
  type LeaseRow,
  ReplicaError,
  tolerate,
} from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import { freezeMsOf } from "../ports.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { stateOf, type Topology } from "./topology.ts";

/** The longest prefix that shard 0 records for a host. */
const PREFIX_LENGTH_MAX = 128;
/** How long a revocation waits for a host, only to count the keys that it has deleted. */
const COUNT_MS = 1000;
const COUNT_BYTES = 1024 * 1024;
const BACKOFF_MS_MAX = 50;
/** Each attempt of a revocation locks its lease for longer, in case the network is slow. */
const HOLD_DOUBLINGS_MAX = 3;

/** Maximum number of leases that a router remembers, each with up to a few KiB. */
const KNOWN_MAX = 1024;

/** The feature version that introduced locks on leases. */
const LOCK_VERSION = 2;

/** A lease as a revocation has just read it, and the number of its earlier attempts. */
type Attempt = { readonly row: LeaseRow | undefined; readonly attempt: number };
type Revoke = Extract<Command, { readonly type: "revokeLease" }>;

export interface LeasedKey {
  readonly key: Uint8Array;
  readonly lease: bigint;
}

interface GuardedKeys {
  readonly keys: readonly LeasedKey[];
  readonly guards: readonly LeaseRef[];
}

type LeasePrefix = { readonly lease: bigint; readonly prefix: string };

function prefixList(keys: readonly LeasedKey[]): readonly LeasePrefix[] {
  return Array.from(prefixesOf(keys), ([lease, prefix]) => ({ lease, prefix }));
}

/** Returns the common prefix of each lease's keys. */
export function prefixesOf(keys: readonly LeasedKey[]): ReadonlyMap<bigint, string> {
  const prefixes = new Map<bigint, string>();
  for (const { key, lease } of keys) {
    const prefix = toBound(key.subarray(0, PREFIX_LENGTH_MAX));
    prefixes.set(lease, commonPrefix(prefix, prefixes.get(lease) ?? prefix));
  }
  return prefixes;
}

export class ShardedLeases {
  readonly #topology: Topology;
  readonly #options: ShardsOptions;
  /** The leases as this node last read them, oldest first. */
  #cache = { clusterId: "", rows: new Map<bigint, LeaseRow>() };

  constructor(topology: Topology, options: ShardsOptions) {
    this.#options = options;
    this.#topology = topology;
  }

  /** The cached leases. A recovered shard 0 may use their log indexes for other grants. */
  get #known(): Map<bigint, LeaseRow> {
    const { clusterId } = this.#topology.home;
    if (clusterId !== this.#cache.clusterId) this.#cache = { clusterId, rows: new Map() };
    return this.#cache.rows;
  }

  async get(
    ids: readonly bigint[],
    deadline: Deadline,
  ): Promise<readonly (LeaseRow | undefined)[]> {
    const known = this.#known;
    const rows = await this.#topology.home.call("getLeases", ids, deadline);
    for (const id of ids) known.delete(id);
    for (const row of rows) if (row !== undefined) known.set(row.id, row);
    for (const id of known.keys()) {
      if (known.size <= KNOWN_MAX) break;
      known.delete(id);
    }
    return rows;
  }

  /** Implements `ReplicaPort.recallLeases`. */
  async recall(
    ids: readonly bigint[],
    deadline: Deadline,
  ): Promise<readonly (LeaseRow | undefined)[]> {
    const rows = ids.map((id) => this.#known.get(id));
    return rows.includes(undefined) ? await this.get(ids, deadline) : rows;
  }

  /**
   * Like `attach`, for a write whose rights rest on guards. It needs no call if the cache has the host.
   * @returns false if a guard has failed. The lease may then be another client's, and stays as it is.
   */
  async attachGuarded(
    shard: ShardClient,
    { keys, guards }: GuardedKeys,
    deadline: Deadline,
  ): Promise<boolean> {
    if (shard.isDown) throw shard.unavailable();
    const known = this.#known;
    const holds = () => guards.every((one) => holdsGuard(known.get(one.lease), one.grantedAt));
    const isHosted = () =>
      [...prefixesOf(keys)].every(([id, prefix]) =>
        this.#hostsPrefix(hostOf(known.get(id), shard), prefix),
      );
    if (holds() && isHosted()) return true;
    await this.get(
      guards.map(({ lease }) => lease),
      deadline,
    );
    if (!holds()) return false;
    if (!isHosted()) await this.#addHost(shard, prefixList(keys), deadline);
    return true;
  }

  #hostsPrefix(host: LeaseHost | undefined, prefix: string): boolean {
    // A shard that was rebuilt or replaced since then may not know the lease.
    const isKnown = host !== undefined && host.revision > stateOf(this.#topology.home).regroupedAt;
    return isKnown && prefix.startsWith(host.prefix);
  }

  /** Lists a lease's keys in order, as `ReplicaPort.leasedKeys`. */
  async keys(
    { id, from, max, skips }: LeasedKeysRequest,
    deadline: Deadline,
  ): Promise<readonly Uint8Array[]> {
    const topology = this.#topology;
    for (;;) {
      const { layout } = topology;
      const [row] = await this.get([id], deadline);
      const hosts = (row?.hosts ?? []).filter(({ prefix }) => !skips?.(fromBound(prefix)));
      const reads = [topology.home, ...this.#shardsOf(hosts)].map(async (shard) => {
        // The caller has passed a read barrier on shard 0.
        if (shard.number > 0) await shard.sync(deadline);
        return await ownedKeys(shard, { id, from, max }, deadline);
      });
      const keys = (await Promise.all(reads)).flat();
      if (topology.layout === layout) return keys.sort().slice(0, max).map(fromBound);
    }
  }

  /**
   * Makes a shard a host of the leases that these keys will be attached to, if it isn't yet.
   * @returns a revision from which the shard has all of those leases that exist
   */
  async attach(
    shard: ShardClient,
    keys: readonly LeasedKey[],
    deadline: Deadline,
  ): Promise<number> {
    if (shard.isDown) throw shard.unavailable();
    const wanted = prefixList(keys);
    const rows = await this.get(
      wanted.map(({ lease }) => lease),
      deadline,
    );
    let revision = 0;
    const leases = wanted.filter(({ prefix }, at) => {
      const host = hostOf(rows[at], shard);
      revision = Math.max(revision, host?.revision ?? 0);
      return !this.#hostsPrefix(host, prefix);
    });
    return leases.length === 0 ? revision : await this.#addHost(shard, leases, deadline);
  }

  async #addHost(
    shard: ShardClient,
    leases: readonly LeasePrefix[],
    deadline: Deadline,
  ): Promise<number> {
    const { home } = this.#topology;
    for (;;) {
      const step = { type: "attach", shard: shard.number, leases } as const;
      const result = await home.step(step, deadline).catch(tolerate);
      if (result?.type === "settings") return result.revision;
      if (result === null || deadline.hasPassed)
        throw home.unavailable("it couldn't attach the lease");
      await this.#topology.changed.wait();
    }
  }

  /** Ends a lease. A host that is down deletes its keys when it's back, at the same revision. */
  async revoke(command: Revoke, deadline: Deadline): Promise<CommandResult> {
    const topology = this.#topology;
    for (let attempt = 0; ; attempt += 1) {
      const [row] = await this.get([command.lease], deadline);
      const result = await this.#tryRevoke(command, { row, attempt }, deadline);
      if (result === null) {
        const why = "other writes or a move kept the lease busy; it wasn't revoked";
        await deadline.sleep(Math.min(BACKOFF_MS_MAX, 2 ** attempt));
        if (deadline.hasPassed) throw new ReplicaError("DEADLINE_EXCEEDED", why);
        continue;
      }
      if (result.type === "deleted") {
        const patience = deadline.within(COUNT_MS);
        // If the lease was replaced since it was read, the revision may be another client's write.
        const deletion = { revision: result.revision, intervals: command.intervals ?? [ALL_KEYS] };
        const counts = this.#shardsOf(row?.hosts ?? []).map((shard) =>
          countEvents(shard, deletion, patience).catch(tolerate),
        );
        const count = (await Promise.all(counts)).reduce<number>((sum, one) => sum + (one ?? 0), 0);
        return { ...result, count: result.count + count };
      }
      if (result.type !== "failed" || result.code !== "WRONG_SHARD") return result;
      await topology.awaitOwner("", deadline);
    }
  }

  /** Null means that the attempt had a conflict, and no effect. */
  async #tryRevoke(
    command: Revoke,
    attempt: Attempt,
    deadline: Deadline,
  ): Promise<CommandResult | null> {
    const { home, shards, isSharded } = this.#topology;
    const { lease, intervals } = command;
    const own = this.#options.driver().position().state.settings;
    const versions = [own, ...shards.map(({ report }) => report?.announcement ?? own)];
    const canLock = isSharded && versions.every((one) => one.featureVersion >= LOCK_VERSION);
    try {
      if (intervals && canLock)
        return await this.#lockAndRevoke({ lease, intervals }, attempt, deadline);
    } catch (error) {
      // The shards raise their feature versions one by one.
      if (codeOf(error) !== "UPGRADE_PENDING") throw error;
    }
    return await home.call("propose", { command, writer: null }, deadline);
  }

  /** Runs both phases of kv/apply/revocation.ts. */
  async #lockAndRevoke(
    revocation: Required<Omit<Revoke, "type">>,
    { row, attempt }: Attempt,
    deadline: Deadline,
  ): Promise<CommandResult | null> {
    const topology = this.#topology;
    const hosts = hostsToCheck(revocation, row?.hosts).flatMap(
      ({ shard }) => topology.shards[shard] ?? [],
    );
    // Each host must have ended an earlier lease with this ID.
    await Promise.all(hosts.map((shard) => shard.sync(deadline)));
    const id = Math.floor(this.#options.runtime.random() * 2 ** 52);
    const holdMs = freezeMsOf(this.#options) * 2 ** Math.min(attempt, HOLD_DOUBLINGS_MAX);
    const fields = {
      ...revocation,
      snapshot: topology.revision,
      grantRevision: row?.grantRevision ?? 0,
    };
    const lock = (shard: ShardClient) =>
      shard.step({ type: "lockLease", ...fields, id, holdMs }, deadline).catch((error) => {
        if (codeOf(error) === "OUTCOME_UNKNOWN") return null;
        throw error;
      });
    let mayHaveCommitted = false;
    try {
      const votes = await Promise.all(hosts.map(lock));
      if (votes.some((vote) => vote?.type !== "settings"))
        return votes.find((vote) => vote?.type === "failed" && vote.code !== "LOCKED") ?? null;
      const shards = hosts.map(({ number }) => number);
      const result = await topology.home.step({ type: "revoke", ...fields, shards }, deadline);
      mayHaveCommitted = result.type !== "failed";
      return result.type === "failed" && result.code === "CONFLICT" ? null : result;
    } catch (error) {
      mayHaveCommitted = codeOf(error) === "OUTCOME_UNKNOWN";
      throw error;
    } finally {
      // After a commit, a lock must hold until its shard has applied the end of the lease.
      if (!mayHaveCommitted)
        for (const shard of hosts) shard.step({ type: "abort", id }).catch(tolerate);
    }
  }

  /** Returns the hosts that may still own keys of their lease. */
  #shardsOf(hosts: readonly LeaseHost[]): readonly ShardClient[] {
    const topology = this.#topology;
    return hosts.flatMap(({ shard, prefix }) =>
      topology.membersOf(topology.holders(prefixInterval(prefix)) & (1 << shard)),
    );
  }
}

function hostOf(row: LeaseRow | undefined, { number }: ShardClient): LeaseHost | undefined {
  return row?.hosts?.find(({ shard }) => shard === number);
}

/** Lists a lease's keys on one shard, without the copies and leftovers of moves. */
async function ownedKeys(
  shard: ShardClient,
  { id, from, max }: { readonly id: bigint; readonly from: Uint8Array; readonly max: number },
  deadline: Deadline,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (let next: string | undefined = toBound(from); next !== undefined && found.length < max; ) {
    const request = { id, from: fromBound(next), max };
    const keys: readonly string[] = (await shard.call("leasedKeys", request, deadline)).map(
      toBound,
    );
    const { owned } = stateOf(shard);
    const isOwned = (key: string): boolean => owned.some((one) => hasKey(one, key));
    found.push(...keys.filter(isOwned));
    const last = keys[max - 1];
    if (last === undefined) break;
    next = isOwned(last) ? `${last}\0` : owned.find(({ start }) => start > last)?.start;
  }
  return found;
}

/** Counts a shard's events at a revision, for the keys in some sorted intervals. */
async function countEvents(
  shard: ShardClient,
  { revision, intervals }: { readonly revision: Revision; readonly intervals: readonly Interval[] },
  deadline: Deadline,
): Promise<number> {
  await shard.sync(deadline);
  let count = 0;
  for (let from = { revision, sub: 0 }; from.revision === revision; ) {
    const request = { from, bytesMax: COUNT_BYTES, closed: revision };
    const result = await shard.call("events", request, deadline);
    if (result.type === "compacted") break;
    const events = result.events.filter((event) => event.revision === revision);
    count += events.filter(({ key }) => findInterval(intervals, toBound(key))).length;
    from = result.next;
  }
  return count;
}

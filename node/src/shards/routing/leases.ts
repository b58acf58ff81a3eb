/**
 * Leases in a sharded store. A lease is stored on shard 0, and its keys may be on any shard. Before
 * a key is attached, shard 0 widens the lease's recorded key range to cover the key's partition. So
 * a lease depends only on the shards that currently own that range.
 */
import {
  ALL_KEYS,
  type Command,
  type CommandResult,
  clip,
  encloses,
  fromBound,
  hull,
  type Interval,
  isGuest,
  LAST,
  LEASE_ID_MAX,
  type leasedPuts,
  partitionOf,
  toBound,
  toRevision,
} from "../../kv/index.ts";
import {
  type Deadline,
  type LeaseRow,
  ReplicaError,
  tolerate,
  unknownOutcome,
} from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { BACKGROUND_MS, READ_MS } from "../tasks.ts";
import type { Reads } from "./reads.ts";
import { shardsOf, stateOf, type Topology } from "./topology.ts";

type Deleted = Extract<CommandResult, { readonly type: "deleted" }>;

const NO_SPAN: Interval = { start: "", end: "" };

export class ShardedLeases {
  readonly #topology: Topology;
  readonly #reads: Reads;

  constructor(topology: Topology, reads: Reads) {
    this.#topology = topology;
    this.#reads = reads;
  }

  /** Reads leases from shard 0. Ended leases whose keys still await deletion count as missing. */
  async get(ids: readonly bigint[]): Promise<readonly (LeaseRow | undefined)[]> {
    const rows = await this.#topology.home.call("getLeases", ids, this.#topology.deadline(READ_MS));
    return rows.map((row) =>
      row === undefined || isGuest(row) ? undefined : { ...row, span: this.#spanOf(row) },
    );
  }

  async list(from: bigint, max: number): Promise<readonly LeaseRow[]> {
    if (from > LEASE_ID_MAX) return [];
    const rows = await this.#topology.home.call(
      "listLeases",
      { from, max },
      this.#topology.deadline(READ_MS),
    );
    const alive = rows.filter((row) => !isGuest(row));
    const last = rows[max - 1];
    if (last === undefined || alive.length === max) return alive;
    return alive.concat(await this.list(last.id + 1n, max - alive.length));
  }

  /** Asks shard 0, which stores all leases, for a lease's remaining time in ms. */
  async remainingMs(lease: bigint): Promise<number> {
    const { home } = this.#topology;
    const deadline = this.#topology.deadline(BACKGROUND_MS);
    const remainingMs = await home.call("timeToLive", { lease, renews: false }, deadline);
    if (remainingMs > 0) return remainingMs;
    // Report the lease as expired only once that is committed, as a new leader could renew it.
    await home.readBarrier(deadline);
    const [row] = await this.get([lease]);
    return row === undefined ? 0 : 1;
  }

  async keys(id: bigint, from: Uint8Array, max: number): Promise<readonly Uint8Array[]> {
    const [row] = await this.get([id]);
    const [span] = clip([this.#spanOf(row)], { start: toBound(from), end: LAST });
    if (span === undefined) return [];
    const deadline = this.#topology.deadline(BACKGROUND_MS);
    return await this.#reads.atOwners(span, deadline, async (pieces) => {
      const parts = pieces.map(async ({ shard, start, end }) => {
        // Pass a read barrier on each shard except shard 0, where the caller has passed one.
        if (shard.number > 0) await shard.readBarrier(deadline);
        const keys = await shard.call("leasedKeys", { id, from: fromBound(start), max }, deadline);
        return keys.filter((key) => toBound(key) < end);
      });
      return (await Promise.all(parts)).flat().slice(0, max);
    });
  }

  /** Before keys are attached to leases, widens each lease's key range on shard 0 to cover them. */
  async prepare(puts: ReturnType<typeof leasedPuts>, deadline: Deadline): Promise<void> {
    const { home, map } = this.#topology;
    const wanted = new Map<bigint, Interval>();
    for (const { key, lease } of puts) {
      const partition = partitionOf(map.prefixes, toBound(key));
      wanted.set(lease, hull(partition, wanted.get(lease) ?? partition));
    }
    const rows = await this.get([...wanted.keys()]);
    const steps = Array.from(wanted, async ([lease, span], at) => {
      if (rows[at] === undefined || encloses(this.#spanOf(rows[at]), span)) return;
      const result = await home.step({ type: "widenLease", lease, span }, deadline).catch(tolerate);
      if (result === null) throw home.unavailable("it couldn't attach the lease");
    });
    await Promise.all(steps);
  }

  /** Ends the lease on shard 0, and then waits until the other shards have deleted its keys. */
  async revoke(
    command: Extract<Command, { readonly type: "revokeLease" }>,
    deadline: Deadline,
  ): Promise<CommandResult> {
    const { lease } = command;
    const [row] = await this.get([lease]);
    const span = this.#spanOf(row);
    const down = this.#topology
      .membersOf(this.#topology.holders(span))
      .find(({ isDown }) => isDown);
    if (down !== undefined) throw down.unavailable();
    const result = await this.#topology.home.call("propose", { command, writer: null }, deadline);
    if (result.type !== "deleted") return result;
    const deletions = [result];
    try {
      while (
        await this.#reads.atOwners(span, deadline, (pieces) =>
          this.#endGuests(shardsOf(pieces), { lease, deletions }, deadline),
        )
      ) {
        if (deadline.hasPassed) throw new ReplicaError("DEADLINE_EXCEEDED", "a move holds them");
        await this.#topology.changed.wait();
      }
    } catch (error) {
      if (!(error instanceof ReplicaError)) throw error;
      const why = `the lease has ended, but some keys will be deleted later: ${error.message}`;
      throw unknownOutcome(why, Promise.resolve(result));
    }
    const revisions = deletions.filter(({ count }) => count > 0).map(({ revision }) => revision);
    const count = deletions.reduce((sum, one) => sum + one.count, 0);
    return count === 0
      ? result
      : { ...result, count, revision: toRevision(Math.max(...revisions)) };
  }

  /** Before a lease ID is reused, deletes what its previous lease left on running shards. */
  async clear(lease: bigint, deadlineMs: number): Promise<void> {
    const deadline = this.#topology.deadline(deadlineMs / 4);
    const shards = this.#topology.shards.filter(({ leader }) => leader !== null);
    await this.#endGuests(shards, { lease, deletions: [] }, deadline).catch(tolerate);
  }

  /** Deletes an ended lease's keys on the given shards. @returns whether any keys remain */
  async #endGuests(
    shards: readonly ShardClient[],
    { lease, deletions }: { readonly lease: bigint; readonly deletions: Deleted[] },
    deadline: Deadline,
  ): Promise<boolean> {
    const left = shards.map(async (shard) => {
      await shard.readBarrier(deadline);
      const [guest] = await shard.call("getLeases", [lease], deadline);
      // Read the lease's row before checking expiry, so a new lease with its ID isn't ended.
      if (guest === undefined || !isGuest(guest) || (await this.remainingMs(lease)) > 0)
        return false;
      const result = await shard.step(
        { type: "endGuest", lease, grantedAt: guest.grantedAt },
        deadline,
      );
      if (result.type === "deleted") deletions.push(result);
      const [after] = await shard.call("getLeases", [lease], deadline);
      return after !== undefined;
    });
    return (await Promise.all(left)).includes(true);
  }

  #spanOf(row: LeaseRow | undefined): Interval {
    if (row === undefined) return NO_SPAN;
    const { isSharded, home } = this.#topology;
    return isSharded && row.grantedAt > stateOf(home).shardedAt ? (row.span ?? NO_SPAN) : ALL_KEYS;
  }
}

/**
 * Leases, for every API. A lease belongs to the identity that created it: only this one, or an
 * administrator, can renew it, end it or give it keys.
 */
import { randomBytes } from "node:crypto";
import type { LimitsConfig } from "../config/index.ts";
import { type Command, type Lease, NO_LEASE } from "../kv/index.ts";
import type { LeaseRow, ReplicaService } from "../replica/index.ts";
import { ApiError } from "./api-error.ts";
import type { Clients } from "./clients.ts";
import type { Caller, Gate } from "./gate.ts";
import type { OnceWriter } from "./once.ts";
import { refusalOf } from "./writes.ts";

/** A lease with what only the leader knows, and its keys. */
export interface LeaseDetails {
  readonly ttlMs: number;
  /** Counted from the call. */
  readonly remainingMs: number;
  readonly keys: readonly Uint8Array[];
}

/** JavaScript clients can take such an ID for a number. */
const ID_BITS = 53;

const newId = (): bigint => {
  const id = BigInt.asUintN(ID_BITS, randomBytes(8).readBigUInt64BE());
  return id === NO_LEASE ? newId() : id;
};

/** Both parts, so that two issuers can't name the same owner. */
const ownerOf = ({ identity }: Caller): string =>
  JSON.stringify([identity?.issuer, identity?.subject]);

const leaseIn = ({ reader }: ReplicaService, id: bigint): LeaseRow | undefined => {
  const [found] = reader.leases(id, 1);
  return found?.id === id ? found : undefined;
};

export interface LeasesPorts {
  readonly writer: OnceWriter;
  readonly limits: LimitsConfig;
  readonly clients: Clients;
}

export class Leases {
  readonly #gate: Gate;
  readonly #writer: OnceWriter;
  readonly #limits: LimitsConfig;
  readonly #clients: Clients;

  constructor(gate: Gate, { writer, limits, clients }: LeasesPorts) {
    this.#gate = gate;
    this.#writer = writer;
    this.#limits = limits;
    this.#clients = clients;
  }

  /**
   * @param lease null: with a new ID
   * @throws ApiError LEASE_EXISTS, LIMIT_REACHED, TOO_MANY_LEASES, or ReplicaError
   */
  async grant(caller: Caller, lease: bigint | null, ttlMs: number): Promise<bigint> {
    const replica = this.#gate.replicaForWriter(caller);
    const { identity } = caller;
    const grant = () => this.#grant(replica, caller, { lease, ttlMs });
    if (identity === null) return await grant();
    return await this.#clients.grantLease(
      identity,
      grant,
      (id) => leaseIn(replica, id) !== undefined,
    );
  }

  async #grant(
    replica: ReplicaService,
    caller: Caller,
    { lease, ttlMs }: { readonly lease: bigint | null; readonly ttlMs: number },
  ): Promise<bigint> {
    const id = lease ?? newId();
    const owned: Lease = { ttlMs, owner: ownerOf(caller) };
    const { leasesMax } = this.#limits;
    const command: Command = { type: "grantLease", lease: id, ...owned, leasesMax };
    const { result } = await this.#writer.propose(replica, caller, command);
    // A copy of the request gets the lease of the first one.
    if (result.type === "granted") return result.lease;
    if (result.type !== "failed") throw new Error(`a new lease came to ${result.type}`);
    if (result.code !== "TOO_MANY_LEASES") throw refusalOf(result.code, result.revision);
    const detail = `the cluster has ${replica.status().state.leases} leases`;
    const remedy = "revoke some, give several keys one lease, or raise the limit";
    throw new ApiError(result.code, `${detail}, and limits.leasesMax is ${leasesMax}: ${remedy}`);
  }

  /** Ends a lease that nobody but this node knows. If that fails, it ends by itself. */
  async discard(
    { identity, deadlineMs }: Caller,
    replica: ReplicaService,
    lease: bigint,
  ): Promise<void> {
    const ended = replica.propose({ type: "revokeLease", lease }, deadlineMs);
    await ended.then(
      () => identity && this.#clients.endLease(identity, lease),
      () => undefined,
    );
  }

  /**
   * @returns what the lease has left at least, counted from the call, ms
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async renew(caller: Caller, id: bigint): Promise<number> {
    const { replica } = await this.#find(caller, id);
    return await this.#ask(replica, { lease: id, renews: true }, caller);
  }

  /** @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError */
  async get(caller: Caller, id: bigint): Promise<LeaseDetails> {
    const { replica, ttlMs } = await this.#find(caller, id);
    const remainingMs = await this.#ask(replica, { lease: id, renews: false }, caller);
    await replica.readBarrier(caller.deadlineMs);
    // An administrator, or the owner with another token, may have attached keys of any prefix.
    const isVisible = (start: Uint8Array): boolean =>
      (["admin", "write", "read"] as const).some((verb) =>
        this.#gate.allows(caller, { verb, ranges: [{ start, end: null }] }),
      );
    return { ttlMs, remainingMs, keys: replica.reader.leasedKeys(id).filter(isVisible) };
  }

  /**
   * Ends a lease and deletes its keys, which the caller must be allowed to write.
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async revoke(caller: Caller, id: bigint): Promise<{ revision: number; deleted: number }> {
    const { replica } = await this.#find(caller, id);
    const ranges = replica.reader.leasedKeys(id).map((start) => ({ start, end: null }));
    try {
      if (ranges.length > 0) this.#gate.replicaFor(caller, [{ verb: "write", ranges }]);
    } catch (cause) {
      if (!(cause instanceof ApiError && cause.code === "FORBIDDEN")) throw cause;
      // Its message names a key that the caller must not see.
      throw new ApiError("FORBIDDEN", `This token needs "write" on all keys of lease ${id}.`);
    }
    const result = await replica.propose({ type: "revokeLease", lease: id }, caller.deadlineMs);
    if (result.type === "failed") throw refusalOf(result.code, result.revision);
    if (result.type !== "deleted") throw new Error(`a revoked lease came to ${result.type}`);
    if (caller.identity !== null) this.#clients.endLease(caller.identity, id);
    return { revision: result.revision, deleted: result.count };
  }

  /** The first `max` leases from an ID on, of all owners. @throws ApiError FORBIDDEN */
  async list(caller: Caller, from: bigint, max: number): Promise<readonly LeaseRow[]> {
    const replica = this.#gate.replicaForAdmin(caller);
    await replica.readBarrier(caller.deadlineMs);
    return replica.reader.leases(from, max);
  }

  /** Before a key gets the lease. @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError */
  async checkOwner(caller: Caller, id: bigint): Promise<void> {
    await this.#find(caller, id);
  }

  /** A node that is behind may still know an earlier lease with this ID, of another owner. */
  async #find(
    caller: Caller,
    id: bigint,
  ): Promise<{ readonly replica: ReplicaService; readonly ttlMs: number }> {
    const replica = this.#gate.replicaForWriter(caller);
    await replica.readBarrier(caller.deadlineMs);
    const lease = leaseIn(replica, id);
    if (lease === undefined) throw refusalOf("LEASE_NOT_FOUND", 0);
    if (lease.owner !== ownerOf(caller)) this.#gate.replicaForAdmin(caller);
    return { replica, ttlMs: lease.ttlMs };
  }

  async #ask(
    replica: ReplicaService,
    ask: Parameters<ReplicaService["lease"]>[0],
    { deadlineMs }: Caller,
  ): Promise<number> {
    const remainingMs = await replica.lease(ask, deadlineMs);
    if (remainingMs === 0) throw refusalOf("LEASE_NOT_FOUND", 0);
    return remainingMs;
  }
}

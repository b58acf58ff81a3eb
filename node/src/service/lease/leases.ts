/**
 * Leases, for every API. A lease belongs to the identity that created it: only this one, or an
 * administrator, can renew it, end it or give it keys.
 */
import { randomBytes } from "node:crypto";
import type { LimitsConfig } from "../../config/index.ts";
import { type Command, type CommandResult, type Lease, NO_LEASE } from "../../kv/index.ts";
import type { LeaseRow, ReplicaService } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Caller, Gate } from "../gate.ts";
import type { OnceWriter } from "../kv/idempotency.ts";
import { rejectionOf } from "../kv/writes.ts";
import type { Clients } from "../limits/clients.ts";

/** A lease with what only the leader knows, and its keys. */
export interface LeaseDetails {
  readonly ttlMs: number;
  /** Counted from the call. */
  readonly remainingMs: number;
  readonly keys: readonly Uint8Array[];
}

/** JavaScript clients can take such an ID for a number. */
const ID_BITS = 53;

function newId(): bigint {
  const id = BigInt.asUintN(ID_BITS, randomBytes(8).readBigUInt64BE());
  return id === NO_LEASE ? newId() : id;
}

/** Both parts, so that two issuers can't name the same owner. */
function ownerOf({ identity }: Caller): string {
  return JSON.stringify([identity?.issuer, identity?.subject]);
}

const DENIALS: readonly string[] = ["LEASE_NOT_FOUND", "FORBIDDEN"];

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
    try {
      return await this.#clients.grantLease(identity, grant, (id) => !!replica.reader.lease(id));
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "LIMIT_REACHED")) throw error;
      const earlier = await this.findEarlierCopy(caller, error);
      if (earlier.type === "granted") return earlier.lease;
      throw earlier.type === "failed" ? rejectionOf(earlier.code, earlier.revision) : error;
    }
  }

  /**
   * After a grant has failed: an earlier copy of the same request may have taken the last lease.
   * @returns the result of that copy
   * @throws `error` if there was none, or if it isn't about a limit on leases
   */
  async findEarlierCopy(caller: Caller, error: unknown): Promise<CommandResult> {
    const code = error instanceof ApiError ? error.code : null;
    if (code !== "TOO_MANY_LEASES" && code !== "LIMIT_REACHED") throw error;
    // Clients retry after LIMIT_REACHED. CONFLICT isn't remembered, so a retry can succeed.
    const remembered = code === "TOO_MANY_LEASES" ? code : "CONFLICT";
    const replica = this.#gate.replicaForWriter(caller);
    const earlier = await this.#writer.reject(replica, caller, remembered);
    if (earlier === null) throw error;
    return earlier;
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
    if (result.code !== "TOO_MANY_LEASES") throw rejectionOf(result.code, result.revision);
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

  /**
   * Renews many leases with one round of each kind for all.
   * @returns what each has left, ms, or 0 if it's missing or has another owner; and a revision from
   * before the renewals that includes every write acknowledged before the call
   * @throws ApiError FORBIDDEN, or ReplicaError
   */
  async renewAll(
    caller: Caller,
    ids: readonly bigint[],
  ): Promise<{ readonly remainingMs: readonly number[]; readonly revision: number }> {
    const denied = await this.findDenied(caller, ids);
    const replica = this.#gate.replicaForWriter(caller);
    const { revision } = replica.status().state;
    const renew = async (lease: bigint): Promise<number> =>
      denied.has(lease) ? 0 : await replica.lease({ lease, renews: true }, caller.deadlineMs);
    return { remainingMs: await Promise.all(ids.map(renew)), revision };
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
    if (result.type === "failed") throw rejectionOf(result.code, result.revision);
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

  /**
   * The leases to which the caller can't attach keys, each with the reason: LEASE_NOT_FOUND, or
   * FORBIDDEN if it has another owner.
   * @throws ReplicaError
   */
  async findDenied(caller: Caller, ids: readonly bigint[]): Promise<ReadonlyMap<bigint, ApiError>> {
    const denied = new Map<bigint, ApiError>();
    if (ids.length === 0) return denied;
    const replica = await this.#currentReplica(caller);
    for (const id of new Set(ids)) {
      try {
        this.#owned(caller, replica, id);
      } catch (error) {
        const isDenied = error instanceof ApiError && DENIALS.includes(error.code);
        if (!isDenied) throw error;
        denied.set(id, error);
      }
    }
    return denied;
  }

  async #find(
    caller: Caller,
    id: bigint,
  ): Promise<{ readonly replica: ReplicaService; readonly ttlMs: number }> {
    const replica = await this.#currentReplica(caller);
    return { replica, ttlMs: this.#owned(caller, replica, id).ttlMs };
  }

  /** A node that is behind may still know an earlier lease with the same ID, of another owner. */
  async #currentReplica(caller: Caller): Promise<ReplicaService> {
    const replica = this.#gate.replicaForWriter(caller);
    await replica.readBarrier(caller.deadlineMs);
    return replica;
  }

  /** @throws ApiError LEASE_NOT_FOUND, FORBIDDEN */
  #owned(caller: Caller, { reader }: ReplicaService, id: bigint): LeaseRow {
    const lease = reader.lease(id);
    if (lease === undefined) throw rejectionOf("LEASE_NOT_FOUND", 0);
    if (lease.owner !== ownerOf(caller)) this.#gate.replicaForAdmin(caller);
    return lease;
  }

  async #ask(
    replica: ReplicaService,
    ask: Parameters<ReplicaService["lease"]>[0],
    { deadlineMs }: Caller,
  ): Promise<number> {
    const remainingMs = await replica.lease(ask, deadlineMs);
    if (remainingMs === 0) throw rejectionOf("LEASE_NOT_FOUND", 0);
    return remainingMs;
  }
}

/**
 * Leases, for every API, with the semantics of etcd's Lease service. Unlike in etcd, a lease
 * belongs to the identity that created it. Only its owner or an administrator can renew it, revoke
 * it or attach keys to it.
 */
import { randomBytes } from "node:crypto";
import type { LimitsConfig } from "../../config/index.ts";
import { type Command, type CommandResult, type Lease, NO_LEASE } from "../../kv/index.ts";
import type { LeaseQuery, LeaseRow } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import { ADMIN_PERMISSIONS, type Caller, type Gate } from "../gate.ts";
import type { IdempotentWriter } from "../kv/idempotency.ts";
import { rejectionOf } from "../kv/writes.ts";
import type { Clients } from "../limits/clients.ts";
import type { ReplicaPort } from "../replica/port.ts";

/** A lease with its remaining time, and those of its keys that the caller may see. */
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

async function findEnded(replica: ReplicaPort, ids: readonly bigint[]): Promise<readonly bigint[]> {
  const leases = await replica.getLeases(ids);
  return ids.filter((_, at) => leases[at] === undefined);
}

const DENIALS: readonly string[] = ["LEASE_NOT_FOUND", "FORBIDDEN"];

export interface LeasesPorts {
  readonly writer: IdempotentWriter;
  readonly limits: LimitsConfig;
  readonly clients: Clients;
}

/** Besides the errors that a method lists, it can throw those of `Gate.authorizeLeases`. */
export class Leases {
  readonly #gate: Gate;
  readonly #writer: IdempotentWriter;
  readonly #limits: LimitsConfig;
  readonly #clients: Clients;

  constructor(gate: Gate, { writer, limits, clients }: LeasesPorts) {
    this.#gate = gate;
    this.#writer = writer;
    this.#limits = limits;
    this.#clients = clients;
  }

  /**
   * Creates a lease that expires after `ttlMs` unless it's renewed.
   *
   * @param lease its ID; null: a random one below 2^53
   * @returns the ID
   * @throws ApiError LEASE_EXISTS, LIMIT_REACHED, TOO_MANY_LEASES, or ReplicaError
   */
  async grant(caller: Caller, lease: bigint | null, ttlMs: number): Promise<bigint> {
    const replica = this.#gate.authorizeLeases(caller);
    const { identity } = caller;
    const grant = () => this.#grant(replica, caller, { lease, ttlMs });
    if (identity === null) return await grant();
    try {
      return await this.#clients.grantLease(identity, grant, (ids) => findEnded(replica, ids));
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "LIMIT_REACHED")) throw error;
      const earlier = await this.findEarlierAttempt(replica, caller, error);
      if (earlier.type === "granted") return earlier.lease;
      throw earlier.type === "failed" ? rejectionOf(earlier.code, earlier.revision) : error;
    }
  }

  /**
   * Call this after a grant has failed: an earlier attempt of the same request may have taken the
   * last lease.
   * @param replica where the request is proposed
   * @returns the result of that attempt
   * @throws `error` if there was none, or if it isn't about a limit on leases
   */
  async findEarlierAttempt(
    replica: ReplicaPort,
    caller: Caller,
    error: unknown,
  ): Promise<CommandResult> {
    const code = error instanceof ApiError ? error.code : null;
    if (code !== "TOO_MANY_LEASES" && code !== "LIMIT_REACHED") throw error;
    // Clients retry after LIMIT_REACHED. CONFLICT isn't remembered, so a retry can succeed.
    const remembered = code === "TOO_MANY_LEASES" ? code : "CONFLICT";
    const earlier = await this.#writer.reject(replica, caller, remembered);
    if (earlier === null) throw error;
    return earlier;
  }

  async #grant(
    replica: ReplicaPort,
    caller: Caller,
    { lease, ttlMs }: { readonly lease: bigint | null; readonly ttlMs: number },
  ): Promise<bigint> {
    const id = lease ?? newId();
    const owned: Lease = { ttlMs, owner: ownerOf(caller) };
    const { leasesMax } = this.#limits;
    const command: Command = { type: "grantLease", lease: id, ...owned, leasesMax };
    const { result } = await this.#writer.propose(replica, caller, command);
    // A retry gets the lease of the first attempt.
    if (result.type === "granted") return result.lease;
    if (result.type !== "failed") throw new Error(`granting a lease returned ${result.type}`);
    if (result.code !== "TOO_MANY_LEASES") throw rejectionOf(result.code, result.revision);
    const detail = `the cluster has ${(await replica.summary()).leases} leases`;
    const remedy = "revoke some, give several keys one lease, or raise the limit";
    throw new ApiError(result.code, `${detail}, and limits.leasesMax is ${leasesMax}: ${remedy}`);
  }

  /** Revokes a lease that no client knows of. If that fails, the lease expires by itself. */
  async discard(
    { identity, deadlineMs }: Caller,
    replica: ReplicaPort,
    lease: bigint,
  ): Promise<void> {
    const ended = replica.propose({ type: "revokeLease", lease }, deadlineMs);
    await ended.then(
      () => identity && this.#clients.endLease(identity, lease),
      () => undefined,
    );
  }

  /**
   * Resets a lease to its full TTL.
   *
   * @returns a lower bound on its remaining time in ms, counted from the call
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async renew(caller: Caller, id: bigint): Promise<number> {
    const { replica } = await this.#find(caller, id);
    return await this.#query(replica, { lease: id, renews: true }, caller);
  }

  /**
   * Renews many leases with one read barrier and one request to the leader.
   *
   * @returns the remaining time of each in ms, or 0 if it's missing or has another owner; and a
   * revision from before the renewals that includes every write acknowledged before the call
   * @throws ApiError FORBIDDEN, or ReplicaError
   */
  async renewAll(
    caller: Caller,
    ids: readonly bigint[],
  ): Promise<{ readonly remainingMs: readonly number[]; readonly revision: number }> {
    const denied = await this.findDenied(caller, ids);
    const replica = this.#gate.authorizeLeases(caller);
    const { revision } = await replica.summary();
    const renew = async (lease: bigint): Promise<number> =>
      denied.has(lease) ? 0 : await replica.timeToLive({ lease, renews: true }, caller.deadlineMs);
    return { remainingMs: await Promise.all(ids.map(renew)), revision };
  }

  /** Reads a lease linearizably. @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError */
  async get(caller: Caller, id: bigint): Promise<LeaseDetails> {
    const { replica, ttlMs } = await this.#find(caller, id);
    const remainingMs = await this.#query(replica, { lease: id, renews: false }, caller);
    await replica.readBarrier(caller.deadlineMs);
    // An administrator, or the owner with another token, may have attached keys of any prefix.
    const isVisible = (start: Uint8Array): boolean =>
      (["admin", "write", "read"] as const).some((verb) =>
        this.#gate.allows(caller, { verb, ranges: [{ start, end: null }] }),
      );
    return { ttlMs, remainingMs, keys: (await replica.leasedKeys(id)).filter(isVisible) };
  }

  /**
   * Revokes a lease and deletes its keys, which the caller must be allowed to write.
   *
   * @returns the revision of the deletion and the number of deleted keys
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async revoke(caller: Caller, id: bigint): Promise<{ revision: number; deleted: number }> {
    const { replica } = await this.#find(caller, id);
    const ranges = (await replica.leasedKeys(id)).map((start) => ({ start, end: null }));
    try {
      if (ranges.length > 0) this.#gate.authorize(caller, [{ verb: "write", ranges }]);
    } catch (cause) {
      if (!(cause instanceof ApiError && cause.code === "FORBIDDEN")) throw cause;
      // Its message names a key that the caller must not see.
      throw new ApiError("FORBIDDEN", `This token needs "write" on all keys of lease ${id}.`);
    }
    const result = await replica.propose({ type: "revokeLease", lease: id }, caller.deadlineMs);
    if (result.type === "failed") throw rejectionOf(result.code, result.revision);
    if (result.type !== "deleted") throw new Error(`revoking a lease returned ${result.type}`);
    if (caller.identity !== null) this.#clients.endLease(caller.identity, id);
    return { revision: result.revision, deleted: result.count };
  }

  /**
   * Lists at most `max` leases of all owners from an ID on, for an administrator.
   * @throws ApiError FORBIDDEN, or ReplicaError
   */
  async list(caller: Caller, from: bigint, max: number): Promise<readonly LeaseRow[]> {
    const replica = this.#gate.authorize(caller, ADMIN_PERMISSIONS);
    await replica.readBarrier(caller.deadlineMs);
    return await replica.listLeases(from, max);
  }

  /**
   * The leases to which the caller can't attach keys, each with the reason: LEASE_NOT_FOUND, or
   * FORBIDDEN if it has another owner.
   * @throws ReplicaError
   */
  async findDenied(caller: Caller, ids: readonly bigint[]): Promise<ReadonlyMap<bigint, ApiError>> {
    const denied = new Map<bigint, ApiError>();
    if (ids.length === 0) return denied;
    const replica = this.#gate.authorizeLeases(caller);
    // A replica that lags may still have an earlier lease with the same ID and another owner.
    await replica.readBarrier(caller.deadlineMs);
    const distinct = [...new Set(ids)];
    const leases = await replica.getLeases(distinct);
    for (const [at, id] of distinct.entries()) {
      try {
        this.#owned(caller, leases[at]);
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
  ): Promise<{ readonly replica: ReplicaPort; readonly ttlMs: number }> {
    const replica = this.#gate.authorizeLeases(caller);
    // As in `findDenied`, the owner must be current.
    await replica.readBarrier(caller.deadlineMs);
    const [lease] = await replica.getLeases([id]);
    return { replica, ttlMs: this.#owned(caller, lease).ttlMs };
  }

  /** @throws ApiError LEASE_NOT_FOUND, FORBIDDEN */
  #owned(caller: Caller, lease: LeaseRow | undefined): LeaseRow {
    if (lease === undefined) throw rejectionOf("LEASE_NOT_FOUND", 0);
    if (lease.owner !== ownerOf(caller)) this.#gate.authorize(caller, ADMIN_PERMISSIONS);
    return lease;
  }

  async #query(replica: ReplicaPort, query: LeaseQuery, { deadlineMs }: Caller): Promise<number> {
    const remainingMs = await replica.timeToLive(query, deadlineMs);
    if (remainingMs === 0) throw rejectionOf("LEASE_NOT_FOUND", 0);
    return remainingMs;
  }
}

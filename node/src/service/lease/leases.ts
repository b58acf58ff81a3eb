/**
 * Leases, for every API, with the semantics of etcd's Lease service. rights.ts decides who may use
 * a lease. A client in a namespace sees only the leases that were created in it. `findDenied` and
 * `discard` take stored lease IDs, and the other methods the client's (`Namespace.swapLease`).
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { LimitsConfig } from "../../config/index.ts";
import { type Command, type CommandResult, fromBound, type Lease } from "../../kv/index.ts";
import { type LeaseQuery, type LeaseRow, type ReplicaPort, tolerate } from "../../replica/index.ts";
import { ApiError, codeOf } from "../api-error.ts";
import type { Caller, Gate, ShardAccess } from "../gate.ts";
import type { IdempotentWriter } from "../kv/idempotency.ts";
import type { ReadOptions } from "../kv/read-view.ts";
import { rejectionOf } from "../kv/writes.ts";
import { ClientWindows } from "../limits/client-windows.ts";
import { type Clients, clientKey } from "../limits/clients.ts";
import type { MemoryBudget } from "../limits/memory-budget.ts";
import type { LeaseBlocks } from "../namespace/lease-blocks.ts";
import { CHOSEN_LEASES_END, namespaceOf } from "../namespace/namespace.ts";
import { KeySet } from "./key-set.ts";
import { decodeOwner, encodeOwner, isCreatedIn } from "./owner.ts";
import {
  findDenial,
  type LeasedKeys,
  type LeaseUse,
  locateKeys,
  NEEDS_ALL_KEYS,
} from "./rights.ts";

/** A lease with its remaining time, and those of its keys that the caller may read. */
export interface LeaseDetails {
  readonly ttlMs: number;
  /** The lease's remaining time in ms, counted from the call. */
  readonly remainingMs: number;
  readonly keys: readonly Uint8Array[];
  /** The subject and address of the lease's creator. Only administrators see it. */
  readonly creator?: string;
}

/** The result of `Leases.renewAll`. */
export interface Renewals {
  readonly remainingMs: readonly (number | Promise<number>)[];
  readonly revision: number;
}

/** The permission checks that wait for a shard. Each resolves with why it denies, or null. */
type LateChecks = Map<bigint, Promise<string | null>>;

/** How long a batch of renewals waits for other shards, before it goes on without their leases. */
const CHECK_MS = 250;
/** As `ReplicaPort.shards`, for a request that may need any shard. */
const ANY_SHARD = -1;

/** Generated lease IDs have 53 bits, so that JavaScript clients can treat them as numbers. */
const ID_BITS = 53;
const GENERATED_END = 2n ** BigInt(ID_BITS);
const IDS_END = 2n ** 64n;

function newId(): bigint {
  const id = BigInt.asUintN(ID_BITS, randomBytes(8).readBigUInt64BE());
  return id < CHOSEN_LEASES_END ? newId() : id;
}

/** Translates a lease ID from the caller's to the stored one, or back. */
function swapLease({ identity }: Caller, id: bigint): bigint {
  return namespaceOf(identity)?.swapLease(id) ?? id;
}

/** Whether a lease exists for the caller, which a lease of another namespace doesn't. */
function isVisible({ identity }: Caller, lease: LeaseRow | undefined): lease is LeaseRow {
  const namespace = namespaceOf(identity);
  return lease !== undefined && (namespace === null || isCreatedIn(lease.owner, namespace.id));
}

async function findEnded(replica: ReplicaPort, ids: readonly bigint[]): Promise<readonly bigint[]> {
  const leases = await replica.getLeases(ids);
  return ids.filter((_, at) => leases[at] === undefined);
}

const KEYS_PER_PAGE = 256;
/** A list reads at least this many leases at once, as most may belong to other clients. */
const LEASES_PER_PAGE_MIN = 256;
/** The memory that a listed key takes in addition to its bytes. */
const KEY_OVERHEAD_BYTES = 64;
/** Maximum renewals and TTL queries in flight per client. One stream can send thousands. */
export const QUERIES_PER_CLIENT_MAX = 4096;

export interface LeasesOptions {
  readonly writer: IdempotentWriter;
  readonly limits: LimitsConfig;
  readonly clients: Clients;
  readonly blocks: LeaseBlocks;
  readonly memory: MemoryBudget;
  readonly nextSlice: ReadOptions["nextSlice"];
  readonly shards?: ShardAccess | undefined;
}

/** The lease API. Besides the errors that it lists, a method throws as `Gate.authorizeLeases`. */
export class Leases {
  readonly #gate: Gate;
  readonly #writer: IdempotentWriter;
  readonly #limits: LimitsConfig;
  readonly #clients: Clients;
  readonly #blocks: LeaseBlocks;
  readonly #memory: MemoryBudget;
  readonly #shards: ShardAccess | undefined;
  readonly #nextSlice: ReadOptions["nextSlice"];
  readonly #queries = new ClientWindows({
    name: "renewals",
    windowSize: QUERIES_PER_CLIENT_MAX,
    overheadSize: 0,
    // Don't limit queued lease renewals: the limits on requests and streams already bound them.
    waitingSizeMax: Number.POSITIVE_INFINITY,
  });
  /** Limits the keys that one client's lease revocations delete at once, as they block writes. */
  readonly #largeRevocations = new ClientWindows({
    name: "revocations",
    windowSize: 256,
    overheadSize: 0,
    waitingSizeMax: Number.POSITIVE_INFINITY,
  });

  constructor(gate: Gate, options: LeasesOptions) {
    const { writer, limits, clients, blocks, memory, nextSlice, shards } = options;
    this.#blocks = blocks;
    this.#nextSlice = nextSlice;
    this.#shards = shards;
    this.#memory = memory;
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
   * @throws ApiError LEASE_EXISTS, LIMIT_REACHED, TOO_MANY_LEASES, INVALID_PARAMETER, or
   * ReplicaError
   */
  async grant(caller: Caller, lease: bigint | null, ttlMs: number): Promise<bigint> {
    const namespace = caller.identity?.namespace;
    if (namespace !== undefined && lease !== null) this.#checkChosen(namespace, lease);
    const id = lease === null ? newId() : swapLease(caller, lease);
    return swapLease(caller, await this.#grantWithinLimit(caller, id, ttlMs));
  }

  /** Rejects an ID that another namespace could use, so that neither can block the other. */
  #checkChosen(namespace: string, lease: bigint): void {
    if (lease >= CHOSEN_LEASES_END) {
      const why = "a lease ID in a namespace must be below 2^32";
      throw new ApiError(
        "INVALID_PARAMETER",
        `${why}: choose a smaller one, or let the store choose`,
      );
    }
    if (this.#blocks.ownerFor(namespace) === namespace) return;
    const why = "this namespace has no lease IDs of its own";
    const remedy = "let the store choose the ID, or have an administrator give it a user";
    throw new ApiError("INVALID_PARAMETER", `${why}: ${remedy}`);
  }

  async #grantWithinLimit(caller: Caller, id: bigint, ttlMs: number): Promise<bigint> {
    const replica = this.#gate.authorizeLeases(caller);
    const { identity } = caller;
    const grant = () => this.#grant(replica, caller, { id, ttlMs });
    if (identity === null) return await grant();
    try {
      return await this.#clients.grantLease(identity, { id, grant }, (ids) =>
        findEnded(replica, ids),
      );
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "LIMIT_REACHED")) throw error;
      const earlier = await this.findEarlierAttempt(replica, caller, error);
      if (earlier.type === "granted") return earlier.lease;
      throw earlier.type === "failed" ? rejectionOf(earlier.code, earlier.revision) : error;
    }
  }

  /**
   * Looks for an earlier attempt of a request whose grant has failed, because that attempt may have
   * taken the last available lease.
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
    // Never store LIMIT_REACHED under the grant's idempotency key, since a retry may succeed.
    const remembered = code === "TOO_MANY_LEASES" ? code : "CONFLICT";
    const earlier = await this.#writer.reject(replica, caller, remembered);
    if (earlier === null) throw error;
    return earlier;
  }

  async #grant(
    replica: ReplicaPort,
    caller: Caller,
    { id, ttlMs }: { readonly id: bigint; readonly ttlMs: number },
  ): Promise<bigint> {
    const name = [caller.identity?.subject, caller.peer?.remoteAddress]
      .filter(Boolean)
      .join(" at ");
    const client = caller.identity === null ? "" : clientKey(caller.identity);
    const namespace = namespaceOf(caller.identity)?.id;
    const writable = this.#granted(caller, "write");
    const owner = encodeOwner({ writable, name, namespace }, client);
    const owned: Lease = { ttlMs, owner };
    const { leasesMax } = this.#limits;
    const command: Command = { type: "grantLease", lease: id, ...owned, leasesMax };
    const { result } = await this.#writer.propose(replica, caller, command);
    // A retried grant returns the lease that its first attempt created.
    if (result.type === "granted") return result.lease;
    if (result.type !== "failed") throw new Error(`granting a lease returned ${result.type}`);
    if (result.code !== "TOO_MANY_LEASES") throw rejectionOf(result.code, result.revision);
    if (namespace !== undefined) {
      const detail = "this client has its share of the leases";
      throw new ApiError(result.code, `${detail}: revoke some, or give several keys one lease`);
    }
    const { leases } = await replica.summary();
    const share = leases < leasesMax ? "this client has its share of the leases: " : "";
    const detail = `${share}the cluster has ${leases} leases`;
    const remedy = "revoke some, give several keys one lease, or raise the limit";
    throw new ApiError(result.code, `${detail}, and limits.leasesMax is ${leasesMax}: ${remedy}`);
  }

  /** Revokes a lease that no client knows of. If that fails, the lease expires by itself. */
  async discard(caller: Caller, replica: ReplicaPort, lease: bigint): Promise<void> {
    const { identity, deadlineMs } = caller;
    const ended = replica.propose(this.#revocation(caller, lease), deadlineMs);
    await ended.then(
      () => identity && this.#clients.endLease(identity, lease),
      () => undefined,
    );
  }

  /**
   * Resets a lease to its full TTL. A renewal is ordered at its permission check: a key that is
   * attached while it's in flight joins the renewed lease.
   *
   * @returns a lower bound on its remaining time in ms, counted from the call
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async renew(caller: Caller, lease: bigint): Promise<number> {
    const id = swapLease(caller, lease);
    const replica = await this.#authorize(caller, id);
    return await this.#query(replica, { lease: id, renews: true }, caller);
  }

  /**
   * Renews many leases with one read barrier and one request to the leader.
   *
   * @returns the remaining time of each in ms, 0 if it's missing or forbidden, or a promise of that
   * if a shard with its keys is slow or down; and a revision from before the renewals that
   * includes every write acknowledged before the call
   * @throws ApiError FORBIDDEN, DEADLINE_EXCEEDED, or ReplicaError
   */
  renewAll(caller: Caller, leases: readonly bigint[]): Promise<Renewals> {
    const namespace = namespaceOf(caller.identity);
    const ids = namespace === null ? leases : leases.map((id) => namespace.swapLease(id));
    return this.#queries.run(
      { ...caller, identity: ownerOf(caller), size: ids.length },
      (deadlineMs) => this.#renewAll({ ...caller, deadlineMs }, ids),
    );
  }

  async #renewAll(caller: Caller, ids: readonly bigint[]): Promise<Renewals> {
    const late: LateChecks = new Map();
    const denied = await this.findDenied(
      caller,
      ids.map((lease) => ({ lease })),
      late,
    );
    const replica = this.#gate.authorizeLeases(caller);
    const { revision } = await replica.summary();
    const renew = (lease: bigint) => replica.timeToLive({ lease, renews: true }, caller.deadlineMs);
    const renewed = await Promise.all(
      ids.map((lease) => (denied.has(lease) || late.has(lease) ? 0 : renew(lease))),
    );
    const remainingMs = ids.map((lease, at) => {
      const renewal = late.get(lease)?.then((denial) => {
        if (denial === null) return renew(lease);
        this.#gate.denyLease(caller, lease, denial);
        return 0;
      });
      // The caller may not get to it before it fails.
      renewal?.catch(() => undefined);
      return renewal ?? renewed[at] ?? 0;
    });
    return { remainingMs, revision };
  }

  /**
   * Reads any lease linearizably, for any authenticated client. Many keys take several reads, so a
   * key that is attached or deleted meanwhile may or may not be listed.
   * @throws ApiError LEASE_NOT_FOUND, OVERLOADED if the keys don't fit in memory, or ReplicaError
   */
  async get(
    caller: Caller,
    wanted: bigint,
    { withKeys }: { readonly withKeys: boolean },
  ): Promise<LeaseDetails> {
    const id = swapLease(caller, wanted);
    const replica = this.#gate.authorizeNoKeys(caller);
    await replica.readBarrier(caller.deadlineMs);
    const [lease] = await replica.getLeases([id]);
    if (!isVisible(caller, lease)) throw rejectionOf("LEASE_NOT_FOUND", 0);
    const remainingMs = await this.#query(replica, { lease: id, renews: false }, caller);
    await replica.readBarrier(caller.deadlineMs);
    const keys = withKeys ? await this.#readableKeys(caller, replica, id) : [];
    const isAdmin = this.#gate.allows(caller, { verb: "admin", ranges: [] });
    const creator = isAdmin ? decodeOwner(lease.owner).name : "";
    return { ttlMs: lease.ttlMs, remainingMs, keys, ...(creator && { creator }) };
  }

  async #readableKeys(caller: Caller, replica: ReplicaPort, id: bigint): Promise<Uint8Array[]> {
    const keys: Uint8Array[] = [];
    let heldBytes = 0;
    try {
      for (const interval of this.#granted(caller, "read").intervals) {
        const wanted = new KeySet([interval]);
        const source = this.#keysOf(replica, (host) => !wanted.overlaps(KeySet.of([host])));
        for (let from = fromBound(interval.start); ; ) {
          const read = await source.leasedKeys(id, from, KEYS_PER_PAGE);
          const page = read.filter((key) => wanted.has(key));
          const bytes = page.reduce((sum, key) => sum + key.length + KEY_OVERHEAD_BYTES, 0);
          this.#memory.responses.reserve(caller.identity, bytes, heldBytes);
          heldBytes += bytes;
          keys.push(...page);
          const last = page[KEYS_PER_PAGE - 1];
          if (last === undefined) break;
          from = Buffer.concat([last, Buffer.alloc(1)]);
        }
      }
      const namespace = namespaceOf(caller.identity);
      if (namespace === null) return keys;
      return keys.map((key) => namespace.fromKey(key)).filter(({ length }) => length > 0);
    } finally {
      this.#memory.responses.release(caller.identity, heldBytes);
    }
  }

  /**
   * Revokes a lease and deletes its keys, which the caller must be allowed to write.
   *
   * @returns the revision of the deletion and the number of deleted keys
   * @throws ApiError LEASE_NOT_FOUND, FORBIDDEN, or ReplicaError
   */
  async revoke(caller: Caller, wanted: bigint): Promise<{ revision: number; deleted: number }> {
    const id = swapLease(caller, wanted);
    const replica = await this.#authorize(caller, id);
    const [lease] = await replica.getLeases([id]);
    const propose = (deadlineMs: number) =>
      replica.propose(this.#revocation(caller, id), deadlineMs);
    const result = await (lease?.weight === undefined
      ? propose(caller.deadlineMs)
      : this.#largeRevocations.run({ ...caller, size: lease.weight }, propose));
    if (result.type === "failed" && result.code === "CONDITION_FAILED") {
      throw this.#gate.denyLease(caller, id, NEEDS_ALL_KEYS);
    }
    if (result.type === "failed") throw rejectionOf(result.code, result.revision);
    if (result.type !== "deleted") throw new Error(`revoking a lease returned ${result.type}`);
    if (caller.identity !== null) this.#clients.endLease(caller.identity, id);
    return { revision: result.revision, deleted: result.count };
  }

  /**
   * Lists at most `max` leases from an ID on. It omits those with a key that the caller may not
   * read, unless the caller is an administrator.
   * @throws ApiError DEADLINE_EXCEEDED, or ReplicaError
   */
  async list(caller: Caller, from: bigint, max: number): Promise<readonly LeaseRow[]> {
    const namespace = namespaceOf(caller.identity);
    if (namespace === null) return await this.#list(caller, { from, end: IDS_END }, max);
    // The chosen IDs come first, although they're stored after the generated ones.
    const { leaseBlock } = namespace;
    const block = { from: leaseBlock + from, end: leaseBlock + CHOSEN_LEASES_END };
    const chosen = await this.#list(caller, block, max);
    const rest = { from: from < CHOSEN_LEASES_END ? CHOSEN_LEASES_END : from, end: GENERATED_END };
    const generated = await this.#list(caller, rest, max - chosen.length);
    return [...chosen.map((one) => ({ ...one, id: namespace.swapLease(one.id) })), ...generated];
  }

  /** Lists the caller's leases with stored IDs in [from, end). */
  async #list(
    caller: Caller,
    { from, end }: { readonly from: bigint; readonly end: bigint },
    max: number,
  ): Promise<readonly LeaseRow[]> {
    if (from >= end || max === 0) return [];
    const endsAtMs = performance.now() + caller.deadlineMs;
    const replica = this.#gate.authorizeNoKeys(caller);
    await replica.readBarrier(caller.deadlineMs);
    const readable = this.#granted(caller, "read");
    if (readable.hasAllKeys || this.#gate.allows(caller, { verb: "admin", ranges: [] })) {
      return await replica.listLeases(from, max);
    }
    const visible: LeaseRow[] = [];
    const pageMax = Math.max(max, LEASES_PER_PAGE_MIN);
    const use = { client: ownerOf(caller), shards: replica.shards && ANY_SHARD };
    for (let next = from; performance.now() < endsAtMs && !caller.call?.isClosed; ) {
      const last = await this.#memory.pages.runOn(use, caller.deadlineMs, async () => {
        await this.#nextSlice(ownerOf(caller));
        const page = await replica.listLeases(next, pageMax);
        const own = page.filter((one) => one.id < end && isVisible(caller, one));
        const shown = await Promise.all(own.map((one) => this.#isListed(replica, one, readable)));
        visible.push(...own.filter((_, at) => shown[at]));
        return page[pageMax - 1];
      });
      next = last === undefined ? end : last.id + 1n;
      if (next >= end || visible.length >= max) return visible.slice(0, max);
    }
    throw new ApiError("DEADLINE_EXCEEDED", "timed out while skipping other clients' leases");
  }

  /** Returns a function that tells an administrator which prefix a lease's creator could write. */
  creatorPrefixes(caller: Caller): (lease: LeaseRow) => string {
    if (!this.#gate.allows(caller, { verb: "admin", ranges: [] })) return () => "";
    return ({ owner }) => Buffer.from(decodeOwner(owner).writable.sharedPrefix).toString();
  }

  /** Whether all keys of a lease are readable. If a shard is down, a lease keeps its keys there. */
  async #isListed(replica: ReplicaPort, lease: LeaseRow, readable: KeySet): Promise<boolean> {
    const source = this.#keysOf(replica, (host) => readable.hasPrefix(host));
    try {
      return (await locateKeys(source, lease.id, readable)) !== "outside";
    } catch (error) {
      const hosts = (lease.hosts ?? []).map(({ prefix }) => KeySet.of([fromBound(prefix)]));
      const isForeign = hosts.some((host) => !readable.overlaps(host));
      if (isForeign && codeOf(error) === "SHARD_UNAVAILABLE") return false;
      throw error;
    }
  }

  /**
   * Returns the leases that the caller can't use, with their errors: LEASE_NOT_FOUND or FORBIDDEN.
   * @param late collects the checks that a slow or dead shard holds up. If omitted, it waits.
   * @throws ReplicaError
   */
  async findDenied(
    caller: Caller,
    uses: readonly LeaseUse[],
    late?: LateChecks,
  ): Promise<ReadonlyMap<bigint, ApiError>> {
    const denied = new Map<bigint, ApiError>();
    if (uses.length === 0) return denied;
    const replica = this.#gate.authorizeLeases(caller);
    // Pass a read barrier, so that the permission check sees the current leases and their keys.
    await replica.readBarrier(caller.deadlineMs);
    const writable = this.#granted(caller, "write");
    const byLease = Map.groupBy(uses, ({ lease }) => lease);
    const leases = await replica.getLeases([...byLease.keys()]);
    let patience: Promise<false> | undefined;
    const checks = Array.from(byLease, async ([id, own], at) => {
      const lease = leases[at];
      if (!isVisible(caller, lease)) {
        denied.set(id, rejectionOf("LEASE_NOT_FOUND", 0));
        return;
      }
      const attached = own.flatMap(({ key }) => (key === undefined ? [] : [key]));
      const keys = this.#keysOf(replica, (host) => writable.hasPrefix(host));
      const check = findDenial(keys, lease, { writable, attached });
      if (late !== undefined && !writable.hasAllKeys && lease.hosts?.length) {
        patience ??= sleep(CHECK_MS, false, { ref: false });
        if (!(await Promise.race([check.then(() => true, tolerate), patience]))) {
          late.set(id, check);
          return;
        }
      }
      const denial = await check;
      if (denial !== null) denied.set(id, this.#gate.denyLease(caller, id, denial));
    });
    await Promise.all(checks);
    return denied;
  }

  /** Returns a reader of leases' keys that skips shards by the common prefix of their keys. */
  #keysOf(replica: ReplicaPort, skips: (prefix: Uint8Array) => boolean): LeasedKeys {
    const leases = this.#shards?.current()?.leases;
    if (leases === undefined) return replica;
    return { leasedKeys: (id, from, max) => leases.keys({ id, skips }, from, max) };
  }

  /** Checks that the caller may use the lease. @throws ApiError LEASE_NOT_FOUND, FORBIDDEN */
  async #authorize(caller: Caller, lease: bigint): Promise<ReplicaPort> {
    const [error] = (await this.findDenied(caller, [{ lease }])).values();
    if (error !== undefined) throw error;
    return this.#gate.authorizeLeases(caller);
  }

  /** Builds a lease revocation that rechecks access on apply, as the lease may gain keys. */
  #revocation(caller: Caller, lease: bigint): Command {
    const { hasAllKeys, intervals } = this.#granted(caller, "write");
    return { type: "revokeLease", lease, ...(hasAllKeys ? {} : { intervals }) };
  }

  #granted(caller: Caller, verb: "read" | "write"): KeySet {
    return KeySet.ofRanges(this.#gate.rangesOf(caller, verb));
  }

  async #query(replica: ReplicaPort, query: LeaseQuery, caller: Caller): Promise<number> {
    const remainingMs = await this.#queries.run(
      { ...caller, identity: ownerOf(caller), size: 1 },
      (deadlineMs) => replica.timeToLive(query, deadlineMs),
    );
    if (remainingMs === 0) throw rejectionOf("LEASE_NOT_FOUND", 0);
    return remainingMs;
  }
}

/** Returns whose limits a lease query counts against. Clients without permissions share one. */
function ownerOf({ identity, call }: Caller): Caller["identity"] {
  return call === undefined ? identity : call.owner;
}

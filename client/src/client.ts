/** The client library's main class. docs/reference/client.md is generated from its docstrings. */

import { hostname } from "node:os";
import { pid } from "node:process";
import type {
  BatchResponse,
  ClusterMember,
  ClusterStatus,
  CompactResponse,
  DeleteResponse,
  NodeStatus,
  PutResponse,
  Readiness,
  StateHash,
} from "@kvcluster/protocol";
import {
  bytesRule,
  callOptionsOf,
  check,
  consistencyRule,
  flagRule,
  functionRule,
  revisionRule,
} from "./argument-checks.ts";
import { ClusterAdmin } from "./cluster-admin.ts";
import { type BarrierOptions, waitAtBarrier } from "./concurrency/barrier.ts";
import { Counters, type IncrementOptions, incrementChecks } from "./concurrency/counter.ts";
import {
  type ElectionOptions,
  electionChecks,
  followLeader,
  type Lock,
  type LockOptions,
  lockChecks,
  takeLock,
} from "./concurrency/lock.ts";
import { type CacheOptions, openCache, type RangeCache } from "./concurrency/range-cache.ts";
import { createTokenSource, type TokenSource } from "./credentials.ts";
import { type Bytes, type Entry, toBytes, toKey } from "./entries.ts";
import { KVClientError } from "./errors.ts";
import { createTransport } from "./http/connections.ts";
import {
  decodeBatch,
  decodeCluster,
  decodeCompact,
  decodeDelete,
  decodeEntry,
  decodeHash,
  decodeMembers,
  decodePage,
  decodePut,
  decodeReadinessResponse,
  decodeStatus,
  decodeTransaction,
  type EntryPage,
} from "./http/decode-documents.ts";
import type { HttpResponse, Transport } from "./http/transport.ts";
import { LeaderTracker } from "./leader-tracker.ts";
import { encodeWithLeases, grantLease, Lease, type LeaseOptions, Leases } from "./lease.ts";
import { logIn } from "./login.ts";
import {
  type CallOptions,
  type ClientLimits,
  checkTls,
  connectionSettings,
  type KVStoreClientOptions,
  parseEndpoints,
  resolveLimits,
} from "./options.ts";
import { effectOfDelete } from "./own-writes.ts";
import type { EndpointView } from "./picking/endpoint.ts";
import { defaultPickerSettings, Picker } from "./picking/picker.ts";
import { Requester } from "./requester.ts";
import {
  type BatchItem,
  batchBody,
  type CompareAndSetResult,
  checkExpiry,
  conditionHeaders,
  type DeleteOptions,
  deleteChecks,
  deletePath,
  type EncodeLease,
  type Expiry,
  expiryChecks,
  type GetOptions,
  jsonBody,
  jsonHeaders,
  keyPath,
  type ListOptions,
  leaseQuery,
  listChecks,
  listPath,
  type RangeToDelete,
  readChecks,
  readQuery,
  type SetOptions,
  setChecks,
} from "./requests.ts";
import { type ShardOptions, shardRule, toShard } from "./shard-options.ts";
import { openSnapshot, type SnapshotOptions, type SnapshotStream } from "./snapshot-stream.ts";
import { hasChanges, type Transaction, type TransactionResult, toRequest } from "./transactions.ts";
import { type WatchOptions, watchChanges } from "./watch.ts";
import { startWatch, type Watch } from "./watch-handle.ts";

const STREAMS_PER_ENDPOINT_MAX = 10_000;

/**
 * A client for one node, several nodes or a load balancer. Share one client within a process: it
 * keeps connections open, tracks the health of endpoints and retries what is safe to retry.
 *
 * Every request can fail with a `KVClientError`. Besides the codes that a method lists, these are
 * always possible: INVALID_ARGUMENT, CREDENTIALS, UNAUTHENTICATED, FORBIDDEN, UNREACHABLE,
 * NO_LEADER, OVERLOADED, DEADLINE_EXCEEDED, ABORTED and CLOSED. A write that fails has changed
 * nothing, unless the error is an `UnknownOutcomeError`.
 */
export class KVStoreClient implements AsyncDisposable {
  /** The admin API: bootstraps the cluster, and manages members, leadership and access rules. */
  readonly admin: ClusterAdmin;
  /** Leases by ID, without automatic renewal. */
  readonly leases: Leases;
  /** Separate pools, so that neither streams nor a burst of calls can starve the others. */
  readonly #transports: Readonly<Record<"calls" | "urgent" | "streams", Transport>>;
  readonly #counters = new Counters(this);
  readonly #picker: Picker;
  readonly #tokens: TokenSource;
  readonly #leader: LeaderTracker;
  readonly #requester: Requester;
  readonly #limits: ClientLimits;

  /**
   * Creates a client. It connects on the first request.
   *
   * @throws INVALID_ARGUMENT if an endpoint, a limit or `tls.ca` is malformed.
   * @throws CREDENTIALS if `auth.token` isn't a valid header value.
   * @example
   * await using store = new KVStoreClient({
   *   endpoints: ["http://10.0.0.1:5001", "http://10.0.0.2:5001"],
   *   auth: { tokenFile: "/var/run/secrets/tokens/kvcluster" },
   * });
   * await store.set("app/color", "blue");
   */
  constructor(options: KVStoreClientOptions) {
    const limits = resolveLimits(options.limits ?? {});
    const urls = parseEndpoints(options.endpoints, options.tls);
    const clock = { nowMs: () => performance.now(), random: () => Math.random() };
    this.#limits = limits;
    const poolOf = (connectionsPerEndpointMax: number): Transport => {
      const settings = { ...connectionSettings(limits), connectionsPerEndpointMax };
      return createTransport(settings, checkTls(options.tls), options.connect);
    };
    this.#picker = new Picker(urls, defaultPickerSettings, clock);
    this.#tokens = createTokenSource(options.auth ?? null, (user) => logIn(this.#requester, user));
    this.#transports = {
      calls: poolOf(limits.connectionsPerEndpointMax),
      urgent: poolOf(limits.connectionsPerEndpointMax),
      streams: poolOf(STREAMS_PER_ENDPOINT_MAX),
    };
    this.#leader = new LeaderTracker(this.#transports.urgent, this.#picker, limits);
    this.#requester = new Requester({
      transport: this.#transports.calls,
      urgentTransport: this.#transports.urgent,
      picker: this.#picker,
      tokens: this.#tokens,
      leader: this.#leader,
      limits,
    });
    this.admin = new ClusterAdmin(this.#requester);
    this.leases = new Leases(this.#requester);
  }

  /**
   * Reads one key. The read is linearizable unless `options.consistency` is "stale".
   *
   * @param key At most 4,096 bytes by default.
   * @returns The value with its revisions, or null if the key doesn't exist.
   * @throws REVISION_COMPACTED or REVISION_IN_FUTURE if `options.revision` isn't available.
   * @throws STALENESS_EXCEEDED if the node's data may be older than `options.maxStalenessMs`.
   * @example
   * console.log((await client.get("app/color"))?.text());
   */
  async get(key: Bytes, options: GetOptions = {}): Promise<Entry | null> {
    const callOptions = callOptionsOf(options, readChecks);
    const path = `${keyPath(key)}${readQuery(options)}`;
    const call = { kind: "read", method: "GET", path, accept: [404], isPointRead: true } as const;
    return decodeEntry(toKey(key), await this.#requester.send(call, callOptions));
  }

  /**
   * Writes one key. The write takes effect at most once, however often the client retries it.
   *
   * @param value At most 1.5 MiB by default.
   * @returns The revision of the write, and whether it created the key.
   * @throws CONDITION_FAILED if `ifRevision`, `ifAbsent` or `ifExists` doesn't hold.
   * @throws KEY_TOO_LARGE, VALUE_TOO_LARGE, QUOTA_EXCEEDED, LEASE_NOT_FOUND or LEASE_FULL.
   * @example
   * await client.set("sessions/anna", "active", { ifAbsent: true, ttlMs: 60_000 });
   */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<PutResponse> {
    const callOptions = callOptionsOf(options, setChecks);
    const sent = this.#requester.send(
      {
        kind: "idempotentWrite",
        method: "PUT",
        path: `${keyPath(key)}${leaseQuery(options)}`,
        headers: {
          ...conditionHeaders(options, this.#requester.clusterId),
          "content-type": "application/octet-stream",
        },
        body: toBytes(value),
      },
      callOptions,
    );
    const effectOf = ({ revision }: PutResponse) => ({ revision, hasChanged: true });
    return await this.#requester.writes.track(sent.then(decodePut), effectOf, key);
  }

  /**
   * An alias of `set`, under etcd's name.
   *
   * @example
   * await client.put("app/color", "blue");
   */
  put(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<PutResponse> {
    return this.set(key, value, options);
  }

  /**
   * Writes one key if it hasn't changed. A conflict is a result, not an error.
   *
   * @param expected The key's `modRevision`, or null if the key must not exist.
   * @throws The errors of `set`, except CONDITION_FAILED.
   * @example
   * const entry = await client.get("app/color");
   * const result = await client.compareAndSet("app/color", entry?.modRevision ?? null, {
   *   value: "green",
   * });
   * if (result.type === "conflict") console.log("another client was faster");
   */
  async compareAndSet(
    key: Bytes,
    expected: number | null,
    change: { readonly value: Bytes } & Expiry & CallOptions,
  ): Promise<CompareAndSetResult> {
    const condition = expected === null ? { ifAbsent: true } : { ifRevision: expected };
    const callOptions = callOptionsOf(change, { value: bytesRule, ...expiryChecks });
    const options = { ...callOptions, ...checkExpiry(change), ...condition };
    try {
      const { revision, created } = await this.set(key, change.value, options);
      return { type: "set", revision, created };
    } catch (error) {
      if (!(error instanceof KVClientError) || error.code !== "CONDITION_FAILED") throw error;
      return { type: "conflict", revision: error.problem?.revision ?? 0 };
    }
  }

  /**
   * Deletes one key.
   *
   * @returns The revision, and `deleted`: 1, or 0 if the key didn't exist.
   * @throws CONDITION_FAILED if `ifRevision` or `ifExists` doesn't hold.
   * @example
   * await client.delete("app/color");
   */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteResponse> {
    const callOptions = callOptionsOf(options, deleteChecks);
    const sent = this.#requester.send(
      {
        kind: "idempotentWrite",
        method: "DELETE",
        path: keyPath(key),
        headers: conditionHeaders(options, this.#requester.clusterId),
        accept: [404],
      },
      callOptions,
    );
    return await this.#requester.writes.track(sent.then(decodeDelete), effectOfDelete, key);
  }

  /**
   * Iterates over the keys of a range in byte order, all at one revision. Fetches pages as they're
   * needed; `timeoutMs` applies to each page.
   *
   * @throws REVISION_COMPACTED if the revision is compacted before the last page is read.
   * @example
   * for await (const entry of client.list({ prefix: "app/" })) console.log(entry.keyText());
   */
  async *list(options: ListOptions = {}): AsyncGenerator<Entry, void, void> {
    for await (const page of this.pages(options)) yield* page.entries;
  }

  /**
   * Like `list`, but yields whole pages, which have the revision and the common prefixes.
   *
   * @example
   * for await (const page of client.pages({ prefix: "app/", delimiter: "/" })) {
   *   console.log(page.revision, page.entries.length, page.prefixes.length);
   * }
   */
  async *pages(options: ListOptions = {}): AsyncGenerator<EntryPage, void, void> {
    const callOptions = callOptionsOf(options, listChecks);
    let next: string | null = null;
    let remaining = options.limit ?? Number.POSITIVE_INFINITY;
    do {
      const path = listPath(options, next, remaining);
      const call = { kind: "read", method: "GET", path } as const;
      const page = decodePage(await this.#requester.send(call, callOptions));
      yield page;
      remaining -= page.entries.length + page.prefixes.length;
      next = page.continue;
    } while (next !== null && remaining > 0);
  }

  /**
   * Deletes the keys of a range atomically.
   *
   * @returns The revision, and the number of deleted keys.
   * @throws RANGE_TOO_LARGE above a million keys, or fewer on small nodes. Nothing is deleted.
   * @example
   * await client.deleteRange({ prefix: "sessions/" });
   */
  async deleteRange(range: RangeToDelete, options: CallOptions = {}): Promise<DeleteResponse> {
    const call = { kind: "idempotentWrite", method: "DELETE", path: deletePath(range) } as const;
    const sent = this.#requester.send(call, options);
    return await this.#requester.writes.track(sent.then(decodeDelete), effectOfDelete);
  }

  /**
   * Applies puts and deletes atomically, in one revision.
   *
   * @param items At most 128 by default, each with a different key.
   * @throws BATCH_TOO_LARGE, BODY_TOO_LARGE, DUPLICATE_KEY or QUOTA_EXCEEDED.
   * @example
   * await client.batch([
   *   { type: "put", key: "done/1", value: "ok" },
   *   { type: "delete", key: "todo/1" },
   * ]);
   */
  async batch(items: readonly BatchItem[], options: CallOptions = {}): Promise<BatchResponse> {
    const sent = this.#post("/v1/batch", (leaseOf) => batchBody(items, leaseOf), options);
    return await this.#requester.writes.track(sent.then(decodeBatch), (result) => ({
      revision: result.revision,
      hasChanged: result.puts + result.deletes > 0,
    }));
  }

  /**
   * Runs `do` if all conditions hold, and `else` otherwise, atomically and at one revision, as
   * etcd's Txn does. The token needs permission for both branches.
   *
   * @throws BATCH_TOO_LARGE, DUPLICATE_KEY, RANGE_TOO_LARGE or QUOTA_EXCEEDED.
   * @example
   * const { succeeded } = await client.txn({
   *   if: [{ key: "owner", exists: false }],
   *   do: [{ type: "put", key: "owner", value: "anna" }],
   *   else: [{ type: "get", key: "owner" }],
   * });
   * console.log(succeeded);
   */
  async txn(transaction: Transaction, options: CallOptions = {}): Promise<TransactionResult> {
    const encode = (leaseOf: EncodeLease) => jsonBody(toRequest(transaction, leaseOf));
    const sent = this.#post("/v1/txn", encode, options);
    return await this.#requester.writes.track(sent.then(decodeTransaction), (result) => ({
      revision: result.revision,
      hasChanged: hasChanges(result),
    }));
  }

  /**
   * Yields the changes of a key or a range in revision order, each exactly once. Resumes on another
   * node after a failure. Ends when the loop is left or `options.signal` is aborted.
   *
   * The watch starts at once, and has every successful write that this client begins after the
   * call. Once you have awaited it, it has all later writes of other clients, too.
   *
   * @throws REVISION_COMPACTED if changes were compacted before they were delivered, or if the
   *   cluster was recreated. List the range again, or use `cache`, which does that.
   * @example
   * for await (const { revision, changes } of client.watch({ prefix: "app/" })) {
   *   console.log(revision, changes.length);
   * }
   */
  watch(options: WatchOptions = {}): Watch {
    const { closing, writes } = this.#requester;
    const parts = { picker: this.#picker, tokens: this.#tokens, limits: this.#limits, writes };
    const transport = this.#transports.streams;
    return startWatch(
      (control) => watchChanges({ ...parts, ...control, transport, closing }, options),
      this.#limits.timeoutMs,
    );
  }

  /**
   * Grants a lease, and renews it four times per TTL until it's revoked. Keys that are attached to
   * the lease are deleted when it ends.
   *
   * @throws TOO_MANY_LEASES if the cluster has 100,000 leases (by default).
   * @example
   * await using lease = await client.lease({ ttlMs: 10_000 });
   * await client.set("workers/anna", "busy", { lease: lease.id });
   */
  async lease(options: LeaseOptions): Promise<Lease> {
    return new Lease(this.#requester, await grantLease(this.#requester, options));
  }

  /**
   * Acquires a lock. Waiters get it in the order of their arrival, and share the queue with etcd's
   * `concurrency.Mutex`. Only `options.signal` limits the wait. If the holder fails, the lock is
   * released after `options.ttlMs`. The value of its key names this host and process.
   *
   * @param name The lock uses all keys under `name/`.
   * @throws LEASE_LOST if the waiter's lease expires or its key is deleted.
   * @throws The reason of `options.signal` if it's aborted during the wait.
   * @example
   * await using lock = await client.lock("backup", { ttlMs: 10_000 });
   * console.log("fencing token", lock.token);
   */
  async lock(name: string, options: LockOptions): Promise<Lock> {
    callOptionsOf(options, lockChecks);
    return await takeLock(this, name, { ...options, value: `${hostname()}, pid ${pid}` });
  }

  /**
   * Acquires a lock, runs `task` and releases the lock. The task should stop when the lock's signal
   * is aborted.
   *
   * @returns The result of the task.
   * @throws LEASE_LOST if the lock was lost before the task ended.
   * @throws The errors of `lock` and of the task.
   * @example
   * await client.withLock("backup", { ttlMs: 10_000 }, async ({ signal }) => {
   *   await client.set("backup-state", "running", { signal });
   * });
   */
  async withLock<T>(
    name: string,
    options: LockOptions,
    task: (lock: Lock) => Promise<T>,
  ): Promise<T> {
    check("the task", task, functionRule);
    await using lock = await this.lock(name, options);
    const result = await task(lock);
    lock.signal.throwIfAborted();
    return result;
  }

  /**
   * Campaigns in an election, and resolves once this process is the leader. It leads until it
   * releases or loses the returned lock. Compatible with etcd's `concurrency.Election`.
   *
   * @throws The errors of `lock`.
   * @example
   * await using leader = await client.elect("scheduler", { ttlMs: 10_000, value: "10.0.0.7" });
   * leader.signal.addEventListener("abort", () => console.log("lost the leadership"));
   */
  async elect(name: string, options: ElectionOptions): Promise<Lock> {
    callOptionsOf(options, electionChecks);
    return await takeLock(this, name, options);
  }

  /**
   * Yields the current leader of an election and then each new one, or null while there is none.
   * The entry has the leader's `value`, and its fencing token as `createRevision`.
   *
   * @example
   * for await (const leader of client.leaders("scheduler")) console.log(leader?.text());
   */
  leaders(name: string, options: CallOptions = {}): AsyncGenerator<Entry | null, void, void> {
    return followLeader(this, name, options);
  }

  /**
   * Waits until `options.count` processes are waiting at the barrier, and then releases all of
   * them. The barrier can be used again.
   *
   * @throws The errors of `lock`.
   * @example
   * await client.barrier("migrated", { count: 3, ttlMs: 10_000 });
   */
  async barrier(name: string, options: BarrierOptions): Promise<void> {
    await waitAtBarrier(this, name, options);
  }

  /**
   * Atomically adds to a counter: a key whose value is a decimal integer. A missing key counts as
   * 0. The key keeps its lease by default. Concurrent increments may share one revision.
   *
   * @returns The new value.
   * @throws INVALID_ARGUMENT if the old or the new value isn't a safe integer.
   * @example
   * console.log(await client.increment("visits"));
   */
  async increment(key: Bytes, options: IncrementOptions = {}): Promise<number> {
    const callOptions = callOptionsOf(options, incrementChecks);
    const { timeoutMs } = this.#limits;
    const all = { timeoutMs, ...callOptions, ...checkExpiry(options) };
    return await this.#counters.increment(Uint8Array.from(toKey(key)), options.by ?? 1, all);
  }

  /**
   * Loads a range into memory and keeps it up to date, like an informer of Kubernetes. Resolves
   * after the first list. The size of the range isn't limited.
   *
   * @example
   * await using routes = await client.cache({ prefix: "routes/" });
   * console.log(routes.get("routes/api")?.text());
   */
  async cache(options: CacheOptions = {}): Promise<RangeCache> {
    return await openCache(this, options);
  }

  /**
   * Discards the history before `revision`. Needs the `admin` verb.
   *
   * @throws REVISION_IN_FUTURE if the store hasn't reached the revision.
   * @example
   * await client.compact(1000);
   */
  async compact(revision: number, options: CallOptions = {}): Promise<CompactResponse> {
    check("the revision", revision, revisionRule);
    return decodeCompact(await this.#post("/v1/compact", () => jsonBody({ revision }), options));
  }

  /**
   * Returns the leader, the members and their replication progress. Prefers the leader's view.
   * With `linearizable`, the node first passes a read barrier, which needs a quorum.
   *
   * @example
   * console.log(await client.cluster());
   */
  async cluster(
    options: ShardOptions & { readonly linearizable?: boolean } = {},
  ): Promise<ClusterStatus> {
    callOptionsOf(options, { shard: shardRule, linearizable: flagRule });
    const { linearizable, ...rest } = options;
    const query = linearizable === true ? "?linearizable=true" : "";
    return decodeCluster(await this.#read(`/v1/cluster${query}`, rest));
  }

  /**
   * Returns the voters and learners.
   *
   * @example
   * for (const member of await client.members()) console.log(member.name);
   */
  async members(options: ShardOptions = {}): Promise<readonly ClusterMember[]> {
    return decodeMembers(await this.#read("/v1/cluster/members", options)).members;
  }

  /**
   * Returns the status and the effective settings of the node that responds.
   *
   * @example
   * console.log(await client.status());
   */
  async status(options: ShardOptions = {}): Promise<NodeStatus> {
    return decodeStatus(await this.#read("/v1/status", options));
  }

  /**
   * Returns the state hash of the node that responds. Nodes at the same index have the same hash.
   *
   * @example
   * console.log(await client.hash());
   */
  async hash(options: CallOptions = {}): Promise<StateHash> {
    return decodeHash(await this.#read("/v1/maintenance/hash", options));
  }

  /**
   * Returns whether the node that responds is ready, and the reasons if it isn't.
   *
   * @example
   * console.log((await client.readiness()).ready);
   */
  async readiness(options: CallOptions = {}): Promise<Readiness> {
    const call = { kind: "read", method: "GET", path: "/readyz", accept: [503] } as const;
    return decodeReadinessResponse(await this.#requester.send(call, options));
  }

  /**
   * Streams a consistent backup of the whole store. Read the stream to its end or destroy it.
   * `timeoutMs` limits only the time until the stream starts. Needs the `admin` verb.
   *
   * @example
   * const { body } = await client.snapshot();
   * await writeFile("store.kvsnap", body);
   */
  async snapshot(options: SnapshotOptions = {}): Promise<SnapshotStream> {
    const callOptions = callOptionsOf(options, { consistency: consistencyRule });
    const token = await this.#tokens.token(callOptions.signal);
    const parts = { picker: this.#picker, token, limits: this.#limits };
    const request = { ...parts, ...options, ...callOptions };
    return await openSnapshot(this.#transports.streams, request);
  }

  /**
   * Returns the health, latency and load that this client has observed for each endpoint.
   *
   * @example
   * console.table(client.endpoints());
   */
  endpoints(): readonly EndpointView[] {
    return this.#picker.view();
  }

  /**
   * Fails pending and future calls with CLOSED. The connections stay open until `close`.
   *
   * @example
   * process.once("SIGTERM", () => client.abort());
   */
  abort(): void {
    this.#requester.close();
  }

  /**
   * Fails pending calls with CLOSED and closes all connections. Leases and locks aren't revoked:
   * they expire. `await using` calls this method.
   *
   * @example
   * await client.close();
   */
  async close(): Promise<void> {
    this.#requester.close();
    await this.#leader.idle();
    await Promise.all(Object.values(this.#transports).map((one) => one.destroy()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #read(path: string, options: ShardOptions): Promise<HttpResponse> {
    const prefersLeader = path.startsWith("/v1/cluster");
    return this.#requester.send(
      ...toShard({ kind: "read", method: "GET", path, prefersLeader }, options),
    );
  }

  async #post(
    path: string,
    encode: (leaseOf: EncodeLease) => Uint8Array,
    options: CallOptions,
  ): Promise<HttpResponse> {
    const { timeoutMs = this.#limits.timeoutMs } = callOptionsOf(options, {});
    const deadlineMs = performance.now() + timeoutMs;
    const encoded = await encodeWithLeases(this.#requester, encode, options);
    // Send every POST with an idempotency key, except a compaction, which the node would reject.
    const kind = path === "/v1/compact" ? "write" : "idempotentWrite";
    const call = { kind, method: "POST", path, headers: jsonHeaders, ...encoded } as const;
    const remainingMs = Math.max(1, deadlineMs - performance.now());
    return await this.#requester.send(call, { ...options, timeoutMs: remainingMs });
  }
}

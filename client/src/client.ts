/**
 * The client of a KVCluster: one node, many, or a balancer. Owns connections and endpoint health;
 * repeats only what is safe. What it throws is a KVClientError, and an UnknownOutcomeError when a
 * write may or may not have taken effect.
 */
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
import type { Agent } from "undici";
import {
  bytesRule,
  callOptionsOf,
  check,
  consistencyRule,
  functionRule,
  revisionRule,
} from "./argument-checks.ts";
import { ClusterAdmin } from "./cluster-admin.ts";
import { type BarrierOptions, waitAtBarrier } from "./concurrency/barrier.ts";
import { type IncrementOptions, incrementChecks, incrementKey } from "./concurrency/counter.ts";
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
import { type ConnectionSettings, createAgent } from "./http/connections.ts";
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
import type { HttpResponse } from "./http/exchange.ts";
import { LeaderTracker } from "./leader-tracker.ts";
import { grantLease, Lease, type LeaseOptions } from "./lease.ts";
import { Leases } from "./leases.ts";
import {
  type CallOptions,
  type ClientLimits,
  checkTls,
  connectionSettings,
  type KVStoreClientOptions,
  parseEndpoints,
  resolveLimits,
} from "./options.ts";
import type { EndpointView } from "./picking/endpoint.ts";
import { defaultPickerSettings, Picker } from "./picking/picker.ts";
import { Requester } from "./requester.ts";
import {
  type BatchItem,
  batchBody,
  type CompareAndSetResult,
  conditionHeaders,
  type DeleteOptions,
  deleteChecks,
  deletePath,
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
import { openSnapshot, type SnapshotOptions, type SnapshotStream } from "./snapshot-stream.ts";
import { type Transaction, type TransactionResult, toRequest } from "./transactions.ts";
import { type RevisionChanges, type WatchOptions, watchChanges } from "./watch.ts";

const WATCHES_PER_ENDPOINT_MAX = 10_000;

export class KVStoreClient implements AsyncDisposable {
  /** Bootstrap, membership, leadership. */
  readonly admin: ClusterAdmin;
  /** Leases by ID. To have one renewed, use `lease`. */
  readonly leases: Leases;
  readonly #agent: Agent;
  #watchAgent: Agent | null = null;
  readonly #picker: Picker;
  readonly #tokens: TokenSource;
  readonly #leader: LeaderTracker;
  readonly #requester: Requester;
  readonly #limits: ClientLimits;
  readonly #createAgent: (settings: ConnectionSettings) => Agent;

  /** @throws KVClientError INVALID_ARGUMENT, CREDENTIALS */
  constructor(options: KVStoreClientOptions) {
    const limits = resolveLimits(options.limits ?? {});
    const urls = parseEndpoints(options.endpoints, options.tls);
    const clock = { nowMs: () => performance.now(), random: () => Math.random() };
    this.#limits = limits;
    this.#createAgent = (settings) => createAgent(settings, checkTls(options.tls), options.connect);
    this.#picker = new Picker(urls, defaultPickerSettings, clock);
    this.#tokens = createTokenSource(options.auth ?? null);
    this.#agent = this.#createAgent(connectionSettings(limits));
    this.#leader = new LeaderTracker(this.#agent, this.#picker, limits);
    this.#requester = new Requester({
      dispatcher: this.#agent,
      picker: this.#picker,
      tokens: this.#tokens,
      leader: this.#leader,
      limits,
    });
    this.admin = new ClusterAdmin(this.#requester);
    this.leases = new Leases(this.#requester);
  }

  /** The key, or null when it does not exist. Linearizable unless told otherwise. */
  async get(key: Bytes, options: GetOptions = {}): Promise<Entry | null> {
    const callOptions = callOptionsOf(options, readChecks);
    const path = `${keyPath(key)}${readQuery(options)}`;
    const call = { kind: "read", method: "GET", path, accept: [404] } as const;
    return decodeEntry(toKey(key), await this.#requester.send(call, callOptions));
  }

  /** Writes a value, whatever was there, unless a condition is given. @throws CONDITION_FAILED */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<PutResponse> {
    const callOptions = callOptionsOf(options, setChecks);
    const response = await this.#requester.send(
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
    return decodePut(response);
  }

  /** The same as `set`. */
  put(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<PutResponse> {
    return this.set(key, value, options);
  }

  /**
   * Writes only if the key's modRevision is `expected`; null: only if the key does not exist.
   * @throws UnknownOutcomeError when it may or may not have been written
   */
  async compareAndSet(
    key: Bytes,
    expected: number | null,
    change: { readonly value: Bytes } & CallOptions,
  ): Promise<CompareAndSetResult> {
    const condition = expected === null ? { ifAbsent: true } : { ifRevision: expected };
    const options = { ...callOptionsOf(change, { value: bytesRule }), ...condition };
    try {
      const { revision, created } = await this.set(key, change.value, options);
      return { type: "set", revision, created };
    } catch (error) {
      if (!(error instanceof KVClientError) || error.code !== "CONDITION_FAILED") throw error;
      return { type: "conflict", revision: error.problem?.revision ?? 0 };
    }
  }

  /** `deleted` is 0 when there was nothing. @throws CONDITION_FAILED */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteResponse> {
    const callOptions = callOptionsOf(options, deleteChecks);
    const response = await this.#requester.send(
      {
        kind: "idempotentWrite",
        method: "DELETE",
        path: keyPath(key),
        headers: conditionHeaders(options, this.#requester.clusterId),
        accept: [404],
      },
      callOptions,
    );
    return decodeDelete(response);
  }

  /** Every key of a range, in order, at one revision, fetched page by page as it is iterated. */
  async *list(options: ListOptions = {}): AsyncGenerator<Entry, void, void> {
    for await (const page of this.pages(options)) yield* page.entries;
  }

  /** The pages of a list, all at one revision. */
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

  /** Deletes a prefix or a range in one revision. @throws RANGE_TOO_LARGE, and then does nothing */
  async deleteRange(range: RangeToDelete, options: CallOptions = {}): Promise<DeleteResponse> {
    const call = { kind: "idempotentWrite", method: "DELETE", path: deletePath(range) } as const;
    return decodeDelete(await this.#requester.send(call, options));
  }

  /** Puts and deletes in one revision, all or nothing; each key at most once. */
  async batch(items: readonly BatchItem[], options: CallOptions = {}): Promise<BatchResponse> {
    return decodeBatch(await this.#post("/v1/batch", batchBody(items), options));
  }

  /**
   * Compares, then carries out `do` or `else`, all or nothing and at one revision.
   * @throws UnknownOutcomeError when it may or may not have taken effect
   */
  async txn(transaction: Transaction, options: CallOptions = {}): Promise<TransactionResult> {
    const body = jsonBody(toRequest(transaction));
    return decodeTransaction(await this.#post("/v1/txn", body, options));
  }

  /**
   * All changes of a key or a range, one revision after the other, each exactly once. Goes on at
   * another node when one fails, until the loop is left or the signal fires.
   * @throws KVClientError REVISION_COMPACTED when it has missed what the store has forgotten
   */
  watch(options: WatchOptions = {}): AsyncGenerator<RevisionChanges, void, void> {
    // Watches hold their connections, and must not keep requests waiting for one.
    this.#watchAgent ??= this.#createAgent({
      ...connectionSettings(this.#limits),
      connectionsPerEndpointMax: WATCHES_PER_ENDPOINT_MAX,
    });
    const parts = { picker: this.#picker, tokens: this.#tokens, limits: this.#limits };
    const { closing } = this.#requester;
    return watchChanges({ ...parts, agent: this.#watchAgent, closing }, options);
  }

  /**
   * A lease that is renewed until it's revoked, or this process ends. Keys that are written with it
   * (`set(key, value, { lease: lease.id })`) are deleted when it ends.
   */
  async lease(options: LeaseOptions): Promise<Lease> {
    return new Lease(this.#requester, await grantLease(this.#requester, options));
  }

  /**
   * Waits until the lock `name` is free and takes it. If this process fails, the next one gets the
   * lock after `ttlMs`.
   */
  async lock(name: string, options: LockOptions): Promise<Lock> {
    callOptionsOf(options, lockChecks);
    return await takeLock(this, name, options);
  }

  /**
   * Runs `task` while it holds the lock, and then releases it. The task should end when the lock's
   * signal fires. @throws what the task throws; the signal's reason when the lock was lost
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

  /** Waits until this process leads the election `name`, and leads until it releases the lock. */
  async elect(name: string, options: ElectionOptions): Promise<Lock> {
    callOptionsOf(options, electionChecks);
    return await takeLock(this, name, options);
  }

  /**
   * The leader of an election, with its `value` and its token as `createRevision`, and then each
   * new one. null: nobody leads.
   */
  leaders(name: string, options: CallOptions = {}): AsyncGenerator<Entry | null, void, void> {
    return followLeader(this, name, options);
  }

  /** Waits until `count` processes wait at the barrier `name`. All that wait then go on. */
  async barrier(name: string, options: BarrierOptions): Promise<void> {
    await waitAtBarrier(this, name, options);
  }

  /** Adds to a number, which is 0 if the key doesn't exist. @returns the sum */
  async increment(key: Bytes, options: IncrementOptions = {}): Promise<number> {
    const callOptions = callOptionsOf(options, incrementChecks);
    const { timeoutMs } = this.#limits;
    return await incrementKey(this, key, { by: options.by ?? 1, timeoutMs, ...callOptions });
  }

  /** A copy of a prefix or a range in memory that is kept up to date (an informer). */
  async cache(options: CacheOptions = {}): Promise<RangeCache> {
    return await openCache(this, options);
  }

  /** Forgets history before a revision. */
  async compact(revision: number, options: CallOptions = {}): Promise<CompactResponse> {
    check("the revision", revision, revisionRule);
    return decodeCompact(await this.#post("/v1/compact", jsonBody({ revision }), options));
  }

  /** The cluster as the node that answers sees it. */
  async cluster(options: CallOptions = {}): Promise<ClusterStatus> {
    return decodeCluster(await this.#read("/v1/cluster", options));
  }

  async members(options: CallOptions = {}): Promise<readonly ClusterMember[]> {
    return decodeMembers(await this.#read("/v1/cluster/members", options)).members;
  }

  /** The node that responds, with its effective configuration. */
  async status(options: CallOptions = {}): Promise<NodeStatus> {
    return decodeStatus(await this.#read("/v1/status", options));
  }

  /** The state hash of the node that responds. */
  async hash(options: CallOptions = {}): Promise<StateHash> {
    return decodeHash(await this.#read("/v1/maintenance/hash", options));
  }

  /** What the responding node says of itself, also when it is not ready. */
  async readiness(options: CallOptions = {}): Promise<Readiness> {
    const call = { kind: "read", method: "GET", path: "/readyz", accept: [503] } as const;
    return decodeReadinessResponse(await this.#requester.send(call, options));
  }

  /** A consistent copy of the whole store. The caller reads it to its end or destroys it. */
  async snapshot(options: SnapshotOptions = {}): Promise<SnapshotStream> {
    const callOptions = callOptionsOf(options, { consistency: consistencyRule });
    const token = await this.#tokens.token();
    const parts = { picker: this.#picker, token, limits: this.#limits };
    const request = { ...parts, ...options, ...callOptions };
    return await openSnapshot(this.#agent, request);
  }

  /** Endpoints with their stats, for status displays. */
  endpoints(): readonly EndpointView[] {
    return this.#picker.view();
  }

  /** Fails what is under way, and every later call; `close` is still needed. */
  abort(): void {
    this.#requester.close();
  }

  /** Fails what is under way and closes every connection. */
  async close(): Promise<void> {
    this.#requester.close();
    await this.#leader.idle();
    await this.#agent.destroy();
    await this.#watchAgent?.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #read(path: string, options: CallOptions): Promise<HttpResponse> {
    const prefersLeader = path.startsWith("/v1/cluster");
    return this.#requester.send({ kind: "read", method: "GET", path, prefersLeader }, options);
  }

  #post(path: string, body: Uint8Array, options: CallOptions): Promise<HttpResponse> {
    // Compacting twice does no harm, and is rejected with a key.
    const kind = path === "/v1/compact" ? "write" : "idempotentWrite";
    const call = { kind, method: "POST", path, headers: jsonHeaders, body } as const;
    return this.#requester.send(call, options);
  }
}

/**
 * Runs transactions for every API.
 *
 * A transaction that can write is one log entry: the state machine compares and picks the branch.
 * This node then builds the response from the history, at the revision before the commit.
 *
 * Only comparisons of values are optimistic, because the state machine can't decrypt. This node
 * compares, and the entry fails with CONFLICT if the values have changed by then. Such transactions
 * queue per key and back off between attempts.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { LimitsConfig } from "../../config/index.ts";
import {
  allComparisons,
  allOperations,
  allPuts,
  type CommandFailure,
  type CommandResult,
  isRetriedByProposer,
  type KvRecord,
  leaseAfter,
  type OperationResult,
  type Outcome,
  type Revision,
  rewrite,
  type SeenKey,
  type Transaction,
  type TransactionLimits,
  type TransactionOperation,
  type TransactionPut,
  toRevision,
  transactionBytes,
} from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { Caller, Gate } from "../gate.ts";
import type { Leases } from "../lease/leases.ts";
import type { MemoryBudget } from "../limits/memory-budget.ts";
import type { Proposal, Quotas } from "../limits/quotas.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import { Semaphore } from "../limits/semaphore.ts";
import type { ReplicaPort, StaleLimit } from "../replica/port.ts";
import { openValue, type Sealer } from "../sealer.ts";
import { toOrder } from "../watch/changes.ts";
import type { IdempotentWriter, Proposed } from "./idempotency.ts";
import type { KeyOfRange } from "./keys.ts";
import {
  type ClientTransaction,
  checkTransaction,
  permissionsForTransaction,
} from "./transaction-request.ts";
import { TransactionView, tooLarge } from "./transaction-view.ts";
import { leasesOfOne, rejectionOf } from "./writes.ts";

/**
 * Runs tasks one at a time per key, in the order of their arrival. Transactions that compare the
 * same value would otherwise all read it together, and all but one would conflict.
 */
export class KeyQueues {
  /** For each key, when its last task and all before it will have ended. */
  readonly #tails = new Map<string, Promise<unknown>>();

  /**
   * A task joins the queues of all its keys at once, so no two tasks can wait for each other.
   * @throws ApiError DEADLINE_EXCEEDED if the task can't start within `waitMs`
   */
  async run<T>(keys: readonly string[], waitMs: number, task: () => Promise<T>): Promise<T> {
    const earlier = keys.flatMap((key) => this.#tails.get(key) ?? []);
    const ended = Promise.withResolvers<void>();
    const tail: Promise<unknown> = Promise.all([...earlier, ended.promise]).then(() => {
      for (const key of keys) if (this.#tails.get(key) === tail) this.#tails.delete(key);
    });
    for (const key of keys) this.#tails.set(key, tail);
    try {
      if (earlier.length > 0) await within(waitMs, Promise.all(earlier));
      return await task();
    } finally {
      ended.resolve();
    }
  }
}

async function within(waitMs: number, ready: Promise<unknown>): Promise<void> {
  const late = Promise.withResolvers<never>();
  const why = "too many transactions compare the same value; nothing was changed";
  const timer = setTimeout(() => late.reject(new ApiError("DEADLINE_EXCEEDED", why)), waitMs);
  try {
    await Promise.race([ready, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}

export interface TransactionRequest extends ClientTransaction {
  /** Only for a transaction without writes: reads this node's state as it is. */
  readonly stale?: StaleLimit | null;
}

/** Which branch ran, and the results of its operations in order. */
export interface TransactionResult extends Outcome<KeyOfRange> {
  /** Of all effects and all results. */
  readonly revision: Revision;
}

export interface TransactionsPorts {
  readonly sealer: Sealer;
  readonly writer: IdempotentWriter;
  readonly quotas: Quotas;
  readonly leases: Leases;
  readonly tasks: TaskQueue;
  readonly memory: MemoryBudget;
  readonly limits: LimitsConfig;
}

type Format<T> = (result: TransactionResult) => Promise<T>;
type Decision = Extract<CommandResult, { readonly type: "transaction" }>;

/** An authorized request. */
interface Call {
  readonly caller: Caller;
  readonly replica: ReplicaPort;
  /** Deadline, in the clock of `performance.now`. */
  readonly endsAtMs: number;
}

/** What to do with a transaction, given this node's state. */
type Plan =
  | { readonly type: "propose"; readonly command: Proposal }
  /** It changes nothing. That is the outcome only if this node's state is current. */
  | { readonly type: "readOnly"; readonly revision: Revision; readonly succeeded: boolean }
  | { readonly type: "failed"; readonly code: CommandFailure }
  /** It depends on a quota, so it needs a current state. */
  | { readonly type: "catchUp" };

const BACKOFF_MS_MAX = 50;

/** The caller with the time that is left. */
function timed({ caller, endsAtMs }: Call): Caller {
  return {
    ...caller,
    deadlineMs: Math.max(1, endsAtMs - performance.now()),
  };
}

/** Transactions with the semantics of etcd's `Txn`: compare, then run one of two branches. */
export class Transactions {
  readonly #gate: Gate;
  readonly #ports: TransactionsPorts;
  readonly #limits: TransactionLimits;
  readonly #queues = new KeyQueues();
  /** Transactions that don't fit in the memory budget run here, one at a time. */
  readonly #overflow = new Semaphore(1);

  constructor(gate: Gate, ports: TransactionsPorts) {
    this.#gate = gate;
    this.#ports = ports;
    const { pageBytesMax, valueBytesMax, rangeDeleteKeysMax } = ports.limits;
    this.#limits = { keysMax: rangeDeleteKeysMax, bytesMax: pageBytesMax + valueBytesMax };
  }

  /**
   * Runs a transaction atomically. The caller needs the permissions for all branches. After an
   * error nothing has changed, unless its outcome is "unknown".
   *
   * @param format builds the response. The result counts against the memory budget until it
   * returns.
   * @throws ApiError INVALID_BODY (it names no key), RANGE_TOO_LARGE, DEADLINE_EXCEEDED,
   * VALUE_UNREADABLE, or as `Keys.write`
   */
  async run<T>(caller: Caller, request: TransactionRequest, format: Format<T>): Promise<T> {
    checkTransaction(request, this.#ports.limits);
    const permissions = permissionsForTransaction(request);
    if (permissions.length === 0)
      throw new ApiError("INVALID_BODY", "the transaction names no key");
    const replica = this.#gate.authorize(caller, permissions);
    const call = { caller, replica, endsAtMs: performance.now() + caller.deadlineMs };
    if (permissions.some(({ verb }) => verb === "write"))
      return await this.#write(call, request, format);
    await replica.catchUp({ revision: null, stale: request.stale ?? null }, caller.deadlineMs);
    return await this.#withView(call, null, async (view) => {
      const outcome = await this.#outcomeIn(view, request);
      return await format(this.#toResult(outcome, view.revision));
    });
  }

  async #write<T>(call: Call, request: ClientTransaction, format: Format<T>): Promise<T> {
    const leases = allPuts(request).flatMap(leasesOfOne);
    const denied = await this.#ports.leases.findDenied(call.caller, leases);
    // A lease matters only if its put runs.
    const allowed = rewrite(request, {
      comparison: (one) => one,
      put: (put) => (leasesOfOne(put).some(({ lease }) => denied.has(lease)) ? LEASE_DENIED : put),
    });
    const { result, isRepeated } = await this.#commit(call, allowed);
    if (result.type === "transaction") {
      const response = this.#respond(call, { request, decision: result }, format);
      return await response.catch((error: unknown) => {
        throw responseError(error, result, isRepeated);
      });
    }
    if (result.type !== "failed") throw new Error(`a transaction returned a ${result.type} result`);
    if (result.code === "RANGE_TOO_LARGE") throw tooLarge(this.#limits);
    const denials = result.code === "LEASE_NOT_FOUND" ? [...denied.values()] : [];
    throw denials[0] ?? rejectionOf(result.code, result.revision, result.current);
  }

  async #commit(call: Call, request: ClientTransaction): Promise<Proposed> {
    const compared = allComparisons(request).flatMap(({ target, range }) =>
      target === "value" ? toOrder(range.start) : [],
    );
    for (let isCurrent = false; ; isCurrent = true) {
      const { deadlineMs } = timed(call);
      const attempt = (): Promise<Proposed | Plan> => this.#attempt(call, request, isCurrent);
      const outcome = await (compared.length === 0
        ? attempt()
        : this.#queues.run(compared, deadlineMs, attempt));
      // The rest doesn't hold up the queue: nothing can conflict with it.
      if ("result" in outcome) return outcome;
      if (isCurrent && outcome.type === "readOnly")
        return await this.#recordReadOnly(call, outcome);
      if (isCurrent && outcome.type === "failed")
        return await this.#recordFailure(call, outcome.code);
      await call.replica.readBarrier(timed(call).deadlineMs);
    }
  }

  /** Proposes until an entry doesn't conflict. Returns the plan if there is nothing to propose. */
  async #attempt(
    call: Call,
    request: ClientTransaction,
    wasCurrent: boolean,
  ): Promise<Proposed | Plan> {
    for (let conflicts = 0; ; conflicts += 1) {
      // This node has applied its rejected entry, and so everything before that.
      const isCurrent = wasCurrent || conflicts > 0;
      const plan = await this.#withView(call, null, (view) => this.#plan(view, request, isCurrent));
      if (plan.type !== "propose") return plan;
      const proposed = await this.#ports.writer.propose(call.replica, timed(call), plan.command);
      const { result } = proposed;
      if (result.type !== "failed" || !isRetriedByProposer(result.code)) return proposed;
      // The first retry is immediate: it usually finds that the comparison no longer holds.
      if (conflicts > 0) await sleep(Math.random() * Math.min(BACKOFF_MS_MAX, 2 ** conflicts));
      if (performance.now() < call.endsAtMs) continue;
      if (result.code !== "CONFLICT") return proposed;
      const why = `other writes changed the compared values ${conflicts + 1} times in a row`;
      const remedy = "nothing was changed; compare modRevision instead";
      throw new ApiError("DEADLINE_EXCEEDED", `${why}; ${remedy}`);
    }
  }

  async #plan(
    view: TransactionView,
    request: ClientTransaction,
    isCurrent: boolean,
  ): Promise<Plan> {
    const sealed = await this.#seal(view, await view.compareValues(request));
    const entry = rewrite(sealed, { comparison: (one) => one, omits: isScan });
    const command = { type: "transaction", ...entry, ...this.#limits } as const;
    const isNearQuota = !this.#ports.quotas.fitsWithoutReplacing(command);
    if (isNearQuota && !isCurrent) return { type: "catchUp" };
    const comparesValues = allComparisons(request).some(({ target }) => target === "value");
    if (!(isNearQuota || comparesValues)) {
      // Find out now, while nothing has changed, whether the response would be too large.
      const scanned = allOperations(sealed).some(isScan) ? await view.evaluate(sealed) : null;
      const isTooLarge = scanned?.type === "failed" && scanned.code === "RANGE_TOO_LARGE";
      return isTooLarge ? scanned : { type: "propose", command };
    }
    const dryRun = await view.evaluate(sealed);
    if (dryRun.type === "failed") return dryRun;
    const { writes, succeeded } = dryRun;
    if (writes.length === 0) return { type: "readOnly", revision: view.revision, succeeded };
    if (!isNearQuota) return { type: "propose", command };
    // Only what this run writes counts against the quota, so no other put may take effect.
    const counted = new Set(writes.map(({ put }) => put));
    const limited = rewrite(entry, {
      comparison: (one) => one,
      put: (put) => (counted.has(put) ? put : { type: "reject", code: "CONFLICT" }),
    });
    const deletes = writes.flatMap(({ key, put }) => (put ? [] : { type: "delete" as const, key }));
    return { type: "propose", command: { ...command, ...limited, expectedDeletes: deletes } };
  }

  /** Encrypts the values of all branches. @throws ApiError RANGE_TOO_LARGE */
  async #seal(view: TransactionView, transaction: Transaction): Promise<Transaction> {
    const { sealer, tasks, limits } = this.#ports;
    const puts = allPuts(transaction);
    let bytes = transactionBytes(transaction);
    const kept = new Map<TransactionPut, KvRecord>();
    for (const put of puts) {
      const record = put.keepsValue && bytes <= limits.bodyBytesMax && (await view.get(put.key));
      if (!record) continue;
      kept.set(put, record);
      bytes += record.value.length;
    }
    if (bytes > limits.bodyBytesMax) {
      const why = `the transaction has more than ${limits.bodyBytesMax} bytes of keys and values`;
      throw new ApiError("RANGE_TOO_LARGE", why);
    }
    const sealed = new Map<TransactionPut, TransactionPut>();
    await tasks.map(puts, (put) => {
      const record = kept.get(put);
      const value = sealer.seal(
        put.key,
        record ? openValue(sealer, put.key, record.value) : put.value,
      );
      sealed.set(put, { ...put, value, ...(record && { valueRevision: record.modRevision }) });
    });
    return rewrite(transaction, { comparison: (one) => one, put: (put) => sealed.get(put) ?? put });
  }

  /** With an idempotency key, no later attempt of the request may write where this one didn't. */
  async #recordReadOnly(
    call: Call,
    { revision, succeeded }: Pick<Decision, "revision" | "succeeded">,
  ): Promise<Proposed> {
    if (call.caller.idempotency === undefined) {
      return {
        result: { type: "transaction", revision, succeeded, changes: 0 },
        isRepeated: false,
      };
    }
    const command = { type: "readOnlyTransaction", revision, succeeded } as const;
    return await this.#ports.writer.propose(call.replica, timed(call), command);
  }

  /** An earlier attempt of the request may have caused the failure: then its result counts. */
  async #recordFailure(call: Call, code: CommandFailure): Promise<Proposed> {
    const earlier = await this.#ports.writer.reject(call.replica, timed(call), code);
    const none = toRevision(0);
    const result = earlier ?? { type: "failed", code, revision: none, current: none };
    return { result, isRepeated: earlier !== null };
  }

  async #respond<T>(
    call: Call,
    { request, decision }: { readonly request: ClientTransaction; readonly decision: Decision },
    format: Format<T>,
  ): Promise<T> {
    const { revision, succeeded, changes } = decision;
    const success = succeeded ? request.success : request.failure;
    // However busy this node is, a committed transaction gets its response. A contender that gets
    // an error instead leaves its key in the lock's queue. Admission bounds how many wait here.
    const endsAtMs = Number.POSITIVE_INFINITY;
    const before = toRevision(changes > 0 ? revision - 1 : revision);
    return await this.#withView({ ...call, endsAtMs }, before, async (view) => {
      const { results } = await this.#outcomeIn(view, { comparisons: [], success, failure: [] });
      return await format(this.#toResult({ succeeded, results }, revision));
    });
  }

  async #outcomeIn(
    view: TransactionView,
    transaction: ClientTransaction,
  ): Promise<Outcome<SeenKey<KvRecord>>> {
    const evaluated = await view.evaluate(await view.compareValues(transaction));
    if (evaluated.type === "done") return evaluated;
    if (evaluated.code === "RANGE_TOO_LARGE") throw tooLarge(this.#limits);
    throw rejectionOf(evaluated.code, view.revision);
  }

  /** Runs `use` with a view. If memory is short, it queues and runs `use` again. */
  async #withView<T>(
    { caller, replica, endsAtMs }: Call,
    revision: Revision | null,
    use: (view: TransactionView) => Promise<T>,
  ): Promise<T> {
    const { sealer, tasks, memory } = this.#ports;
    const client = caller.identity;
    const ports = { replica, sealer, tasks, memory, client, limits: this.#limits, endsAtMs };
    const run = async (mayOverdraw: boolean): Promise<T> => {
      using view = new TransactionView({ ...ports, mayOverdraw }, revision);
      return await use(view);
    };
    try {
      return await run(false);
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "OVERLOADED")) throw error;
      return await this.#overflow.run(client, endsAtMs - performance.now(), () => run(true));
    }
  }

  #toResult(outcome: Outcome<SeenKey<KvRecord>>, revision: Revision): TransactionResult {
    const { sealer } = this.#ports;
    const toKey = (seen: SeenKey<KvRecord>): KeyOfRange => {
      const { key } = seen;
      const open = ({ value }: KvRecord): Uint8Array => openValue(sealer, key, value);
      if ("record" in seen) return { key, metadata: seen.record, value: () => open(seen.record) };
      const { put, previous } = seen;
      const metadata = {
        modRevision: revision,
        createRevision: previous?.createRevision ?? revision,
        version: (previous?.version ?? 0) + 1,
        lease: leaseAfter(put, previous ?? undefined),
      };
      return {
        key,
        metadata,
        value: () => (put.keepsValue && previous ? open(previous) : put.value),
      };
    };
    const { succeeded, results } = outcome;
    return { revision, succeeded, results: results.map((result) => mapKeys(result, toKey)) };
  }
}

/** A read of a range. It stays out of the log: it would hold up the writer of every replica. */
function isScan(operation: TransactionOperation): boolean {
  return operation.type === "range" && operation.range.end !== null;
}

const LEASE_DENIED = { type: "reject", code: "LEASE_NOT_FOUND" } as const;

function mapKeys<From, To>(
  result: OperationResult<From>,
  map: (key: From) => To,
): OperationResult<To> {
  switch (result.type) {
    case "put":
      return { ...result, previous: result.previous === null ? null : map(result.previous) };
    case "delete":
      return { ...result, previous: result.previous.map(map) };
    case "range":
      return { ...result, keys: result.keys.map(map) };
    case "transaction":
      return { ...result, results: result.results.map((one) => mapKeys(one, map)) };
  }
}

/** An error after the commit must not read as if nothing had changed. */
function responseError(
  cause: unknown,
  { revision, changes }: Decision,
  isRepeated: boolean,
): unknown {
  if (!(cause instanceof ApiError)) return cause;
  if (isRepeated && cause.code === "REVISION_COMPACTED") {
    const why = "is compacted; it was executed before, and nothing was changed now";
    return new ApiError(cause.code, `what the transaction has read ${why}`, { revision });
  }
  if (changes === 0) return cause;
  const code = cause.code === "VALUE_UNREADABLE" ? cause.code : "OUTCOME_UNKNOWN";
  const why = `the transaction took effect at revision ${revision}, but has no response`;
  return new ApiError(code, `${why} (${cause.code})`, { cause, outcome: "unknown" });
}

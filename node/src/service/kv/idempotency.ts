/**
 * Idempotent writes: a request with an idempotency key takes effect once, however often it's
 * retried. The replicated state stores the result of the first attempt, like the client sessions of
 * the Raft dissertation (§6.3). Keys are scoped to the client's identity, so a client can't find
 * out which keys others use.
 */
import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allComparisons,
  allOperations,
  type Command,
  type CommandFailure,
  type CommandResult,
  commandBytes,
  ID_CLIENT_BYTES,
  type IdempotencyRecord,
  isRetryableCommand,
  readsRange,
} from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";
import { ApiError, codeOf, toApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import type { Caller, IdempotentRequest } from "../gate.ts";
import { ClientWindows } from "../limits/client-windows.ts";
import { clientKey } from "../limits/clients.ts";
import type { Hold, Proposal, Quotas } from "../limits/quotas.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { Sealer } from "../sealer.ts";

/** The result of a command. `isRepeated`: it's the stored result of an earlier attempt. */
export interface Proposed {
  readonly result: CommandResult;
  readonly isRepeated: boolean;
}

const ID_BYTES = 16;
/** Maximum attempts of a write while other writes keep changing the quota space that it needs. */
const ATTEMPTS_MAX = 16;
/** Through each node, one client may fill at most 1/6 of the leader's queue of writes. */
const QUEUE_PARTS = 6;
/** Bytes added to each proposal's size, so one client's byte limit also limits their number. */
const PROPOSAL_OVERHEAD_BYTES = 2048;

/** Maximum range writes in flight per client. Applying one blocks all other writes. */
export const RANGE_WRITES_MAX = 4;
const WAITING_RANGE_WRITES_MAX = 20_000;

function scansRange(command: Command): boolean {
  if (command.type !== "transaction") return command.type === "deleteRange";
  if (!readsRange(command)) return false;
  const deletes = allOperations(command).filter((one) => one.type === "delete");
  return [...allComparisons(command), ...deletes].some(({ range }) => range.end !== null);
}

/** Each operation of a large batch counts as at least this many bytes of in-flight writes. */
const OPERATION_BYTES = 512;
/** Commands above this size also count toward a client's write limit by their operations. */
const SHORT_COMMAND_BYTES = 16_384;

/** Returns how much a command counts against its client's limit on writes in flight. */
function weightOf(command: Command): number {
  const bytes = commandBytes(command);
  if (bytes <= SHORT_COMMAND_BYTES) return bytes;
  if (command.type === "batch") return Math.max(bytes, command.operations.length * OPERATION_BYTES);
  if (command.type !== "transaction") return bytes;
  return Math.max(bytes, allOperations(command).length * OPERATION_BYTES);
}

export interface WriterOptions {
  readonly sealer: Sealer;
  readonly tasks: TaskQueue;
  readonly quotas: Quotas;
  /** The capacity in bytes of the queues that all writes pass through. */
  readonly queueBytes: number;
}

/** Each client's prefix for idempotency IDs, by which the state machine counts its records. */
const idStarts = new WeakMap<Identity, Buffer>();

function idStartOf(identity: Identity): Buffer {
  const known = idStarts.get(identity);
  if (known !== undefined) return known;
  const start = hash("sha256", clientKey(identity), "buffer").subarray(0, ID_CLIENT_BYTES);
  idStarts.set(identity, start);
  return start;
}

function idOf(identity: Identity | null, { key }: IdempotentRequest): Buffer {
  const scope = identity?.namespace === undefined ? [] : [identity.namespace];
  const name = JSON.stringify([identity?.issuer, identity?.subject, key, ...scope]);
  const id = hash("sha256", name, "buffer").subarray(0, ID_BYTES);
  if (identity !== null) id.set(idStartOf(identity));
  return id;
}

/** Proposes clients' commands, with quotas, idempotency keys and a share of the queues. */
export class IdempotentWriter {
  readonly #sealer: Sealer;
  readonly #tasks: TaskQueue;
  readonly #quotas: Quotas;
  readonly #windows: ClientWindows;
  readonly #rangeWindows = new ClientWindows({
    name: "writes to ranges",
    windowSize: RANGE_WRITES_MAX,
    overheadSize: 0,
    waitingSizeMax: WAITING_RANGE_WRITES_MAX,
  });

  constructor({ sealer, tasks, quotas, queueBytes }: WriterOptions) {
    this.#windows = new ClientWindows({
      name: "writes",
      windowSize: queueBytes / QUEUE_PARTS,
      overheadSize: PROPOSAL_OVERHEAD_BYTES,
      waitingSizeMax: queueBytes,
    });
    this.#sealer = sealer;
    this.#tasks = tasks;
    this.#quotas = quotas;
  }

  /**
   * Proposes a command, unless it exceeds a quota or an earlier attempt already has a result.
   * @throws ApiError IDEMPOTENCY_KEY_REUSED, QUOTA_EXCEEDED, OVERLOADED, DEADLINE_EXCEEDED, or
   * ReplicaError
   */
  propose(replica: ReplicaPort, caller: Caller, command: Proposal): Promise<Proposed> {
    return this.#quotas.isEmpty
      ? this.#propose(replica, caller, command)
      : this.#proposeWithinQuotas(replica, caller, command);
  }

  async #proposeWithinQuotas(
    replica: ReplicaPort,
    caller: Caller,
    command: Proposal,
  ): Promise<Proposed> {
    const endsAtMs = performance.now() + caller.deadlineMs;
    const timed = (): Caller => ({
      ...caller,
      deadlineMs: Math.max(1, endsAtMs - performance.now()),
    });
    for (let attempts = 1; ; attempts += 1) {
      let hold: Hold;
      try {
        hold = await this.#quotas.hold(replica, command, timed());
      } catch (error) {
        if (codeOf(error) !== "QUOTA_EXCEEDED") throw error;
        const result = await this.reject(replica, timed(), "QUOTA_EXCEEDED");
        if (result === null) throw error;
        return { result, isRepeated: true };
      }
      const { growthMax, release } = hold;
      const limited = growthMax === undefined ? command : { ...command, growthMax };
      const proposed = await this.#propose(replica, timed(), limited).catch((error: unknown) => {
        release(toApiError(error, true).extras.outcome === "unknown" ? "unknown" : "rejected");
        throw error;
      });
      const { result, isRepeated } = proposed;
      release(result.type === "failed" ? "rejected" : "applied");
      // Retry after a conflict with another write. A transaction's caller does its own retries.
      const isOutdated = result.type === "failed" && result.code === "CONFLICT" && !isRepeated;
      if (!isOutdated || growthMax === undefined || command.type === "transaction") return proposed;
      if (attempts >= ATTEMPTS_MAX || performance.now() >= endsAtMs) return proposed;
    }
  }

  #propose(replica: ReplicaPort, caller: Caller, command: Command): Promise<Proposed> {
    if (!scansRange(command)) return this.#enqueue(replica, caller, command);
    const { shards } = replica;
    return this.#rangeWindows.run({ ...caller, shards, size: 1 }, async (deadlineMs) => {
      const startedMs = performance.now();
      const proposed = await this.#enqueue(replica, { ...caller, deadlineMs }, command);
      const { result } = proposed;
      // Delay a RANGE_TOO_LARGE error, so that the client can't repeat the costly scan nonstop.
      if (result.type === "failed" && result.code === "RANGE_TOO_LARGE") {
        const tookMs = performance.now() - startedMs;
        await sleep(Math.max(0, Math.min(RANGE_WRITES_MAX * tookMs, (deadlineMs - tookMs) / 2)));
      }
      return proposed;
    });
  }

  #enqueue(replica: ReplicaPort, caller: Caller, command: Command): Promise<Proposed> {
    const { identity, deadlineMs } = caller;
    const use = { identity, shards: replica.shards, size: weightOf(command), deadlineMs };
    return this.#windows.run(use, (leftMs) =>
      this.#proposeNow(replica, { ...caller, deadlineMs: leftMs }, command),
    );
  }

  async #proposeNow(
    replica: ReplicaPort,
    { identity, idempotency, deadlineMs }: Caller,
    command: Command,
  ): Promise<Proposed> {
    if (idempotency === undefined) {
      return { result: await replica.propose(command, deadlineMs), isRepeated: false };
    }
    if (!isRetryableCommand(command))
      throw new Error(`${command.type} can't have an idempotency key`);
    const fingerprint = this.#sealer.fingerprint(idempotency.parameters, idempotency.body);
    const mark = { id: idOf(identity, idempotency), fingerprint };
    const result = await replica.propose({ type: "idempotent", mark, command }, deadlineMs);
    if (result.type !== "repeated") return { result, isRepeated: false };
    const record = await replica.idempotencyRecord(result.record);
    // Queue the comparison with the original request: thousands of retries may hash at once.
    const first = record && (await this.#tasks.run(() => this.#resultOf(record, idempotency)));
    if (first) return { result: first, isRepeated: true };
    const why = "a request with this idempotency key was executed, but its result has expired";
    throw new ApiError("OUTCOME_UNKNOWN", why, { outcome: "unknown" });
  }

  /**
   * Records that this node rejected a request before proposing it, so that no later attempt can
   * take effect. It does nothing without an idempotency key.
   * @returns the result of an earlier attempt; null if there was none
   * @throws ApiError IDEMPOTENCY_KEY_REUSED, or ReplicaError
   */
  async reject(
    replica: ReplicaPort,
    caller: Caller,
    code: CommandFailure,
  ): Promise<CommandResult | null> {
    if (caller.idempotency === undefined) return null;
    const { result, isRepeated } = await this.propose(replica, caller, { type: "reject", code });
    return isRepeated ? result : null;
  }

  /** Returns a retry's stored result. Null if the encryption key that verifies it was deleted. */
  #resultOf(
    record: IdempotencyRecord,
    { parameters, body }: IdempotentRequest,
  ): CommandResult | null {
    const isSame = this.#sealer.isFingerprintOf(record.fingerprint, parameters, body);
    if (isSame === null) return null;
    if (isSame) return record.result;
    throw new ApiError(
      "IDEMPOTENCY_KEY_REUSED",
      "this idempotency key belongs to an earlier request with different content",
    );
  }
}

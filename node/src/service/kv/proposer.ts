/**
 * Proposes clients' commands, within the quotas and the client's share of the queues.
 *
 * A request with an idempotency key takes effect once, however often it's
 * retried. The replicated state stores the result of the first attempt, like the client sessions of
 * the Raft dissertation (§6.3). Keys are scoped to the client's identity, so a client can't find
 * out which keys others use.
 */
import { hash } from "node:crypto";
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
import { codeOf } from "../../replica/index.ts";
import { ApiError, isUnknown } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey, type IdempotentRequest } from "../context.ts";
import { Limiter } from "../limits/limiter.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { ClientPort } from "../replica/client-port.ts";
import type { Sealer } from "../sealer.ts";
import type { Hold, Proposal, Quotas } from "./quotas.ts";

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

export interface ProposerOptions {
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

/** Returns a write's result, and counts it as a conflict if its condition didn't hold. */
export function counted<Result extends CommandResult>(port: ClientPort, result: Result): Result {
  const isConflict =
    result.type === "failed"
      ? result.code === "CONDITION_FAILED" || result.code === "CONFLICT"
      : result.type === "transaction" && !result.succeeded && result.changes === 0;
  if (isConflict && port.context.call) port.context.call.record.conflicts += 1;
  return result;
}

export class Proposer {
  readonly #options: ProposerOptions;
  readonly #writes: Limiter;
  readonly #rangeWrites = new Limiter({
    name: "writes to ranges",
    perClient: RANGE_WRITES_MAX,
    waitingMax: 20_000,
    proposes: true,
  });

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#writes = new Limiter({
      name: "writes",
      perClient: options.queueBytes / QUEUE_PARTS,
      overhead: PROPOSAL_OVERHEAD_BYTES,
      waitingMax: options.queueBytes,
      proposes: true,
    });
  }

  /**
   * Proposes a command, unless it exceeds a quota or an earlier attempt already has a result.
   * @throws ApiError IDEMPOTENCY_KEY_REUSED, QUOTA_EXCEEDED, OVERLOADED, DEADLINE_EXCEEDED, or
   * ReplicaError
   */
  propose(port: ClientPort, command: Proposal): Promise<Proposed> {
    return this.#options.quotas.isEmpty
      ? this.#propose(port, command)
      : this.#proposeWithinQuotas(port, command);
  }

  async #proposeWithinQuotas(port: ClientPort, command: Proposal): Promise<Proposed> {
    for (let attempts = 1; ; attempts += 1) {
      let hold: Hold;
      try {
        hold = await this.#options.quotas.hold(port, command);
      } catch (error) {
        if (codeOf(error) !== "QUOTA_EXCEEDED") throw error;
        return await this.reject(port, "QUOTA_EXCEEDED", error);
      }
      const { growthMax, release } = hold;
      const limited = growthMax === undefined ? command : { ...command, growthMax };
      const proposed = await this.#propose(port, limited).catch((error: unknown) => {
        release(isUnknown(error) ? "unknown" : "rejected");
        throw error;
      });
      const { result, isRepeated } = proposed;
      release(result.type === "failed" ? "rejected" : "applied");
      // Retry after a conflict with another write. The caller rebuilds a transaction or a guard.
      if (command.type === "transaction" || "leaseGuards" in command) return proposed;
      const isOutdated = result.type === "failed" && result.code === "CONFLICT" && !isRepeated;
      if (!isOutdated || growthMax === undefined) return proposed;
      if (attempts >= ATTEMPTS_MAX || port.context.deadline.hasPassed) return proposed;
    }
  }

  #propose(port: ClientPort, command: Command): Promise<Proposed> {
    if (!scansRange(command)) return this.#enqueue(port, command);
    const { identity, deadline, call } = port.context;
    if (call !== undefined) call.record.writesRange = true;
    return this.#rangeWrites.run({ identity, deadline, shards: port.shards }, async () => {
      const timer = deadline.detached();
      const { leftMs } = timer;
      const proposed = await this.#enqueue(port, command);
      const { result } = proposed;
      // Delay a RANGE_TOO_LARGE error, so that the client can't repeat the costly scan nonstop.
      if (result.type === "failed" && result.code === "RANGE_TOO_LARGE") {
        const tookMs = leftMs - timer.leftMs;
        await timer.within(timer.leftMs / 2).sleep(RANGE_WRITES_MAX * tookMs);
      }
      return proposed;
    });
  }

  #enqueue(port: ClientPort, command: Command): Promise<Proposed> {
    const { identity, deadline } = port.context;
    const use = { identity, deadline, shards: port.shards, size: weightOf(command) };
    return this.#writes.run(use, () => this.#proposeNow(port, command));
  }

  async #proposeNow(port: ClientPort, command: Command): Promise<Proposed> {
    const { identity, idempotency } = port.context;
    if (idempotency === undefined) {
      return { result: counted(port, await port.propose(command)), isRepeated: false };
    }
    if (!isRetryableCommand(command))
      throw new Error(`${command.type} can't have an idempotency key`);
    const fingerprint = this.#options.sealer.fingerprint(idempotency.parameters, idempotency.body);
    const mark = { id: idOf(identity, idempotency), fingerprint };
    const result = await port.propose({ type: "idempotent", mark, command });
    if (result.type !== "repeated") return { result: counted(port, result), isRepeated: false };
    const record = await port.idempotencyRecord(result.record);
    // Queue the comparison with the original request: thousands of retries may hash at once.
    const first =
      record && (await this.#options.tasks.run(() => this.#resultOf(record, idempotency)));
    if (first) return { result: first, isRepeated: true };
    const why = "a request with this idempotency key was executed, but its result has expired";
    throw new ApiError("OUTCOME_UNKNOWN", why, { outcome: "unknown" });
  }

  /**
   * Records that this node rejected a request before proposing it, so that no later attempt can
   * take effect. It records nothing without an idempotency key.
   * @returns the result of an earlier attempt
   * @throws `error` if there was none, ApiError IDEMPOTENCY_KEY_REUSED, or ReplicaError
   */
  async reject(port: ClientPort, code: CommandFailure, error: unknown): Promise<Proposed> {
    const earlier =
      port.context.idempotency && (await this.propose(port, { type: "reject", code }));
    if (!earlier?.isRepeated) throw error;
    return earlier;
  }

  /** Returns a retry's stored result. Null if the encryption key that verifies it was deleted. */
  #resultOf(
    record: IdempotencyRecord,
    { parameters, body }: IdempotentRequest,
  ): CommandResult | null {
    const isSame = this.#options.sealer.isFingerprintOf(record.fingerprint, parameters, body);
    if (isSame === null) return null;
    if (isSame) return record.result;
    throw new ApiError(
      "IDEMPOTENCY_KEY_REUSED",
      "this idempotency key belongs to an earlier request with different content",
    );
  }
}

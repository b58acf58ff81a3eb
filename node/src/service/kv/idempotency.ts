/**
 * Idempotent writes: a request with an idempotency key takes effect once, however often it's
 * retried. The replicated state stores the result of the first attempt, like the client sessions of
 * the Raft dissertation (§6.3). Keys are scoped to the client's identity, so a client can't find
 * out which keys others use.
 */
import { hash } from "node:crypto";
import {
  type Command,
  type CommandFailure,
  type CommandResult,
  type IdempotencyRecord,
  isRetryableCommand,
} from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import type { Caller, IdempotentRequest } from "../gate.ts";
import type { Proposal, Quotas } from "../limits/quotas.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { Sealer } from "../sealer.ts";

/** The result of a command. `isRepeated`: it's the stored result of an earlier attempt. */
export interface Proposed {
  readonly result: CommandResult;
  readonly isRepeated: boolean;
}

const ID_BYTES = 16;

function idOf(identity: Identity | null, { key }: IdempotentRequest): Buffer {
  const name = JSON.stringify([identity?.issuer, identity?.subject, key]);
  return hash("sha256", name, "buffer").subarray(0, ID_BYTES);
}

/** Proposes clients' commands, with quotas and idempotency keys. */
export class IdempotentWriter {
  readonly #sealer: Sealer;
  readonly #tasks: TaskQueue;
  readonly #quotas: Quotas;

  constructor(sealer: Sealer, tasks: TaskQueue, quotas: Quotas) {
    this.#sealer = sealer;
    this.#tasks = tasks;
    this.#quotas = quotas;
  }

  /**
   * Proposes a command, unless it exceeds a quota or an earlier attempt already has a result.
   * @throws ApiError IDEMPOTENCY_KEY_REUSED, QUOTA_EXCEEDED, or ReplicaError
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
    let release = (): void => undefined;
    try {
      release = await this.#quotas.hold(replica, command);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const result = await this.reject(replica, caller, "QUOTA_EXCEEDED");
      if (result === null) throw error;
      return { result, isRepeated: true };
    }
    try {
      return await this.#propose(replica, caller, command);
    } finally {
      release();
    }
  }

  async #propose(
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
    // After an election, thousands of retries may be settled at once, and each hashes its body.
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

  /** null: the key that made the record's fingerprint has been deleted. */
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

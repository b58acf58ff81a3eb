/**
 * Writes that take effect once, however often their request arrives: those with an idempotency key.
 * The replicated state remembers what the first one came to. A key belongs to the identity that
 * sent it, so nobody can find out which keys others use.
 */
import { hash } from "node:crypto";
import {
  type Command,
  type CommandFailure,
  type CommandResult,
  type IdempotencyRecord,
  isRetryableCommand,
} from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import type { Caller } from "../gate.ts";
import type { Proposal, Quotas } from "../limits/quotas.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { ReplicaPort } from "../replica/port.ts";
import type { Sealer } from "../sealer.ts";

/** A request that may arrive several times. */
export interface IdempotentRequest {
  /** As the client chose it. */
  readonly key: string;
  /** What the request asks for, as a JSON array. Its body isn't part of it. */
  readonly asks: string;
  readonly body: Uint8Array;
}

/** What a command came to, now or when an earlier copy of the request was carried out. */
export interface Proposed {
  readonly result: CommandResult;
  readonly isRepeated: boolean;
}

const ID_BYTES = 16;

function idOf(identity: Identity | null, { key }: IdempotentRequest): Buffer {
  const name = JSON.stringify([identity?.issuer, identity?.subject, key]);
  return hash("sha256", name, "buffer").subarray(0, ID_BYTES);
}

export class OnceWriter {
  readonly #sealer: Sealer;
  readonly #turns: TaskQueue;
  readonly #quotas: Quotas;

  constructor(sealer: Sealer, turns: TaskQueue, quotas: Quotas) {
    this.#sealer = sealer;
    this.#turns = turns;
    this.#quotas = quotas;
  }

  /** @throws ApiError IDEMPOTENCY_KEY_REUSED, QUOTA_EXCEEDED, or ReplicaError */
  async propose(replica: ReplicaPort, caller: Caller, command: Proposal): Promise<Proposed> {
    if (this.#quotas.isEmpty) return await this.#propose(replica, caller, command);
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
    const fingerprint = this.#sealer.fingerprint(idempotency.asks, idempotency.body);
    const mark = { id: idOf(identity, idempotency), fingerprint };
    const result = await replica.propose({ type: "idempotent", mark, command }, deadlineMs);
    if (result.type !== "repeated") return { result, isRepeated: false };
    const record = await replica.idempotencyRecord(result.record);
    // After an election, thousands of retries may be settled at once, and each hashes its body.
    const first = record && (await this.#turns.run(() => this.#resultOf(record, idempotency)));
    if (first) return { result: first, isRepeated: true };
    const why = "an earlier request with this idempotency key was carried out and just forgotten";
    throw new ApiError("OUTCOME_UNKNOWN", why, { outcome: "unknown" });
  }

  /**
   * For a request that is rejected before it's proposed: no later copy of it can take effect.
   * @returns what an earlier copy came to; null: there was none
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
  #resultOf(record: IdempotencyRecord, { asks, body }: IdempotentRequest): CommandResult | null {
    const isSame = this.#sealer.isFingerprintOf(record.fingerprint, asks, body);
    if (isSame === null) return null;
    if (isSame) return record.result;
    throw new ApiError(
      "IDEMPOTENCY_KEY_REUSED",
      "this idempotency key belongs to an earlier request that asked for something else",
    );
  }
}

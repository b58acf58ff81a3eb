/**
 * Quotas limit how much all clients together may store under a prefix. A write that would exceed
 * one is rejected before it's proposed. Writes that free space are always allowed, so a quota
 * clears by itself.
 *
 * A node knows exactly what it has applied and what its own clients are writing. It doesn't know
 * what others write through other nodes at the same time, so these can exceed a quota together by
 * what they have in flight.
 */
import type { Quota, QuotaInForce } from "@kvcluster/protocol";
import {
  allPuts,
  type Command,
  type DeleteOperation,
  type PutOperation,
  valueBytes,
} from "../../kv/index.ts";
import type { PrefixUsage, ReplicaPort, UsageMeter } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";

interface Amount {
  readonly keys: number;
  readonly bytes: number;
}

interface Rule {
  readonly quota: Quota;
  readonly prefix: Uint8Array;
  /** Reserved for writes that were admitted but aren't in the usage yet. */
  readonly held: { keys: number; bytes: number };
}

type Reader = Pick<ReplicaPort, "getMany">;
type Operation = PutOperation | DeleteOperation;

const none: Amount = { keys: 0, bytes: 0 };
const noOperations: readonly Operation[] = [];

function released(): void {}

/** A command. A transaction can name the keys that it's expected to delete, which frees space. */
export type Proposal = Command & { readonly expectedDeletes?: readonly DeleteOperation[] };

function operationsOf(command: Proposal): readonly Operation[] {
  if (command.type === "idempotent") return operationsOf(command.command);
  if (command.type === "batch") return command.operations;
  if (command.type === "transaction")
    return [...allPuts(command), ...(command.expectedDeletes ?? [])];
  return command.type === "put" ? [command] : noOperations;
}

function isUnder(prefix: Uint8Array, key: Uint8Array): boolean {
  return key.length >= prefix.length && prefix.every((byte, at) => key[at] === byte);
}

function sum(amounts: readonly Amount[]): Amount {
  return amounts.reduce((a, b) => ({ keys: a.keys + b.keys, bytes: a.bytes + b.bytes }), none);
}

/** What an operation stores, if the key is new. */
function storedBy(operation: Operation): Amount {
  return operation.type === "put"
    ? { keys: 1, bytes: operation.key.length + operation.value.length }
    : none;
}

/** Whether a write stays within a quota. A write that adds nothing always does. */
function fits(growth: number, used: number, quota: number | undefined): boolean {
  return quota === undefined || growth <= 0 || used + growth <= quota;
}

export class Quotas {
  readonly #meter: UsageMeter;
  #rules: readonly Rule[] = [];

  constructor(meter: UsageMeter) {
    this.#meter = meter;
  }

  /** Replaces the quotas. */
  follow(quotas: readonly Quota[]): void {
    const encoder = new TextEncoder();
    this.#rules = quotas.map((quota) => ({
      ...{ quota, prefix: encoder.encode(quota.prefix), held: { keys: 0, bytes: 0 } },
    }));
    this.#meter.countUsage(this.#rules.map(({ prefix }) => prefix));
  }

  get isEmpty(): boolean {
    return this.#rules.length === 0;
  }

  /** The quotas with their current usage. */
  get inForce(): readonly QuotaInForce[] {
    return this.#rules.map(({ quota }, at) => ({ ...quota, used: this.#usageAt(at) }));
  }

  /** Whether a command fits even if all its puts take effect and replace nothing. */
  fitsWithoutReplacing(command: Command): boolean {
    if (this.isEmpty) return true;
    const operations = operationsOf(command);
    return this.#rules.every((rule, at) => {
      const own = operations.filter(({ key }) => isUnder(rule.prefix, key));
      return this.#hasQuota(sum(own.map(storedBy)), { rule, at });
    });
  }

  #hasQuota(growth: Amount, { rule, at }: { readonly rule: Rule; readonly at: number }): boolean {
    const { quota, held } = rule;
    const used = sum([this.#usageAt(at), held]);
    return fits(growth.keys, used.keys, quota.keys) && fits(growth.bytes, used.bytes, quota.bytes);
  }

  /**
   * Reserves quota for what a command stores.
   * @returns a function to call once the command has been applied or has failed
   * @throws ApiError QUOTA_EXCEEDED
   */
  async hold(reader: Reader, command: Proposal): Promise<() => void> {
    const operations = operationsOf(command);
    if (operations.every(({ type }) => type === "delete")) return released;
    const holds: (() => void)[] = [];
    const release = (): void => {
      for (const end of holds) end();
    };
    for (const [at, rule] of this.#rules.entries()) {
      const own = operations.filter(({ key }) => isUnder(rule.prefix, key));
      try {
        if (own.length > 0) holds.push(await this.#holdOne(reader, own, { rule, at }));
      } catch (error) {
        release();
        throw error;
      }
    }
    return release;
  }

  async #holdOne(
    reader: Reader,
    operations: readonly Operation[],
    { rule, at }: { readonly rule: Rule; readonly at: number },
  ): Promise<() => void> {
    const { quota, held } = rule;
    const hasQuota = (growth: Amount): boolean => this.#hasQuota(growth, { rule, at });
    let growth = sum(operations.map(storedBy));
    if (!hasQuota(growth)) {
      // Most of it may replace what is there.
      growth = await this.#growthOf(reader, operations);
      if (!hasQuota(growth)) throw exceeded(quota, this.#usageAt(at), growth);
    }
    // What it deletes frees space once it's applied. It may still fail.
    const keys = Math.max(0, growth.keys);
    const bytes = Math.max(0, growth.bytes);
    held.keys += keys;
    held.bytes += bytes;
    return () => {
      held.keys -= keys;
      held.bytes -= bytes;
    };
  }

  #usageAt(at: number): PrefixUsage {
    return this.#meter.usage[at] ?? none;
  }

  /** What the operations add to the state as it is. */
  async #growthOf(reader: Reader, operations: readonly Operation[]): Promise<Amount> {
    let growth = sum(operations.map(storedBy));
    // In key order, because a read ends at the first key of another shard.
    let rest = operations.map(({ key }) => key).sort(Buffer.compare);
    while (rest.length > 0) {
      const { records } = await reader.getMany(rest);
      for (const [at, record] of records.entries()) {
        if (record === undefined) continue;
        const bytes = (rest[at]?.length ?? 0) + valueBytes(record);
        growth = { keys: growth.keys - 1, bytes: growth.bytes - bytes };
      }
      rest = rest.slice(records.length);
    }
    return growth;
  }
}

function exceeded(quota: Quota, used: Amount, growth: Amount): ApiError {
  const described = (["keys", "bytes"] as const).flatMap((unit) => {
    const max = quota[unit];
    return max === undefined || fits(growth[unit], used[unit], max)
      ? []
      : [`${used[unit]} of ${max} ${unit}, and this write adds ${growth[unit]}`];
  });
  const name = quota.prefix === "" ? "the store" : `the prefix ${JSON.stringify(quota.prefix)}`;
  // Others may be writing the rest at this moment.
  const usage = described.join("; ") || "no quota left because of writes in flight";
  return new ApiError("QUOTA_EXCEEDED", `${name} has ${usage}`);
}

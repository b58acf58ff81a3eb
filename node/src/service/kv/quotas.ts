/**
 * Quotas limit how much all clients together may store under a prefix. A write that would exceed
 * one is rejected before it's proposed. Writes that free space are always allowed, so a quota
 * clears by itself.
 *
 * A write never adds more than this node has reserved for it. That's all of its puts if they fit.
 * Otherwise it's what the write adds to the current state, and the state machine checks that number
 * again (`growthMax`). The reservation lasts until the usage includes the write.
 *
 * A node doesn't know what others write through other nodes at the same time, so each node can
 * hand out the space that is left. Once a quota is full, nothing is added through any of them.
 */
import type { Quota, QuotaInForce } from "@kvcluster/protocol";
import {
  allPuts,
  type Command,
  type DeleteOperation,
  type Growth,
  hasPrefix,
  type PutOperation,
  valueBytes,
} from "../../kv/index.ts";
import { codeOf } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { ClientPort } from "../replica/client-port.ts";
import type { StoreUsage } from "./store-usage.ts";

interface Amount {
  readonly keys: number;
  readonly bytes: number;
}

interface Rule {
  quota: Quota;
  readonly prefix: Uint8Array;
  /** The index of this quota's prefix in the usage list. */
  at: number;
  /** Total quota that writes have ever reserved, including reservations that were released. */
  reserved: Amount;
  /** Running total of the quota reserved by finished writes. A usage refresh releases it. */
  ended: Amount;
  /** Running total of the quota reservations released because measured usage includes them. */
  seen: Amount;
  /** How many writes ended with an unknown outcome, and how many of those can't commit anymore. */
  unknown: number;
  flushed: number;
}

/** The amount of one quota that a command needs. */
interface Need extends Amount {
  readonly rule: Rule;
}

/** A reservation of storage quota for one write in flight. */
export interface Hold {
  /** A cap on the write's growth under each quota. Set if it fits only by overwriting keys. */
  readonly growthMax: readonly Growth[] | undefined;
  /** Releases the reservation. Call it once, when the proposal has ended. */
  release(outcome: "applied" | "rejected" | "unknown"): void;
}

export type Proposal = Command & {
  /** The keys that a transaction is expected to delete, which frees space. */
  readonly expectedDeletes?: readonly DeleteOperation[];
};

type Reader = Pick<ClientPort, "context" | "getMany" | "shards">;
type Operation = PutOperation | DeleteOperation;

/** Cached quota usage is trusted only if the free quota is this many times the write's size. */
const STALE_MARGIN = 64;
/** How many times the measured usage is refreshed before a write is rejected as over quota. */
const REFRESHES_MAX = 3;

const none: Amount = { keys: 0, bytes: 0 };
const noOperations: readonly Operation[] = [];

function operationsOf(command: Proposal): readonly Operation[] {
  if (command.type === "idempotent") return operationsOf(command.command);
  if (command.type === "batch") return command.operations;
  if (command.type === "transaction")
    return [...allPuts(command), ...(command.expectedDeletes ?? [])];
  return command.type === "put" ? [command] : noOperations;
}

function plus(a: Amount, b: Amount): Amount {
  return { keys: a.keys + b.keys, bytes: a.bytes + b.bytes };
}

function minus(a: Amount, b: Amount): Amount {
  return { keys: a.keys - b.keys, bytes: a.bytes - b.bytes };
}

function atLeast(a: Amount, b: Amount): Amount {
  return { keys: Math.max(a.keys, b.keys), bytes: Math.max(a.bytes, b.bytes) };
}

/** Returns the amount that an operation stores, assuming that its key is new. */
function storedBy(operation: Operation): Amount {
  return operation.type === "put"
    ? { keys: 1, bytes: operation.key.length + operation.value.length }
    : none;
}

/** Whether a write stays within a quota. A write that adds nothing always does. */
function fits(growth: number, used: number, quota: number | undefined): boolean {
  return quota === undefined || growth <= 0 || used + growth <= quota;
}

function isFree({ rule: { quota }, keys, bytes }: Need): boolean {
  return (quota.keys === undefined || keys <= 0) && (quota.bytes === undefined || bytes <= 0);
}

function ruleFor(quota: Quota): Rule {
  const prefix = new TextEncoder().encode(quota.prefix);
  return { quota, prefix, at: -1, reserved: none, ended: none, seen: none, unknown: 0, flushed: 0 };
}

export class Quotas {
  readonly #store: StoreUsage;
  #rules: readonly Rule[] = [];

  constructor(store: StoreUsage) {
    this.#store = store;
  }

  /** Replaces the quotas. A prefix that keeps its quota keeps the space reserved for writes. */
  follow(quotas: readonly Quota[]): void {
    const before = Map.groupBy(this.#rules, ({ quota }) => quota.prefix);
    for (const rule of this.#rules) rule.at = -1;
    this.#rules = quotas.map((quota, at) =>
      Object.assign(before.get(quota.prefix)?.shift() ?? ruleFor(quota), { quota, at }),
    );
    this.#store.countUsage(this.#rules.map(({ prefix }) => prefix));
  }

  get isEmpty(): boolean {
    return this.#rules.length === 0;
  }

  /** The quotas with their current usage. */
  get inForce(): readonly QuotaInForce[] {
    return this.#rules.map((rule) => ({ ...rule.quota, used: this.#usageOf(rule) }));
  }

  /** Whether a write is well within all quotas, even if every put in it adds a new key. */
  fitsEasily(command: Command): boolean {
    if (this.isEmpty) return true;
    return this.#storedBy(operationsOf(command)).every((need) => this.#fits(need, STALE_MARGIN));
  }

  /**
   * Reserves quota for the data that a command stores.
   * @throws ApiError QUOTA_EXCEEDED, OVERLOADED, or ReplicaError
   */
  async hold(reader: Reader, command: Proposal): Promise<Hold> {
    const stored = this.#storedBy(operationsOf(command));
    if (stored.every((need) => this.#fits(need, STALE_MARGIN))) return this.#reserve(stored);
    const rules = stored.map(({ rule }) => rule);
    for (let refreshes = 0; ; refreshes += 1) {
      const isCurrent = refreshes > 0;
      if (!stored.every((need) => this.#fits(need))) {
        // Compute the write's net growth, which may fit the quota if it replaces existing values.
        const needs = await growthOf(reader, command, stored);
        const short = needs.find((need) => !this.#fits(need));
        if (short === undefined && (isCurrent || needs.every(isFree))) {
          const growthMax = needs.map(({ rule: { prefix }, keys, bytes }) => ({
            prefix,
            keys,
            bytes,
          }));
          return this.#reserve(needs, growthMax);
        }
        if (short !== undefined && isCurrent) {
          const { ended, seen } = short.rule;
          const isCertain = ended.keys === seen.keys && ended.bytes === seen.bytes;
          if (isCertain || refreshes >= REFRESHES_MAX)
            throw this.#exceeded(short, reader.context.identity?.namespace);
        }
      } else if (isCurrent) return this.#reserve(stored);
      await this.#refresh(rules, reader);
    }
  }

  /** Returns the amount that the puts add to each affected quota if they replace nothing. */
  #storedBy(operations: readonly Operation[]): readonly Need[] {
    return this.#rules.flatMap((rule) => {
      const own = operations.filter(({ key }) => hasPrefix(key, rule.prefix));
      const stored = own.map(storedBy).reduce(plus, none);
      return stored.keys === 0 ? [] : { rule, ...stored };
    });
  }

  #fits({ rule, keys, bytes }: Need, times = 1): boolean {
    const { quota, reserved, seen } = rule;
    const used = plus(this.#usageOf(rule), minus(reserved, seen));
    return (
      fits(times * keys, used.keys, quota.keys) && fits(times * bytes, used.bytes, quota.bytes)
    );
  }

  #reserve(needs: readonly Need[], growthMax?: readonly Growth[]): Hold {
    for (const need of needs) need.rule.reserved = plus(need.rule.reserved, need);
    const release: Hold["release"] = (outcome) => {
      const isSeen = outcome === "rejected" || (outcome === "applied" && this.#store.isLive);
      for (const need of needs) {
        const { rule } = need;
        if (isSeen) rule.reserved = minus(rule.reserved, need);
        else rule.ended = plus(rule.ended, need);
        if (outcome === "unknown") rule.unknown += 1;
      }
    };
    return { growthMax, release };
  }

  /** Refreshes the usage, which releases the reservations of the writes that have ended. */
  async #refresh(rules: readonly Rule[], { shards, context }: Reader): Promise<void> {
    const { deadline } = context;
    const before = rules.map((rule) => ({ rule, ended: rule.ended, unknown: rule.unknown }));
    const flushes = rules.some(({ unknown, flushed }) => unknown > flushed);
    const prefixes = rules.map(({ prefix }) => prefix);
    await this.#store.refresh({ prefixes, flushes, shards, deadline }).catch((error: unknown) => {
      // If the usage refresh has an unknown outcome, report OVERLOADED: nothing was written.
      if (codeOf(error) !== "OUTCOME_UNKNOWN") throw error;
      throw new ApiError("OVERLOADED", "earlier writes under the same quota are still unfinished");
    });
    for (const { rule, ended, unknown } of before) {
      rule.seen = atLeast(rule.seen, ended);
      rule.flushed = Math.max(rule.flushed, unknown);
    }
  }

  #usageOf({ at }: Rule): Amount {
    return this.#store.usage[at] ?? none;
  }

  #exceeded(need: Need, namespace = ""): ApiError {
    const { quota } = need.rule;
    if (!quota.prefix.startsWith(namespace)) {
      return new ApiError("QUOTA_EXCEEDED", "a quota that this namespace shares is used up");
    }
    const prefix = quota.prefix.slice(namespace.length);
    const used = this.#usageOf(need.rule);
    const described = (["keys", "bytes"] as const).flatMap((unit) => {
      const max = quota[unit];
      return max === undefined || fits(need[unit], used[unit], max)
        ? []
        : [`${used[unit]} of ${max} ${unit}, and this write adds ${need[unit]}`];
    });
    const name = prefix === "" ? "the store" : `the prefix ${JSON.stringify(prefix)}`;
    // If the stored data doesn't exceed the quota, the error blames the writes in flight.
    const usage = described.join("; ") || "no quota left because of writes in flight";
    return new ApiError("QUOTA_EXCEEDED", `${name} has ${usage}`);
  }
}

/**
 * Returns how much a command adds to the current usage. It's never negative: the command may still
 * fail, so its deletes free space for others only once it's applied.
 */
async function growthOf(
  reader: Reader,
  command: Proposal,
  stored: readonly Need[],
): Promise<readonly Need[]> {
  const changes: (Amount & { readonly key: Uint8Array })[] = [];
  // Sort the keys, because a read stops at the first key that belongs to another shard.
  let rest = operationsOf(command)
    .filter(({ key }) => stored.some(({ rule }) => hasPrefix(key, rule.prefix)))
    .sort((a, b) => Buffer.compare(a.key, b.key));
  while (rest.length > 0) {
    const { records } = await reader.getMany(rest.map(({ key }) => key));
    for (const [at, operation] of rest.slice(0, records.length).entries()) {
      const { key } = operation;
      const record = records[at];
      const freed = record ? { keys: 1, bytes: key.length + valueBytes(record) } : none;
      const change = minus(storedBy(operation), freed);
      changes.push({ key, ...change });
    }
    rest = rest.slice(records.length);
  }
  return stored.map(({ rule, ...all }) => {
    const own = changes.filter(({ key }) => hasPrefix(key, rule.prefix));
    const growth = atLeast(own.reduce(plus, none), none);
    // For a count that this quota doesn't limit (keys or bytes), assume the worst-case growth.
    const keys = rule.quota.keys === undefined ? all.keys : growth.keys;
    return { rule, keys, bytes: rule.quota.bytes === undefined ? all.bytes : growth.bytes };
  });
}

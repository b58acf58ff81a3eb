/**
 * A counter: a key with a whole number as text, which `kv get` shows and `kv put` resets. A client's
 * increments of one key take turns, so they never conflict with each other. Those that wait with
 * the same options share one write.
 */
import { type Check, type Checks, invalidArgument } from "../argument-checks.ts";
import { toBase64 } from "../encoding.ts";
import { KVClientError, UnknownOutcomeError } from "../errors.ts";
import type { CallOptions } from "../options.ts";
import { pause, unlessAborted } from "../pause.ts";
import { checkExpiry, type Expiry, expiryChecks } from "../requests.ts";
import type { Store } from "./store.ts";

/** Options of `client.increment`, which adds to a counter key. */
export interface IncrementOptions extends CallOptions, Expiry {
  /** The amount to add: 1 by default, and negative to count down. */
  readonly by?: number;
}

const wholeRule: Check = (value) => (Number.isSafeInteger(value) ? null : "a whole number");
export const incrementChecks: Checks<IncrementOptions> = { by: wholeRule, ...expiryChecks };

/** Upper limit of the random pause after a conflict. */
const PAUSE_MS_MAX = 50;

type GroupOptions = Omit<IncrementOptions, "by"> & { readonly timeoutMs: number };
const sharedOptions = ["lease", "ttlMs", "timeoutMs"] as const;

/** Increments that share one write. They have the deadline of the first. */
interface Group {
  readonly options: GroupOptions;
  /** Null for a caller that has left. */
  readonly amounts: (number | null)[];
  /** Aborted once all callers have left. */
  readonly stop: AbortController;
  isWriting: boolean;
  /** Whether more increments can join. */
  isOpen: boolean;
}

interface QueuedGroup {
  readonly group: Group;
  readonly sums: Promise<readonly (number | null)[]>;
  /** Resolves when this group and all before it have ended. */
  readonly ended: Promise<void>;
}

/** Returns the counter after each amount. An amount that gives no safe integer is skipped: null. */
function addAll(text: string, amounts: readonly (number | null)[]): (number | null)[] {
  let sum = /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  return amounts.map((by) => {
    if (by === null || !Number.isSafeInteger(sum) || !Number.isSafeInteger(sum + by)) return null;
    sum += by;
    return sum;
  });
}

function expired(): KVClientError {
  const message = "the deadline passed while an increment waited for others";
  return new KVClientError("DEADLINE_EXCEEDED", { message, retryable: true });
}

export class Counters {
  readonly #store: Store;
  /** The last group of each key that has increments in progress. */
  readonly #queues = new Map<string, QueuedGroup>();

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * Increments a key and returns its new value.
   * @throws UnknownOutcomeError if the increment may have taken effect
   */
  async increment(key: Uint8Array, by: number, options: GroupOptions): Promise<number> {
    const { group, sums } = this.#groupFor(key, options);
    const at = group.amounts.push(by) - 1;
    const leave = (): KVClientError => {
      group.amounts[at] = null;
      if (group.amounts.every((one) => one === null)) group.stop.abort();
      const details = { message: "aborted by the caller" };
      return group.isWriting
        ? new UnknownOutcomeError(details)
        : new KVClientError("ABORTED", details);
    };
    const sum = (await unlessAborted(sums, options.signal, leave))[at] ?? null;
    if (sum !== null) return sum;
    throw invalidArgument(`can't add ${by}: the key must have a whole number below 2^53`);
  }

  #groupFor(key: Uint8Array, options: GroupOptions): QueuedGroup {
    const id = toBase64(key);
    const last = this.#queues.get(id);
    const isAlike = sharedOptions.every((name) => last?.group.options[name] === options[name]);
    if (last?.group.isOpen && !last.group.stop.signal.aborted && isAlike) return last;
    const group: Group = {
      options,
      amounts: [],
      stop: new AbortController(),
      isWriting: false,
      isOpen: true,
    };
    const sums = this.#write(key, group, last?.ended ?? Promise.resolve());
    const ended = Promise.allSettled([last?.ended, sums]).then(() => {
      if (this.#queues.get(id)?.group === group) this.#queues.delete(id);
    });
    const queued = { group, sums, ended };
    this.#queues.set(id, queued);
    return queued;
  }

  async #write(key: Uint8Array, group: Group, turn: Promise<void>): QueuedGroup["sums"] {
    const [{ timeoutMs }, { signal }] = [group.options, group.stop];
    const deadlineMs = performance.now() + timeoutMs;
    await unlessAborted(turn, AbortSignal.timeout(Math.ceil(timeoutMs)), expired).finally(() => {
      group.isOpen = false;
    });
    const call = (): CallOptions => {
      const remainingMs = deadlineMs - performance.now();
      if (remainingMs <= 0) throw expired();
      return { signal, timeoutMs: remainingMs };
    };
    const expiry = checkExpiry(group.options);
    for (;;) {
      const entry = await this.#store.get(key, call());
      const sums = addAll(entry?.text() ?? "0", group.amounts);
      const total = sums.findLast((sum) => sum !== null);
      if (total === undefined) return sums;
      const isKept = expiry.ttlMs === undefined && (expiry.lease ?? "kept") === "kept";
      const kept = entry?.lease ? { lease: "kept" } : {};
      const change = { value: String(total), ...(isKept ? kept : expiry), ...call() };
      group.isWriting = true;
      const { type } = await this.#store.compareAndSet(key, entry?.modRevision ?? null, change);
      if (type === "set") return sums;
      group.isWriting = false;
      await pause(Math.random() * PAUSE_MS_MAX, signal);
    }
  }
}

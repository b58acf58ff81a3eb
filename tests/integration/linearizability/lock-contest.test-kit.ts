/** Clients that compete for a lock while nodes fail. Two holders at a time are a violation. */
import { KVClientError, type Lock } from "@kvcluster/client";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import type { Violation } from "./operation.test-kit.ts";

export const LOCK = "lock";
/** A TTL so short that elections and partitions make holders lose the lock. */
const TTL_MS = 2_000;
const HOLD_MS = 300;
const REJECTED_PAUSE_MS = 150;

interface Held {
  readonly token: number;
  readonly fromMs: number;
  /** When the holder released the lock or learned that it had lost the lock. */
  untilMs: number;
}

/**
 * Waits for the lock, with any kind of client.
 * @throws KVClientError
 */
export type TakeLock = (
  name: string,
  options: { readonly ttlMs: number; readonly signal: AbortSignal },
) => Promise<Pick<Lock, "token" | "signal" | "release">>;

export class LockContest {
  readonly #held: Held[] = [];
  readonly #stopping = new AbortController();
  readonly #running: Promise<unknown>;

  /** Starts one loop per client that competes for the lock. */
  constructor(clients: readonly TakeLock[]) {
    this.#running = Promise.all(clients.map((client) => this.#compete(client)));
    // Avoids an unhandled rejection. The error is thrown when the contest is ended.
    this.#running.catch(() => undefined);
  }

  /** How often the lock was taken. */
  get taken(): number {
    return this.#held.length;
  }

  /** Waits for one more lock acquisition, stops the clients, and returns any violations. */
  async end(): Promise<readonly Violation[]> {
    const before = this.taken;
    await Promise.race([this.#running, eventually("the lock is free", () => this.taken > before)]);
    await this.stop();
    await this.#running;
    return findLockFaults(this.#held);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running.catch(() => undefined);
  }

  async #compete(client: TakeLock): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        await this.#hold(client);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof KVClientError)) throw error;
        await pause(REJECTED_PAUSE_MS);
      }
    }
  }

  async #hold(take: TakeLock): Promise<void> {
    const { signal: stopping } = this.#stopping;
    const lock = await take(LOCK, { ttlMs: TTL_MS, signal: stopping });
    const fromMs = performance.now();
    const held: Held = { token: lock.token, fromMs, untilMs: Number.POSITIVE_INFINITY };
    this.#held.push(held);
    const lose = (): void => {
      held.untilMs = Math.min(held.untilMs, performance.now());
    };
    lock.signal.addEventListener("abort", lose);
    if (lock.signal.aborted) lose();
    await pause(HOLD_MS);
    lose();
    await lock.release();
  }
}

/**
 * Checks mutual exclusion and fencing tokens.
 * @param held in order of acquisition
 */
export function findLockFaults(held: readonly Readonly<Held>[]): readonly Violation[] {
  return held.flatMap((one, at): readonly Violation[] => {
    const before = held[at - 1];
    if (before === undefined) return [];
    const { token, fromMs } = one;
    if (fromMs < before.untilMs) {
      const had = `${before.token} had it until ${before.untilMs}`;
      const message = `${token} took the lock at ${fromMs}, and ${had}`;
      return [{ rule: "one holder at a time", message }];
    }
    if (token > before.token) return [];
    return [{ rule: "tokens grow", message: `${token} came after ${before.token}` }];
  });
}

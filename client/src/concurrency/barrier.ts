/**
 * A barrier that opens when enough participants are waiting. The first to notice records the
 * opening in a key, so a participant that then leaves can't block the others. Only participants
 * that arrived after the last opening count, which makes the barrier reusable.
 */
import { type Checks, callOptionsOf, check, countRule } from "../argument-checks.ts";
import { type LeaseOptions, leaseChecks } from "../lease.ts";
import { leave, queue, queueRange } from "./queue.ts";
import { followRange } from "./range-follower.ts";
import type { Store } from "./store.ts";

/** Options of `barrier`. */
export interface BarrierOptions extends LeaseOptions {
  /** The number of participants that opens the barrier. */
  readonly count: number;
  /** Aborts the wait at the barrier. */
  readonly signal?: AbortSignal;
}

const barrierChecks: Checks<BarrierOptions> = { ...leaseChecks, count: countRule };

/**
 * Waits until the barrier opens.
 * @throws KVClientError, or the signal's reason if it fires
 */
export async function waitAtBarrier(
  client: Store,
  name: string,
  options: BarrierOptions,
): Promise<void> {
  const callOptions = callOptionsOf(options, barrierChecks);
  const { ttlMs, count } = options;
  check("count", count, countRule);
  const { lease } = await queue(client, {
    ...callOptions,
    name,
    ttlMs,
    wait: ({ token }, signal) => waitUntilOpen(client, name, { token, count, signal }),
  });
  await leave(lease);
}

interface Wait {
  readonly token: number;
  readonly count: number;
  readonly signal: AbortSignal;
}

async function waitUntilOpen(
  client: Store,
  name: string,
  { token, count, signal }: Wait,
): Promise<void> {
  // The key NAME/0 records when the barrier last opened. Participants use NAME/<lease ID>.
  const key = `${name}/0`;
  for await (const { entries } of followRange(client, queueRange(name), { signal })) {
    const all = [...entries.values()];
    const openedAt = all.find((entry) => entry.keyText() === key)?.modRevision ?? null;
    if (openedAt !== null && openedAt > token) return;
    const waiting = all.filter(({ createRevision }) => createRevision > (openedAt ?? 0));
    // The compare-and-set opens the barrier only once, even if several participants try.
    if (waiting.length >= count) await client.compareAndSet(key, openedAt, { value: "", signal });
  }
}

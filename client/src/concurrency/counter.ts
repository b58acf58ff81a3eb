/** A counter: a key with a whole number as text, which `kv get` shows and `kv put` resets. */
import { type Check, type Checks, invalidArgument } from "../argument-checks.ts";
import type { Bytes } from "../entries.ts";
import type { CallOptions } from "../options.ts";
import { pause } from "../pause.ts";
import type { Store } from "./store.ts";

/** Options of `client.increment`, which adds to a counter key. */
export interface IncrementOptions extends CallOptions {
  /** The amount to add: 1 by default, and negative to count down. */
  readonly by?: number;
}

const wholeRule: Check = (value) => (Number.isSafeInteger(value) ? null : "a whole number");
export const incrementChecks: Checks<IncrementOptions> = { by: wholeRule };

/** Upper limit of the random pause after a conflict. */
const PAUSE_MS_MAX = 50;

/**
 * Adds to a counter's decimal text.
 * @throws INVALID_ARGUMENT unless the sum is a safe integer
 */
function add(text: string, by: number): number {
  const sum = /^-?\d+$/.test(text) ? Number(text) + by : Number.NaN;
  if (Number.isSafeInteger(sum)) return sum;
  throw invalidArgument(`can't add ${by}: the key must have a whole number below 2^53`);
}

/**
 * Increments a key.
 * @throws UnknownOutcomeError if the increment may have taken effect
 */
export async function incrementKey(
  client: Store,
  key: Bytes,
  options: { readonly by: number; readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<number> {
  const { by, timeoutMs, signal = new AbortController().signal } = options;
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const call = { signal, timeoutMs: Math.max(1, deadlineMs - performance.now()) };
    const entry = await client.get(key, call);
    const sum = add(entry?.text() ?? "0", by);
    const change = { value: String(sum), ...call };
    const { type } = await client.compareAndSet(key, entry?.modRevision ?? null, change);
    if (type === "set") return sum;
    await pause(Math.random() * PAUSE_MS_MAX, signal);
  }
}

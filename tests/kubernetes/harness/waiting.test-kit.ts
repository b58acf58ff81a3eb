/**
 * Polls a cluster until a condition holds or a deadline passes, and then reports the last state.
 */
import assert from "node:assert/strict";
import { pause } from "../../integration/harness/polling.test-kit.ts";

/** A probe's result if its condition doesn't hold yet. `state` appears in the timeout message. */
export class NotYet {
  readonly state: string;

  constructor(state: string) {
    this.state = state;
  }
}

export interface Patience {
  readonly withinMs: number;
  readonly everyMs?: number;
}

/** Polls `probe` until it has a result, and returns that. An exception counts as "not yet". */
export async function becomes<T>(
  what: string,
  probe: () => Promise<T | NotYet>,
  { withinMs, everyMs = 500 }: Patience,
): Promise<T> {
  const deadlineMs = performance.now() + withinMs;
  for (;;) {
    const seen = await probe().catch((error: unknown) => new NotYet(String(error)));
    if (!(seen instanceof NotYet)) return seen;
    if (performance.now() > deadlineMs) {
      assert.fail(`not within ${withinMs / 1_000} s: ${what}\nlast seen: ${seen.state}`);
    }
    await pause(everyMs);
  }
}

interface Definition {
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[] | null;
  };
}

/**
 * Waits until the API server serves a CRD. `kubectl wait` can't be used, because it fails on a CRD
 * whose status has no conditions yet.
 * @param read returns the current CRD
 */
export async function isEstablished(name: string, read: () => Promise<Definition>): Promise<void> {
  await becomes(
    `the definition ${name} is established`,
    async () => {
      const conditions = (await read()).status?.conditions ?? [];
      const reported = conditions.find(({ type }) => type === "Established")?.status;
      return reported === "True" || new NotYet(reported ?? "not reported");
    },
    { withinMs: 60_000 },
  );
}

/** Runs a task, and returns its result and its duration in seconds. */
export async function timed<T>(task: () => Promise<T>): Promise<{ value: T; seconds: number }> {
  const startedMs = performance.now();
  const value = await task();
  return { value, seconds: Math.round((performance.now() - startedMs) / 100) / 10 };
}

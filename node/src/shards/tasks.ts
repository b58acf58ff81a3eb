/** Helpers for waiting and background work, on the injected clock. */
import type { Runtime } from "../replica/index.ts";

/** The period of all timers in this layer. */
export const TICK_MS = 50;
/** The deadline of a call that no client is waiting for. */
export const BACKGROUND_MS = 5000;
/** The default deadline of a read. A dead connection ends the read much earlier. */
export const READ_MS = 60_000;

export function sleep(runtime: Runtime, ms: number): Promise<void> {
  return new Promise((resolve) => runtime.after(ms, resolve));
}

/** Returns an error's code. Only expected errors have one. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

/** Returns null for an expected error and rethrows any other. For work that is retried anyway. */
export function tolerate(error: unknown): null {
  if (codeOf(error) === "") throw error;
  return null;
}

/** A condition variable. Waiters must check their condition again. */
export class Signal {
  #next: PromiseWithResolvers<void> | null = null;

  wait(): Promise<void> {
    this.#next ??= Promise.withResolvers();
    return this.#next.promise;
  }

  notify(): void {
    this.#next?.resolve();
    this.#next = null;
  }
}

export class Deadline {
  readonly #runtime: Runtime;
  readonly #endsAtMs: number;

  constructor(runtime: Runtime, ms: number) {
    this.#runtime = runtime;
    this.#endsAtMs = runtime.monotonicMs() + ms;
  }

  /** The time until the deadline in milliseconds, as an integer of at least 1. */
  get leftMs(): number {
    return Math.max(1, Math.ceil(this.#endsAtMs - this.#runtime.monotonicMs()));
  }

  get hasPassed(): boolean {
    return this.#runtime.monotonicMs() >= this.#endsAtMs;
  }
}

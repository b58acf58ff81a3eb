/** Helpers for waiting and background work, on the injected clock. */
import { ReplicaError } from "./api.ts";
import type { Runtime, SnapshotSource } from "./ports.ts";

export function sleep(runtime: Runtime, ms: number): Promise<void> {
  return new Promise((resolve) => runtime.after(ms, resolve));
}

/** Returns an error's code. Only expected errors have one. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

/** Swallows an error that has an error code, and rethrows any other. For retried work. */
export function tolerate(error: unknown): null {
  if (codeOf(error) === "") throw error;
  return null;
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

/**
 * Reads a snapshot's next chunk, or returns null at its end.
 * @throws ReplicaError OVERLOADED if the state was replaced and its old copy deleted
 */
export function nextChunk(source: SnapshotSource): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    source.next(resolve, () => {
      const why = "this node received two snapshots from the leader while it sent the backup";
      reject(new ReplicaError("OVERLOADED", why));
    });
  });
}

const resolved = Promise.resolve();

/**
 * Runs a task when the current callback has returned, before any I/O. It's `queueMicrotask` without
 * that function's `AsyncResource`, which costs more than many of the tasks on the path of a write.
 */
export function soon(task: () => void): void {
  void resolved.then(task);
}

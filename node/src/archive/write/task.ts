/** Background work that never overlaps itself, and is retried with a growing delay. */
import { codeOf } from "../../replica/index.ts";
import type { ArchiverSetup } from "./setup.ts";

const RETRY_MS_MIN = 500;
const MESSAGE_LENGTH_MAX = 500;

export class Task {
  /** Why the last run failed; null if it didn't. */
  problem: { readonly code: string; readonly message: string } | null = null;
  isRunning = false;
  readonly #setup: Pick<ArchiverSetup, "runtime" | "log">;
  readonly #description: string;
  readonly #retryMsMax: number;
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #retry = { delayMs: 0, atMs: 0 };

  constructor(
    setup: Pick<ArchiverSetup, "runtime" | "log">,
    description: string,
    retryMsMax: number,
  ) {
    this.#setup = setup;
    this.#description = description;
    this.#retryMsMax = retryMsMax;
  }

  /** Starts `work` if the last run began at least `intervalMs` ago, or if a retry is due. */
  runAfter(intervalMs: number, work: () => Promise<unknown>): void {
    const nowMs = this.#setup.runtime.monotonicMs();
    const dueMs = this.problem === null ? this.#startedAtMs + intervalMs : this.#retry.atMs;
    if (this.isRunning || nowMs < dueMs) return;
    this.isRunning = true;
    this.#startedAtMs = nowMs;
    work().then(
      () => this.#succeeded(),
      (error: Error) => this.#failed(error),
    );
  }

  #succeeded(): void {
    if (this.problem !== null) this.#setup.log.info({}, `${this.#description} works again`);
    this.isRunning = false;
    this.problem = null;
    this.#retry.delayMs = 0;
  }

  #failed(error: Error): void {
    const { runtime, log } = this.#setup;
    const [code, message] = [codeOf(error), error.message.slice(0, MESSAGE_LENGTH_MAX)];
    if (code === "") runtime.fatal(error);
    if (code !== this.problem?.code)
      log.warn({ code, reason: message }, `${this.#description} failed`);
    this.isRunning = false;
    this.problem = { code, message };
    const delayMs = Math.min(this.#retryMsMax, Math.max(RETRY_MS_MIN, 2 * this.#retry.delayMs));
    this.#retry = { delayMs, atMs: runtime.monotonicMs() + delayMs };
  }
}

/**
 * The control loop: workers take keys from the queue, reconcile them and requeue them. Every
 * cluster is requeued after at most `resyncMs`, because changes in its nodes cause no watch event.
 */
import type { KubeClock } from "../kube/index.ts";
import type { ClusterKey, Failure, ReconcileResult } from "../reconcile/index.ts";
import { codeOf } from "../reconcile/index.ts";
import type { OperatorMetrics } from "./metrics.ts";
import type { WorkQueue } from "./work-queue.ts";

/** The part of pino's logger that is used here. */
export interface Log {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
  debug(fields: object, message: string): void;
}

export interface ControllerOptions {
  readonly reconcile: (key: ClusterKey) => Promise<ReconcileResult>;
  readonly queue: WorkQueue;
  readonly clock: KubeClock;
  readonly metrics: OperatorMetrics;
  readonly log: Log;
  readonly workers: number;
  readonly resyncMs: number;
}

export class Controller {
  readonly #options: ControllerOptions;
  /** Clusters that existed at their last reconcile, so that a deletion is logged only once. */
  readonly #present = new Set<string>();

  constructor(options: ControllerOptions) {
    this.#options = options;
  }

  /** Queues a cluster after a change to it or to one of its children. */
  add(key: ClusterKey): void {
    this.#options.queue.add(textOf(key));
  }

  /** Runs the workers until `signal` aborts, then waits for running reconciles. */
  async run(signal: AbortSignal): Promise<void> {
    const { queue, workers } = this.#options;
    const stop = (): void => queue.shutDown();
    if (signal.aborted) stop();
    signal.addEventListener("abort", stop, { once: true });
    await Promise.all(Array.from({ length: workers }, () => this.#work()));
    signal.removeEventListener("abort", stop);
  }

  async #work(): Promise<void> {
    const { queue } = this.#options;
    for (;;) {
      const text = await queue.take();
      if (text === null) return;
      try {
        await this.#reconcile(keyOf(text));
      } finally {
        queue.done(text);
      }
    }
  }

  async #reconcile(key: ClusterKey): Promise<void> {
    const { reconcile, clock, metrics, log, queue, resyncMs } = this.#options;
    const startedAt = clock.monotonic();
    const took = (): number => clock.monotonic() - startedAt;
    try {
      const result = await reconcile(key);
      if (result.type === "gone") this.#forget(key, took());
      else this.#handleResult(key, result, took());
      for (const { attempted, code, message } of result.userFailures ?? []) {
        log.warn({ ...key, code, reason: message }, `could not ${attempted}`);
        queue.addAfter(textOf(key), resyncMs);
      }
    } catch (error) {
      // Either the resource couldn't be read or there is a bug. Report the error and retry.
      metrics.noteReconcile("error", took());
      metrics.noteFailure(codeOf(error));
      metrics.noteAttempt(key, null);
      log.error({ ...key, err: error, code: codeOf(error) }, "reconcile failed");
      this.#retry(key);
    }
  }

  #forget(key: ClusterKey, tookMs: number): void {
    const { queue, metrics, log } = this.#options;
    queue.forget(textOf(key));
    metrics.noteReconcile("gone", tookMs);
    metrics.forgetCluster(key);
    // Log the cluster's deletion only once, although each deleted child triggers a reconcile.
    if (this.#present.delete(textOf(key))) {
      log.info({ ...key }, "the KVCluster is gone, or another operator manages it");
    }
  }

  #handleResult(
    key: ClusterKey,
    result: Extract<ReconcileResult, { readonly type: "reconciled" }>,
    tookMs: number,
  ): void {
    const { queue, clock, metrics, log, resyncMs } = this.#options;
    const { done, failures, status, requeueAfterMs, retryAfterMs } = result;
    this.#present.add(textOf(key));
    const hasFailed = failures.length > 0;
    metrics.noteReconcile(hasFailed ? "failed" : "ok", tookMs);
    metrics.noteActions(done.length);
    const succeededAt = hasFailed ? null : clock.now();
    // Export no conditions for a shard's KVCluster, since its parent's conditions cover it.
    if (result.cluster.spec.shardOf === undefined) metrics.noteCluster(key, status, succeededAt);
    else metrics.noteAttempt(key, succeededAt);
    for (const failure of failures) this.#reportFailure(key, failure);
    const fields = { ...key, done, tookMs: Math.round(tookMs) };
    if (done.length > 0) log.info(fields, done.join("; "));
    else log.debug(fields, "nothing to do");
    const laterMs = hasFailed ? retryAfterMs : requeueAfterMs;
    if (laterMs === undefined) {
      this.#retry(key);
      return;
    }
    queue.forget(textOf(key));
    queue.addAfter(textOf(key), Math.min(laterMs, resyncMs));
  }

  #reportFailure(key: ClusterKey, { attempted, code, message, cause }: Failure): void {
    const { metrics, log } = this.#options;
    metrics.noteFailure(code);
    const fields = { ...key, code, attempted };
    // An error without a known code is a bug, so log its stack.
    if (code === "internal") log.error({ ...fields, err: cause }, `could not ${attempted}`);
    else log.warn({ ...fields, reason: message }, `could not ${attempted}`);
  }

  /** Schedules a reconcile retry with backoff, but no later than the next periodic resync. */
  #retry(key: ClusterKey): void {
    const { queue, metrics, resyncMs } = this.#options;
    metrics.noteRetry();
    queue.addRateLimited(textOf(key));
    queue.addAfter(textOf(key), resyncMs);
  }
}

function textOf({ namespace, name }: ClusterKey): string {
  return `${namespace}/${name}`;
}

function keyOf(text: string): ClusterKey {
  const at = text.indexOf("/");
  return { namespace: text.slice(0, at), name: text.slice(at + 1) };
}

/** Helps V8 to optimize a node's code early, and to keep it optimized. */
import { executionAsyncResource } from "node:async_hooks";
import { setFlagsFromString } from "node:v8";

const retained: object[] = [];

/**
 * Keeps one of `process.nextTick`'s objects alive. Otherwise a garbage collection on a quiet node
 * frees their hidden classes, and each later tick takes five times as long
 * (findings/node-next-tick-after-gc.sh).
 */
export function keepTicksFast(): void {
  process.nextTick(() => retained.push(executionAsyncResource()));
}

/**
 * Lets V8 optimize a function sooner, also after the kind of requests has changed. Otherwise, code
 * that runs once for each write would stay unoptimized for thousands of writes.
 *
 * Don't delay the last tier, TurboFan, to save its compilations: its threshold also decides how
 * long discarded code stays unoptimized (findings/v8-reoptimization-after-gc.sh).
 */
export function optimizeSooner(): void {
  setFlagsFromString("--invocation-count-for-maglev=100");
  setFlagsFromString("--invocation-count-for-maglev-with-delay=100");
  setFlagsFromString("--minimum-invocations-after-ic-update=50");
}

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
 * that runs once for each write would stay unoptimized for thousands of writes. The last tier,
 * TurboFan, comes later instead: its compilations would take a fifth of a young node's CPU time.
 */
export function optimizeSooner(): void {
  setFlagsFromString("--invocation-count-for-maglev=100");
  setFlagsFromString("--invocation-count-for-maglev-with-delay=100");
  setFlagsFromString("--minimum-invocations-after-ic-update=50");
  setFlagsFromString("--invocation-count-for-turbofan=30000");
}

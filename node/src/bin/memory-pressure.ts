/**
 * Collects garbage early when a small node nears its memory limit. The limit of V8's heap doesn't
 * include Buffers, and V8 lets tens of MiB of dead ones pile up however little memory is left.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { ServiceRuntime } from "../replica/index.ts";

/** The time between checks. The minimum is about one scheduler time slice on a busy node. */
const CHECK_MS = { min: 10, max: 100 };
/** A node that has worked for less than this since the last check has allocated little. */
const BUSY_MS_MIN = 2;
/** Faster than a node can fill memory. With room to spare, it checks less often, to save CPU time. */
const BYTES_PER_MS_MAX = 2 * 2 ** 20;
/** The node is near its limit if less than this is free. Mapped files count as used. */
const FREE_BYTES_MIN = 24 * 2 ** 20;
/** Minimum memory growth since the last garbage collection before another one is forced. */
const GROWTH_BYTES_MIN = 12 * 2 ** 20;

function allocatedBytes(): number {
  const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
  return heapBytes + bufferBytes;
}

/** Forces garbage collections near the memory limit, until the process ends. */
export function collectNearLimit(memoryBytes: number, runtime: ServiceRuntime): void {
  setFlagsFromString("--expose-gc");
  // Free Buffers synchronously. A background thread is too late if the pod is short of CPU.
  setFlagsFromString("--no-concurrent-array-buffer-sweeping");
  const collect: () => void = runInNewContext("gc");
  let lowestBytes = allocatedBytes();
  let busyMs = 0;
  let stopTimer: (() => void) | undefined;
  const check = (): void => {
    stopTimer?.();
    busyMs = runtime.busyMs();
    const bytes = allocatedBytes();
    const spareBytes = memoryBytes - process.memoryUsage.rss() - FREE_BYTES_MIN;
    lowestBytes = Math.min(lowestBytes, bytes);
    if (spareBytes < 0 && bytes - lowestBytes >= GROWTH_BYTES_MIN) {
      collect();
      lowestBytes = allocatedBytes();
    }
    const safeMs = Math.floor(spareBytes / BYTES_PER_MS_MAX);
    if (safeMs >= CHECK_MS.max) return;
    const next = spareBytes < 2 * FREE_BYTES_MIN ? check : checkIfBusy;
    stopTimer = runtime.after(Math.max(CHECK_MS.min, safeMs), next, "background");
  };
  const checkIfBusy = (): void => {
    if (runtime.busyMs() - busyMs >= BUSY_MS_MIN) check();
  };
  runtime.every(CHECK_MS.max, checkIfBusy);
}

/**
 * Collects garbage early when a small node nears its memory limit. The limit of V8's heap doesn't
 * include Buffers, and V8 lets tens of MiB of dead ones pile up however little memory is left.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** How often memory is checked: about once per scheduler time slice on a busy node. */
const CHECK_MS = 10;
/** The node is near its limit if less than this is free. Mapped files count as used. */
const FREE_BYTES_MIN = 24 * 2 ** 20;
/** Minimum memory growth since the last garbage collection before another one is forced. */
const GROWTH_BYTES_MIN = 12 * 2 ** 20;

function allocatedBytes(): number {
  const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
  return heapBytes + bufferBytes;
}

/** Forces garbage collections near the memory limit, until the process ends. */
export function collectNearLimit(memoryBytes: number): void {
  setFlagsFromString("--expose-gc");
  // Free Buffers synchronously. A background thread is too late if the pod is short of CPU.
  setFlagsFromString("--no-concurrent-array-buffer-sweeping");
  const collect: () => void = runInNewContext("gc");
  let lowestBytes = allocatedBytes();
  setInterval(() => {
    const bytes = allocatedBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes < GROWTH_BYTES_MIN) return;
    if (memoryBytes - process.memoryUsage.rss() >= FREE_BYTES_MIN) return;
    collect();
    lowestBytes = allocatedBytes();
  }, CHECK_MS).unref();
}

/**
 * Makes a node's memory follow its load (docs/adr/0022-footprint.md). Under a light load, the
 * heaps and caches stay small. Under a heavy one, they grow to the sizes that are fastest.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import type { Logger } from "pino";
import { addon } from "../native/index.ts";
import type { ServiceRuntime } from "../replica/index.ts";
import type { NodeProcess } from "../server/node-process.ts";
import type { Load } from "../storage/index.ts";
import { LOAD_SAMPLE_MS, LoadMeter, type Usage } from "./load-meter.ts";
import { collectNearLimit } from "./memory-pressure.ts";

/** Below this memory limit, saving memory matters more than fewer garbage collections. */
const HEAP_GROWTH_MEMORY_BYTES_MIN = 2 ** 30;
const TRIM_MS = 5000;
const NO_WORK = { requests: 0, entries: 0, logBytes: 0 };

/** Returns V8's flags for a load. They apply to both threads, and leave the heap limits unchanged. */
function flagsFor(load: Load, isSmall: boolean): readonly string[] {
  if (load === "light") {
    // This one stays on, because it saves full collections under any load.
    const countsBuffers = "--external-memory-accounted-in-global-limit";
    return ["--heap-growing-percent=30", "--semi-space-growth-factor=1", countsBuffers];
  }
  // V8 sizes a heap by how fast it fills. Ours fills slowly, so Buffers would trigger several full
  // collections a second (nodejs/node#61967).
  return [`--heap-growing-percent=${isSmall ? 0 : 300}`, "--semi-space-growth-factor=2"];
}

function readUsage({ work = NO_WORK }: NodeProcess): Usage {
  const { user, system } = process.cpuUsage();
  const allocatedBytes = getHeapStatistics().total_allocated_bytes;
  return { ...work, atMs: performance.now(), cpuMs: (user + system) / 1000, allocatedBytes };
}

interface FootprintOptions {
  readonly memoryBytes: number;
  readonly runtime: ServiceRuntime;
  readonly log: Logger;
}

/** Call this after startup: a thread that starts with changed flags recompiles Node's own code. */
export function followLoad(node: NodeProcess, options: FootprintOptions): void {
  const { memoryBytes, runtime, log } = options;
  const isSmall = memoryBytes < HEAP_GROWTH_MEMORY_BYTES_MIN;
  if (isSmall) collectNearLimit(memoryBytes, runtime);
  const meter = new LoadMeter(readUsage(node));
  const resize = (load: Load): void => {
    for (const flag of flagsFor(load, isSmall)) setFlagsFromString(flag);
    node.sizeFor?.(load);
    if (load === "light") addon.memory?.shrinkHeap();
  };
  resize(meter.load);
  runtime.every(LOAD_SAMPLE_MS, () => {
    if (!meter.sample(readUsage(node))) return;
    log.info(`sizing memory for a ${meter.load} load`);
    resize(meter.load);
  });
  runtime.every(TRIM_MS, () => {
    if (meter.load === "light") addon.memory?.trim();
  });
}

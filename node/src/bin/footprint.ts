/**
 * Makes a node's memory follow its load (docs/adr/0022-footprint.md). Under a light load, the
 * heaps and caches stay small. Under a heavy one, they grow to the sizes that are fastest.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import type { Logger } from "pino";
import { borrowedBytes } from "../buffers/index.ts";
import { addon } from "../native/index.ts";
import type { ServiceRuntime } from "../replica/index.ts";
import type { NodeProcess } from "../server/node-process.ts";
import { HEAVY, LOAD_SAMPLE_MS, LoadMeter, MANY_WRITES, type Usage } from "./load-meter.ts";
import { collectNearLimit } from "./memory-pressure.ts";

/** Below this memory limit, saving memory matters more than fewer garbage collections. */
const HEAP_GROWTH_MEMORY_BYTES_MIN = 2 ** 30;
const TRIM_MS = 5000;
const NO_WORK = { requests: 0, entries: 0, logBytes: 0 };

/**
 * How far a heap and its Buffers may grow between full collections, and the size from which the
 * young generation stops growing. V8's own choice would be several collections a second, because our
 * heap fills slowly, unlike its Buffers (nodejs/node#61967). A percentage of 0 leaves it to V8.
 */
const HEAP_SIZES = {
  light: { percent: 50, bufferFactor: 1.3, youngMiB: 3 },
  manyWrites: { percent: 150, bufferFactor: 4, youngMiB: 10 },
  heavy: { percent: 300, bufferFactor: 4, youngMiB: Number.POSITIVE_INFINITY },
  nearLimit: { percent: 0, bufferFactor: 1.3, youngMiB: Number.POSITIVE_INFINITY },
} as const;

type HeapSize = keyof typeof HEAP_SIZES;

/** Returns V8's flags. They apply to both threads, and leave the heap limits unchanged. */
function flagsFor(size: HeapSize): string {
  const { percent, bufferFactor, youngMiB } = HEAP_SIZES[size];
  const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
  return [
    "--external-memory-accounted-in-global-limit",
    `--external-memory-max-growing-factor=${bufferFactor}`,
    `--heap-growing-percent=${percent}`,
    `--semi-space-growth-factor=${(young?.space_size ?? 0) < youngMiB * 2 ** 20 ? 2 : 1}`,
  ].join(" ");
}

function readUsage({ work = NO_WORK }: NodeProcess): Usage {
  const { user, system } = process.cpuUsage();
  return { ...work, borrowedBytes, atMs: performance.now(), cpuMs: (user + system) / 1000 };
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
  const meter = new LoadMeter(readUsage(node), HEAVY);
  const writes = new LoadMeter(readUsage(node), MANY_WRITES);
  let flags = "";
  const sizeHeap = (): void => {
    const before = flags;
    if (meter.load === "heavy") flags = flagsFor(isSmall ? "nearLimit" : "heavy");
    else flags = flagsFor(writes.load === "heavy" ? "manyWrites" : "light");
    if (flags !== before) setFlagsFromString(flags);
  };
  sizeHeap();
  node.sizeFor?.(meter.load);
  addon.memory?.shrinkHeap();
  runtime.every(LOAD_SAMPLE_MS, () => {
    const usage = readUsage(node);
    const changed = [meter, writes].filter((one) => one.sample(usage));
    sizeHeap();
    if (changed.includes(meter)) {
      log.info(`sizing memory for a ${meter.load} load`);
      node.sizeFor?.(meter.load);
    }
    const hasFallen = changed.length > 0 && meter.load === "light" && writes.load === "light";
    if (hasFallen) addon.memory?.shrinkHeap();
  });
  runtime.every(TRIM_MS, () => {
    if (meter.load === "light") addon.memory?.trim();
  });
}

/**
 * Makes a node's memory follow its load (docs/adr/0022-footprint.md). Under a light load, the
 * heaps and caches stay small. Under a heavy one, they grow to the sizes that are fastest.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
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

/** Under a light load, the young generation stops growing from this size of both its halves. */
const YOUNG_BYTES_MIN = 3 * 2 ** 20;

/** Returns V8's flags for a load. They apply to both threads, and leave the heap limits unchanged. */
function flagsFor(load: Load, isSmall: boolean): string {
  // V8 sizes a heap by how fast it fills. Ours fills slowly, so Buffers would trigger several full
  // collections a second (nodejs/node#61967).
  const percent = load === "light" ? 50 : isSmall ? 0 : 300;
  // In a smaller young generation, pooled Buffers get old, and only a full collection frees them.
  const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
  const grows = load === "heavy" || (young?.space_size ?? 0) < YOUNG_BYTES_MIN;
  return [
    `--heap-growing-percent=${percent}`,
    `--semi-space-growth-factor=${grows ? 2 : 1}`,
    `--external-memory-max-growing-factor=${load === "heavy" && !isSmall ? 4 : 1.3}`,
  ].join(" ");
}

function readUsage({ work = NO_WORK }: NodeProcess): Usage {
  const { user, system } = process.cpuUsage();
  return { ...work, atMs: performance.now(), cpuMs: (user + system) / 1000 };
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
    node.sizeFor?.(load);
    if (load === "light") addon.memory?.shrinkHeap();
  };
  let flags = flagsFor(meter.load, isSmall);
  setFlagsFromString(`${flags} --external-memory-accounted-in-global-limit`);
  resize(meter.load);
  runtime.every(LOAD_SAMPLE_MS, () => {
    const hasChanged = meter.sample(readUsage(node));
    const before = flags;
    flags = flagsFor(meter.load, isSmall);
    if (flags !== before) setFlagsFromString(flags);
    if (!hasChanged) return;
    log.info(`sizing memory for a ${meter.load} load`);
    resize(meter.load);
  });
  runtime.every(TRIM_MS, () => {
    if (meter.load === "light") addon.memory?.trim();
  });
}

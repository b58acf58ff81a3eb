/** Decides whether a node's load is light or heavy. Pure. */

import type { Work } from "../metrics/index.ts";
import type { Load } from "../storage/index.ts";

/** How often `LoadMeter.sample` must be called. */
export const LOAD_SAMPLE_MS = 1000;

/** What a process has used since it started. */
export interface Usage extends Readonly<Work> {
  /** The time on the monotonic clock. */
  readonly atMs: number;
  /** The CPU time of all threads. */
  readonly cpuMs: number;
  /** The size of the buffers for lists and for events with many watches. */
  readonly borrowedBytes: number;
}

interface Threshold {
  readonly rates: readonly (readonly [keyof Usage, number])[];
  /** The samples that end each load. One list doesn't grow a node, nor a pause shrink it. */
  readonly samplesToEnd: Readonly<Record<Load, number>>;
}

/**
 * A load is heavy from any of these rates per second. The first four don't depend on how much CPU
 * the pod gets. CPU time shows the rest, such as watches and reads from the disk.
 */
export const HEAVY: Threshold = {
  rates: [
    ["requests", 400],
    ["entries", 400],
    ["logBytes", 750_000],
    ["borrowedBytes", 8_000_000],
    ["cpuMs", 750],
  ],
  samplesToEnd: { light: 3, heavy: 20 },
};
/**
 * From this rate, a small heap needs so many full collections that they show in the p99 latency. It
 * outlasts longer pauses, because V8 discards the write path's optimized code when the heap shrinks.
 */
export const MANY_WRITES: Threshold = {
  rates: [["entries", 140]],
  samplesToEnd: { light: 3, heavy: 40 },
};
/** The share of those rates that counts as heavy. The gap keeps a load from flapping. */
const SHARE_MIN: Readonly<Record<Load, number>> = { light: 1, heavy: 0.8 };

/** Starting takes much CPU time, which says nothing about the load. */
const START_MS = 3000;

export class LoadMeter {
  load: Load = "light";
  readonly #startedAtMs: number;
  readonly #threshold: Threshold;
  #last: Usage;
  #contrarySamples = 0;

  constructor(usage: Usage, threshold: Threshold) {
    this.#threshold = threshold;
    this.#startedAtMs = usage.atMs;
    this.#last = usage;
  }

  /** Takes the current usage, and reports whether the load has changed. */
  sample(usage: Usage): boolean {
    const last = this.#last;
    this.#last = usage;
    if (usage.atMs - this.#startedAtMs <= START_MS) return false;
    const share = (SHARE_MIN[this.load] * (usage.atMs - last.atMs)) / 1000;
    const { rates, samplesToEnd } = this.#threshold;
    const isHeavy = rates.some(([name, rate]) => usage[name] - last[name] > share * rate);
    const sampled = isHeavy ? "heavy" : "light";
    // Clients rotate between the members, so one quiet second doesn't undo the busy ones.
    const remaining = this.load === "light" ? Math.max(0, this.#contrarySamples - 0.5) : 0;
    this.#contrarySamples = sampled === this.load ? remaining : this.#contrarySamples + 1;
    if (this.#contrarySamples < samplesToEnd[this.load]) return false;
    this.load = sampled;
    this.#contrarySamples = 0;
    return true;
  }
}

/**
 * The recent metrics of one node, for the console, in fixed-size ring buffers: spans of 5 s for an
 * hour, of 2 min for a day and of 30 min for two weeks. Pure: the clock is an input.
 */
import {
  type LeaderChange,
  type MetricName,
  type MetricSeries,
  metricNames,
  spanLengthsMs,
} from "@kvcluster/protocol";
import type { Durations } from "./duration-histogram.ts";

export const LEADER_CHANGES_MAX = 256;

/** The latest leader changes that this node has seen. */
export class LeaderLog {
  #changes: LeaderChange[] = [];

  tick(now: LeaderChange): void {
    const last = this.#changes.at(-1);
    if (last !== undefined && last.term === now.term && last.leader === now.leader) return;
    this.#changes.push(now);
    if (this.#changes.length > LEADER_CHANGES_MAX) this.#changes.shift();
  }

  changes(): readonly LeaderChange[] {
    return [...this.#changes];
  }
}

/** Counters since startup, and current gauges. An interval's metrics come from two readings. */
export interface Totals {
  readonly reads: number;
  readonly writes: number;
  readonly transactions: number;
  readonly writeDurations: Durations;
  readonly syncDurations: Durations;
  /** The process's resident memory, or null if the operating system didn't report it. */
  readonly memoryBytes: number | null;
  readonly diskBytes: number;
}

/** Intervals kept at each resolution. They cover an hour, a day and two weeks. */
export const SPANS_MAX = 720;

/**
 * Returns a quantile, in ms, of the durations observed between two readings, or null if there are
 * none. It interpolates linearly within a bucket.
 */
export function quantileMs(before: Durations, after: Durations, part: number): number | null {
  const { bounds, cells } = after;
  const counts = cells.map((cell, at) => cell - (before.cells[at] ?? 0));
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total <= 0) return null;
  let below = 0;
  for (const [at, count] of counts.entries()) {
    if (below + count < part * total || count === 0) {
      below += count;
      continue;
    }
    const from = bounds[at - 1] ?? 0;
    const to = bounds[at] ?? from;
    return 1_000 * (from + (to - from) * ((part * total - below) / count));
  }
  return 1_000 * (bounds.at(-1) ?? 0);
}

function statsOf(
  before: Totals,
  after: Totals,
  elapsedMs: number,
): Readonly<Record<MetricName, number | null>> {
  const rate = (name: "reads" | "writes" | "transactions"): number =>
    ((after[name] - before[name]) * 1_000) / elapsedMs;
  return {
    reads: rate("reads"),
    writes: rate("writes"),
    transactions: rate("transactions"),
    writeMedianMs: quantileMs(before.writeDurations, after.writeDurations, 0.5),
    writeP99Ms: quantileMs(before.writeDurations, after.writeDurations, 0.99),
    syncP99Ms: quantileMs(before.syncDurations, after.syncDurations, 0.99),
    memoryBytes: after.memoryBytes,
    diskBytes: after.diskBytes,
  };
}

/** A ring buffer of the metrics of equally long intervals. */
class Ring {
  readonly everyMs: number;
  readonly #at = new Float64Array(SPANS_MAX);
  /** The metrics of all intervals, one interval after another. NaN stands for null. */
  readonly #stats = new Float32Array(SPANS_MAX * metricNames.length);
  #written = 0;
  #begin: { readonly atMs: number; readonly totals: Totals } | null = null;

  constructor(everyMs: number) {
    this.everyMs = everyMs;
  }

  /** Whether the current interval has ended. A clock that was set back also ends it. */
  isDue(nowMs: number): boolean {
    if (this.#begin === null) return true;
    const elapsedMs = nowMs - this.#begin.atMs;
    return elapsedMs >= this.everyMs || elapsedMs < 0;
  }

  add(nowMs: number, totals: Totals): void {
    const begin = this.#begin;
    this.#begin = { atMs: nowMs, totals };
    if (begin === null || nowMs <= begin.atMs) return;
    const stats = statsOf(begin.totals, totals, nowMs - begin.atMs);
    const slot = this.#written % SPANS_MAX;
    this.#at[slot] = nowMs;
    for (const [at, name] of metricNames.entries()) {
      this.#stats[slot * metricNames.length + at] = stats[name] ?? Number.NaN;
    }
    this.#written += 1;
  }

  /** Returns the intervals that ended after `sinceMs`. */
  read(sinceMs: number): MetricSeries {
    const count = Math.min(this.#written, SPANS_MAX);
    const slots = Array.from(
      { length: count },
      (_, i) => (this.#written - count + i) % SPANS_MAX,
    ).filter((slot) => (this.#at[slot] ?? 0) > sinceMs);
    const column = (at: number): readonly (number | null)[] =>
      slots.map((slot) => {
        const value = this.#stats[slot * metricNames.length + at] ?? Number.NaN;
        return Number.isNaN(value) ? null : Number(value.toPrecision(4));
      });
    const [reads, writes, transactions, writeMedianMs, writeP99Ms, syncP99Ms, memory, disk] =
      metricNames.map((_, at) => column(at));
    return {
      everyMs: this.everyMs,
      at: slots.map((slot) => this.#at[slot] ?? 0),
      stats: {
        reads: reads ?? [],
        writes: writes ?? [],
        transactions: transactions ?? [],
        writeMedianMs: writeMedianMs ?? [],
        writeP99Ms: writeP99Ms ?? [],
        syncP99Ms: syncP99Ms ?? [],
        memoryBytes: memory ?? [],
        diskBytes: disk ?? [],
      },
    };
  }
}

export class MetricHistory {
  readonly #rings: readonly Ring[] = spanLengthsMs.map((everyMs) => new Ring(everyMs));

  /** Stores a metrics sample for each interval that has ended. Calls `read` only if one has. */
  tick(nowMs: number, read: () => Totals): void {
    const due = this.#rings.filter((ring) => ring.isDue(nowMs));
    if (due.length === 0) return;
    const totals = read();
    for (const ring of due) ring.add(nowMs, totals);
  }

  /** Returns the history at the finest resolution whose intervals last at least `everyMs`. */
  read(everyMs: number, sinceMs: number): MetricSeries {
    const ring = this.#rings.find((one) => one.everyMs >= everyMs) ?? this.#rings.at(-1);
    if (ring === undefined) throw new Error("there is no ring");
    return ring.read(sinceMs);
  }
}

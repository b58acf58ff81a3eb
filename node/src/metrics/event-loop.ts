/**
 * The event loop's delay, under prom-client's names. It's taken from how late the node's own timer
 * is, because prom-client's sampling would wake an idle node more often than all its other work.
 */
import { createHistogram, type Histogram } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";

/** How often `EventLoopDelay.sample` must be called. */
export const EVENT_LOOP_SAMPLE_MS = 100;

/** A sample that is later than this shows a stall. */
const STALL_MS = 50;
/** The longest stall is remembered for one to two of these periods, which outlast a scrape's. */
const STALL_PERIOD_MS = 60_000;
const STALLS_KEPT = 16;

const statistics: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

export class EventLoopDelay {
  /** The number of samples since the start, and their sum. */
  readonly totals = { samples: 0, delayMs: 0 };
  readonly #micros = createHistogram({ figures: 2 });
  readonly #setters: readonly (() => void)[];
  #sampledAtMs: number | null = null;
  /** The latest intervals between two samples that contain a stall. */
  readonly #stalls: (readonly [fromMs: number, toMs: number])[] = [];
  #longest = { sinceMs: 0, currentMs: 0, previousMs: 0 };

  /** Replaces the gauges that prom-client's default metrics have put into the registry. */
  constructor(registry: Registry) {
    this.#setters = Object.entries(statistics).map(([statistic, read]) => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      const help = `The ${statistic} of the event loop's delays since the last scrape.`;
      registry.removeSingleMetric(name);
      const gauge = new Gauge({ name, help, registers: [registry] });
      return () => gauge.set(read(this.#micros) / 1e6);
    });
  }

  /** Takes a sample at a time on the monotonic clock, and returns the delay. */
  sample(nowMs: number): number {
    const lateMs = this.#lateMs(nowMs);
    this.#micros.record(Math.max(1, Math.round(1000 * lateMs)));
    this.totals.samples += 1;
    this.totals.delayMs += lateMs;
    if (nowMs - this.#longest.sinceMs >= STALL_PERIOD_MS)
      this.#longest = { sinceMs: nowMs, currentMs: 0, previousMs: this.#longest.currentMs };
    this.#longest.currentMs = Math.max(this.#longest.currentMs, lateMs);
    if (lateMs > STALL_MS) this.#stalls.push([this.#sampledAtMs ?? nowMs, nowMs]);
    if (this.#stalls.length > STALLS_KEPT) this.#stalls.shift();
    this.#sampledAtMs = nowMs;
    return lateMs;
  }

  /** Returns the longest recent delay, including one that has ended but isn't sampled yet. */
  longestMs(nowMs: number): number {
    return Math.max(this.#longest.currentMs, this.#longest.previousMs, this.#lateMs(nowMs));
  }

  /**
   * Returns the part of an I/O's duration in which the event loop would have noticed its end.
   * Otherwise a node that lacks CPU time would seem to have a slow disk.
   */
  withoutStalls(durationMs: number, nowMs: () => number): number {
    if (durationMs <= STALL_MS) return durationMs;
    const endMs = nowMs();
    const unsampledMs = this.#lateMs(endMs) > STALL_MS ? (this.#sampledAtMs ?? endMs) : endMs;
    let awakeMs = durationMs;
    for (const [fromMs, toMs] of [...this.#stalls, [unsampledMs, endMs] as const])
      awakeMs -= Math.max(0, toMs - Math.max(fromMs, endMs - durationMs));
    return Math.max(0, awakeMs);
  }

  #lateMs(nowMs: number): number {
    return Math.max(0, nowMs - (this.#sampledAtMs ?? nowMs) - EVENT_LOOP_SAMPLE_MS);
  }

  /** Sets the gauges to the samples since the last call, if there are any. */
  publish(): void {
    if (this.#micros.count === 0) return;
    for (const set of this.#setters) set();
    this.#micros.reset();
  }
}

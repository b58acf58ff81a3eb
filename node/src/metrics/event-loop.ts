/**
 * The event loop's delay, under prom-client's names. It's taken from how late the node's own timer
 * is, because prom-client's sampling would wake an idle node more often than all its other work.
 */
import { createHistogram, type Histogram } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";

/** How often `EventLoopDelay.sample` must be called. */
export const EVENT_LOOP_SAMPLE_MS = 100;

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
  readonly #micros = createHistogram({ figures: 2 });
  readonly #setters: readonly (() => void)[];
  #sampledAtMs: number | null = null;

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

  /** @param nowMs the time on the monotonic clock */
  sample(nowMs: number): void {
    const lateMs = nowMs - (this.#sampledAtMs ?? nowMs) - EVENT_LOOP_SAMPLE_MS;
    this.#micros.record(Math.max(1, Math.round(1000 * lateMs)));
    this.#sampledAtMs = nowMs;
  }

  /** Sets the gauges to the samples since the last call, if there are any. */
  publish(): void {
    if (this.#micros.count === 0) return;
    for (const set of this.#setters) set();
    this.#micros.reset();
  }
}

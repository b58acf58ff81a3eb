/** Charts of the cluster's load, from the members' own metrics. */
import { SYNC_P99_MS_MAX } from "@kvcluster/client/health";
import type { MetricName } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { clock } from "../../components/countdown.tsx";
import { byteUnitOf, formatCount, formatMs, formatTime } from "../../components/formats.ts";
import { type ChartLine, LineChart } from "../../components/line-chart.tsx";
import { navigate, urlWith } from "../../route.ts";
import { alignLines, beginOf, foldLines, type Histories, type Lines, lastOf } from "./history.ts";
import { type HistoryRange, ranges } from "./use-history.ts";

function formatRate(value: number): string {
  return value >= 9_999.5
    ? `${formatCount(Math.round(value / 100) / 10)}k`
    : formatCount(value < 9.95 ? Math.round(value * 10) / 10 : Math.round(value));
}

function sum(a: number, b: number): number {
  return a + b;
}

interface Chart {
  readonly title: string;
  readonly unit: string;
  readonly format: (value: number) => string;
  readonly at: Lines["at"];
  readonly lines: readonly ChartLine[];
}

function sizeChart(title: string, { at, lines }: Pick<Chart, "at" | "lines">): Chart {
  const unit = byteUnitOf(Math.max(...lines.map(({ values }) => lastOf(values) ?? 0)));
  return {
    title,
    unit: unit.name,
    format: (size) => String(Math.round(size * 10) / 10),
    at,
    // Values are scaled to the displayed unit, so that the axis has round numbers.
    lines: lines.map((line) => ({
      ...line,
      values: line.values.map((bytes) => (bytes === null ? null : bytes / unit.bytes)),
    })),
  };
}

function chartsOf(histories: Histories): readonly Chart[] {
  const names = [...histories.keys()];
  const series = Array.from(histories.values(), (one) => one.series);
  const folded = (metric: MetricName, fold: typeof sum): Lines =>
    foldLines(alignLines(series, metric), fold);
  const together = (
    stats: readonly (readonly [string, MetricName])[],
    fold: typeof sum,
  ): Pick<Chart, "at" | "lines"> => {
    const made = stats.map(([name, metric]) => [name, folded(metric, fold)] as const);
    const lines = made.map(([name, one]) => ({ name, values: one.lines[0] ?? [] }));
    return { at: made[0]?.[1].at ?? [], lines };
  };
  const each = (metric: MetricName, warnAbove: number): Pick<Chart, "at" | "lines"> => {
    const { at, lines } = alignLines(series, metric);
    const named = lines.map((values, i) => ({
      name: names[i] ?? "",
      values,
      isWarning: (lastOf(values) ?? 0) > warnAbove,
    }));
    return { at, lines: named };
  };
  const requests = [
    ["Reads", "reads"],
    ["Writes", "writes"],
    ["Txn", "transactions"],
  ] as const;
  const latency = [
    ["p99", "writeP99Ms"],
    ["p50", "writeMedianMs"],
  ] as const;
  return [
    { title: "Requests", unit: "per second", format: formatRate, ...together(requests, sum) },
    { title: "Write latency", unit: "ms", format: formatMs, ...together(latency, Math.max) },
    { title: "fsync p99", unit: "ms", format: formatMs, ...each("syncP99Ms", SYNC_P99_MS_MAX) },
    sizeChart("Disk used", each("diskBytes", Number.POSITIVE_INFINITY)),
    sizeChart("Memory", each("memoryBytes", Number.POSITIVE_INFINITY)),
  ];
}

function RangeButton({ one, isOn }: { one: HistoryRange; isOn: boolean }): JSX.Element {
  return (
    <button
      type="button"
      class="btn quiet"
      aria-pressed={isOn}
      onClick={() => navigate(urlWith("cluster", "range", one.name), { replace: true })}
    >
      {one.name.replace(/(\d+)/, "$1 ")}
    </button>
  );
}

export interface LoadProps {
  readonly histories: Histories;
  readonly range: HistoryRange;
}

export function Load({ histories, range }: LoadProps): JSX.Element {
  const toMs = clock.value;
  const fromMs = beginOf(histories, range, toMs);
  const shared = { from: fromMs / 1_000, to: toMs / 1_000 };
  const isYoung = fromMs > toMs - range.lengthMs;
  return (
    <section class="load">
      <div class="head">
        <h2>{isYoung ? `Since ${formatTime(fromMs).slice(0, 5)}` : range.title}</h2>
        <span class="dim">updates every 5 s</span>
        <span class="end ranges">
          {ranges.map((one) => (
            <RangeButton key={one.name} one={one} isOn={one === range} />
          ))}
        </span>
      </div>
      <div class="charts">
        {chartsOf(histories).map((chart) => (
          <LineChart key={chart.title} {...chart} {...shared} />
        ))}
      </div>
    </section>
  );
}

/** Samples resource usage to find leaks, by comparing the run's last two quarters. */
import { median } from "../../../bench/compare/bench-context.ts";
import { table } from "../../../bench/compare/table.ts";
import { MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import type { TestNode } from "../../integration/harness/node.test-kit.ts";
import type { LineChart } from "../harness/line-chart.test-kit.ts";
import { diskBytes, processUsage } from "../harness/usage.test-kit.ts";

/** The allowed growth of each measure. Disk usage fluctuates, and timings depend on the machine. */
const MEASURES = {
  memory: { title: "Memory without the page cache, MiB", growthMax: 1.1 },
  descriptors: { title: "File descriptors", growthMax: 1.1 },
  disk: { title: "Disk, MiB", growthMax: 1.2 },
  latency: { title: "Conditional puts, ms", growthMax: 1.5 },
  cpu: { title: "CPU, millicores", growthMax: 1.5 },
} as const;

interface Trend {
  readonly measure: keyof typeof MEASURES;
  readonly name: string;
  readonly points: [minute: number, value: number][];
}

export class Trends {
  readonly #startedMs = performance.now();
  readonly #trends = new Map<string, Trend>();
  /** The last CPU time sample of each process. */
  readonly #cpu = new Map<number, { readonly minute: number; readonly seconds: number }>();

  get minute(): number {
    return (performance.now() - this.#startedMs) / 60_000;
  }

  add(measure: Trend["measure"], name: string, value: number): void {
    const trend = this.#trends.get(`${measure} ${name}`) ?? { measure, name, points: [] };
    this.#trends.set(`${measure} ${name}`, trend);
    trend.points.push([this.minute, value]);
  }

  async sample(nodes: readonly TestNode[]): Promise<void> {
    let descriptors = 0;
    for (const { name, pid, dataDir } of nodes) {
      const usage = await processUsage(pid);
      if (usage === null) continue;
      const [before, now] = [
        this.#cpu.get(pid),
        { minute: this.minute, seconds: usage.cpuSeconds },
      ];
      this.#cpu.set(pid, now);
      const cores = before && (now.seconds - before.seconds) / (60 * (now.minute - before.minute));
      if (cores !== undefined) this.add("cpu", name, 1000 * cores);
      this.add("memory", name, usage.anonymousBytes / MIB);
      this.add("disk", name, (await diskBytes(dataDir)) / MIB);
      descriptors += usage.descriptors;
    }
    // Sums descriptors over all nodes, because faults move connections between them.
    this.add("descriptors", "all nodes", descriptors);
  }

  charts(marks: NonNullable<LineChart["marks"]>): Record<string, LineChart> {
    const charts = Object.entries(MEASURES).map(([measure, { title }]) => {
      const series = [...this.#trends.values()].filter((one) => one.measure === measure);
      return [measure, { title, xLabel: "minutes", series, marks }];
    });
    return Object.fromEntries(charts);
  }

  /** Returns a table of each quarter's median, and the trends that aren't flat. */
  judge(): { readonly markdown: string; readonly growing: readonly string[] } {
    const end = this.minute;
    const rows = [...this.#trends.values()].map(({ measure, name, points }) => {
      const medians = [0, 1, 2, 3].map((quarter) =>
        median(
          points.flatMap(([at, value]) => (Math.floor((4 * at) / end) === quarter ? value : [])),
        ),
      );
      const { title, growthMax } = MEASURES[measure];
      const growth = (medians[3] ?? 0) / (medians[2] ?? 0);
      const numbers = [...medians.map((one) => one.toFixed(0)), growth.toFixed(2), `${growthMax}`];
      return { cells: [`${title}: ${name}`, ...numbers], isFlat: growth <= growthMax };
    });
    const header = ["Median of each quarter", "1st", "2nd", "3rd", "4th", "4th ÷ 3rd", "Limit"];
    return {
      markdown: table(header, rows.map(({ cells }) => cells).sort()),
      growing: rows.flatMap(({ cells, isFlat }) => (isFlat ? [] : cells.join(" "))),
    };
  }
}

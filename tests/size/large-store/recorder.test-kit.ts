/** Samples the large store during its steps, and writes the report. */
import { table } from "../../../bench/compare/table.ts";
import { MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import type { LineChart } from "../harness/line-chart.test-kit.ts";
import { writeReport } from "../harness/report.test-kit.ts";
import { diskBytes, processUsage } from "../harness/usage.test-kit.ts";
import type { Site } from "./site.test-kit.ts";

const SAMPLE_MS = 15_000;

interface Sample {
  readonly minute: number;
  readonly node: string;
  readonly memoryMiB: number;
  readonly diskGB: number;
}

export interface Outcome {
  readonly result: string;
  readonly elections: number;
  readonly errors: number;
}

function percentile(values: readonly number[], share: number): number | undefined {
  return Float64Array.from(values).sort()[Math.ceil(share * values.length) - 1];
}

export class Recorder implements Disposable {
  readonly #site: Site;
  readonly #startedMs = performance.now();
  readonly #samples: Sample[] = [];
  readonly #latencies: [minute: number, p99: number][] = [];
  readonly #marks: { x: number; label: string }[] = [];
  readonly #rows: string[][] = [];
  readonly #timer = setInterval(() => this.#sample(), SAMPLE_MS);
  #sampledPuts = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  /** Starts measuring one phase of the test. Returns a function that ends the measurement. */
  begin(number: number, name: string): (outcome: Outcome) => Promise<void> {
    const { latencies } = this.#site.load;
    const [minute, sample, put] = [this.#minute, this.#samples.length, latencies.length];
    const label = `${number}`;
    this.#marks.push({ x: minute, label });
    return async ({ result, elections, errors }) => {
      await this.#sample();
      const peak = (field: "memoryMiB" | "diskGB"): number =>
        Math.max(...this.#samples.slice(sample).map((one) => one[field]));
      this.#rows.push([
        `${label}. ${name}`,
        (60 * (this.#minute - minute)).toFixed(0),
        ...[0.99, 1].map((share) => percentile(latencies.slice(put), share)?.toFixed(0) ?? ""),
        ...[`${errors}`, `${elections}`, peak("memoryMiB").toFixed(0), peak("diskGB").toFixed(1)],
        result,
      ]);
    };
  }

  /** Writes the report, and returns its path. */
  write(): string {
    const axes = { xLabel: "minutes", marks: this.#marks };
    const byNode = (title: string, field: "memoryMiB" | "diskGB"): LineChart => ({
      ...axes,
      title,
      series: [...Map.groupBy(this.#samples, ({ node }) => node)].map(([name, samples]) => ({
        name,
        points: samples.map((sample) => [sample.minute, sample[field]]),
      })),
    });
    const header = ["Step", "Seconds", "Put p99, ms", "Slowest, ms", "Failed", "Elections"];
    const series = [{ name: "p99", points: this.#latencies }];
    return writeReport({
      suite: "large-store",
      variables: ["KEYS", "SKIP"],
      markdown: table([...header, "Memory, MiB", "Disk, GB", "Result"], this.#rows),
      charts: {
        memory: byNode("Memory without the page cache, MiB", "memoryMiB"),
        disk: byNode("Data directory, GB", "diskGB"),
        latency: { ...axes, title: "Puts of the steady load, ms", series },
      },
    });
  }

  get #minute(): number {
    return (performance.now() - this.#startedMs) / 60_000;
  }

  async #sample(): Promise<void> {
    const { cluster, load } = this.#site;
    const p99 = percentile(load.latencies.slice(this.#sampledPuts), 0.99);
    this.#sampledPuts = load.latencies.length;
    if (p99 !== undefined) this.#latencies.push([this.#minute, p99]);
    for (const node of cluster.nodes) {
      const usage = node.isRunning ? await processUsage(node.pid) : null;
      const memoryMiB = (usage?.anonymousBytes ?? 0) / MIB;
      const diskGB = (await diskBytes(node.dataDir)) / 1e9;
      this.#samples.push({ minute: this.#minute, node: node.name, memoryMiB, diskGB });
    }
  }
}

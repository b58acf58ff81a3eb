/**
 * The load of a Kubernetes cluster: a few hundred single updates a second, with a watch on each
 * member. The rate is fixed, so the stores are compared by their CPU time and latency.
 */
import {
  type BenchContext,
  type Both,
  median,
  milliseconds,
  rate,
  ratioOf,
  showRatio,
} from "../bench-context.ts";
import { ratioChart } from "../chart.ts";
import { inRounds } from "../rounds.ts";
import type { RunningSystem } from "../running-system.ts";
import { table } from "../table.ts";

const LOAD = { load: "steady", inFlight: 1, valueBytes: 2048, keys: 256 };
const PER_SECOND = 200;
/** Many short turns, so that a change in the machine's speed affects both stores alike. */
const TURNS_PER_ROUND = 4;
const TITLE = `${PER_SECOND} updates of 2 KiB a second, with watches`;

const metrics = [
  { title: "CPU time per update, µs", name: "cpuMicros", show: rate },
  { title: "p50, ms", name: "p50", show: milliseconds },
  { title: "p99, ms", name: "p99", show: milliseconds },
] as const;

type Result = Readonly<Record<"cpuMicros" | "p50" | "p99", number>>;

/**
 * Measures the steady load.
 * @returns a Markdown table with each metric's median, and a chart
 */
export async function measureSteady(
  { sizes }: BenchContext,
  both: Both<RunningSystem>,
  run: (on: RunningSystem, load: typeof LOAD & { readonly seconds: number }) => Promise<Result>,
): Promise<{ readonly text: string; readonly chart: string }> {
  const turns = new Map<RunningSystem, Result[]>();
  for (const on of [both.kvcluster, both.etcd]) {
    if (on === null) continue;
    await run(on, { ...LOAD, seconds: 2 * sizes.firstSeconds });
    turns.set(on, []);
  }
  const turn = { ...LOAD, perSecond: PER_SECOND, seconds: sizes.seconds / 4, warmUpSeconds: 0.25 };
  await inRounds(both, {
    rounds: TURNS_PER_ROUND * sizes.rounds - 1,
    by: () => 0,
    measure: async (on) => turns.get(on)?.push(await run(on, turn)),
  });
  const rows = metrics.map(({ title, name, show }) => {
    const of = (on: RunningSystem): number => median((turns.get(on) ?? []).map((one) => one[name]));
    const values = { kvcluster: of(both.kvcluster), etcd: both.etcd && of(both.etcd) };
    const ratio = ratioOf(values, (value) => value);
    const etcd = values.etcd === null ? "–" : show(values.etcd);
    return {
      title,
      ratio,
      cells: [title, `**${showRatio(ratio)}**`, show(values.kvcluster), etcd],
    };
  });
  const bars = rows.map(({ title, ratio }) => ({
    title: title.replace(/,.*/, ""),
    ratio: ratio ?? 0,
  }));
  return {
    text: table(
      [TITLE, "× etcd (less is better)", "KVCluster", "etcd"],
      rows.map(({ cells }) => cells),
    ),
    chart: ratioChart(`Kubernetes' load (${TITLE}): less is better`, bars, "less"),
  };
}

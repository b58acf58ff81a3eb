/**
 * What a member costs while it has little to do. Both stores run at the same time, since these
 * loads leave most of the machine idle.
 */
import { type BenchContext, type Both, median, ratioOf, showRatio } from "../bench-context.ts";
import {
  anonymousBytes,
  proportionalBytes,
  type RunningSystem,
  residentBytes,
} from "../running-system.ts";
import { table } from "../table.ts";

const OBJECTS = { inFlight: 1, valueBytes: 2048, keys: 10_000 };
const MEMORY = {
  "Resident memory": residentBytes,
  "Proportional memory (PSS)": proportionalBytes,
  "Anonymous memory": anonymousBytes,
};

type Load = typeof OBJECTS & { readonly load: string };
type Result = Readonly<Record<"cpuMicros", number>>;

function meanMiB(on: RunningSystem, read: typeof residentBytes): number {
  const bytes = read(on.pids());
  return bytes.reduce((sum, one) => sum + one) / bytes.length / 2 ** 20;
}

/**
 * Measures new clusters: idle, idle with watches, and with 20 MB of data under a light load.
 * @returns a Markdown table
 */
export async function measureFootprint(
  { sizes: { firstSeconds } }: BenchContext,
  both: Both<RunningSystem>,
  run: (on: RunningSystem, load: Load) => Promise<Result>,
): Promise<string> {
  const rows: string[][] = [];
  const onBoth = async (load: Load): Promise<Both<Result>> => {
    const running = [run(both.kvcluster, load), both.etcd && run(both.etcd, load)] as const;
    const [kvcluster, etcd] = await Promise.all(running);
    return { kvcluster, etcd };
  };
  const addRow = <T>(title: string, values: Both<T>, of: (one: T) => number): void => {
    const cells = [values.kvcluster, values.etcd].map((one) =>
      one ? of(one).toPrecision(3) : "–",
    );
    rows.push([title, `**${showRatio(ratioOf(values, of))}**`, ...cells]);
  };
  const percent = ({ cpuMicros }: Result): number => cpuMicros / 1e4 / both.kvcluster.pids().length;
  // V8 still compiles and collects garbage for a minute after a start or a load.
  const idle = {
    ...OBJECTS,
    load: "idle",
    warmUpSeconds: 4 * firstSeconds,
    seconds: 2 * firstSeconds,
  };
  addRow("CPU when idle, % of a core", await onBoth({ ...idle, keys: 0 }), percent);
  await onBoth({ ...OBJECTS, load: "grpc fill", inFlight: 64 });
  addRow("CPU with 100 idle watches", await onBoth({ ...idle, keys: 100 }), percent);
  for (const _ of both.kvcluster.pids()) await onBoth({ ...OBJECTS, load: "grpc list" });
  // Both stores' memory rises and falls between garbage collections, so take many samples.
  const series = Object.entries(MEMORY).map(([title, read]) => {
    const samples: Both<number[]> = { kvcluster: [], etcd: both.etcd && [] };
    return { title, read, samples };
  });
  const sample = (): void => {
    for (const { read, samples } of series) {
      samples.kvcluster.push(meanMiB(both.kvcluster, read));
      if (both.etcd !== null) samples.etcd?.push(meanMiB(both.etcd, read));
    }
  };
  using _sampling = setInterval(sample, 100 * firstSeconds);
  const steady = { load: "steady", keys: 256, perSecond: 100, seconds: 5 * firstSeconds };
  await onBoth({ ...OBJECTS, ...steady });
  for (const { title, samples } of series)
    addRow(`${title} at 100 updates a second, MiB`, samples, median);
  return table(["One member", "× etcd (less is better)", "KVCluster", "etcd"], rows);
}

/**
 * Runs the loads of `make bench` on two builds of KVCluster, or on one with two settings, during
 * the same seconds. Separate runs can't be compared on a machine whose speed drifts.
 *
 *   node bench/side-by-side.ts --other /path/to/built/checkout --rows "^Puts$|gets"
 *   node bench/side-by-side.ts --setting KV_ADDON=off
 */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { median, rate } from "./compare/bench-context.ts";
import { startKvCluster } from "./compare/kvcluster-system.ts";
import {
  buildGoClient,
  clientRows,
  KEYS,
  type Load,
  type Result,
  runLoad,
} from "./compare/parts/go-client.ts";

const checkout = join(import.meta.dirname, "..");
const { values: flags } = parseArgs({
  options: {
    first: { type: "string", default: checkout },
    other: { type: "string", default: checkout },
    setting: { type: "string", multiple: true, default: [] },
    rows: { type: "string", default: "" },
    rounds: { type: "string", default: "7" },
    seconds: { type: "string", default: "2" },
    warmup: { type: "string", default: "12" },
  },
});

const OTHER_PORT_OFFSET = 500;

type Pair = readonly [first: Result, other: Result];

/** Formats a metric's median for both clusters, and the median and range of their ratio. */
function compare(rounds: readonly Pair[], metric: keyof Result): string {
  const medians = ([0, 1] as const).map((at) => median(rounds.map((pair) => pair[at][metric])));
  const ratios = rounds.map(([first, other]) => other[metric] / first[metric]);
  const range = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(2));
  return `${medians.map(rate).join(" → ")}, × ${median(ratios).toFixed(2)} (${range.join(" to ")})`;
}

await using cleanup = new AsyncDisposableStack();
const directory = cleanup.use(mkdtempDisposableSync(join(tmpdir(), "kvcluster-side-"))).path;
await buildGoClient({ directory });
const first = await startKvCluster(join(directory, "first"), { checkout: flags.first });
cleanup.defer(first.stop);
const other = await startKvCluster(join(directory, "other"), {
  checkout: flags.other,
  portOffset: OTHER_PORT_OFFSET,
  env: Object.fromEntries(flags.setting.map((text) => text.split(/=(.*)/s))),
});
cleanup.defer(other.stop);

function runOnBoth(row: Omit<Load, "keys">): Promise<Pair> {
  const load = { ...row, keys: KEYS };
  return Promise.all([runLoad({ directory }, first, load), runLoad({ directory }, other, load)]);
}

for (const valueBytes of [256, 2048]) {
  await runOnBoth({ load: "grpc fill", inFlight: 256, valueBytes });
}
console.log("Load | Per second: first → other | CPU µs: first → other");
for (const row of clientRows.filter(({ title }) => new RegExp(flags.rows).test(title))) {
  await runOnBoth({ ...row, seconds: Number(flags.warmup) });
  const rounds: Pair[] = [];
  while (rounds.length < Number(flags.rounds)) {
    rounds.push(await runOnBoth({ ...row, seconds: Number(flags.seconds) }));
  }
  console.log([row.title, compare(rounds, "perSecond"), compare(rounds, "cpuMicros")].join(" | "));
}

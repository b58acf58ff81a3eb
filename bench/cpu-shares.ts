/**
 * Shows where three nodes spend the CPU time of a request: by thread and, with `--profile`, by
 * source directory and function. Other work on the machine affects CPU time less than a rate.
 *
 *   node bench/cpu-shares.ts --load "http get" --inFlight 256 --seconds 8 --profile
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { batchCounts } from "./compare/batch-counts.ts";
import { startKvCluster } from "./compare/kvcluster-system.ts";
import { buildGoClient, runLoad } from "./compare/parts/go-client.ts";
import { profileShares } from "./compare/profile-shares.ts";
import { type ThreadTimes, threadSeconds } from "./compare/thread-times.ts";

const { values: flags } = parseArgs({
  options: {
    load: { type: "string", default: "grpc put" },
    inFlight: { type: "string", default: "256" },
    seconds: { type: "string", default: "8" },
    warmup: { type: "string", default: "3" },
    keys: { type: "string", default: "100000" },
    top: { type: "string", default: "40" },
    profile: { type: "boolean", default: false },
  },
});

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function monotonicMicros(): number {
  return Number(process.hrtime.bigint() / 1000n);
}

function sumOf(times: readonly ThreadTimes[]): Map<string, number> {
  const sum = new Map<string, number>();
  for (const one of times) {
    for (const [name, seconds] of one) sum.set(name, (sum.get(name) ?? 0) + seconds);
  }
  return sum;
}

const directory = mkdtempSync(join(tmpdir(), "kvcluster-shares-"));
const profiles = join(directory, "profiles");
if (flags.profile) {
  process.env["NODE_OPTIONS"] = `--cpu-prof --cpu-prof-interval=500 --cpu-prof-dir=${profiles}`;
}
try {
  await buildGoClient({ directory });
  const running = await startKvCluster(join(directory, "data"));
  delete process.env["NODE_OPTIONS"];
  const data = { inFlight: Number(flags.inFlight), keys: Number(flags.keys), valueBytes: 256 };
  const run = (load: string, seconds: number) =>
    runLoad({ directory }, running, { ...data, load, seconds });
  let requests = 0;
  const window = { from: 0, to: 0 };
  try {
    // Writes the keys first, so that gets find them.
    await runLoad({ directory }, running, { ...data, load: "grpc fill-batches", inFlight: 8 });
    await run(flags.load, Number(flags.warmup));
    const counts = await batchCounts();
    const before = sumOf(running.pids().map(threadSeconds));
    window.from = monotonicMicros();
    const result = await run(flags.load, Number(flags.seconds));
    window.to = monotonicMicros();
    const after = sumOf(running.pids().map(threadSeconds));
    requests = result.operations;
    say(`${Math.round(result.perSecond)}/s, p50 ${result.p50.toFixed(2)} ms`);
    say(
      `generator ${((result.generatorCpuSeconds / requests) * 1e6).toFixed(1)} µs of CPU a request`,
    );
    for (const [name, count] of await batchCounts()) {
      const each = (count - (counts.get(name) ?? 0)) / requests;
      say(`${each.toFixed(3)} ${name} a request, on all nodes`);
    }
    say("\nCPU of three nodes by thread, µs a request");
    let total = 0;
    for (const [name, seconds] of [...after].sort(([, a], [, b]) => b - a)) {
      const micros = ((seconds - (before.get(name) ?? 0)) / requests) * 1e6;
      total += micros;
      if (micros >= 0.5) say(`${micros.toFixed(1).padStart(8)}  ${name}`);
    }
    say(`${total.toFixed(1).padStart(8)}  all`);
  } finally {
    await running.stop();
  }
  if (flags.profile) {
    const files = readdirSync(profiles).map((name) => readFileSync(join(profiles, name), "utf8"));
    for (const line of profileShares(files, window, { requests, top: Number(flags.top) }))
      say(line);
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}

/**
 * `make bench`: compares three KVCluster nodes with three etcd members, if etcd is installed. Both
 * use the same disk with fsync on, and get the same load from etcd's Go client. `--only
 * failover,million` or `--only all` selects other benchmarks than the main table. `--quick` only
 * tests that they run, and `--write` puts the results into the docs.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { cpus, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { BenchContext, Part, PartReport } from "./compare/bench-context.ts";
import { etcdVersion, findEtcd } from "./compare/etcd-system.ts";
import { archivePart, restorePart } from "./compare/parts/archive.ts";
import { contentionPart } from "./compare/parts/contention.ts";
import { controlPlanesPart } from "./compare/parts/control-planes.ts";
import { deletePart } from "./compare/parts/delete.ts";
import { failoverPart } from "./compare/parts/failover.ts";
import { floodPart } from "./compare/parts/flood.ts";
import { buildGoClient, goClientPart } from "./compare/parts/go-client.ts";
import { millionPart } from "./compare/parts/million.ts";
import { shardsPart } from "./compare/parts/shards.ts";
import { zonesPart } from "./compare/parts/zones.ts";
import { commitMeasured, publish, publishChart } from "./compare/publish.ts";
import { FULL, QUICK } from "./compare/sizes.ts";

const { values: flags } = parseArgs({
  options: {
    /** The benchmarks to run, separated by commas, or `all`. */
    only: { type: "string", default: "go,zones" },
    quick: { type: "boolean", default: false },
    write: { type: "boolean", default: false },
    directory: { type: "string", default: tmpdir() },
    /** Measures only KVCluster, even if etcd is installed. */
    alone: { type: "boolean", default: false },
  },
});

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

const parts: readonly Part[] = [
  goClientPart,
  zonesPart,
  millionPart,
  deletePart,
  failoverPart,
  contentionPart,
  floodPart,
  shardsPart,
  controlPlanesPart,
  archivePart,
  restorePart,
];

/**
 * Returns the benchmarks that `--only` selects.
 * @throws RangeError for an unknown name
 */
function chosenParts(): readonly Part[] {
  if (flags.only === "all") return parts;
  return flags.only.split(",").map((name) => {
    const part = parts.find((one) => one.name === name);
    const names = parts.map((one) => one.name).join(", ");
    if (part === undefined) throw new RangeError(`--only takes ${names}; not ${name}`);
    return part;
  });
}

function settings(etcd: string | null): string {
  const cores = cpus();
  return [
    `- ${cores.length} × ${cores[0]?.model ?? "unknown CPU"}, ` +
      `${Math.round(totalmem() / 1024 ** 3)} GiB, ${process.platform}, Node ${process.version}`,
    `- ${etcd === null ? "No etcd was found" : etcdVersion(etcd)}`,
  ].join("\n");
}

async function report(part: Part, context: BenchContext): Promise<PartReport> {
  say(`\n${part.title} (${part.name})`);
  const startedAt = performance.now();
  const made = await part.run(context);
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  say(`\n${made.text}\n\n(${part.name} took ${seconds} s)`);
  return made;
}

if (flags.quick && flags.write) throw new RangeError("the numbers of --quick are not for --write");
const commit = commitMeasured();
const when = new Date().toISOString().slice(0, 10);
const directory = mkdtempSync(join(flags.directory, "kvcluster-bench-"));
try {
  const etcd = flags.alone ? null : findEtcd();
  const chosen = chosenParts();
  say(settings(etcd));
  const context: BenchContext = { directory, etcd, sizes: flags.quick ? QUICK : FULL, say };
  await buildGoClient(context);
  for (const part of chosen) {
    const made = await report(part, context);
    if (!flags.write) continue;
    for (const [name, svg] of Object.entries(made.charts ?? {})) publishChart(name, svg);
    publish(part.name, `<!-- commit ${commit} -->\n\nMeasured on ${when}.\n\n${made.text}`);
  }
  if (flags.write) publish("settings", settings(etcd));
} finally {
  rmSync(directory, { recursive: true, force: true });
}

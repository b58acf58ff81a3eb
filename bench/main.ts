/**
 * `make bench`: three nodes of KVCluster and, where an etcd binary is found, three members of etcd
 * on the same disk with fsync on, driven in alternating rounds with the same load, part by part;
 * by default only with etcd's Go client. `--only peak,pages` or `--only all` runs other parts,
 * `--quick` shows in seconds that each works, and `--write` puts the results into the docs.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { cpus, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { BenchContext, Part, PartReport } from "./compare/bench-context.ts";
import { etcdVersion, findEtcd } from "./compare/etcd-system.ts";
import { goalTable, type Measurement } from "./compare/goals.ts";
import { toMix } from "./compare/load-order.ts";
import { archivePart, restorePart } from "./compare/parts/archive.ts";
import { batchPart } from "./compare/parts/batch.ts";
import { contentionPart } from "./compare/parts/contention.ts";
import { coordinationPart } from "./compare/parts/coordination.ts";
import { failoverPart } from "./compare/parts/failover.ts";
import { floodPart } from "./compare/parts/flood.ts";
import { goClientPart } from "./compare/parts/go-client.ts";
import { growthPart } from "./compare/parts/growth.ts";
import { largeValuesPart } from "./compare/parts/large-values.ts";
import { millionPart } from "./compare/parts/million.ts";
import { pagesPart } from "./compare/parts/pages.ts";
import { peakPart } from "./compare/parts/peak.ts";
import { shardsPart } from "./compare/parts/shards.ts";
import { throughputPart } from "./compare/parts/throughput.ts";
import { tlsPart } from "./compare/parts/tls.ts";
import { commitMeasured, publish, publishChart, publishedText } from "./compare/publish.ts";
import { FULL, QUICK, type Sizes } from "./compare/sizes.ts";

const { values: flags } = parseArgs({
  options: {
    /** Names of parts, with commas, or `all`. */
    only: { type: "string", default: "go" },
    quick: { type: "boolean", default: false },
    write: { type: "boolean", default: false },
    directory: { type: "string", default: tmpdir() },
    /** Without etcd: our own numbers only. */
    alone: { type: "boolean", default: false },
    mixes: { type: "string", default: "put,get,9:1" },
    connections: { type: "string", default: "" },
    seconds: { type: "string", default: "" },
    warmup: { type: "string", default: "" },
    first: { type: "string", default: "" },
    /** Of each system at each load of `throughput` and others that take turns. */
    rounds: { type: "string", default: "" },
    /** Keys of the part `growth`. */
    grown: { type: "string", default: "" },
  },
});

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

const parts: readonly Part[] = [
  throughputPart(flags.mixes.split(",").map(toMix)),
  tlsPart,
  peakPart,
  batchPart,
  millionPart,
  failoverPart,
  growthPart,
  largeValuesPart,
  pagesPart,
  coordinationPart,
  contentionPart,
  floodPart,
  shardsPart,
  archivePart,
  restorePart,
  goClientPart,
];

/** @throws RangeError on a part that there is not */
function chosenParts(): readonly Part[] {
  if (flags.only === "all") return parts;
  return flags.only.split(",").map((name) => {
    const part = parts.find((one) => one.name === name);
    const names = parts.map((one) => one.name).join(", ");
    if (part === undefined) throw new RangeError(`--only takes ${names}; not ${name}`);
    return part;
  });
}

function chosenSizes(): Sizes {
  const sizes = flags.quick ? QUICK : FULL;
  const number = (text: string, otherwise: number): number =>
    text === "" ? otherwise : Number(text);
  return {
    ...sizes,
    seconds: number(flags.seconds, sizes.seconds),
    warmUpSeconds: number(flags.warmup, sizes.warmUpSeconds),
    firstSeconds: number(flags.first, sizes.firstSeconds),
    rounds: number(flags.rounds, sizes.rounds),
    putRounds: number(flags.rounds, sizes.putRounds),
    grownKeys: number(flags.grown, sizes.grownKeys),
    connections:
      flags.connections === "" ? sizes.connections : flags.connections.split(",").map(Number),
  };
}

function settings(etcd: string | null): string {
  const cores = cpus();
  return [
    `- ${cores.length} × ${cores[0]?.model ?? "unknown CPU"}, ` +
      `${Math.round(totalmem() / 1024 ** 3)} GiB, ${process.platform}, Node ${process.version}`,
    `- ${etcd === null ? "no etcd was found" : etcdVersion(etcd)}; both with three members on ` +
      "this machine, one disk, fsync on, and the load generator on the same cores",
    "- KVCluster as `make run` starts it: every request carries a JWT, every value is encrypted; " +
      "etcd with its defaults: no TLS, no auth",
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
  const context: BenchContext = { directory, etcd, sizes: chosenSizes(), say };
  const measurements: Measurement[] = [];
  for (const part of chosen) {
    const made = await report(part, context);
    measurements.push(...made.measurements);
    if (!flags.write) continue;
    if (made.chart !== undefined) publishChart(made.chart);
    publish(part.name, `Measured at ${commit}, ${when}.\n\n${made.text}`);
  }
  const before = flags.write ? publishedText("goals") : "";
  const goals = goalTable(measurements, commit, before);
  if (measurements.length > 0) say(`\n${goals}`);
  if (flags.write) {
    publish("goals", goals);
    publish("settings", settings(etcd));
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}

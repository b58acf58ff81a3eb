/** Two hours of mixed load and faults. See docs/reports/soak.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { archived, contentsOf, TestArchive } from "../../integration/archive/archive.test-kit.ts";
import type { ClusterOptions, TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import { environmentWith, MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import { pause } from "../../integration/harness/polling.test-kit.ts";
import { hashesAgree } from "../../integration/harness/verify.test-kit.ts";
import { FaultNetwork } from "../../integration/linearizability/fault-network.test-kit.ts";
import { MemoryGroup } from "../harness/memory-group.test-kit.ts";
import { writeReport } from "../harness/report.test-kit.ts";
import { diskBytes } from "../harness/usage.test-kit.ts";
import { faults, inject } from "./faults.test-kit.ts";
import { MixedLoad } from "./mixed-load.test-kit.ts";
import { Trends } from "./trends.test-kit.ts";

const MINUTES = Number(process.env["SOAK_MINUTES"] || 120);
/** Each quarter of the run has every kind of fault twice. */
const FAULT_MINUTES = MINUTES / (8 * faults.length);
const SAMPLE_MS = Math.min(20_000, 20_000 * FAULT_MINUTES);
const MEMORY_MIB = 512;

function optionsWith(network: FaultNetwork, groups: readonly MemoryGroup[]): ClusterOptions {
  const environment = environmentWith(MEMORY_MIB);
  const environmentOf = (name: string) => {
    const own = network.environmentOf(name);
    return { ...own, NODE_OPTIONS: `${own["NODE_OPTIONS"]} ${environment["NODE_OPTIONS"]}` };
  };
  // Shortens the backup schedule and retention, so that backups expire during the test.
  const cycle = {
    fullSchedule: "*/5 * * * *",
    retentionMs: 900_000,
    scanMs: 60_000,
    graceMs: 60_000,
  };
  return {
    nodes: 3,
    servesEtcd: true,
    environment,
    network: { lay: (name, address) => network.lay(name, address), environmentOf },
    hosts: Object.fromEntries(groups.map(({ host }, at) => [`node-${at + 1}`, host])),
    settings: {
      raft: { electionTimeoutMs: 700 },
      auth: { reloadMs: 2000 },
      backup: { intervalMs: 5000, checkpointMs: 60_000, ...cycle },
    },
  };
}

function summarize({ counters, locks, errors, violations }: MixedLoad): string {
  const puts = counters.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  const failed = [...errors].map(([code, count]) => `${count} × \`${code}\``).join(", ");
  return (
    `${puts.toLocaleString("en")} conditional puts, and the lock was taken ` +
    `${locks.taken.toLocaleString("en")} times. Failed requests: ${failed || "none"}. ` +
    `Violations: ${violations.join("; ") || "none"}.`
  );
}

async function soak(cluster: TestCluster, network: FaultNetwork, archive: TestArchive) {
  await using load = new MixedLoad(cluster);
  const trends = new Trends();
  const marks: { x: number; label: string }[] = [];
  const report = (): string => {
    const length = `${trends.minute.toFixed(0)} minutes with ${marks.length} faults`;
    const markdown = `${length}: ${summarize(load)}\n\n${trends.judge().markdown}`;
    const charts = trends.charts(marks);
    return writeReport({ suite: "soak", variables: ["SOAK_MINUTES"], markdown, charts });
  };
  console.log(`The report so far: ${report()}`);
  while (trends.minute < MINUTES) {
    if (trends.minute >= (marks.length + 0.5) * FAULT_MINUTES) {
      const fault = faults[marks.length % faults.length] ?? assert.fail();
      marks.push({ x: trends.minute, label: fault.label });
      await inject(fault, { cluster, network });
    }
    await pause(SAMPLE_MS);
    await trends.sample(cluster.nodes);
    trends.add("disk", "archive", (await diskBytes(archive.root)) / MIB);
    const latencies = Float64Array.from(load.latencies.splice(0)).sort();
    for (const rank of [50, 99]) {
      const ms = latencies[Math.floor((rank / 100) * latencies.length)];
      trends.add("latency", `p${rank}`, ms ?? SAMPLE_MS);
    }
    report();
  }
  await load.finish();
  report();
  assert.deepEqual(load.violations, []);
  return trends.judge().growing;
}

test("resource usage stays flat and no write is lost during hours of load and faults", async () => {
  await using cleanup = new AsyncDisposableStack();
  const groups = [1, 2, 3].map(() => cleanup.use(new MemoryGroup(MEMORY_MIB * MIB)));
  const network = cleanup.adopt(new FaultNetwork(), (one) => one.close());
  const archive = cleanup.adopt(new TestArchive(), (one) => one.destroy());
  const site = await archive.start(optionsWith(network, groups));
  const { cluster, client } = site;
  try {
    const growing = await soak(cluster, network, archive);
    cluster.assertNoUnexpectedEnd();
    await archived(client, (await client.deleteRange({ prefix: "lock/" })).revision);
    await hashesAgree(cluster);
    assert.deepEqual(await archive.dump(), await contentsOf(client));
    assert.deepEqual(growing, []);
  } catch (error) {
    cluster.showLogs();
    throw error;
  }
});

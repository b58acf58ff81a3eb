/** Ten control planes on one store, and on ten etcd clusters. See docs/reports/control-planes.md. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { table } from "../../../bench/compare/table.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { writeReport } from "../harness/report.test-kit.ts";
import type { ControlPlane, Request } from "./control-plane.test-kit.ts";
import { type Cost, disturb, type Faults, measure, startPlanes } from "./phases.test-kit.ts";
import { startEtcdClusters, startSharedStore } from "./stores.test-kit.ts";

const TENANTS = Number(process.env["TENANTS"] || 10);
const MEMORY_SHARE_MAX = 1 / 4;
const CPU_SHARE_MAX = 1 / 2;

interface SharedRun {
  readonly cost: Cost;
  readonly faults: Faults;
  /** The failed requests of the tenants that don't flood, except writes in flight at the kill. */
  readonly failures: readonly string[];
  readonly relists: number;
  readonly brokenWatches: readonly string[];
}

function failed(requests: readonly Request[]): readonly Request[] {
  return requests.filter(({ failure }) => failure !== null);
}

async function countInitializations(planes: readonly ControlPlane[]): Promise<number> {
  const counts = await Promise.all(planes.map((plane) => plane.cacheInitializations()));
  return counts.reduce((sum, count) => sum + count, 0);
}

async function runOnSharedStore(): Promise<SharedRun> {
  await using cleanup = new AsyncDisposableStack();
  const stores = cleanup.use(await startSharedStore(TENANTS));
  const planes = await startPlanes(stores, cleanup);
  const others = planes.slice(1);
  const initializations = await countInitializations(others);
  const cost = await measure(stores, planes);
  const faults = await disturb(stores.store, planes);
  const watches = await Promise.allSettled(others.map((plane) => plane.watchesCatchUp()));
  for (const shard of stores.store.shards) shard.assertNoUnexpectedEnd();
  const { fromMs, toMs } = faults.kill;
  const failures = failed(others.flatMap(({ requests }) => requests))
    .filter(({ isWrite, startedMs, endedMs }) => !(isWrite && startedMs < toMs && endedMs > fromMs))
    .map((one) => `${Math.round(one.startedMs - fromMs)} ms after the kill: ${one.failure}`);
  return {
    cost,
    faults,
    failures,
    relists: (await countInitializations(others)) - initializations,
    brokenWatches: watches.flatMap((one) => (one.status === "rejected" ? `${one.reason}` : [])),
  };
}

async function runOnEtcd(t: TestContext): Promise<Cost> {
  await using cleanup = new AsyncDisposableStack();
  const stores = cleanup.use(await startEtcdClusters(TENANTS, makeDirectory(t)));
  return await measure(stores, await startPlanes(stores, cleanup));
}

function requestRow(name: string, requests: readonly Request[]): readonly string[] {
  const times = requests.map((one) => one.endedMs - one.startedMs).sort((a, b) => a - b);
  const percentiles = [0.5, 0.99, 1].map((share) => times[Math.ceil(share * times.length) - 1]);
  const numbers = [requests.length, failed(requests).length, ...percentiles];
  return [name, ...numbers.map((number) => number?.toFixed(0) ?? "–")];
}

function report({ cost, faults, failures, relists, brokenWatches }: SharedRun, etcd: Cost): string {
  const costRow = (name: string, field: Exclude<keyof Cost, "requests">, limit?: number) => [
    name,
    ...[cost, etcd].map((one) => `${Number(one[field].toFixed(field === "cpuSeconds" ? 1 : 0))}`),
    (cost[field] / etcd[field]).toFixed(2),
    limit === undefined ? "" : `${limit}: ${cost[field] <= limit * etcd[field] ? "met" : "missed"}`,
  ];
  const costs = table(
    ["Steady load", "One KVCluster", `${TENANTS} etcd clusters`, "Ratio", "Goal"],
    [
      costRow("Processes", "processes"),
      costRow("Resident memory, MiB", "residentMiB", MEMORY_SHARE_MAX),
      costRow("Of that, not mapped from files", "anonymousMiB"),
      costRow("CPU time, s", "cpuSeconds", CPU_SHARE_MAX),
    ],
  );
  const requests = table(
    ["Phase", "Requests", "Failed", "Median, ms", "p99, ms", "Slowest, ms"],
    [
      requestRow("Steady load on etcd", etcd.requests),
      requestRow("Steady load on KVCluster", cost.requests),
      ...Object.entries(faults.requests).map(([name, some]) => requestRow(name, some)),
    ],
  );
  const isolation = table(
    ["Faults", "Count"],
    [
      ["The flood's writes per second", faults.floodWritesPerSecond.toFixed(0)],
      ["The others' failed requests, except writes in flight at the kill", `${failures.length}`],
      ["Their relists", `${relists}`],
      ["Tenants with a watch that ended or missed a write", `${brokenWatches.length}`],
    ],
  );
  const markdown = [costs, requests, isolation].join("\n\n");
  console.log(markdown);
  const variables = ["TENANTS", "STEADY_SECONDS"];
  return writeReport({ suite: "control-planes", variables, markdown, charts: {} });
}

test(`${TENANTS} control planes share one store`, async (t) => {
  assert.ok(TENANTS >= 2, "TENANTS must be at least 2: one floods, and one moves");
  const shared = await runOnSharedStore();
  const etcd = await runOnEtcd(t);
  t.diagnostic(`see ${report(shared, etcd)}`);

  await t.test("a flood, a move and a killed leader fail only the writes in flight", () => {
    assert.deepEqual(shared.failures, []);
  });
  await t.test("no API server relists, and its clients' watches miss nothing", () => {
    assert.deepEqual([shared.relists, shared.brokenWatches], [0, []]);
  });
  await t.test("both stores carry the steady load", () => {
    assert.deepEqual(failed([...shared.cost.requests, ...etcd.requests]), []);
  });
  await t.test("the store needs at most a quarter of etcd's memory", () => {
    const share = shared.cost.residentMiB / etcd.residentMiB;
    assert.ok(share <= MEMORY_SHARE_MAX, `it needs ${share.toFixed(2)} times as much`);
  });
  await t.test("the store needs at most half of etcd's CPU time", () => {
    const share = shared.cost.cpuSeconds / etcd.cpuSeconds;
    assert.ok(share <= CPU_SHARE_MAX, `it needs ${share.toFixed(2)} times as much`);
  });
});

/** Ten control planes on one store don't disturb each other. See docs/reports/control-planes.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { table } from "../../../bench/compare/table.ts";
import { writeReport } from "../harness/report.test-kit.ts";
import type { ControlPlane, Request } from "./control-plane.test-kit.ts";
import {
  disturb,
  type Faults,
  failed,
  measure,
  requestTable,
  startPlanes,
} from "./phases.test-kit.ts";
import { startSharedStore } from "./stores.test-kit.ts";

const TENANTS = Number(process.env["TENANTS"] || 10);
const STEADY_SECONDS = Number(process.env["STEADY_SECONDS"] || 60);

interface SharedRun {
  readonly steady: readonly Request[];
  readonly faults: Faults;
  /** The failed requests of the tenants that don't flood, except writes in flight at the kill. */
  readonly failures: readonly string[];
  readonly relists: number;
  readonly brokenWatches: readonly string[];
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
  const { requests: steady } = await measure(stores, planes, STEADY_SECONDS);
  const faults = await disturb(stores.store, planes);
  const watches = await Promise.allSettled(others.map((plane) => plane.watchesCatchUp()));
  for (const shard of stores.store.shards) shard.assertNoUnexpectedEnd();
  const { fromMs, toMs } = faults.kill;
  const failures = failed(others.flatMap(({ requests }) => requests))
    .filter(({ isWrite, startedMs, endedMs }) => !(isWrite && startedMs < toMs && endedMs > fromMs))
    .map((one) => `${Math.round(one.startedMs - fromMs)} ms after the kill: ${one.failure}`);
  return {
    steady,
    faults,
    failures,
    relists: (await countInitializations(others)) - initializations,
    brokenWatches: watches.flatMap((one) => (one.status === "rejected" ? `${one.reason}` : [])),
  };
}

function report({ steady, faults, failures, relists, brokenWatches }: SharedRun): string {
  const requests = requestTable({ "Steady load": steady, ...faults.requests });
  const isolation = table(
    ["Faults", "Count"],
    [
      ["The flood's writes per second", faults.floodWritesPerSecond.toFixed(0)],
      ["The others' failed requests, except writes in flight at the kill", `${failures.length}`],
      ["Their relists", `${relists}`],
      ["Tenants with a watch that ended or missed a write", `${brokenWatches.length}`],
    ],
  );
  const markdown = [requests, isolation].join("\n\n");
  console.log(markdown);
  const variables = ["TENANTS", "STEADY_SECONDS"];
  return writeReport({ suite: "control-planes", variables, markdown, charts: {} });
}

test(`${TENANTS} control planes share one store`, async (t) => {
  assert.ok(TENANTS >= 2, "TENANTS must be at least 2: one floods, and one moves");
  const shared = await runOnSharedStore();
  t.diagnostic(`see ${report(shared)}`);

  await t.test("a flood, a move and a killed leader fail only the writes in flight", () => {
    assert.deepEqual(shared.failures, []);
  });
  await t.test("no API server relists, and its clients' watches miss nothing", () => {
    assert.deepEqual([shared.relists, shared.brokenWatches], [0, []]);
  });
  await t.test("the store carries the steady load", () => {
    assert.deepEqual(failed(shared.steady), []);
  });
});

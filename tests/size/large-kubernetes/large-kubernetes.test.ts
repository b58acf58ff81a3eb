/** A growing Kubernetes on KVCluster and on etcd. See docs/reports/large-kubernetes.md. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { table } from "../../../bench/compare/table.ts";
import type { LineChart } from "../harness/line-chart.test-kit.ts";
import { writeReport } from "../harness/report.test-kit.ts";
import { climb, isCarried, type Measurement, STORES } from "./ladder.test-kit.ts";

const VERBS = ["update", "create", "patch", "delete", "get", "list", "watch"];

function largestOf(store: string, all: readonly Measurement[]): number {
  return all.findLast((one) => one.store === store && isCarried(one))?.nodes ?? 0;
}

function report(all: readonly Measurement[]): string {
  const tableOf = (header: readonly string[], cells: (one: Measurement) => readonly string[]) =>
    table(
      ["Nodes", "Store", ...header],
      all
        .toSorted((a, b) => a.nodes - b.nodes)
        .map((one) => [`${one.nodes}`, one.store, ...cells(one)]),
    );
  const chartOf = (title: string, value: (one: Measurement) => number): LineChart => ({
    title,
    xLabel: "nodes",
    series: STORES.map((name) => ({
      name,
      points: all.filter(({ store }) => store === name).map((one) => [one.nodes, value(one)]),
    })),
  });
  const sizes = STORES.map((store) => `${store} carries **${largestOf(store, all)}** Nodes.`);
  const latencies = tableOf([...VERBS, "Errors"], ({ p99, errors }) => [
    ...VERBS.map((verb) => p99[verb]?.toFixed(0) ?? "–"),
    `${errors.length}`,
  ]);
  const costs = tableOf(
    ["API server, cores", "Three members, cores", "A member's memory, MiB", "Its disk, MiB"],
    (one) => [
      ...[one.apiServerCores, one.storeCores].map((cores) => cores.toFixed(2)),
      ...[one.memoryMiB, one.diskMiB].map((mebibytes) => mebibytes.toFixed(0)),
    ],
  );
  return writeReport({
    suite: "large-kubernetes",
    variables: ["SIZES"],
    markdown: [`${sizes.join(" ")} The p99 of each verb, in ms:`, latencies, costs].join("\n\n"),
    charts: {
      latency: chartOf("p99 of the slowest verb, ms", ({ p99 }) => Math.max(...Object.values(p99))),
      cpu: chartOf("CPU of three members, cores", ({ storeCores }) => storeCores),
      memory: chartOf("Resident memory of a member, MiB", ({ memoryMiB }) => memoryMiB),
    },
  });
}

test("KVCluster handles the load of a large Kubernetes cluster", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "kvcluster-large-kubernetes-"));
  const program = join(directory.path, "load");
  execFileSync("go", ["build", "-o", program], { cwd: join(import.meta.dirname, "load") });
  const all: Measurement[] = [];
  for (const store of STORES) {
    for await (const measurement of climb(store, join(directory.path, store), program)) {
      all.push(measurement);
      const { nodes, errors } = measurement;
      console.log(`${store} with ${nodes} nodes: ${errors[0] ?? "no errors"}. See ${report(all)}`);
    }
  }
  assert.ok(largestOf("KVCluster", all) > 0, "it doesn't carry the smallest size");
});

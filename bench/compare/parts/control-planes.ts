/** Compares the cost of many control planes on one shard with that of an etcd cluster for each. */
import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { join } from "node:path";
import {
  type Cost,
  measure,
  requestTable,
  startPlanes,
} from "../../../tests/size/control-planes/phases.test-kit.ts";
import {
  type Stores,
  startEtcdClusters,
  startSharedStore,
} from "../../../tests/size/control-planes/stores.test-kit.ts";
import { type Both, type Part, ratioOf, showRatio } from "../bench-context.ts";
import { table } from "../table.ts";

/** The goal, as a share of what the etcd clusters need. */
const MEMORY_SHARE_MAX = 1 / 2;

async function measureAndStop(stores: Stores, seconds: number): Promise<Cost> {
  await using cleanup = new AsyncDisposableStack();
  cleanup.use(stores);
  return await measure(stores, await startPlanes(stores, cleanup), seconds);
}

function costTable(costs: Both<Cost>, tenants: number): string {
  const row = (name: string, field: Exclude<keyof Cost, "requests">, goal?: number): string[] => {
    const ratio = ratioOf(costs, (cost) => cost[field]);
    const digits = field === "cpuSeconds" ? 1 : 0;
    return [
      name,
      ...[costs.kvcluster, costs.etcd].map((cost) => cost?.[field].toFixed(digits) ?? "–"),
      showRatio(ratio),
      goal === undefined || ratio === null ? "" : `${goal}: ${ratio <= goal ? "met" : "missed"}`,
    ];
  };
  return table(
    ["Steady load", "One KVCluster", `${tenants} etcd clusters`, "Ratio", "Goal"],
    [
      row("Processes", "processes"),
      row("Resident memory, MiB", "residentMiB", MEMORY_SHARE_MAX),
      row("Proportional memory (PSS), MiB", "proportionalMiB"),
      row("Anonymous memory, MiB", "anonymousMiB"),
      row("CPU time, s", "cpuSeconds"),
    ],
  );
}

export const controlPlanesPart: Part = {
  name: "control-planes",
  title: "Many control planes",
  async run({ directory, etcd: program, sizes }) {
    if (spawnSync("kube-apiserver", ["--version"]).error)
      throw new Error("kube-apiserver not found in PATH: make lab installs it");
    // Measure what ships: a node that runs its TypeScript source needs much more memory.
    process.env["KVCLUSTER_TEST_BUNDLES"] = "1";
    const { tenants, seconds } = sizes.controlPlanes;
    const kvcluster = await measureAndStop(await startSharedStore(tenants, 1), seconds);
    using data = mkdtempDisposableSync(join(directory, "control-planes-"));
    const clusters = program === null ? null : await startEtcdClusters(program, tenants, data.path);
    const etcd = clusters === null ? null : await measureAndStop(clusters, seconds);
    const requests = requestTable({
      "Steady load on etcd": etcd?.requests ?? [],
      "Steady load on KVCluster": kvcluster.requests,
    });
    return { text: `${costTable({ kvcluster, etcd }, tenants)}\n\n${requests}` };
  },
};

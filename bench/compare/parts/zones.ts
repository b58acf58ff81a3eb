/** Measures latencies at a follower, with the members in different zones or regions. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { MEMORY_AS_IN_PODS } from "../../../local/src/node-config.ts";
import { TestCluster } from "../../../tests/integration/harness/cluster.test-kit.ts";
import {
  type BenchContext,
  milliseconds,
  type Part,
  ratioOf,
  showRatio,
} from "../bench-context.ts";
import { DelayedLinks } from "../delayed-links.ts";
import { startEtcd } from "../etcd-system.ts";
import { inRounds } from "../rounds.ts";
import { table } from "../table.ts";
import { type Result, runLoad } from "./go-client.ts";

const ROUND_TRIPS_MS = [2, 30];
const OBJECTS = { inFlight: 1, valueBytes: 2048, keys: 256 };
const LOADS = [
  { ...OBJECTS, title: "Kubernetes' updates, 100 a second", load: "steady", perSecond: 100 },
  { ...OBJECTS, title: "Linearizable gets", load: "grpc get" },
];
const program = join(import.meta.dirname, "../../../node/dist/main.js");

type Follower = Parameters<typeof runLoad>[1];

async function startOurs(links: DelayedLinks, cleanup: AsyncDisposableStack): Promise<Follower> {
  const cluster = new TestCluster({
    program,
    servesEtcd: true,
    settings: { auth: { reloadMs: 2000 } },
    network: { lay: (_, address) => links.proxy(address), environmentOf: () => MEMORY_AS_IN_PODS },
  });
  cleanup.defer(() => cluster.destroy());
  await cluster.form();
  const [follower = assert.fail()] = cluster.others(await cluster.leader());
  const target = { system: "kvcluster", token: await cluster.adminToken(), endpoints: [] } as const;
  return { target, etcdEndpoints: [follower.etcdAddress], pids: () => [] };
}

async function startTheirs(
  { etcd, directory }: BenchContext,
  { proxy }: DelayedLinks,
  cleanup: AsyncDisposableStack,
): Promise<Follower | null> {
  if (etcd === null) return null;
  const running = await startEtcd(etcd, join(directory, "zones"), { isSecure: false, proxy });
  cleanup.defer(running.stop);
  const leader = (await running.leader()) ?? assert.fail("etcd has no leader");
  return { ...running, etcdEndpoints: running.etcdEndpoints.toSpliced(leader, 1).slice(0, 1) };
}

export const zonesPart: Part = {
  name: "zones",
  title: "Across zones",
  async run(context) {
    const { rounds, seconds, firstSeconds } = context.sizes;
    await using cleanup = new AsyncDisposableStack();
    const links = cleanup.use(new DelayedLinks());
    const kvcluster = await startOurs(links, cleanup);
    const etcd = await startTheirs(context, links, cleanup);
    for (const on of etcd === null ? [kvcluster] : [etcd, kvcluster]) {
      await runLoad(context, on, { ...OBJECTS, load: "grpc fill" });
      for (const { load } of LOADS)
        await runLoad(context, on, { ...OBJECTS, load, seconds: firstSeconds / 2 });
    }
    const rows: string[][] = [];
    const by = ({ p50 }: Result): number => p50;
    for (const roundTripMs of ROUND_TRIPS_MS) {
      links.roundTripMs = roundTripMs;
      for (const load of LOADS) {
        const measure = (on: Follower) => runLoad(context, on, { ...load, seconds: seconds / 4 });
        const both = await inRounds({ kvcluster, etcd }, { rounds, by, measure });
        const times = [both.kvcluster, both.etcd].map((one) => (one ? milliseconds(one.p50) : "–"));
        rows.push([
          load.title,
          `${roundTripMs} ms`,
          `**${showRatio(ratioOf(both, by))}**`,
          ...times,
        ]);
      }
    }
    const head = ["At a follower", "Round trip", "× etcd (less is better)", "p50, ms", "etcd's"];
    return { text: table(head, rows) };
  },
};

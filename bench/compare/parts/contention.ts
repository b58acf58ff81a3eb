/** Measures contended locks, one busy key and many leases on KVCluster and etcd. */
import {
  type BenchContext,
  type Both,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  withBoth,
} from "../bench-context.ts";
import { inRounds } from "../rounds.ts";
import type { RunningSystem } from "../running-system.ts";
import { table } from "../table.ts";
import { type Load, type Result, runLoad } from "./go-client.ts";

const KEEP_ALIVE_SECONDS = 60;

function contest(name: string, more: Partial<Load>): Load {
  return {
    ...{ load: `contend ${name}`, inFlight: 1, keys: 1, valueBytes: 1 },
    ...more,
  };
}

function cells(one: Result | null): readonly string[] {
  return one === null
    ? ["–", "–", "–"]
    : [rate(one.perSecond), String(one.failed), (one.entries / one.operations).toFixed(2)];
}

function by({ perSecond }: Result): number {
  return perSecond;
}

async function measure(context: BenchContext, both: Both<RunningSystem>): Promise<string[][]> {
  const { seconds, rounds, firstSeconds } = context.sizes;
  const rows: string[][] = [];
  const add = async (title: string, load: Load, count: number): Promise<void> => {
    let failed = 0;
    const results = await inRounds(both, {
      rounds: count,
      by,
      measure: async (on) => {
        const result = await runLoad(context, on, load);
        if (on === both.kvcluster) failed += result.failed;
        return result;
      },
    });
    const ours = cells({ ...results.kvcluster, failed });
    rows.push([title, ...ours, ...cells(results.etcd), showRatio(ratioOf(results, by))]);
    context.say(`  ${rows.at(-1)?.join(" | ")}`);
  };
  const warmUp = contest("mutex", { inFlight: 10, seconds: firstSeconds / 2 });
  for (const on of [both.kvcluster, both.etcd]) if (on) await runLoad(context, on, warmUp);
  await add("10 clients pass a Mutex on", { ...warmUp, seconds: seconds / 2 }, rounds);
  await add("500 clients take one Mutex once", contest("mutex", { inFlight: 500 }), rounds);
  await add("200 clients put one key, WithPrevKV", contest("swap", { inFlight: 200 }), rounds);
  const leases = contest("keepalive", { inFlight: 50, keys: 10_000, seconds: KEEP_ALIVE_SECONDS });
  await add("one client renews 10,000 leases of 5 s", leases, 1);
  return rows;
}

const about = `One Go client of etcd knows all three members. Each row shows the median round, but
KVCluster's failures are summed over all rounds. The leases are renewed for ${KEEP_ALIVE_SECONDS} s,
and a lost lease counts as a failure.`;

async function run(context: BenchContext): Promise<PartReport> {
  const rows = await withBoth(context, (both) => measure(context, both));
  const head = ["/s", "failed", "log entries each"];
  const header = ["", ...head, ...head.map((name) => `etcd ${name}`), "ratio /s"];
  return { text: `${about}\n\n${table(header, rows)}` };
}

export const contentionPart: Part = { name: "contention", title: "Contention", run };

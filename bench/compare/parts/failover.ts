/** Measures the time from killing the leader until another member acknowledges a put. */
import {
  type BenchContext,
  median,
  onBoth,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  VALUE_BYTES,
} from "../bench-context.ts";
import { type RunningSystem, waitForLeader } from "../running-system.ts";
import { table } from "../table.ts";
import { runLoad } from "./go-client.ts";

const READY_MS_MAX = 60_000;
const puts = { load: "grpc put", inFlight: 64, keys: 1000, valueBytes: VALUE_BYTES };

async function failover(context: BenchContext, running: RunningSystem): Promise<number> {
  const leader = await waitForLeader(running, READY_MS_MAX);
  const [leaderPid = Number.NaN] = running.pids().slice(leader);
  const etcdEndpoints = running.etcdEndpoints.toSpliced(leader, 1);
  const followers = { ...running, etcdEndpoints, pids: () => [] };
  const { failoverMs } = await runLoad(context, followers, {
    ...puts,
    load: "failover",
    leaderPid,
  });
  running.revive(leader);
  return failoverMs;
}

async function measure(context: BenchContext, running: RunningSystem): Promise<number[]> {
  const { sizes, say } = context;
  await runLoad(context, running, { ...puts, seconds: sizes.seconds });
  const times: number[] = [];
  while (times.length < sizes.failovers) times.push(await failover(context, running));
  say(`  ${running.target.system}: ${times.join(", ")} ms`);
  return times;
}

function worst(times: readonly number[]): number {
  return Math.max(...times);
}

async function run(context: BenchContext): Promise<PartReport> {
  const both = await onBoth(context, (running) => measure(context, running));
  const row = (name: string, times: readonly number[]): string[] => [
    name,
    ...[Math.min(...times), median(times), worst(times)].map(rate),
  ];
  const about =
    `The leader is killed ${context.sizes.failovers} times with SIGKILL. Every 20 ms, a client ` +
    "sends a put to one of the other members, until one succeeds. Both stores have their default " +
    "election timeouts: 700 to 1,400 ms for KVCluster, and 1,000 to 2,000 ms for etcd.";
  const rows = [
    row("KVCluster", both.kvcluster),
    ...(both.etcd === null ? [] : [row("etcd", both.etcd)]),
    ["ratio", "", showRatio(ratioOf(both, median)), showRatio(ratioOf(both, worst))],
  ];
  return { text: `${about}\n\n${table(["", "fastest, ms", "median, ms", "worst, ms"], rows)}` };
}

export const failoverPart: Part = { name: "failover", title: "The leader is killed", run };

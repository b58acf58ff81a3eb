/** Measures the idle memory and the restart time of a node with a million keys. */
import { setTimeout } from "node:timers/promises";
import {
  type BenchContext,
  count,
  mebibytes,
  median,
  onBoth,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  VALUE_BYTES,
} from "../bench-context.ts";
import {
  anonymousBytes,
  processAgeMs,
  type RunningSystem,
  residentBytes,
  responses,
  waitFor,
  waitForLeader,
} from "../running-system.ts";
import { table } from "../table.ts";
import { fillManyKeys, runLoad } from "./go-client.ts";

const RESTART_MS_MAX = 120_000;
/**
 * The number of single puts after the fill. Both stores keep their last 5,000 to 10,000 log
 * entries, so these puts displace the fill's large entries.
 */
const SINGLE_PUTS = 20_000;

interface ManyKeys {
  readonly keys: number;
  readonly fillSeconds: number;
  /** Each member's resident bytes before the first key is written. */
  readonly residentEmpty: readonly number[];
  readonly resident: readonly number[];
  readonly anonymous: readonly number[];
  /** The ms from process start to readiness, for each restart. */
  readonly restarts: readonly number[];
}

/** Restarts a follower, which needs no election. Returns the ms from its start until it's ready. */
async function restart(running: RunningSystem): Promise<number> {
  const leader = await waitForLeader(running, RESTART_MS_MAX);
  const member = (leader + 1) % running.target.endpoints.length;
  const before = running.pids()[member] ?? 0;
  running.kill(member);
  await waitFor("the killed member to be gone", RESTART_MS_MAX, async () => {
    return !(await responses(running.readyUrl(member)));
  });
  running.revive(member);
  await waitFor("the member to be ready", RESTART_MS_MAX, () =>
    responses(running.readyUrl(member)),
  );
  const pid = running.pids()[member] ?? 0;
  if (pid === before) throw new Error(`process ${pid} is ready though it was killed`);
  return processAgeMs(pid);
}

async function measure(running: RunningSystem, context: BenchContext): Promise<ManyKeys> {
  const { sizes, say } = context;
  const { system } = running.target;
  await setTimeout(sizes.restSeconds * 1000);
  const residentEmpty = residentBytes(running.pids());
  const keys = sizes.manyKeys;
  const startedAt = performance.now();
  await fillManyKeys(context, running);
  const fillSeconds = (performance.now() - startedAt) / 1000;
  say(`  ${system}: ${count(keys)} keys in ${fillSeconds.toFixed(0)} s`);
  const puts = { load: "grpc fill", inFlight: 4, valueBytes: VALUE_BYTES };
  await runLoad(context, running, { ...puts, keys: Math.min(keys, SINGLE_PUTS) });
  await setTimeout(sizes.restSeconds * 1000);
  const resident = residentBytes(running.pids());
  const anonymous = anonymousBytes(running.pids());
  const restarts: number[] = [];
  for (let n = 0; n < sizes.restarts; n += 1) restarts.push(await restart(running));
  const ready = median(restarts);
  say(`  ${system}: ${resident.map(mebibytes).join(", ")} MiB; ready after ${rate(ready)} ms`);
  return { keys, fillSeconds, residentEmpty, resident, anonymous, restarts };
}

/** Returns the resident bytes of the member that uses the most memory. */
function residentOf({ resident }: ManyKeys): number {
  return Math.max(...resident);
}

function anonymousOf({ anonymous }: ManyKeys): number {
  return Math.max(...anonymous);
}

function readyMsOf({ restarts }: ManyKeys): number {
  return median(restarts);
}

function row(name: string, one: ManyKeys): string[] {
  return [
    name,
    count(one.keys),
    one.residentEmpty.map(mebibytes).join(", "),
    rate(one.keys / one.fillSeconds),
    one.resident.map(mebibytes).join(", "),
    one.anonymous.map(mebibytes).join(", "),
    rate(readyMsOf(one)),
    rate(Math.max(...one.restarts)),
  ];
}

async function run(context: BenchContext): Promise<PartReport> {
  const both = await onBoth(context, (running) => measure(running, context));
  const { restSeconds, restarts } = context.sizes;
  const header = [
    ...["", "keys", "MiB resident, empty", "filled, keys/s", "MiB resident", "MiB anonymous"],
    ...["start → ready, ms (median)", "worst"],
  ];
  const about =
    `The store is filled in batches of 128 puts of ${VALUE_BYTES} bytes, followed by ` +
    `${count(SINGLE_PUTS)} single puts. Memory is measured before and afterwards, each time ` +
    `after ${restSeconds} idle seconds. Resident memory includes mapped files, such as etcd's ` +
    `database, and anonymous memory doesn't. Then a follower is killed ${restarts} times, and ` +
    "timed from the start of its new process until it's ready.";
  const rows = [
    row("KVCluster", both.kvcluster),
    ...(both.etcd === null ? [] : [row("etcd", both.etcd)]),
    [
      ...["ratio", "", "", "", showRatio(ratioOf(both, residentOf))],
      ...[showRatio(ratioOf(both, anonymousOf)), showRatio(ratioOf(both, readyMsOf)), ""],
    ],
  ];
  return { text: `${about}\n\n${table(header, rows)}` };
}

export const millionPart: Part = { name: "million", title: "A million keys at rest", run };

/** Transactions, watches, leases and locks. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import {
  type BenchContext,
  type Both,
  count,
  KEYS,
  milliseconds,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  VALUE_BYTES,
  warmUpBoth,
  withBoth,
} from "../bench-context.ts";
import { type Mix, TOKEN_VARIABLE } from "../load-order.ts";
import type { LockOrder, LockResult } from "../lock-load.ts";
import { LEASE_SECONDS } from "../protocol.ts";
import { inRounds } from "../rounds.ts";
import { type Measured, measure } from "../run-load.ts";
import { cpuSeconds, type RunningSystem } from "../running-system.ts";
import { table } from "../table.ts";
import type { WatchOrder, WatchResult } from "../watch-load.ts";

const WATCHERS = 1_000;
/** Each goes to one watcher, or to all of them. */
const PUTS_TO_ONE = 2_000;
const PUTS_TO_ALL = 50;
const LEASES = 10_000;
const RENEWALS = LEASES / (LEASE_SECONDS / 3);
const LOCK_CLIENTS = 10;
const CONNECTIONS = 64;

const run = promisify(execFile);

function programAt(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url));
}

function environmentOf({ target }: RunningSystem): NodeJS.ProcessEnv {
  return {
    ...process.env,
    [TOKEN_VARIABLE]: target.token,
  };
}

/** A row of the report, of what each system came to. */
interface Row {
  readonly what: string;
  readonly both: Both<readonly [perSecond: number, p50: number, p99: number, cpuMicros: number]>;
}

type Cells = Row["both"]["kvcluster"];

async function transactions(
  both: Both<RunningSystem>,
  mix: Mix,
  { sizes }: BenchContext,
): Promise<Row["both"]> {
  const { seconds, warmUpSeconds, rounds } = sizes;
  const load = { mix, connections: CONNECTIONS, keys: KEYS, valueBytes: VALUE_BYTES };
  const result = await inRounds<Measured>(both, {
    rounds,
    by: ({ perSecond }) => perSecond,
    measure: (running) => measure(running, { ...load, seconds, warmUpSeconds }),
  });
  return { kvcluster: cellsOf(result.kvcluster), etcd: result.etcd && cellsOf(result.etcd) };
}

function cellsOf({ perSecond, p50, p99, memberCpuMicros }: Measured): Cells {
  return [perSecond, p50, p99, memberCpuMicros];
}

async function eachOf<T>(
  { kvcluster, etcd }: Both<RunningSystem>,
  use: (running: RunningSystem) => Promise<T>,
): Promise<Both<T>> {
  return {
    kvcluster: await use(kvcluster),
    etcd: etcd === null ? null : await use(etcd),
  };
}

/** Puts at a steady rate, and how long each took to reach its watchers. */
async function watch(
  running: RunningSystem,
  { seconds, groups, puts }: { seconds: number; groups: number; puts: number },
): Promise<Cells> {
  const { system, endpoints } = running.target;
  const order: WatchOrder = { system, endpoints, watchers: WATCHERS, groups };
  const watchers = spawn(process.execPath, [programAt("../watch-load.ts"), JSON.stringify(order)], {
    env: environmentOf(running),
    stdio: ["ignore", "pipe", "inherit"],
  });
  try {
    const lines = createInterface(watchers.stdout)[Symbol.asyncIterator]();
    await lines.next();
    const cpuBefore = cpuSeconds(running.pids());
    const load = { mix: "timed", connections: CONNECTIONS, keys: groups } as const;
    await measure(running, {
      ...load,
      seconds,
      warmUpSeconds: 0,
      valueBytes: VALUE_BYTES,
      rate: puts,
    });
    const cpu = cpuSeconds(running.pids()) - cpuBefore;
    watchers.kill("SIGTERM");
    const { events, p50, p99 }: WatchResult = JSON.parse((await lines.next()).value ?? "");
    return [events / seconds, p50, p99, (cpu / events) * 1e6];
  } finally {
    if (watchers.exitCode === null && watchers.kill("SIGKILL")) await once(watchers, "exit");
  }
}

async function renew(running: RunningSystem, seconds: number): Promise<Cells> {
  const leases = { connections: CONNECTIONS, keys: LEASES, valueBytes: 0, warmUpSeconds: 0 };
  // Granting is faster than this; each is granted once.
  await measure(running, { ...leases, mix: "grant", rate: LEASES / 10, seconds: 10 });
  return cellsOf(await measure(running, { ...leases, mix: "renew", rate: RENEWALS, seconds }));
}

async function lock(running: RunningSystem, seconds: number): Promise<Cells> {
  const { system, endpoints } = running.target;
  const order: LockOrder = { system, endpoints, clients: LOCK_CLIENTS, seconds };
  const cpuBefore = cpuSeconds(running.pids());
  const { stdout } = await run(
    process.execPath,
    [programAt("../lock-load.ts"), JSON.stringify(order)],
    { env: environmentOf(running) },
  );
  const { perSecond, p50, p99 }: LockResult = JSON.parse(stdout);
  const cpu = cpuSeconds(running.pids()) - cpuBefore;
  return [perSecond, p50, p99, (cpu / (perSecond * seconds)) * 1e6];
}

async function measureAll(context: BenchContext): Promise<readonly Row[]> {
  const { seconds } = context.sizes;
  return await withBoth(context, async (both) => {
    await warmUpBoth(both, context);
    const toOne = { seconds, groups: WATCHERS, puts: PUTS_TO_ONE };
    const toAll = { seconds, groups: 1, puts: PUTS_TO_ALL };
    return [
      { what: "transactions with 1 put", both: await transactions(both, "txn1", context) },
      { what: "transactions with 10 puts", both: await transactions(both, "txn10", context) },
      {
        what: `events, ${count(PUTS_TO_ONE)} puts/s, each to one of ${count(WATCHERS)} watchers`,
        both: await eachOf(both, (running) => watch(running, toOne)),
      },
      {
        what: `events, ${PUTS_TO_ALL} puts/s, each to all of ${count(WATCHERS)} watchers`,
        both: await eachOf(both, (running) => watch(running, toAll)),
      },
      {
        what: `renewals of ${count(LEASES)} leases`,
        both: await eachOf(both, (running) => renew(running, seconds)),
      },
      {
        what: `a lock passed on between ${LOCK_CLIENTS} clients`,
        both: await eachOf(both, (running) => lock(running, seconds)),
      },
    ];
  });
}

function show(cells: Cells | null): readonly string[] {
  if (cells === null) return ["–", "–", "–", "–"];
  const [perSecond, p50, p99, cpuMicros] = cells;
  return [rate(perSecond), milliseconds(p50), milliseconds(p99), String(Math.round(cpuMicros))];
}

async function report(context: BenchContext): Promise<PartReport> {
  const rows = await measureAll(context);
  const head = ["/s", "p50 ms", "p99 ms", "CPU µs"];
  const header = ["", ...head, ...head.map((name) => `etcd ${name}`), "ratio /s", "ratio p99"];
  const text = [
    `Transactions compare a version and then put values of ${VALUE_BYTES} bytes, over ` +
      `${CONNECTIONS} connections in a closed loop. Puts that are watched, and renewals, come at ` +
      "a steady rate; the time of an event is from before its put to its watcher. Locks are " +
      "those of etcd's server and of our client library.",
    table(
      header,
      rows.map(({ what, both }) => [
        what,
        ...show(both.kvcluster),
        ...show(both.etcd),
        showRatio(ratioOf(both, ([perSecond]) => perSecond)),
        showRatio(ratioOf(both, ([, , p99]) => p99)),
      ]),
    ),
  ].join("\n\n");
  return { text, measurements: [] };
}

export const coordinationPart: Part = {
  name: "coordination",
  title: "Transactions, watches, leases and locks",
  run: report,
};

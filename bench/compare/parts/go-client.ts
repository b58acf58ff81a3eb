/**
 * Runs loads with etcd's Go client and with kube-apiserver, and builds the main benchmark table.
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { ApiServer, apiServerPolicies } from "../api-server.ts";
import {
  type BenchContext,
  type Both,
  mebibytes,
  milliseconds,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  VALUE_BYTES,
  withBoth,
} from "../bench-context.ts";
import { ratioChart } from "../chart.ts";
import { inRounds } from "../rounds.ts";
import { cpuSeconds, PORT_OFFSET, type RunningSystem, residentBytes } from "../running-system.ts";
import { table } from "../table.ts";
import { createTlsFiles } from "../tls-files.ts";
import { measureFootprint } from "./footprint.ts";
import { measureSteady } from "./steady.ts";

const execute = promisify(execFile);

/** A load for the load generator in bench/go-client. */
export interface Load {
  readonly load: string;
  readonly inFlight: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly warmUpSeconds?: number;
  /** The duration of the load. Without it, each worker runs its operation once. */
  readonly seconds?: number;
  /** The time limit for the whole load. The default is two minutes. */
  readonly timeoutMs?: number;
  /** If set, keys are named as in the large-store test, with this many under each prefix. */
  readonly keysPerDirectory?: number;
  /** The fixed rate of the load `steady`. Without it, that load sends one update at a time. */
  readonly perSecond?: number;
  /** The process that the load `failover` kills. */
  readonly leaderPid?: number;
}

type Metric = "operations" | "perSecond" | "p50" | "p99" | "cpuMicros" | "generatorCpuSeconds";
/**
 * A load's measurements. Contention loads report `failed` and `entries` instead of latencies, and
 * the failover load reports only `failoverMs`.
 */
export type Result = Readonly<Record<Metric | "failed" | "entries" | "failoverMs", number>>;
type BuildDirectory = Pick<BenchContext, "directory">;

const API_SERVER_PORTS = { kvcluster: 25_401, etcd: 25_402 };
const LOAD_MS_MAX = 120_000;

export function programOf({ directory }: BuildDirectory): string {
  return join(directory, "go-client");
}

function systemsOf({ kvcluster, etcd }: Both<RunningSystem>): readonly RunningSystem[] {
  return etcd === null ? [kvcluster] : [kvcluster, etcd];
}

export async function buildGoClient(context: BuildDirectory): Promise<void> {
  const cwd = join(import.meta.dirname, "../../go-client");
  await execute("go", ["build", "-o", programOf(context)], { cwd });
}

export async function runLoad(
  context: BuildDirectory,
  on: Pick<RunningSystem, "target" | "etcdEndpoints" | "pids">,
  requested: Load,
): Promise<Result> {
  const { system, token, caFile } = on.target;
  const load = system === "etcd" ? requested.load.replace("http", "grpc") : requested.load;
  const endpoints = /^(grpc|contend|failover|idle|steady)/.test(load)
    ? on.etcdEndpoints
    : on.target.endpoints;
  const order = JSON.stringify({ ...requested, load, endpoints, token, pids: on.pids() });
  const before = cpuSeconds(on.pids());
  const options = { env: { SSL_CERT_FILE: caFile }, timeout: requested.timeoutMs ?? LOAD_MS_MAX };
  const result = JSON.parse((await execute(programOf(context), [order], options)).stdout);
  return { cpuMicros: ((cpuSeconds(on.pids()) - before) * 1e6) / result.operations, ...result };
}

/** Writes the keys of the benchmarks `million` and `restore`, in transactions of 128 puts. */
export async function fillManyKeys(context: BenchContext, on: RunningSystem): Promise<void> {
  const load = { load: "grpc fill-batches", inFlight: 8, valueBytes: VALUE_BYTES };
  await runLoad(context, on, { ...load, keys: context.sizes.manyKeys, timeoutMs: 600_000 });
}

/** A load that has a row in the main benchmark table. */
export interface Row extends Omit<Load, "keys"> {
  readonly title: string;
}

type Measured = Row & Both<Result>;

const small = { inFlight: 256, valueBytes: 256 };
const object = { inFlight: 1, valueBytes: 2048 };
export const clientRows: readonly Row[] = [
  { ...small, title: "Puts", load: "grpc put" },
  { ...small, title: "Linearizable gets", load: "grpc get" },
  { ...object, title: "Update transactions, 2 KiB", load: "grpc update", inFlight: 256 },
  { ...object, title: "Lists of 10,000 values of 2 KiB", load: "grpc list" },
  { ...object, title: "The same list with RangeStream", load: "grpc stream" },
  { ...small, title: "One put at a time", load: "grpc put", inFlight: 1 },
  { ...small, title: "Transactions of 128 puts", load: "grpc batch", inFlight: 16 },
  { title: "Puts of 4 KiB", load: "grpc put", inFlight: 64, valueBytes: 4096 },
  { ...small, title: "One put to 1,000 watchers", load: "grpc watch", inFlight: 1 },
  { ...small, title: "10 clients pass a lock on", load: "contend mutex", inFlight: 10 },
  { ...small, title: "Puts, our HTTP API", load: "http put" },
  { ...small, title: "Gets, our HTTP API", load: "http get" },
];
const apiServerRow: Row = {
  ...object,
  title: "kube-apiserver, one create at a time",
  load: "kubernetes create",
};
export const KEYS = 10_000;

function rateOf({ perSecond }: Result): number {
  return perSecond;
}

async function compare(
  context: BenchContext,
  both: Both<RunningSystem>,
  row: Row,
): Promise<Measured> {
  const { rounds, seconds, warmUpSeconds } = context.sizes;
  const load = { ...row, keys: KEYS };
  // Warms up for each kind of load, because V8 takes longer than a round to compile its code.
  await runOnBoth(context, both, { ...load, seconds: 2 * warmUpSeconds });
  // Run each round for a quarter of the usual time, because this benchmark has many cases.
  const round = { ...load, seconds: seconds / 4, warmUpSeconds: warmUpSeconds / 4 };
  const measure = (on: RunningSystem): Promise<Result> => runLoad(context, on, round);
  const measured = { ...row, ...(await inRounds(both, { rounds, by: rateOf, measure })) };
  context.say(`  ${cellsOf(measured).join(" | ")}`);
  return measured;
}

async function runOnBoth(
  context: BenchContext,
  both: Both<RunningSystem>,
  load: Load,
): Promise<void> {
  for (const running of systemsOf(both)) await runLoad(context, running, load);
}

async function measureClients(context: BenchContext, both: Both<RunningSystem>) {
  const run = (on: RunningSystem, load: Load): Promise<Result> => runLoad(context, on, load);
  const footprint = await measureFootprint(context, both, run);
  context.say(footprint);
  const steady = await measureSteady(context, both, run);
  context.say(steady.text);
  const fill = { ...small, load: "grpc fill", keys: KEYS };
  for (const { valueBytes } of [small, object])
    await runOnBoth(context, both, { ...fill, valueBytes });
  const seconds = context.sizes.firstSeconds / 2;
  await runOnBoth(context, both, { ...fill, load: "grpc put", seconds });
  const rows: Measured[] = [];
  for (const row of clientRows) rows.push(await compare(context, both, row));
  const resident = (): string => {
    const most = ({ pids }: RunningSystem): string => mebibytes(Math.max(...residentBytes(pids())));
    return `${most(both.kvcluster)} MiB (${both.etcd === null ? "–" : most(both.etcd)})`;
  };
  const [loaded, restSeconds] = [resident(), 3 * context.sizes.firstSeconds];
  await setTimeout(1000 * restSeconds);
  const memory = `Afterwards, a node has up to ${loaded} resident, and ${restSeconds} s later ${resident()}.`;
  return { footprint, steady, rows, memory };
}

async function measureApiServers(context: BenchContext): Promise<Measured> {
  const tls = await createTlsFiles(context.directory);
  const policies = join(context.directory, "policies.json");
  writeFileSync(policies, apiServerPolicies, { mode: 0o600 });
  const env = {
    KVCLUSTER_TLS_IDENTITY_CA_FILE: tls.caFile,
    KVCLUSTER_AUTH_POLICIES_FILE: policies,
  };
  using servers = new DisposableStack();
  const behindApiServer = async (store: RunningSystem): Promise<RunningSystem> => {
    const { etcdEndpoints: endpoints, target } = store;
    const path = `${process.env["PATH"]}:${dirname(context.etcd ?? process.execPath)}`;
    const setup = { ...tls, endpoints, storeCaFile: target.caFile ?? "", path };
    const { url, token } = servers.use(
      await ApiServer.start(setup, API_SERVER_PORTS[target.system] + PORT_OFFSET),
    );
    return { ...store, target: { ...target, endpoints: [url], token, caFile: tls.caFile } };
  };
  return await withBoth({ ...context, isSecure: true, env }, async (stores) => {
    const kvcluster = await behindApiServer(stores.kvcluster);
    const etcd = stores.etcd && (await behindApiServer(stores.etcd));
    const fill = { load: "kubernetes fill", inFlight: 16, keys: 500, valueBytes: 2048 };
    await runOnBoth(context, { kvcluster, etcd }, fill);
    const measured = await compare(context, { kvcluster, etcd }, apiServerRow);
    // Stops the API servers first, because a store's shutdown would wait for their watches.
    servers.dispose();
    return measured;
  });
}

const HEAD = ["Load", "In flight", "× etcd", "Per second", "p99 ms", "CPU µs"];

function cellsOf(row: Measured): string[] {
  const ratio = ratioOf(row, rateOf);
  const pair = (show: (one: Result) => string): string =>
    `${show(row.kvcluster)} (${row.etcd === null ? "–" : show(row.etcd)})`;
  return [
    row.title,
    `${row.inFlight}`,
    `**${showRatio(ratio)}**`,
    pair(({ perSecond }) => (perSecond < 100 ? perSecond.toFixed(1) : rate(perSecond))),
    row.load.startsWith("contend") ? "–" : pair(({ p99 }) => milliseconds(p99)),
    pair(({ cpuMicros }) => rate(cpuMicros)),
  ];
}

async function run(context: BenchContext): Promise<PartReport> {
  const { footprint, steady, rows, memory } = await withBoth(context, (both) =>
    measureClients(context, both),
  );
  rows.push(await measureApiServers(context));
  const rates = table(HEAD, rows.map(cellsOf));
  const text = [steady.text, footprint, rates, `etcd's numbers are in parentheses. ${memory}`].join(
    "\n\n",
  );
  const bars = rows.map((row) => ({ title: row.title, ratio: ratioOf(row, rateOf) ?? 0 }));
  const benchmark = ratioChart("Requests per second, relative to etcd", bars, "more");
  return { text, charts: { steady: steady.chart, benchmark } };
}

export const goClientPart: Part = { name: "go", title: "Go clients and Kubernetes", run };

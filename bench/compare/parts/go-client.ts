/** Both systems under their real clients: etcd's Go client, and the API server of Kubernetes. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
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
  withBoth,
} from "../bench-context.ts";
import { ratioChart } from "../chart.ts";
import { inRounds } from "../rounds.ts";
import { cpuSeconds, PORT_OFFSET, type RunningSystem, residentBytes } from "../running-system.ts";
import { table } from "../table.ts";
import { createTlsFiles } from "../tls-files.ts";

const execute = promisify(execFile);

/** What bench/go-client does. */
export interface Load {
  readonly load: string;
  readonly inFlight: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly warmUpSeconds?: number;
  /** Left out: each worker does its operation once. */
  readonly seconds?: number;
}

type Metric = "operations" | "perSecond" | "p50" | "p99" | "cpuMicros" | "generatorCpuSeconds";
/** Only contests count `failed` and `entries`, and they have no latencies. */
export type Result = Readonly<Record<Metric | "failed" | "entries", number>>;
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
  asked: Load,
): Promise<Result> {
  const { system, token, caFile } = on.target;
  const load = system === "etcd" ? asked.load.replace("http", "grpc") : asked.load;
  const endpoints = /^(grpc|contend)/.test(load) ? on.etcdEndpoints : on.target.endpoints;
  const order = JSON.stringify({ ...asked, load, endpoints, token });
  const before = cpuSeconds(on.pids());
  const options = { env: { SSL_CERT_FILE: caFile }, timeout: LOAD_MS_MAX };
  const result = JSON.parse((await execute(programOf(context), [order], options)).stdout);
  return { ...result, cpuMicros: ((cpuSeconds(on.pids()) - before) * 1e6) / result.operations };
}

/** A load, and the ratios to etcd's rate that it must and should reach. */
export interface Row extends Omit<Load, "keys"> {
  readonly title: string;
  readonly goal: readonly [floor: number, target: number];
}

type Measured = Row & Both<Result>;

const small = { inFlight: 256, valueBytes: 256 };
const object = { inFlight: 1, valueBytes: 2048 };
export const clientRows: readonly Row[] = [
  { ...small, title: "Puts", load: "grpc put", goal: [1.5, 2] },
  { ...small, title: "Linearizable gets", load: "grpc get", goal: [1.8, 2.5] },
  {
    ...object,
    title: "Update transactions, 2 KiB",
    load: "grpc update",
    inFlight: 256,
    goal: [1.6, 2],
  },
  { ...object, title: "Lists of 10,000 values of 2 KiB", load: "grpc list", goal: [1.1, 1.5] },
  { ...small, title: "One put at a time", load: "grpc put", inFlight: 1, goal: [0.9, 1.15] },
  { ...small, title: "Transactions of 128 puts", load: "grpc batch", inFlight: 16, goal: [1, 1.2] },
  { title: "Puts of 4 KiB", load: "grpc put", inFlight: 64, valueBytes: 4096, goal: [1.1, 1.3] },
  { ...small, title: "Puts, our HTTP API", load: "http put", goal: [1.4, 1.8] },
  { ...small, title: "Gets, our HTTP API", load: "http get", goal: [1.4, 1.8] },
];
const apiServerRow: Row = {
  ...object,
  title: "kube-apiserver, one create at a time",
  load: "kubernetes create",
  goal: [0.9, 1.1],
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
  // V8 compiles the code for each kind of load while it runs, which takes longer than a round.
  await runOnBoth(context, both, { ...load, seconds: 2 * warmUpSeconds });
  // There are many rows, so each round is shorter than in the other parts.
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
  const fill = { ...small, load: "grpc fill", keys: KEYS };
  for (const { valueBytes } of [small, object])
    await runOnBoth(context, both, { ...fill, valueBytes });
  const seconds = context.sizes.firstSeconds / 2;
  await runOnBoth(context, both, { ...fill, load: "grpc put", seconds });
  const rows: Measured[] = [];
  for (const row of clientRows) rows.push(await compare(context, both, row));
  const resident = systemsOf(both).map(({ pids }) => mebibytes(Math.max(...residentBytes(pids()))));
  return { rows, resident };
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
    // A store that stops would wait for their watches.
    servers.dispose();
    return measured;
  });
}

const HEAD = ["Load", "In flight", "× etcd", "Floor", "Target", "Per second", "p99 ms", "CPU µs"];

function cellsOf(row: Measured): string[] {
  const [floor, target] = row.goal;
  const ratio = ratioOf(row, rateOf);
  const pair = (show: (one: Result) => string): string =>
    `${show(row.kvcluster)} (${row.etcd === null ? "–" : show(row.etcd)})`;
  return [
    ...[row.title, `${row.inFlight}`, `**${showRatio(ratio)}**`],
    ...[ratio !== null && ratio < floor ? `${floor}, missed` : `${floor}`, `${target}`],
    pair(({ perSecond }) => (perSecond < 100 ? perSecond.toFixed(1) : rate(perSecond))),
    pair(({ p99 }) => milliseconds(p99)),
    pair(({ cpuMicros }) => rate(cpuMicros)),
  ];
}

async function run(context: BenchContext): Promise<PartReport> {
  await buildGoClient(context);
  const { rows, resident } = await withBoth(context, (both) => measureClients(context, both));
  rows.push(await measureApiServers(context));
  const [ours, etcd = "–"] = resident;
  const memory = `Afterwards, a node has up to ${ours} MiB resident (${etcd}). Our goal is 360.`;
  const text = `${table(HEAD, rows.map(cellsOf))}\n\netcd's numbers are in parentheses. ${memory}`;
  const bars = rows.map((row) => ({ title: row.title, ratio: ratioOf(row, rateOf) ?? 0 }));
  return { text, chart: ratioChart(bars), measurements: [] };
}

export const goClientPart: Part = { name: "go", title: "Go clients and Kubernetes", run };

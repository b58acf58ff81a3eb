/** Both systems under their real clients: etcd's Go client, and the API server of Kubernetes. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { ApiServer, apiServerPolicies } from "../api-server.ts";
import {
  type BenchContext,
  type Both,
  milliseconds,
  type Part,
  type PartReport,
  rate,
  ratioOf,
  showRatio,
  withBoth,
} from "../bench-context.ts";
import { inRounds } from "../rounds.ts";
import { cpuSeconds, PORT_OFFSET, type RunningSystem } from "../running-system.ts";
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

function programOf({ directory }: BuildDirectory): string {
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
  on: RunningSystem,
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

function cells(one: Result | null): string[] {
  return one === null
    ? ["–", "–", "–", "–"]
    : [rate(one.perSecond), milliseconds(one.p50), milliseconds(one.p99), rate(one.cpuMicros)];
}

type Row = readonly [title: string, load: string, inFlight: number];

/** Fills both systems, and returns a row of the table for each load. */
async function compare(
  context: BenchContext,
  both: Both<RunningSystem>,
  { fill, rows }: { readonly fill: Load; readonly rows: readonly Row[] },
): Promise<string[][]> {
  const { rounds, seconds, warmUpSeconds } = context.sizes;
  // There are many rows, so each round is shorter than in the other parts.
  const times = { seconds: seconds / 4, warmUpSeconds: warmUpSeconds / 4 };
  for (const running of systemsOf(both)) await runLoad(context, running, fill);
  const lines: string[][] = [];
  for (const [title, load, inFlight] of rows) {
    const by = ({ perSecond }: Result): number => perSecond;
    const order = { ...fill, ...times, load, inFlight };
    // V8 compiles the code for each kind of load while it runs, which takes longer than a round.
    const warmUp = { ...order, warmUpSeconds: 0, seconds: warmUpSeconds };
    for (const running of systemsOf(both)) await runLoad(context, running, warmUp);
    const results = await inRounds(both, {
      rounds,
      by,
      measure: (on) => runLoad(context, on, order),
    });
    const ratios = [ratioOf(results, by), ratioOf(results, ({ p99 }) => p99)].map(showRatio);
    const stats = [...cells(results.kvcluster), ...cells(results.etcd), ...ratios];
    lines.push([title, String(fill.valueBytes), String(inFlight), ...stats]);
    context.say(`  ${lines.at(-1)?.join(" | ")}`);
  }
  return lines;
}

const grpcRows: readonly Row[] = [
  ["puts", "grpc put", 256],
  ["linearizable gets", "grpc get", 256],
  ["transactions", "grpc update", 256],
  ["list of 10,000", "grpc list", 1],
  ["put seen by 1,000 watches", "grpc watch", 1],
];
const httpRows: readonly Row[] = [
  ["puts, net/http", "http put", 256],
  ["linearizable gets, net/http", "http get", 256],
];
const apiServerRows: readonly Row[] = [
  ["API server: list of 500", "kubernetes list", 1],
  ["API server: create", "kubernetes create", 1],
  ["API server: create seen by a watch", "kubernetes watch", 1],
];

function measureClients(context: BenchContext): Promise<string[][]> {
  return withBoth(context, async (both) => {
    const fill = { load: "grpc fill", inFlight: 256, keys: 10_000, valueBytes: 256 };
    const warmUp = { ...fill, load: "grpc put", seconds: context.sizes.firstSeconds / 2 };
    for (const running of systemsOf(both)) await runLoad(context, running, warmUp);
    return [
      ...(await compare(context, both, { fill, rows: [...grpcRows, ...httpRows] })),
      ...(await compare(context, both, { fill: { ...fill, valueBytes: 2048 }, rows: grpcRows })),
    ];
  });
}

async function measureApiServers(context: BenchContext): Promise<string[][]> {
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
    const lines = await compare(context, { kvcluster, etcd }, { fill, rows: apiServerRows });
    // A store that stops would wait for their watches.
    servers.dispose();
    return lines;
  });
}

const ABOUT = `One Go client of etcd knows all three members and runs a closed loop on 10,000 keys.
Each row shows the median round. CPU time is that of the three members, per operation.

- A transaction writes a key if its revision is unchanged, as Kubernetes does.
- The list of 10,000 is read in pages of 500.
- In the rows with net/http, Go's HTTP client uses our HTTP API. etcd still has its own client.
- The API servers store ConfigMaps, and use TLS to both stores.

The targets for etcd's client are 2 × etcd's puts/s, 1.5 × its gets/s, and no higher p99.`;

async function run(context: BenchContext): Promise<PartReport> {
  await buildGoClient(context);
  const rows = [...(await measureClients(context)), ...(await measureApiServers(context))];
  const head = ["/s", "p50 ms", "p99 ms", "CPU µs"];
  const stats = [...head, ...head.map((name) => `etcd ${name}`), "ratio /s", "ratio p99"];
  const text = `${ABOUT}\n\n${table(["load", "bytes", "in flight", ...stats], rows)}`;
  return { text, measurements: [] };
}

export const goClientPart: Part = { name: "go", title: "Go clients and Kubernetes", run };

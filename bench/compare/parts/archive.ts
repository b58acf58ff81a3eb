/** Measures continuous backups on SeaweedFS: how much they slow puts, and the time to restore. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { BackupStatus } from "@kvcluster/protocol";
import { generateKeyRing } from "../../../node/src/crypto/index.ts";
import {
  type BenchContext,
  count,
  mebibytes,
  median,
  type Part,
  type PartReport,
  rate,
  showRatio,
  VALUE_BYTES,
  withSystem,
} from "../bench-context.ts";
import { etcdVersion } from "../etcd-system.ts";
import { startKvCluster } from "../kvcluster-system.ts";
import { PORT_OFFSET, type RunningSystem, responses, waitFor } from "../running-system.ts";
import { table } from "../table.ts";
import { fillManyKeys, KEYS, type Result, runLoad } from "./go-client.ts";

const execute = promisify(execFile);
const WAIT_MS = 600_000;
const NODE_DIST = join(import.meta.dirname, "../../../node/dist");
/** The environment that the operator and the image give a node with 256 MiB of memory. */
const SMALLEST_POD = {
  KVCLUSTER_MEMORY_BYTES: String(256 * 1024 ** 2),
  NODE_OPTIONS: "--max-old-space-size=96 --max-semi-space-size=4",
  MALLOC_ARENA_MAX: "2",
  MALLOC_MMAP_THRESHOLD_: "262144",
};
/** A module for `--import` that prints the process's peak memory in KiB when it exits. */
const REPORT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.log(process.resourceUsage().maxRSS))';

async function backupStatus({ target }: RunningSystem, action = "") {
  const response = await fetch(`http://${target.endpoints[0]}/v1/backup${action}`, {
    method: action === "" ? "GET" : "POST",
    headers: { authorization: `Bearer ${target.token}` },
  });
  const text = await response.text();
  const [shard]: BackupStatus["shards"] = JSON.parse(text).shards ?? [];
  if (shard === undefined) throw new Error(text);
  return shard;
}

/** Waits until the archive has every revision without a gap, and returns the latest revision. */
async function awaitArchived(running: RunningSystem): Promise<number> {
  const { revision } = await backupStatus(running);
  await waitFor("a complete archive", WAIT_MS, async () => {
    const { periods, runningFull } = await backupStatus(running);
    return runningFull === null && periods[0]?.to.revision === revision;
  });
  return revision;
}

type Pair = readonly [plain: Result, archived: Result];

/**
 * Measures puts with and without archiving. Both clusters run at the same time, because the
 * machine's speed drifts by more than they differ.
 */
async function measurePuts(context: BenchContext, url: string): Promise<readonly Pair[]> {
  await using cleanup = new AsyncDisposableStack();
  const { path } = cleanup.use(mkdtempDisposableSync(join(context.directory, "puts-")));
  const plain = await startKvCluster(join(path, "plain"));
  cleanup.defer(plain.stop);
  const archived = await startKvCluster(join(path, "archived"), {
    portOffset: PORT_OFFSET + 500,
    env: { ARCHIVE: url },
  });
  cleanup.defer(archived.stop);
  const onBoth = (seconds: number): Promise<Pair> => {
    const load = { load: "grpc put", inFlight: 256, valueBytes: VALUE_BYTES, keys: KEYS, seconds };
    return Promise.all([runLoad(context, plain, load), runLoad(context, archived, load)]);
  };
  const { firstSeconds, seconds, rounds } = context.sizes;
  await onBoth(2 * firstSeconds);
  const pairs: Pair[] = [];
  while (pairs.length < rounds) pairs.push(await onBoth(seconds));
  await awaitArchived(archived);
  return pairs;
}

function putsTable(pairs: readonly Pair[]): string {
  const row = (title: string, metric: keyof Result): string[] => {
    const ratios = pairs.map(([plain, archived]) => archived[metric] / plain[metric]);
    const medians = ([0, 1] as const).map((at) =>
      rate(median(pairs.map((pair) => pair[at][metric]))),
    );
    const range = [Math.min(...ratios), Math.max(...ratios)].map(showRatio).join(" to ");
    return [title, ...medians, `**${median(ratios).toFixed(3)}**`, range];
  };
  return table(
    ["", "Without", "With archiving", "Median ratio", `Range of ${pairs.length} rounds`],
    [
      row("Puts a second", "perSecond"),
      row("CPU µs of all nodes for a put", "cpuMicros"),
      row("p99 ms", "p99"),
    ],
  );
}

interface Restore {
  readonly title: string;
  /** Returns the command that restores a backup into a new data directory. */
  readonly restore: (dataDir: string) => readonly [string, ...string[]];
  readonly start: (dataDir: string) => readonly [string, ...string[]];
  readonly readyUrl: string;
}

async function timeRestore({ directory }: BenchContext, { restore, start, readyUrl }: Restore) {
  using scratch = mkdtempDisposableSync(join(directory, "restored-"));
  const dataDir = join(scratch.path, "data");
  const env = { ...process.env, ...SMALLEST_POD };
  const startedAt = performance.now();
  const [tool, ...flags] = restore(dataDir);
  const { stdout } = await execute(tool, flags, { env });
  const [program, ...settings] = start(dataDir);
  const member = spawn(program, settings, { env, stdio: "ignore" });
  const exited = once(member, "exit");
  try {
    await waitFor("the restored member", WAIT_MS, () => responses(readyUrl));
    const peaks = [
      /^(\d+)$/m.exec(stdout),
      /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${member.pid}/status`, "latin1")),
    ];
    const peakBytes = Math.max(...peaks.map((match) => Number(match?.[1] ?? 0))) * 1024;
    return { seconds: (performance.now() - startedAt) / 1000, peakBytes };
  } finally {
    member.kill("SIGKILL");
    await exited;
  }
}

async function prepareEtcd(context: BenchContext, etcd: string): Promise<Restore> {
  const { directory } = context;
  const file = join(directory, "etcd.db");
  const module = "go.etcd.io/etcd/etcdutl/v3";
  // Builds etcdutl in a temporary module, because `go install` rejects its replace directives.
  writeFileSync(join(directory, "go.mod"), "module tools\n");
  await execute("go", ["get", `${module}@v${etcdVersion(etcd).split(" ").at(-1)}`], {
    cwd: directory,
  });
  await execute("go", ["build", "-o", "etcdutl", module], { cwd: directory });
  const url = await withSystem(context, "etcd", async (running) => {
    await fillManyKeys(context, running);
    const endpoint = `http://${running.etcdEndpoints[0]}`;
    await execute(join(dirname(etcd), "etcdctl"), [
      "--endpoints",
      endpoint,
      "snapshot",
      "save",
      file,
    ]);
    return endpoint;
  });
  const urls = [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  return {
    title: "etcd, from a local file",
    restore: (dataDir) => [
      join(directory, "etcdutl"),
      "snapshot",
      "restore",
      file,
      "--data-dir",
      dataDir,
    ],
    start: (dataDir) => [etcd, "--data-dir", dataDir, ...urls],
    readyUrl: `${url}/health`,
  };
}

async function prepareArchive(context: BenchContext, url: string): Promise<readonly Restore[]> {
  const directory = join(context.directory, "archived");
  await using cleanup = new AsyncDisposableStack();
  const running = await startKvCluster(directory, { env: { ARCHIVE: url } });
  cleanup.defer(running.stop);
  await fillManyKeys(context, running);
  await backupStatus(running, "/full");
  const revision = await awaitArchived(running);
  const newRing = join(directory, "new-ring.json");
  writeFileSync(newRing, generateKeyRing(), { mode: 0o600 });
  const variant = (
    title: string,
    flags: readonly string[],
    settings: readonly string[],
  ): Restore => {
    const node = (dataDir: string) => [
      "--config",
      join(directory, "node-1/config.yaml"),
      `--dataDir=${dataDir}`,
      "--backup.url=",
      ...settings,
    ];
    return {
      title,
      restore: (dataDir) => [
        process.execPath,
        "--import",
        REPORT_PEAK,
        `${NODE_DIST}/backup-tool.js`,
        "restore",
        url,
        ...flags,
        ...node(dataDir),
      ],
      start: (dataDir) => [process.execPath, `${NODE_DIST}/main.js`, ...node(dataDir)],
      readyUrl: running.readyUrl(0),
    };
  };
  return [
    variant("From a full backup", [], []),
    variant(
      "With only a recovery key, into a new key ring",
      ["--recovery-key", join(directory, "secrets/recovery-key.txt")],
      [`--keyRingFile=${newRing}`],
    ),
    variant("All keys from the log", ["--to", String(revision - 1)], []),
  ];
}

async function measureRestores(context: BenchContext, url: string): Promise<string> {
  const { etcd, sizes } = context;
  const ours = await prepareArchive(context, url);
  const all = etcd === null ? ours : [...ours, await prepareEtcd(context, etcd)];
  const rows = all.map((restore) => ({ restore, seconds: Array.of<number>(), peakBytes: 0 }));
  for (let round = 0; round < sizes.rounds; round += 1) {
    for (const row of rows) {
      const { seconds, peakBytes } = await timeRestore(context, row.restore);
      row.seconds.push(seconds);
      row.peakBytes = Math.max(row.peakBytes, peakBytes);
    }
  }
  const etcdSeconds = median(rows[ours.length]?.seconds ?? []);
  return table(
    ["Restore", "Seconds", "× etcd", "Peak MiB resident"],
    rows.map(({ restore, seconds, peakBytes }) => [
      restore.title,
      median(seconds).toFixed(1),
      showRatio(median(seconds) / etcdSeconds),
      mebibytes(peakBytes),
    ]),
  );
}

async function withS3(
  measure: (url: (prefix: string) => string) => Promise<string[]>,
): Promise<PartReport> {
  // The S3 test server is imported late, because its module installs signal handlers.
  const { startS3Server } = await import(
    "../../../tests/integration/harness/s3-server.test-kit.ts"
  );
  const s3 = await startS3Server();
  try {
    const url = (prefix: string) => s3.url(prefix, { endpoint: s3.directEndpoint });
    return { text: (await measure(url)).join("\n\n") };
  } finally {
    await s3.stop();
  }
}

function runPuts(context: BenchContext): Promise<PartReport> {
  return withS3(async (url) => {
    const pairs: Pair[] = [];
    // Start new clusters in each round, because throughput varies a few percent between starts.
    for (let start = 0; start < context.sizes.rounds; start += 1)
      pairs.push(...(await measurePuts(context, url(`puts-${start}`))));
    return [
      `Two clusters side by side, each with 256 puts of ${VALUE_BYTES} bytes in flight. ` +
        "One archives to SeaweedFS, which runs on the same cores.",
      putsTable(pairs),
    ];
  });
}

function runRestores(context: BenchContext): Promise<PartReport> {
  const { rounds, manyKeys } = context.sizes;
  return withS3(async (url) => [
    `${count(manyKeys)} keys, from the start of the restore until one member is ready. ` +
      `KVCluster reads from SeaweedFS, with the smallest pod's settings. Medians of ${rounds}.`,
    await measureRestores(context, url("restore")),
  ]);
}

export const archivePart: Part = { name: "archive", title: "Continuous backups", run: runPuts };
export const restorePart: Part = {
  name: "restore",
  title: "Restores from an archive",
  run: runRestores,
};

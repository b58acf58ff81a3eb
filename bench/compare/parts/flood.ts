/** Whether the limits of one client protect the others. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { mintToken } from "@kvcluster/client";
import {
  type BenchContext,
  KEYS,
  median,
  milliseconds,
  type Part,
  type PartReport,
  rate,
  VALUE_BYTES,
} from "../bench-context.ts";
import type { FloodOrder } from "../flood.ts";
import { startKvCluster } from "../kvcluster-system.ts";
import { TOKEN_VARIABLE } from "../load-order.ts";
import { type Measured, measure, warmUp } from "../run-load.ts";
import type { RunningSystem } from "../running-system.ts";
import { table } from "../table.ts";

const PROGRAM = fileURLToPath(new URL("../flood.ts", import.meta.url));
const FLOOD_CONNECTIONS = 64;
/** Puts a second on each node. With the first, the flood may write more than the other client. */
const FLOOD_RATES = [100, 10] as const;
const QUIET = { mix: "put", connections: 32, rate: 200 } as const;

/** @param directory of the cluster */
async function startFlood(running: RunningSystem, directory: string): Promise<ChildProcess> {
  const { endpoints } = running.target;
  const order: FloodOrder = { endpoints, connections: FLOOD_CONNECTIONS };
  const secret = readFileSync(join(directory, "secrets", "jwt-secret"), "latin1").trimEnd();
  const token = mintToken({
    secret: Buffer.from(secret, "latin1"),
    subject: "flood",
    ttlSeconds: 3_600,
    grants: [{ prefix: "", verbs: ["write"] }],
  });
  const flood = spawn(process.execPath, [PROGRAM, JSON.stringify(order)], {
    env: { ...process.env, [TOKEN_VARIABLE]: token },
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(flood.stdout, "data");
  return flood;
}

function writePolicies(directory: string, requestsPerSecond: number): string {
  const limits = { requestsPerSecond, requestsInFlight: 16 };
  const match = { iss: "kvcluster", sub: "flood" };
  const policies = [{ name: "flood", match, limits, grants: [] }];
  const path = join(directory, "policies.json");
  writeFileSync(path, JSON.stringify({ policies }));
  return path;
}

interface Latencies {
  readonly alone: readonly Measured[];
  readonly besideFlood: readonly Measured[];
}

async function measureBoth(context: BenchContext, allowed: number): Promise<Latencies> {
  const directory = join(context.directory, `flooded-${allowed}`);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const { sizes, say } = context;
  const { seconds, warmUpSeconds } = sizes;
  const env = { KVCLUSTER_AUTH_POLICIES_FILE: writePolicies(context.directory, allowed) };
  const running = await startKvCluster(directory, { env });
  const ask = async (name: string): Promise<Measured> => {
    const load = { ...QUIET, seconds, warmUpSeconds, keys: KEYS, valueBytes: VALUE_BYTES };
    const result = await measure(running, load);
    say(`  ${name}: p50 ${milliseconds(result.p50)} ms, p99 ${milliseconds(result.p99)} ms`);
    return result;
  };
  const alone: Measured[] = [];
  const besideFlood: Measured[] = [];
  try {
    await warmUp(running, sizes.firstSeconds);
    for (let round = 0; round < sizes.putRounds; round += 1) {
      alone.push(await ask("alone"));
      const flood = await startFlood(running, directory);
      try {
        besideFlood.push(await ask("beside the flood"));
      } finally {
        flood.kill("SIGKILL");
      }
    }
  } finally {
    await running.stop();
  }
  return { alone, besideFlood };
}

async function run(context: BenchContext): Promise<PartReport> {
  const rows: string[][] = [];
  for (const allowed of FLOOD_RATES) {
    const { alone, besideFlood } = await measureBoth(context, allowed);
    for (const quantile of ["p50", "p99"] as const) {
      const before = median(alone.map((one) => one[quantile]));
      const beside = median(besideFlood.map((one) => one[quantile]));
      const ratio = (beside / before).toFixed(2);
      rows.push([`${allowed}`, quantile, milliseconds(before), milliseconds(beside), ratio]);
    }
  }
  const text =
    `A client puts ${rate(QUIET.rate)} values a second over ${QUIET.connections} connections. ` +
    `Another one sends puts over ${FLOOD_CONNECTIONS} connections as fast as it can and never ` +
    "waits when it's rejected. Its limit applies on each of the three nodes. " +
    `Medians of ${context.sizes.putRounds} rounds, alone and beside it.`;
  const head = ["limit, puts/s", "latency of the first", "alone, ms", "beside, ms", "ratio"];
  return { text: `${text}\n\n${table(head, rows)}`, measurements: [] };
}

export const floodPart: Part = { name: "flood", title: "A client beside a flood", run };

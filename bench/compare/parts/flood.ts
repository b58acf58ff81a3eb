/** Measures a client's latency while another client floods the same node, without rate limits. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { KVStoreClient } from "@kvcluster/client";
import { generatePassword } from "../../../client/src/password.ts";
import {
  type BenchContext,
  median,
  milliseconds,
  type Part,
  type PartReport,
  rate,
  showRatio,
  VALUE_BYTES,
  withSystem,
} from "../bench-context.ts";
import type { RunningSystem } from "../running-system.ts";
import { table } from "../table.ts";
import { KEYS, programOf, type Result, runLoad } from "./go-client.ts";

const execute = promisify(execFile);

const FLOODS = ["puts", "lists", "watches", "logins"] as const;
const FLOOD_IN_FLIGHT = 256;

/** The flooded member's address, and the password of the quiet and the flooding user. */
interface Target {
  readonly endpoints: readonly string[];
  readonly password: string;
}

interface Round {
  readonly alone: Result;
  readonly beside: Result;
  readonly floodPerSecond: number;
}

/** Adds the two users to KVCluster, with the role that the Go client gives them in etcd. */
async function addUsers({ target }: RunningSystem, hash: string): Promise<void> {
  const { endpoints, token, caFile } = target;
  const tls = caFile === undefined ? {} : { tls: { ca: readFileSync(caFile, "utf8") } };
  const urls = endpoints.map((one) => `${caFile === undefined ? "http" : "https"}://${one}`);
  await using client = new KVStoreClient({ endpoints: urls, auth: { token }, ...tls });
  for (const name of ["quiet", "flood"]) {
    await client.admin.putUser(name, { passwords: [hash], roles: ["root"] });
  }
}

async function runQuiet(context: BenchContext, target: Target, seconds: number): Promise<Result> {
  const order = JSON.stringify({ ...target, load: "quiet", user: "quiet", seconds });
  return JSON.parse((await execute(programOf(context), [order])).stdout);
}

async function runRound(context: BenchContext, target: Target, kind: string): Promise<Round> {
  const { seconds, warmUpSeconds } = context.sizes;
  const alone = await runQuiet(context, target, seconds);
  const load = { load: `flood ${kind}`, inFlight: FLOOD_IN_FLIGHT, valueBytes: VALUE_BYTES };
  const order = JSON.stringify({ ...target, ...load, user: "flood", keys: KEYS });
  const flood = spawn(programOf(context), [order], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  try {
    await once(flood.stdout, "readable");
    await runQuiet(context, target, warmUpSeconds / 2);
    const beside = await runQuiet(context, target, seconds);
    flood.stdin.end();
    return { alone, beside, floodPerSecond: JSON.parse(await text(flood.stdout)).perSecond };
  } finally {
    flood.kill("SIGKILL");
  }
}

async function measureSystem(context: BenchContext, running: RunningSystem, password: string) {
  const load = { inFlight: 64, valueBytes: VALUE_BYTES, keys: KEYS };
  await runLoad(context, running, { ...load, load: "grpc fill" });
  const warmUp = { ...load, load: "grpc put", seconds: context.sizes.firstSeconds };
  await runLoad(context, running, warmUp);
  const leader = running.etcdEndpoints[(await running.leader()) ?? 0] ?? "";
  const target = { endpoints: [leader], password };
  if (running.target.system === "etcd")
    await execute(programOf(context), [JSON.stringify({ ...target, load: "users" })]);
  const rows: string[][] = [];
  for (const kind of FLOODS) {
    const rounds: Round[] = [];
    while (rounds.length < context.sizes.rounds) rounds.push(await runRound(context, target, kind));
    rows.push(cellsOf(rounds));
    context.say(`  ${running.target.system}, ${kind}: ${cellsOf(rounds).join(" | ")}`);
  }
  return rows;
}

function cellsOf(rounds: readonly Round[]): string[] {
  const medianOf = (read: (round: Round) => number): number => median(rounds.map(read));
  const [alone, beside] = [medianOf((one) => one.alone.p99), medianOf((one) => one.beside.p99)];
  const failed = rounds.reduce((sum, one) => sum + one.beside.failed, 0);
  const served = rate(medianOf((one) => one.floodPerSecond));
  return [
    showRatio(beside / alone),
    milliseconds(alone),
    milliseconds(beside),
    `${failed}`,
    served,
  ];
}

async function run(context: BenchContext): Promise<PartReport> {
  const { password, hash } = await generatePassword();
  const measure = (running: RunningSystem) => measureSystem(context, running, password);
  const ours = await withSystem(context, "kvcluster", async (running) => {
    await addUsers(running, hash);
    return await measure(running);
  });
  const etcd = context.etcd === null ? [] : await withSystem(context, "etcd", measure);
  const rows = FLOODS.map((kind, row) => [
    kind,
    ...(ours[row] ?? []).map((cell, column) => `${cell} (${etcd[row]?.[column] ?? "–"})`),
  ]);
  const head = ["Flood of", "p99 beside it, × alone", "p99 alone, ms", "p99 beside it, ms"];
  const about =
    "A quiet user puts and gets a key in turn, with pauses of 10 ms. Another user keeps " +
    `${FLOOD_IN_FLIGHT} requests in flight at the same member, the leader: puts, lists of 500 ` +
    "keys, watches that replay 100 revisions, or logins. " +
    `No limits are configured. Medians of ${context.sizes.rounds} rounds; etcd is in parentheses.`;
  const cells = table([...head, "Failed requests", "The flood's requests a second"], rows);
  return { text: `${about}\n\n${cells}` };
}

export const floodPart: Part = { name: "flood", title: "A client beside a flood", run };

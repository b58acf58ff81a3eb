/**
 * `kv bench`: measures a cluster's write and read speed from this machine. Its keys belong to a
 * lease, so they're deleted at the end, after Ctrl-C, and also if this process is killed.
 */
import { randomBytes } from "node:crypto";
import type { KVStoreClient } from "@kvcluster/client";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { parseCount, parseDuration } from "../settings.ts";
import { withStops } from "./lock.ts";

/** Maximum number of benchmark keys. They share a lease, whose end deletes them all at once. */
const KEYS_MAX = 1_000;
const KEYS_BYTES_MAX = 8_388_608;
const LEASE_MS = 60_000;
/** Maximum number of concurrent clients. With more, this machine would be the bottleneck. */
const CLIENTS_MAX = 1_000;
/** Maximum number of requests. The latency of each one is kept in memory. */
const COUNT_MAX = 10_000_000;

export interface Stats {
  readonly requests: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}

/** Computes throughput and latency percentiles. Pure. */
export function statsOf(latenciesMs: readonly number[], elapsedMs: number): Stats {
  const sorted = Float64Array.from(latenciesMs).sort();
  const rank = (share: number): number =>
    round(sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? 0);
  const perSecond = Math.round((sorted.length * 1_000) / Math.max(elapsedMs, 1));
  const requests = sorted.length;
  return { requests, perSecond, p50Ms: rank(0.5), p99Ms: rank(0.99), maxMs: rank(1) };
}

interface Limits {
  readonly timeMs: number;
  readonly count: number;
  readonly clients: number;
  readonly signal: AbortSignal;
}

/** Runs concurrent clients that each send one request at a time, and measures the latencies. */
async function measure(
  { timeMs, count, clients, signal }: Limits,
  request: (i: number) => Promise<unknown>,
): Promise<Stats> {
  const latencies: number[] = [];
  const startedMs = performance.now();
  let next = 0;
  let hasFailed = false;
  const isOver = (): boolean =>
    next >= count || hasFailed || signal.aborted || performance.now() - startedMs >= timeMs;
  const run = async (): Promise<void> => {
    while (!isOver()) {
      const sentMs = performance.now();
      const i = next;
      next += 1;
      await request(i);
      latencies.push(performance.now() - sentMs);
    }
  };
  const ended = await Promise.allSettled(
    Array.from({ length: clients }, () =>
      run().catch((error: unknown) => {
        hasFailed = true;
        throw error;
      }),
    ),
  );
  for (const one of ended) if (one.status === "rejected") throw one.reason;
  return statsOf(latencies, performance.now() - startedMs);
}

interface BenchFlags {
  readonly time: string;
  readonly count: string;
  readonly bytes: string;
  readonly clients: string;
  readonly size: string;
  readonly yes?: boolean;
}

interface Plan extends Omit<Limits, "signal"> {
  readonly size: number;
  readonly puts: number;
  readonly keys: number;
}

function planOf(flags: BenchFlags): Plan {
  const limited = (name: "clients" | "count", max: number): number => {
    const value = parseCount(flags[name], `--${name}`);
    if (value <= max) return value;
    throw new UsageError(`--${name} must be at most ${max}, got ${value}`);
  };
  const count = limited("count", COUNT_MAX);
  const size = parseCount(flags.size, "--size");
  const bytes = parseCount(flags.bytes, "--bytes");
  if (size > bytes)
    throw new UsageError(`--bytes ${bytes} is too small for a value of ${size} bytes`);
  return {
    timeMs: parseDuration(flags.time, "--time") * 1_000,
    count,
    clients: limited("clients", CLIENTS_MAX),
    size,
    puts: Math.min(count, Math.floor(bytes / size)),
    keys: Math.max(1, Math.min(KEYS_MAX, Math.floor(KEYS_BYTES_MAX / size))),
  };
}

async function measureAll(
  client: KVStoreClient,
  plan: Plan,
  signal: AbortSignal,
): Promise<Readonly<Record<string, Stats>>> {
  const prefix = `kv-bench/${randomBytes(8).toString("hex")}/`;
  // Compressible values would make the disks look faster than they are.
  const value = randomBytes(plan.size);
  await using lease = await client.lease({ ttlMs: LEASE_MS });
  const { id } = lease;
  const put = await measure({ ...plan, count: plan.puts, signal }, (i) =>
    client.set(`${prefix}${i % plan.keys}`, value, { lease: id }),
  );
  if (signal.aborted) return { put };
  const written = Math.min(plan.keys, put.requests);
  const get = await measure({ ...plan, signal }, (i) => client.get(`${prefix}${i % written}`));
  return { put, get };
}

export async function bench(
  session: Session,
  _words: readonly string[],
  flags: BenchFlags,
): Promise<void> {
  const plan = planOf(flags);
  const megabytes = Math.ceil((plan.puts * plan.size) / 1_000_000);
  const warning =
    `This puts the load of ${plan.clients} clients on ${session.clusterName} for up to ` +
    `2 × ${flags.time}, which slows down other clients. It writes up to ${megabytes} MB below ` +
    "kv-bench/ and deletes the keys at the end.";
  const isTunnelled = session.flags.reached !== undefined;
  const way = " All of it goes through the API server, which adds latency and gets the same load.";
  await session.note(isTunnelled ? warning + way : warning);
  if (flags.yes !== true) await session.confirm("Continue?");
  await withStops(async ({ interrupt: { signal } }) => {
    const measured = await session.withClient((client) => measureAll(client, plan, signal));
    const { clients, size } = plan;
    if (session.wantsDocuments) {
      return await session.printDocument({ clients, valueBytes: size, ...measured });
    }
    const rows = Object.entries(measured).map(([name, stats]) => [
      name,
      ...[stats.requests, stats.perSecond].map(String),
      ...[stats.p50Ms, stats.p99Ms, stats.maxMs].map((ms) => `${ms} ms`),
    ]);
    await session.printTable([["", "REQUESTS", "PER SECOND", "P50", "P99", "MAX"], ...rows]);
  });
}

/** The types and helpers that all benchmarks share: their settings, reports and clusters. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { startEtcd } from "./etcd-system.ts";
import { startKvCluster } from "./kvcluster-system.ts";
import type { RunningSystem, System } from "./running-system.ts";
import type { Sizes } from "./sizes.ts";

export interface BenchContext {
  /** The directory for the stores' data, which is removed after each benchmark. */
  readonly directory: string;
  /** The path of the etcd binary, or null to measure only KVCluster. */
  readonly etcd: string | null;
  /** Whether both stores use TLS for clients and between members, instead of their defaults. */
  readonly isSecure?: boolean;
  /** Environment variables for KVCluster's nodes. */
  readonly env?: Readonly<Record<string, string>>;
  readonly sizes: Sizes;
  /** Prints a line of progress. */
  readonly say: (text: string) => void;
}

export interface PartReport {
  /** The benchmark's description and result tables, in Markdown. */
  readonly text: string;
  /** Charts of the results, as SVG, by file name. */
  readonly charts?: Readonly<Record<string, string>>;
}

export interface Part {
  readonly name: string;
  /** The heading that is printed above the benchmark's results. */
  readonly title: string;
  run(context: BenchContext): Promise<PartReport>;
}

export interface Both<T> {
  readonly kvcluster: T;
  /** The value for etcd, or null if etcd isn't measured. */
  readonly etcd: T | null;
}

export const VALUE_BYTES = 256;

export function mebibytes(bytes: number): string {
  return String(Math.round(bytes / 1024 ** 2));
}

export function milliseconds(ms: number): string {
  return ms.toFixed(ms < 10 ? 2 : ms < 100 ? 1 : 0);
}

export function rate(perSecond: number): string {
  return Math.round(perSecond).toLocaleString("en-US");
}

export function count(number: number): string {
  return number.toLocaleString("en-US");
}

/** Returns the median: the lower middle value of an even count, and NaN for an empty list. */
export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[(values.length - 1) >> 1] ?? Number.NaN;
}

/** Rejects on SIGINT or SIGTERM, so that the benchmark stops the processes that it started. */
async function stopRequested(signal: AbortSignal): Promise<never> {
  const names = ["SIGINT", "SIGTERM"] as const;
  const name = await Promise.race(
    names.map(async (one) => {
      await once(process, one, { signal });
      return one;
    }),
  );
  throw new Error(`ended by ${name}`);
}

/** Starts a store in an empty directory, runs a function on it, and stops and deletes the store. */
export async function withSystem<T>(
  context: BenchContext,
  system: System,
  use: (running: RunningSystem) => Promise<T>,
): Promise<T> {
  const directory = join(context.directory, system);
  const { etcd, isSecure = false, env = {} } = context;
  try {
    const running = await (system === "etcd" && etcd !== null
      ? startEtcd(etcd, directory, { isSecure })
      : startKvCluster(directory, { isSecure, env }));
    const done = new AbortController();
    try {
      return await Promise.race([use(running), stopRequested(done.signal)]);
    } finally {
      done.abort();
      await running.stop();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Runs a function on a new KVCluster cluster, and afterwards on a new etcd cluster. */
export async function onBoth<T>(
  context: BenchContext,
  use: (running: RunningSystem) => Promise<T>,
): Promise<Both<T>> {
  const kvcluster = await withSystem(context, "kvcluster", use);
  return { kvcluster, etcd: context.etcd === null ? null : await withSystem(context, "etcd", use) };
}

/**
 * Runs a function while KVCluster and etcd are both up. Their loads can then alternate, so that
 * changes in the machine's speed affect both.
 */
export function withBoth<T>(
  context: BenchContext,
  use: (both: Both<RunningSystem>) => Promise<T>,
): Promise<T> {
  return withSystem(context, "kvcluster", (kvcluster) =>
    context.etcd === null
      ? use({ kvcluster, etcd: null })
      : withSystem(context, "etcd", (etcd) => use({ kvcluster, etcd })),
  );
}

/** Returns KVCluster's value divided by etcd's, or null if etcd wasn't measured. */
export function ratioOf<T>({ kvcluster, etcd }: Both<T>, of: (one: T) => number): number | null {
  return etcd === null ? null : of(kvcluster) / of(etcd);
}

export function showRatio(ratio: number | null): string {
  return ratio === null || !Number.isFinite(ratio) ? "–" : ratio.toFixed(2);
}

/** What every part of the benchmark is given, and what it gives back. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { startEtcd } from "./etcd-system.ts";
import type { Measurement } from "./goals.ts";
import { startKvCluster } from "./kvcluster-system.ts";
import type { System } from "./protocol.ts";
import { warmUp } from "./run-load.ts";
import type { RunningSystem } from "./running-system.ts";
import type { Sizes } from "./sizes.ts";

export interface BenchContext {
  /** For data; each system's is removed when it has been measured. */
  readonly directory: string;
  /** The binary; null: only KVCluster is measured. */
  readonly etcd: string | null;
  /** Clients and members of both use TLS; otherwise each has its defaults. */
  readonly isSecure?: boolean;
  /** Settings of KVCluster's nodes. */
  readonly env?: Readonly<Record<string, string>>;
  readonly sizes: Sizes;
  /** Progress, a line. */
  readonly say: (text: string) => void;
}

export interface PartReport {
  /** Markdown: what was done, and its tables. */
  readonly text: string;
  /** An SVG file. */
  readonly chart?: string;
  /** For the table of goals. */
  readonly measurements: readonly Measurement[];
}

export interface Part {
  readonly name: string;
  /** Heading of its section. */
  readonly title: string;
  run(context: BenchContext): Promise<PartReport>;
}

export interface Both<T> {
  readonly kvcluster: T;
  /** null where no etcd was found. */
  readonly etcd: T | null;
}

export const VALUE_BYTES = 256;
export const KEYS = 100_000;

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

export function elapsed(seconds: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, seconds * 1000);
  });
}

/** The middle one; of an even number the lower. NaN of none. */
export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[(values.length - 1) >> 1] ?? Number.NaN;
}

/** Rejects at Ctrl-C, so that the benchmark ends the processes that it has started. */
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

/** Starts a system on an empty directory, uses it, stops it and removes what it wrote. */
export async function withSystem<T>(
  context: BenchContext,
  system: System,
  use: (running: RunningSystem) => Promise<T>,
): Promise<T> {
  const directory = join(context.directory, system);
  const { etcd, isSecure = false, env = {} } = context;
  try {
    const running = await (system === "etcd" && etcd !== null
      ? startEtcd(etcd, directory, isSecure)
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

/** The same with both systems, one after the other. */
export async function onBoth<T>(
  context: BenchContext,
  use: (running: RunningSystem) => Promise<T>,
): Promise<Both<T>> {
  const kvcluster = await withSystem(context, "kvcluster", use);
  return { kvcluster, etcd: context.etcd === null ? null : await withSystem(context, "etcd", use) };
}

/**
 * Both at once, for loads that take turns: a machine that grows slower or faster for a while, or a
 * disk that is still busy, then meets both.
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

/** A mixed load on each before the first measured one: servers run for long. */
export async function warmUpBoth(
  { kvcluster, etcd }: Both<RunningSystem>,
  { sizes }: BenchContext,
): Promise<void> {
  await warmUp(kvcluster, sizes.firstSeconds);
  if (etcd !== null) await warmUp(etcd, sizes.firstSeconds);
}

/** Ours divided by etcd's; null without etcd. */
export function ratioOf<T>({ kvcluster, etcd }: Both<T>, of: (one: T) => number): number | null {
  return etcd === null ? null : of(kvcluster) / of(etcd);
}

export function showRatio(ratio: number | null): string {
  return ratio === null || !Number.isFinite(ratio) ? "–" : ratio.toFixed(2);
}

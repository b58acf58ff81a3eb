/** A benchmarked cluster of three local processes, and functions that read their CPU and memory. */
import { readFileSync } from "node:fs";

/** An offset for every port, so that two benchmarks can run at the same time. */
export const PORT_OFFSET: number = Number(process.env["BENCH_PORT_OFFSET"] ?? 0);

export type System = "kvcluster" | "etcd";

export interface Target {
  readonly system: System;
  /** The `host:port` of every member's HTTP API. */
  readonly endpoints: readonly string[];
  /** The bearer token for KVCluster. etcd runs without authentication. */
  readonly token: string;
  /** The CA file for the members' certificates. Without it, clients don't use TLS. */
  readonly caFile?: string;
}

export interface RunningSystem {
  readonly target: Target;
  /** The addresses at which the members serve etcd's API. */
  readonly etcdEndpoints: readonly string[];
  /** Returns the members' process IDs, in the order of their endpoints. */
  readonly pids: () => readonly number[];
  /** Returns the leader's index, or null unless all members report the same leader. */
  leader(): Promise<number | null>;
  /** Kills a member with SIGKILL. */
  kill(member: number): void;
  /** Restarts a killed member, unless a supervisor does that. */
  revive(member: number): void;
  /** Returns a member's readiness URL, which responds with 200 when the member serves. */
  readyUrl(member: number): string;
  stop(): Promise<void>;
}

/** The clock ticks per second in /proc, which are a constant on Linux. */
const TICKS_PER_SECOND = 100;

/** Returns the user and system CPU seconds that the processes have used since they started. */
export function cpuSeconds(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks / TICKS_PER_SECOND;
}

function statusBytes(pid: number, field: "VmRSS" | "RssAnon"): number {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(status)?.[1] ?? 0) * 1024;
}

/** Returns each process's resident memory in bytes. */
export function residentBytes(pids: readonly number[]): readonly number[] {
  return pids.map((pid) => statusBytes(pid, "VmRSS"));
}

/** Returns each process's anonymous memory in bytes, which excludes mapped files. */
export function anonymousBytes(pids: readonly number[]): readonly number[] {
  return pids.map((pid) => statusBytes(pid, "RssAnon"));
}

/** Returns each process's resident memory in bytes, with shared pages divided among their users. */
export function proportionalBytes(pids: readonly number[]): readonly number[] {
  return pids.map((pid) => {
    const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1");
    return Number(/^Pss:\s+(\d+) kB/m.exec(rollup)?.[1] ?? 0) * 1024;
  });
}

/** Returns the milliseconds since a process started, with a resolution of 10 ms. */
export function processAgeMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [uptime = "0"] = readFileSync("/proc/uptime", "latin1").split(" ");
  return Number(uptime) * 1000 - (Number(fields[19]) / TICKS_PER_SECOND) * 1000;
}

/**
 * Polls until `probe` returns true, and returns the ms waited.
 * @throws Error at the deadline
 */
export async function waitFor(
  what: string,
  deadlineMs: number,
  probe: () => Promise<boolean>,
): Promise<number> {
  const startedAt = performance.now();
  for (;;) {
    if (await probe()) return performance.now() - startedAt;
    if (performance.now() - startedAt > deadlineMs) {
      throw new Error(`waiting for ${what} timed out after ${deadlineMs} ms`);
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Reports whether a GET of the URL succeeds within a second. */
export async function responses(url: string): Promise<boolean> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(1000) });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}

/** Waits until all members are ready and report the same leader. Returns the leader's index. */
export async function waitForLeader(running: RunningSystem, deadlineMs: number): Promise<number> {
  let leader: number | null = null;
  await waitFor("one leader and all members ready", deadlineMs, async () => {
    const members = running.target.endpoints.map((_, at) => responses(running.readyUrl(at)));
    leader = (await Promise.all(members)).every(Boolean) ? await running.leader() : null;
    return leader !== null;
  });
  if (leader === null) throw new Error("there is no leader");
  return leader;
}

/** Returns the value that all members report, or null if they disagree. */
export function agreed<T>(reports: readonly (T | null)[]): T | null {
  const [first = null] = reports;
  return first !== null && reports.every((one) => one === first) ? first : null;
}

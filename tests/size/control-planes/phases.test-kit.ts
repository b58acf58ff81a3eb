/** The phases of a run: starting the control planes, measuring their stores, and the faults. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import {
  anonymousBytes,
  cpuSeconds,
  proportionalBytes,
  residentBytes,
} from "../../../bench/compare/running-system.ts";
import { table } from "../../../bench/compare/table.ts";
import { MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import { WAIT_MS } from "../../integration/harness/polling.test-kit.ts";
import type { ShardedStore } from "../../integration/harness/sharded-store.test-kit.ts";
import { ControlPlane, type Request } from "./control-plane.test-kit.ts";
import { namespaceOf, type Stores } from "./stores.test-kit.ts";

/** How long the flood lasts before the move, between the move and the kill, and after the kill. */
const FAULT_MS = 10_000;

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Cost {
  readonly processes: number;
  /** The mean resident memory of all processes together. */
  readonly residentMiB: number;
  /** The part of `residentMiB` that isn't mapped from files, such as the program. */
  readonly anonymousMiB: number;
  /** Like `residentMiB`, but a page that processes share counts only once (PSS). */
  readonly proportionalMiB: number;
  readonly cpuSeconds: number;
  readonly requests: readonly Request[];
}

export interface Faults {
  readonly floodWritesPerSecond: number;
  /** From the signal until the leader's process had ended. */
  readonly kill: Period;
  /** The requests of all tenants except the one that floods, by what happened meanwhile. */
  readonly requests: Readonly<Record<string, readonly Request[]>>;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

async function timed(task: () => Promise<unknown>): Promise<Period> {
  const fromMs = performance.now();
  await task();
  return { fromMs, toMs: performance.now() };
}

function startedIn(planes: readonly ControlPlane[], { fromMs, toMs }: Period): Request[] {
  const all = planes.flatMap(({ requests }) => requests);
  return all.filter(({ startedMs }) => startedMs >= fromMs && startedMs < toMs);
}

export function failed(requests: readonly Request[]): readonly Request[] {
  return requests.filter(({ failure }) => failure !== null);
}

/** Returns a Markdown table with the failures and latencies of each phase. */
export function requestTable(phases: Readonly<Record<string, readonly Request[]>>): string {
  const rows = Object.entries(phases).map(([name, requests]) => {
    const times = requests.map((one) => one.endedMs - one.startedMs).sort((a, b) => a - b);
    const percentiles = [0.5, 0.99, 1].map((share) => times[Math.ceil(share * times.length) - 1]);
    const numbers = [requests.length, failed(requests).length, ...percentiles];
    return [name, ...numbers.map((number) => number?.toFixed(0) ?? "–")];
  });
  return table(["Phase", "Requests", "Failed", "Median, ms", "p99, ms", "Slowest, ms"], rows);
}

/** Starts each tenant's control plane and its load. `cleanup` stops them. */
export async function startPlanes(
  stores: Stores,
  cleanup: AsyncDisposableStack,
): Promise<readonly ControlPlane[]> {
  const planes: ControlPlane[] = [];
  for (const options of stores.tenants) planes.push(cleanup.use(await ControlPlane.start(options)));
  for (const [tenant, plane] of planes.entries()) plane.startLoad(tenant / planes.length);
  return planes;
}

/** Lets the stores warm up for `seconds`, and then measures the steady load for as long. */
export async function measure(
  stores: Stores,
  planes: readonly ControlPlane[],
  seconds: number,
): Promise<Cost> {
  await setTimeout(seconds * 1000);
  const pids = stores.pids();
  const cpuBefore = cpuSeconds(pids);
  let [resident, anonymous, proportional] = [0, 0, 0];
  const period = await timed(async () => {
    for (let second = 0; second < seconds; second += 1) {
      await setTimeout(1000);
      resident += sum(residentBytes(pids));
      proportional += sum(proportionalBytes(pids));
      anonymous += sum(anonymousBytes(pids));
    }
  });
  return {
    processes: pids.length,
    residentMiB: resident / seconds / MIB,
    proportionalMiB: proportional / seconds / MIB,
    anonymousMiB: anonymous / seconds / MIB,
    cpuSeconds: cpuSeconds(pids) - cpuBefore,
    requests: startedIn(planes, period),
  };
}

/** Moves tenant 1 to shard 2. Unlike `store.move`, it waits for nodes that the flood slows down. */
async function moveTenant(store: ShardedStore): Promise<void> {
  const move = { prefix: namespaceOf(1), shard: 2 };
  await store.client().admin.moveRange(move, { timeoutMs: WAIT_MS });
  const { lastMove } = await store.settled({ withinMs: 3 * WAIT_MS, everyMs: 500 });
  assert.deepEqual([lastMove?.to, lastMove?.cancelReason ?? ""], [move.shard, ""]);
}

/** Kills the leader of shard 0, which orders the writes of all shards, and starts it again. */
async function killLeader(store: ShardedStore): Promise<Period> {
  const leader = await store.shard(0).leader();
  const kill = await timed(() => leader.kill());
  await setTimeout(FAULT_MS);
  await store.shard(0).start(leader);
  return kill;
}

/** Tenant 0 floods. Meanwhile tenant 1 moves to shard 2, and then the leader is killed. */
export async function disturb(
  store: ShardedStore,
  [flooder, ...others]: readonly ControlPlane[],
): Promise<Faults> {
  const stop = new AbortController();
  const inject = async () => {
    const flood = await timed(() => setTimeout(FAULT_MS));
    const move = await timed(async () => {
      await moveTenant(store);
      await setTimeout(FAULT_MS);
    });
    const kill = await killLeader(store);
    return { flood, move, kill, endedMs: performance.now() };
  };
  const [writes = 0, { flood, move, kill, endedMs }] = await Promise.all([
    flooder?.flood(stop.signal),
    inject().finally(() => stop.abort()),
  ]);
  assert.ok(writes > 0, "the flood has written nothing");
  await Promise.all(others.map((plane) => plane.stopLoad()));
  return {
    floodWritesPerSecond: (1000 * writes) / (endedMs - flood.fromMs),
    kill,
    requests: {
      "One tenant floods": startedIn(others, flood),
      "Another one moves, too": startedIn(others, move),
      "The leader is killed, too": startedIn(others, { fromMs: move.toMs, toMs: endedMs }),
    },
  };
}

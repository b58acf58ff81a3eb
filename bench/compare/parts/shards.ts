/**
 * Measures the gains and costs of sharding. More processes can't be faster on the same cores, so
 * each node gets the same CPU quota, which stands in for a machine of its own.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { KVStoreClient } from "@kvcluster/client";
import { environmentWith } from "../../../tests/integration/harness/memory-limit.test-kit.ts";
import type { TestNode } from "../../../tests/integration/harness/node.test-kit.ts";
import { ShardedStore } from "../../../tests/integration/harness/sharded-store.test-kit.ts";
import { limitCpu } from "../../cpu-quota.ts";
import {
  type BenchContext,
  median,
  milliseconds,
  type Part,
  type PartReport,
  rate,
} from "../bench-context.ts";
import { table } from "../table.ts";
import { type Load, type Result, runLoad } from "./go-client.ts";

/** Each node's CPU quota, in cores. With 12 nodes on 2 cores, half a core is left for clients. */
const CORES_PER_NODE = 0.12;
/** Keys are this prefix plus six digits. They're moved between shards in blocks of 1,000. */
const PREFIX = "bench/256/";
const BLOCKS = 6;
const IN_FLIGHT_PER_NODE = 128;
const data = { valueBytes: 256, keys: 1000 * BLOCKS };
const program = join(import.meta.dirname, "../../../node/dist/main.js");
const MOVES_PER_ROUND = 34;
const LONE_WRITES_PER_ROUND = 150;

const LAYOUTS = [
  { title: "Unsharded", shards: 1, nodes: 3 },
  { title: "Unsharded (the control)", shards: 1, nodes: 9 },
  { title: "Two shards", shards: 2, nodes: 3 },
  { title: "Three shards", shards: 3, nodes: 3 },
] as const;

function describeTimes(ms: readonly number[]): string {
  const p99 = ms.toSorted((a, b) => a - b)[Math.ceil(0.99 * ms.length) - 1] ?? 0;
  return `${milliseconds(median(ms))} ms at the median and ${milliseconds(p99)} ms at p99`;
}

class Subject {
  readonly store: ShardedStore;
  readonly #context: BenchContext;

  constructor(context: BenchContext, { shards, nodes }: (typeof LAYOUTS)[number]) {
    // Reloads key files every 2 s. The tests' 100 ms would use up much of a node's CPU quota.
    const settings = { auth: { reloadMs: 2000 }, sharding: shards === 1 ? { shard: -1 } : {} };
    const environment = environmentWith(1024);
    this.store = new ShardedStore(shards, {
      nodes,
      servesEtcd: true,
      settings,
      environment,
      program,
    });
    this.#context = context;
  }

  async start(): Promise<void> {
    const { store } = this;
    const count = store.shards.length;
    await store.form();
    if (count > 1) await store.configure(count);
    for (let block = BLOCKS / count; block < BLOCKS; block += 1) {
      await store.move(`${PREFIX}00${block}`, Math.floor((block * count) / BLOCKS));
    }
    await this.run({ load: "grpc fill" });
    // Warms up without CPU quotas, because V8's compilation in every process would use them up.
    await this.run({
      load: "grpc put",
      seconds: (this.#context.sizes.firstSeconds * store.nodes.length) / 2,
    });
  }

  async run(
    load: Pick<Load, "load"> & Partial<Load>,
    via: readonly TestNode[] = this.store.nodes,
  ): Promise<Result> {
    const target = {
      system: "kvcluster",
      token: await this.store.shard(0).adminToken(),
      endpoints: [],
    } as const;
    const etcdEndpoints = via.map(({ etcdAddress }) => etcdAddress);
    const on = { target, etcdEndpoints, pids: () => this.store.nodes.map(({ pid }) => pid) };
    return await runLoad(this.#context, on, {
      ...data,
      inFlight: IN_FLIGHT_PER_NODE * via.length,
      ...load,
    });
  }

  async putsWithQuota(): Promise<Result> {
    const { seconds, warmUpSeconds } = this.#context.sizes;
    using limits = new DisposableStack();
    for (const { pid } of this.store.nodes) limits.use(limitCpu(pid, CORES_PER_NODE));
    return await this.run({ load: "grpc put", seconds, warmUpSeconds: warmUpSeconds / 2 });
  }

  /** Compares the CPU time of a get through the key's own shard and through another shard. */
  async compareGets(): Promise<string> {
    const { rounds, seconds } = this.#context.sizes;
    const load = { load: "grpc get", keys: 1000, seconds: seconds / 2 };
    const costs: [number[], number[]] = [[], []];
    for (let round = -1; round < rounds; round += 1) {
      for (const [shard, own] of costs.entries()) {
        const { cpuMicros } = await this.run(load, this.store.shard(shard).nodes);
        if (round >= 0) own.push(cpuMicros);
      }
    }
    const [local, remote] = [median(costs[0]), median(costs[1])];
    const both =
      `${rate(local)} µs of CPU through a node of its own shard, ` +
      `and ${rate(remote)} µs through another`;
    return `A get costs ${both}: ${(remote / local).toFixed(2)} ×.`;
  }

  /** Compares the latency of single writes to shards 1 and 2 with that of an unsharded store. */
  async compareLoneWrites(baseline: Subject): Promise<string> {
    const [one, other] = [`${PREFIX}003000`, `${PREFIX}005000`];
    const value = "v".repeat(data.valueBytes);
    const puts = [one, other].map((key) => ({ type: "put", key, value }) as const);
    const timed = async (write: () => Promise<unknown>): Promise<number> => {
      const startedMs = performance.now();
      await write();
      return performance.now() - startedMs;
    };
    const ratioOf = async (write: (client: KVStoreClient) => Promise<unknown>): Promise<string> => {
      const [own, base]: [number[], number[]] = [[], []];
      // Go through every node in turn, as a client behind a Service does.
      for (let count = 0; count < LONE_WRITES_PER_ROUND * this.#context.sizes.rounds; count += 1) {
        own.push(await timed(() => write(this.#clientAt(count))));
        base.push(await timed(() => write(baseline.#clientAt(count))));
      }
      const ratio = (median(own) / median(base)).toFixed(2);
      return `${milliseconds(median(own))} ms (${milliseconds(median(base))}): ${ratio} ×`;
    };
    const put = await ratioOf((client) => client.put(one, value));
    const txn = await ratioOf((client) =>
      client.txn({ if: [{ key: one, exists: true }], do: puts }),
    );
    return `A lone put takes ${put}. A transaction over two shards takes ${txn}.`;
  }

  #clientAt(count: number): KVStoreClient {
    const { nodes } = this.store;
    return this.store.shard(0).at(nodes[count % nodes.length] ?? assert.fail("no nodes"));
  }

  /** Measures the slowest write during each range move, an upper bound for the move's pause. */
  async measurePauses(): Promise<string> {
    const { store } = this;
    const slowest = [0];
    const all: number[] = [];
    let isMoving = true;
    const write = async (): Promise<void> => {
      for (let count = 0; isMoving; count += 1) {
        const startedMs = performance.now();
        await store
          .via(count % 3)
          .put(`${PREFIX}000${100 + (count % 900)}`, "v".repeat(data.valueBytes));
        const tookMs = performance.now() - startedMs;
        all.push(tookMs);
        slowest.push(Math.max(slowest.pop() ?? 0, tookMs));
      }
    };
    const move = async (): Promise<void> => {
      for (let count = 1; count <= MOVES_PER_ROUND * this.#context.sizes.rounds; count += 1) {
        if (count > 1) slowest.push(0);
        await store.move(`${PREFIX}000`, count % 3, { everyMs: 400 });
      }
      isMoving = false;
    };
    await Promise.all([move(), write()]);
    return (
      `In ${slowest.length} moves of 1,000 keys under one writer, ` +
      `a move's slowest write took ${describeTimes(slowest)}. ` +
      `All writes took ${describeTimes(all)}.`
    );
  }
}

async function run(context: BenchContext): Promise<PartReport> {
  const rows: string[][] = [];
  const notes: string[] = [];
  // An unsharded baseline runs at the same time as each layout, as the machine's speed drifts.
  const baseline = new Subject(context, LAYOUTS[0]);
  await using stores = new AsyncDisposableStack();
  stores.defer(() => baseline.store.destroy());
  await baseline.start();
  for (const layout of LAYOUTS.slice(1).reverse()) {
    const subject = new Subject(context, layout);
    await using own = new AsyncDisposableStack();
    own.defer(() => subject.store.destroy());
    await subject.start();
    const pairs: (readonly [Result, Result])[] = [];
    while (pairs.length < context.sizes.rounds)
      pairs.push(await Promise.all([subject.putsWithQuota(), baseline.putsWithQuota()]));
    const both = (metric: keyof Result): string =>
      `${rate(median(pairs.map(([one]) => one[metric])))} ` +
      `(${rate(median(pairs.map(([, one]) => one[metric])))})`;
    const ratio = median(pairs.map(([one, base]) => one.perSecond / base.perSecond));
    rows.push([
      layout.title,
      `${layout.shards * layout.nodes}`,
      `**${ratio.toFixed(2)}**`,
      both("perSecond"),
      both("cpuMicros"),
    ]);
    if (layout.shards === 3) {
      notes.push(await subject.compareLoneWrites(baseline));
      notes.push(await subject.compareGets(), await subject.measurePauses());
    }
    context.say(
      `  ${[rows.at(-1)?.join(" | "), ...(layout.shards === 3 ? notes : [])].join("\n  ")}`,
    );
  }
  const head = ["Layout", "Nodes", "× three unsharded nodes", "Puts per second", "CPU µs"];
  const setup =
    `Each node has a quota of ${CORES_PER_NODE} cores, ` +
    `and ${IN_FLIGHT_PER_NODE} puts in flight. ` +
    "The unsharded nodes (in parentheses) run at the same time. Without quotas:";
  return { text: `${table(head, rows)}\n\n${setup}\n\n- ${notes.join("\n- ")}` };
}

export const shardsPart: Part = { name: "shards", title: "Shards", run };

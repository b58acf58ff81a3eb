/**
 * Clients that take one lock in turn, a process of its own: each takes it again as soon as it has
 * released it. Reports how long the lock was free between two holders. Run by
 * parts/coordination.ts.
 */
import { KVStoreClient } from "@kvcluster/client";
import { openConnection } from "./connections.ts";
import { lockKeyOf } from "./etcd-messages.ts";
import { Latencies } from "./latency.ts";
import { PERCENTILES, TOKEN_VARIABLE } from "./load-order.ts";
import { ask, type System } from "./protocol.ts";

export interface LockOrder {
  readonly system: System;
  readonly endpoints: readonly string[];
  readonly clients: number;
  readonly seconds: number;
}

export interface LockResult {
  readonly perSecond: number;
  readonly p50: number;
  readonly p99: number;
}

type Release = () => Promise<unknown>;

const order: LockOrder = JSON.parse(process.argv[2] ?? "");
const token = process.env[TOKEN_VARIABLE] ?? "";

/** By etcd's own lock service. */
async function etcdLocker(index: number): Promise<() => Promise<Release>> {
  const connection = openConnection({ ...order, token }, index);
  await connection.ready;
  const lease = 1_000_000 + index;
  await ask(connection, { kind: "grant", lease });
  return async () => {
    const key = lockKeyOf(await ask(connection, { kind: "lock", lease }));
    return () => ask(connection, { kind: "unlock", key });
  };
}

async function kvClusterLocker(index: number): Promise<() => Promise<Release>> {
  const endpoint = `http://${order.endpoints[index % order.endpoints.length]}`;
  const client = new KVStoreClient({ endpoints: [endpoint], auth: { token } });
  return async () => {
    const lock = await client.lock("bench", { ttlMs: 60_000 });
    return () => lock.release();
  };
}

const latencies = new Latencies();
const endsAt = performance.now() + order.seconds * 1000;
let freeSince = performance.now();

async function compete(take: () => Promise<Release>): Promise<void> {
  while (performance.now() < endsAt) {
    const release = await take();
    latencies.add(performance.now() - freeSince);
    freeSince = performance.now();
    await release();
  }
}

const open = order.system === "etcd" ? etcdLocker : kvClusterLocker;
const lockers = await Promise.all(Array.from({ length: order.clients }, (_, at) => open(at)));
await Promise.all(lockers.map(compete));
const [p50 = 0, p99 = 0] = latencies.percentiles(PERCENTILES);
const result: LockResult = { perSecond: latencies.count / order.seconds, p50, p99 };
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit(0);

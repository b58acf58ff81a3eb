/** The keys of the large store, and loads that write them at full speed with etcd's Go client. */
import assert from "node:assert/strict";
import { buildGoClient, type Load, runLoad } from "../../../bench/compare/parts/go-client.ts";
import type { TestCluster } from "../../integration/harness/cluster.test-kit.ts";

export const KEYS: number = Number(process.env["KEYS"] || 20_000_000);
assert.ok(KEYS > 0 && KEYS % 100_000 === 0, "KEYS must be a multiple of 100000");

export const VALUE_BYTES = 500;

/** Returns the key with a number. Keys sort by number, and each tenth shares a directory. */
export function keyOf(number: number): string {
  return `data/${Math.floor((10 * number) / KEYS)}/${String(number).padStart(9, "0")}`;
}

export const LIVE_BYTES: number = KEYS * (keyOf(0).length + VALUE_BYTES);

/** Runs a load on the large store's keys, and returns its rate. Fails at the first error. */
async function send(cluster: TestCluster, load: Omit<Load, "valueBytes">): Promise<number> {
  await buildGoClient(cluster);
  const etcdEndpoints = cluster.runningMembers().map((node) => node.etcdAddress);
  const target = { system: "kvcluster", endpoints: [], token: await cluster.adminToken() } as const;
  const data = { valueBytes: VALUE_BYTES, keysPerDirectory: KEYS / 10, timeoutMs: 90 * 60_000 };
  const on = { target, etcdEndpoints, pids: () => [] };
  return (await runLoad(cluster, on, { ...load, ...data })).perSecond;
}

export async function fill(cluster: TestCluster, keys: number): Promise<void> {
  await send(cluster, { load: "grpc fill-batches", inFlight: 8, keys });
}

/** 256 clients overwrite the first `keys` keys at random. Returns puts per second. */
export function putRate(cluster: TestCluster, keys: number, ms: number): Promise<number> {
  return send(cluster, { load: "grpc put", inFlight: 256, keys, seconds: ms / 1000 });
}

/** The keys of the large store, and closed loops that write them as fast as it allows. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { openConnections } from "../../../bench/compare/connections.ts";
import { ask, type Operation } from "../../../bench/compare/protocol.ts";
import { seed } from "../../budget.test-kit.ts";
import type { TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";

export const KEYS: number = Number(process.env["KEYS"] || 20_000_000);
assert.ok(KEYS > 0 && KEYS % 100_000 === 0, "KEYS must be a multiple of 100000");

export const VALUE_BYTES = 500;
const PUTS_PER_BATCH = 125;
const value = randomBytes(VALUE_BYTES);
const random = new Random(seed);

/** Returns the key with a number. Keys sort by number, and each tenth shares a directory. */
export function keyOf(number: number): string {
  return `data/${Math.floor((10 * number) / KEYS)}/${String(number).padStart(9, "0")}`;
}

export const LIVE_BYTES: number = KEYS * (keyOf(0).length + VALUE_BYTES);

/** Sends operations until `next` returns null. Fails at the first error, without a retry. */
async function send(cluster: TestCluster, clients: number, next: () => Operation | null) {
  const endpoints = cluster.runningMembers().map((node) => new URL(node.clientAddress).host);
  const target = { system: "kvcluster", endpoints, token: await cluster.adminToken() } as const;
  const connections = await openConnections(target, clients);
  try {
    await Promise.all(
      connections.map(async (connection) => {
        for (let operation = next(); operation !== null; operation = next()) {
          await ask(connection, operation);
        }
      }),
    );
  } finally {
    for (const connection of connections) connection.close();
  }
}

export function fill(cluster: TestCluster, keys: number): Promise<void> {
  let filled = 0;
  const put = () => ({ key: keyOf(filled++), value });
  return send(cluster, 8, () =>
    filled < keys ? { kind: "batch", puts: Array.from({ length: PUTS_PER_BATCH }, put) } : null,
  );
}

/** 256 clients overwrite the first `keys` keys at random. Returns puts per second. */
export async function putRate(cluster: TestCluster, keys: number, ms: number): Promise<number> {
  const startedMs = performance.now();
  let puts = 0;
  await send(cluster, 256, () => {
    if (performance.now() - startedMs > ms) return null;
    puts += 1;
    return { kind: "put", key: keyOf(random.integer(0, keys - 1)), value };
  });
  return (1000 * puts) / (performance.now() - startedMs);
}

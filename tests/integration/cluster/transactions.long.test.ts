/** Tests that transactions on three real nodes lose no update between reading and writing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";

const onShared = shareCluster();

/** Adds one if nobody else has changed the counter since it was read. */
async function increment(client: KVStoreClient): Promise<boolean> {
  const entry = await client.get("counter");
  const value = String(Number(entry?.text() ?? 0) + 1);
  const { succeeded } = await client.txn({
    if: [
      entry === null ? { key: "counter", exists: false } : { key: "counter", value: entry.value },
    ],
    do: [{ type: "put", key: "counter", value }],
  });
  return succeeded;
}

test(
  "concurrent transactions lose no update, and one of them always succeeds",
  DEADLINE,
  onShared(async (cluster, t) => {
    const clients = cluster.nodes.map((node) => cluster.at(node));
    let attempts = 0;
    const worker = async (client: KVStoreClient): Promise<void> => {
      for (let done = 0; done < 20; attempts += 1) if (await increment(client)) done += 1;
    };
    await Promise.all([...clients, ...clients].map(worker));
    const [client] = clients;
    assert.equal((await client?.get("counter"))?.text(), "120");
    t.diagnostic(`${attempts} transactions for 120 increments`);
  }),
);

test(
  "transactions that read and write a range see each other's changes atomically",
  DEADLINE,
  onShared(async (cluster) => {
    const clients = cluster.nodes.map((node) => cluster.at(node));
    const append = async (client: KVStoreClient, round: number): Promise<void> => {
      const { results } = await client.txn({
        do: [
          { type: "get", prefix: "queue/" },
          { type: "put", key: `queue/${round}`, value: "x" },
          { type: "get", prefix: "queue/" },
        ],
      });
      const [before, , after] = results;
      assert.ok(before?.type === "get" && after?.type === "get");
      assert.equal(after.entries.length, before.entries.length + 1);
    };
    const rounds = Array.from({ length: 30 }, (_, round) => round);
    await Promise.all(
      clients.map(async (client, at) => {
        for (const round of rounds) if (round % 3 === at) await append(client, round);
      }),
    );
    const counted = await cluster.client().txn({ do: [{ type: "get", prefix: "queue/" }] });
    assert.ok(counted.results[0]?.type === "get");
    assert.equal(counted.results[0].entries.length, rounds.length);
  }),
);

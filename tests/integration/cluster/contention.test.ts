/** Transactions, locks and watches of many clients at all nodes of a restored cluster. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { lockWithEtcd } from "../harness/etcd-lock.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";

const network = new FaultNetwork();
const settings = { raft: { electionTimeoutMs: 700 } };
const onShared = shareCluster({ isRestored: true, servesEtcd: true, network, settings });
after(() => network.close());

const TTL_MS = 60_000;

/** Runs `count` tasks at once, spread over the nodes. */
function together<T>(
  cluster: TestCluster,
  count: number,
  task: (client: KVStoreClient, n: number) => Promise<T>,
): Promise<T[]> {
  const clients = cluster.nodes.map((node) => cluster.client([node], { timeoutMs: 60_000 }));
  const run = (n: number): Promise<T> => task(clients[n % clients.length] ?? assert.fail(), n);
  return Promise.all(Array.from({ length: count }, (_, n) => run(n)));
}

function queued(client: KVStoreClient, name: string, count: number): Promise<unknown> {
  return eventually(`${count} keys in the queue`, async () => {
    let keys = 0;
    for await (const _ of client.list({ prefix: `${name}/` })) keys += 1;
    return keys === count;
  });
}

test(
  "concurrent swaps of one key each return the preceding value, and watches see all of them despite compactions",
  DEADLINE,
  onShared(async (cluster) => {
    const client = cluster.client();
    const { revision: first } = await client.put("chain", "first");
    let resumed = 0;
    const onStatus = (error: unknown): void => {
      if (error === null) resumed += 1;
    };
    const watches = together(cluster, 3, async (one) => {
      const values: string[] = [];
      for await (const { changes } of one.watch({ key: "chain", revision: first + 1, onStatus })) {
        if (values.push(changes[0]?.entry?.text() ?? "") === 300) break;
      }
      return values;
    });
    await eventually("the watches are open", () => resumed === 3);
    const swaps = await together(cluster, 300, async (one, n) => {
      const swap = { type: "put", key: "chain", value: `${n}`, returnPrevious: true } as const;
      const { revision, results } = await one.txn({ do: [swap] });
      // The compaction may fail, because a later revision may already be compacted.
      if (n % 10 === 0) await one.compact(revision).catch(() => undefined);
      return {
        revision,
        value: `${n}`,
        previous: results[0]?.type === "put" && results[0].previous?.text(),
      };
    });
    swaps.sort((a, b) => a.revision - b.revision);
    const values = swaps.map(({ value }) => value);
    assert.deepEqual(
      swaps.map(({ previous }) => previous),
      ["first", ...values.slice(0, -1)],
    );
    assert.deepEqual(await watches, [values, values, values]);
  }),
);

test(
  "concurrent compare-and-swap increments lose no update",
  DEADLINE,
  onShared(async (cluster) => {
    await cluster.client().put("count", "0");
    await together(cluster, 30, async (client) => {
      for (let seen = "0"; ; ) {
        const { succeeded, results } = await client.txn({
          if: [{ key: "count", value: seen }],
          do: [{ type: "put", key: "count", value: `${Number(seen) + 1}` }],
          else: [{ type: "get", key: "count" }],
        });
        if (succeeded) return;
        seen = (results[0]?.type === "get" && results[0].entries[0]?.text()) || assert.fail();
      }
    });
    assert.equal((await cluster.client().get("count"))?.text(), "30");
  }),
);

test(
  "KVCluster's client and etcd's lock API can share one lock, and acquire it in the order of their requests",
  DEADLINE,
  onShared(async (cluster, { signal }) => {
    const token = cluster.token("tests");
    const holders: number[] = [];
    await together(cluster, 12, async (client, n) => {
      const address = cluster.nodes[n % 3]?.etcdAddress ?? "";
      const lock = await (n % 2 === 0
        ? client.lock("mixed", { ttlMs: TTL_MS })
        : lockWithEtcd(client, "mixed", { address, token, ttlMs: TTL_MS, signal }));
      holders.push(lock.token);
      await client.put("work", "");
      assert.equal(holders.at(-1), lock.token, "somebody else took the lock meanwhile");
      await lock.release();
    });
    assert.deepEqual(
      holders,
      holders.toSorted((a, b) => a - b),
    );
  }),
);

test(
  "deleting a lock's keys revokes it from its holder without granting it to a waiter",
  DEADLINE,
  onShared(async (cluster) => {
    const client = cluster.client();
    const { signal } = await client.lock("stuck", { ttlMs: TTL_MS });
    const isLost = once(signal, "abort");
    const waiters = [1, 2, 3].map(() =>
      assert.rejects(client.lock("stuck", { ttlMs: TTL_MS }), { code: "LEASE_LOST" }),
    );
    await queued(client, "stuck", 4);
    await client.deleteRange({ prefix: "stuck/" });
    await Promise.all([isLost, ...waiters]);
    await (await client.lock("stuck", { ttlMs: TTL_MS })).release();
  }),
);

test(
  "a watch resumes after a Last-Event-ID of 16 digits",
  DEADLINE,
  onShared(async (cluster) => {
    const { revision } = await cluster.client().put("sse", "");
    assert.equal(String(revision).length, 16);
    const headers = {
      authorization: `Bearer ${cluster.token("tests")}`,
      "last-event-id": `${revision}`,
    };
    const response = await fetch(`${cluster.nodes[0]?.clientAddress}/v1/watch?key=sse`, {
      headers,
    });
    assert.equal(response.status, 200);
    await response.body?.cancel();
  }),
);

if (isLong) {
  test(
    "client caches and lock waiters switch away from a partitioned node, whose stale reads never go back in time",
    DEADLINE,
    onShared(async (cluster) => {
      const leader = await cluster.leader();
      const [victim = assert.fail()] = cluster.others(leader);
      const admin = cluster.client([leader]);
      await admin.put("flag", "old");
      const held = await admin.lock("cut", { ttlMs: TTL_MS });
      const trapped = await cluster.client([victim]).cache({ prefix: "flag" });
      // Clients pick their nodes at random. With this many, at least one uses the partitioned node.
      const clients = Array.from({ length: 12 }, () => cluster.client());
      const caches = await Promise.all(clients.map((client) => client.cache({ prefix: "flag" })));
      const waiters = clients.map(async (client) =>
        (await client.lock("cut", { ttlMs: TTL_MS })).release(),
      );
      await queued(admin, "cut", 13);
      for (const { name } of cluster.others(victim)) {
        network.set(name, victim.name, { type: "held" });
        network.set(victim.name, name, { type: "held" });
      }
      await admin.put("flag", "new");
      await held.release();
      await Promise.all(waiters);
      await eventually("all caches are current", () =>
        caches.every((one) => one.get("flag")?.text() === "new"),
      );
      await eventually(
        "the cache knows",
        () => trapped.interruption?.code === "STALENESS_EXCEEDED",
      );
      const stale = () => cluster.at(victim).get("flag", { consistency: "stale", timeoutMs: 1000 });
      assert.equal((await stale())?.text(), "old");
      await victim.kill();
      victim.start();
      const served = await eventually("the node has started", () =>
        stale().then(
          (entry) => entry?.text() ?? "nothing",
          ({ code }) => (code === "STALENESS_EXCEEDED" ? "an error" : false),
        ),
      );
      assert.match(String(served), /old|an error/);
      network.heal();
      await eventually("the cache has resumed", () => trapped.get("flag")?.text() === "new");
      assert.equal(trapped.interruption, null);
    }),
  );
}

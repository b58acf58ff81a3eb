/** Tests elections, barriers, counters and caches while leaders die and history is compacted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Entry, type KVStoreClient, UnknownOutcomeError } from "@kvcluster/client";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, stopLoad } from "../harness/load.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const TTL_MS = 8_000;

async function restartLeader(cluster: TestCluster): Promise<void> {
  const leader = await cluster.leader();
  await leader.kill();
  await cluster.start(leader);
}

async function listAll(client: KVStoreClient, prefix: string): Promise<readonly Entry[]> {
  return Array.fromAsync(client.list({ prefix }));
}

test(
  "an election passes from one process to the next, and everyone sees who leads",
  DEADLINE,
  onShared(async (cluster) => {
    const [first, second, observer] = [cluster.client(), cluster.client(), cluster.client()];
    const seen: (Entry | null)[] = [];
    const observe = async (): Promise<void> => {
      for await (const leader of observer.leaders("scheduler")) {
        seen.push(leader);
        if (leader?.text() === "second") break;
      }
    };
    const observing = observe();
    // As in etcd, the candidates are the keys under "scheduler/", and no others.
    await observer.set("scheduler", "");
    await observer.set("scheduler0/7", "");
    const one = await first.elect("scheduler", { ttlMs: TTL_MS, value: "first" });
    const next = second.elect("scheduler", { ttlMs: TTL_MS, value: "second" });
    await restartLeader(cluster);
    assert.equal(one.signal.aborted, false, `lost: ${one.signal.reason}`);
    first.abort();
    const two = await next;
    assert.ok(two.token > one.token);
    assert.ok(one.signal.aborted, "the next one leads while the one before believes it does");
    await observing;
    const leaders = seen.filter((leader) => leader !== null);
    assert.deepEqual(
      leaders.map((leader) => [leader.text(), leader.createRevision]),
      [
        ["first", one.token],
        ["second", two.token],
      ],
    );
    await two.release();
  }),
);

test(
  "no client passes a barrier before all have arrived, in any round, while a leader dies",
  DEADLINE,
  onShared(async (cluster) => {
    const clients = [cluster.client(), cluster.client(), cluster.client()];
    const rounds = 6;
    const reached = clients.map(() => 0);
    const run = async (client: KVStoreClient, index: number): Promise<void> => {
      for (let round = 1; round <= rounds; round += 1) {
        reached[index] = round;
        // No client fails in this test, so use a TTL that can't expire even on a slow machine.
        await client.barrier("phase", { count: clients.length, ttlMs: 60_000 });
        assert.ok(Math.min(...reached) >= round, `round ${round} began with ${reached}`);
      }
    };
    await Promise.all([...clients.map(run), restartLeader(cluster)]);
    const waiters = await listAll(cluster.client(), "phase/");
    assert.deepEqual(
      waiters.map((entry) => entry.keyText()),
      ["phase/0"],
      "everyone has left",
    );
  }),
);

test(
  "a counter includes every acknowledged increment, even across a leader change",
  DEADLINE,
  onShared(async (cluster, t) => {
    let [counted, unknown] = [0, 0];
    const { promise: isWarm, resolve } = Promise.withResolvers<void>();
    let isOver = false;
    const count = async (client: KVStoreClient): Promise<void> => {
      while (!isOver) {
        try {
          await client.increment("visits", { by: 2, timeoutMs: 60_000 });
          counted += 1;
          if (counted === 20) resolve();
        } catch (error) {
          if (!(error instanceof UnknownOutcomeError)) throw error;
          unknown += 1;
        }
      }
    };
    const counting = Promise.all([1, 2, 3].map(() => count(cluster.client())));
    await Promise.race([isWarm, counting]);
    await restartLeader(cluster);
    isOver = true;
    await counting;
    const total = Number((await cluster.client().get("visits"))?.text()) / 2;
    t.diagnostic(`${counted} counted, ${unknown} unknown, ${total} in the store`);
    assert.ok(total >= counted && total <= counted + unknown);
  }),
);

/** Every entry with its revision, in the order of the keys. */
function summary(entries: readonly Entry[]): readonly string[] {
  return entries.map((entry) => `${entry.keyText()} ${entry.modRevision} ${entry.text()}`).sort();
}

test(
  "a client cache matches the store while nodes die and history is compacted",
  DEADLINE,
  onShared(async (cluster, t) => {
    const client = cluster.client();
    /** The state that a consumer derives from the change notifications alone. */
    const derived = new Map<string, Entry>();
    await using cache = await cluster.client().cache({
      prefix: "load/",
      onChange: ({ changes }) => {
        for (const { key, entry, previous } of changes) {
          const name = Buffer.from(key).toString();
          assert.equal(previous?.modRevision, derived.get(name)?.modRevision);
          if (entry === null) derived.delete(name);
          else derived.set(name, entry);
        }
      },
    });
    const load = await startLoad(cluster);
    await load.progresses();
    for (const node of cluster.nodes) {
      await node.kill();
      await load.progresses();
      const { revision } = await eventually("a write", () => client.put("other", ""));
      await eventually("history is compacted", () => client.compact(revision));
      await cluster.start(node);
    }
    await stopLoad(load);
    const { revision } = await client.put("load/end", "");
    await eventually("the cache has the last change", () => cache.revision >= revision);
    const stored = summary(await listAll(client, "load/"));
    assert.deepEqual(summary(cache.entries()), stored);
    assert.deepEqual(summary([...derived.values()]), stored);
    t.diagnostic(`${load.written} writes, ${stored.length} keys`);
  }),
);

/** Tests that no lease or lock ends early when leaders die or are paused. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const TTL_MS = 8_000;

async function exists(client: KVStoreClient, key: string): Promise<boolean> {
  return (await client.get(key)) !== null;
}

test(
  "a renewed lease outlives its leaders, and its keys are deleted once renewals stop",
  DEADLINE,
  onShared(async (cluster) => {
    const owner = cluster.client();
    const lease = await owner.lease({ ttlMs: TTL_MS });
    for (const key of ["here/a", "here/b"]) await owner.set(key, "", { lease: lease.id });
    const dead = await cluster.leader();
    await dead.kill();
    await pause(TTL_MS + 1_000);
    await cluster.start(dead);
    // A paused leader wakes up with an outdated term and lease timers, and must not use them.
    const asleep = await cluster.leader();
    asleep.pause();
    await pause(TTL_MS + 1_000);
    asleep.resume();
    await pause(1_000);
    assert.equal(lease.signal.aborted, false, `lost: ${lease.signal.reason}`);
    const other = cluster.client();
    assert.ok(await exists(other, "here/a"));
    const safeUntilMs = performance.now() + lease.remainingMs();
    owner.abort();
    await eventually("the lease ends", async () => !(await exists(other, "here/a")));
    // Check only a lower bound on the time, which a busy machine can't break.
    assert.ok(performance.now() >= safeUntilMs, "it ended while its owner relied on it");
    assert.equal(await exists(other, "here/b"), false, "all keys go at once");
  }),
);

test(
  "the next waiter gets a lock when its holder releases it or fails",
  DEADLINE,
  onShared(async (cluster) => {
    const [first, second, third] = [cluster.client(), cluster.client(), cluster.client()];
    const one = await first.lock("job", { ttlMs: TTL_MS });
    const order: string[] = [];
    const take = async (name: string, client: KVStoreClient): Promise<number> => {
      const lock = await client.lock("job", { ttlMs: TTL_MS });
      order.push(name);
      return lock.token;
    };
    const waitsFor = (count: number): Promise<true> =>
      eventually(`${count} in line`, async () => {
        let keys = 0;
        for await (const _ of first.list({ prefix: "job/", keysOnly: true })) keys += 1;
        return keys === count;
      });
    const two = take("second", second);
    await waitsFor(2);
    const three = take("third", third);
    await waitsFor(3);
    assert.deepEqual(order, []);
    await one.release();
    assert.ok((await two) > one.token);
    second.abort();
    assert.ok((await three) > (await two));
    assert.deepEqual(order, ["second", "third"]);
  }),
);

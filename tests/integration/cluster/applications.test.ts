/** What applications rely on: watches that skip nothing, counters, shared connections and CORS. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { type Connect, KVStoreClient } from "@kvcluster/client";
import {
  DEADLINE,
  onCluster,
  shareCluster,
  type TestCluster,
} from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const origin = "https://shop.example";
const onShared = shareCluster({ nodes: 1, settings: { cors: { origins: [origin] } } });

/** Returns a client whose nth connection opens once `before(n)` has resolved. */
function clientOf(cluster: TestCluster, before: (count: number) => unknown): KVStoreClient {
  let count = 0;
  const open: Connect = async (host, port) => {
    count += 1;
    await before(count);
    return connect(port, host);
  };
  const endpoints = cluster.node("node-1").clientAddress;
  return new KVStoreClient({ endpoints, auth: { token: cluster.token("shop") }, connect: open });
}

test(
  "a watch has its client's writes that overtake it, and nothing from before",
  DEADLINE,
  onShared(async (cluster) => {
    const key = "watched/a";
    const writes: readonly (readonly [number, (store: KVStoreClient, lease: string) => unknown])[] =
      [
        [1, (store) => store.set(key, "")],
        [1, (store) => store.delete(key)],
        [1, (store) => store.deleteRange({ prefix: key })],
        [1, (store) => store.increment(key)],
        [1, (store) => store.batch([{ type: "delete", key }])],
        [1, (store) => store.txn({ do: [{ type: "txn", do: [{ type: "delete", key }] }] })],
        [1, (store, lease) => store.leases.revoke(lease)],
        [0, (store) => store.delete("watched/none")],
        [0, (store) => store.txn({ do: [{ type: "get", key }] })],
      ];
    const other = cluster.client();
    for (const [changes, write] of writes) {
      const { id: lease } = await other.leases.grant({ ttlMs: 600_000 });
      const { revision } = await other.set(key, "0", { lease });
      const [connecting, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      await using store = clientOf(cluster, (count) => {
        connecting.resolve();
        return count === 1 ? written.promise : null;
      });
      const watch = store.watch({ prefix: "watched/", untilRevision: revision + changes + 1 });
      await connecting.promise;
      await write(store, lease);
      written.resolve();
      await watch;
      await other.set("watched/last", "");
      const seen = await Array.fromAsync(watch, (one) => one.revision - revision);
      assert.deepEqual(seen, changes === 0 ? [1] : [1, 2], String(write));
    }
  }),
);

test("awaiting a watch that can't be created fails in time, and ends it", async () => {
  await using store = new KVStoreClient({ endpoints: "127.0.0.1:1", limits: { timeoutMs: 100 } });
  const watch = store.watch();
  await assert.rejects(async () => await watch, { retryable: true });
  assert.equal((await watch.next()).done, true);
});

/** Returns the status of a watch, and its first event or its problem document. */
async function firstEvent(address: string, headers: Record<string, string>): Promise<string> {
  const response = await fetch(`${address}/v1/watch?prefix=events/`, { headers });
  for await (const chunk of response.body ?? []) return `${response.status} ${Buffer.from(chunk)}`;
  assert.fail("the response is empty");
}

test(
  "a watch resumes only after an event of this store",
  DEADLINE,
  onShared(async (cluster) => {
    const authorization = `Bearer ${cluster.token("shop")}`;
    const after = (id: string) =>
      firstEvent(cluster.node("node-1").clientAddress, { authorization, "last-event-id": id });
    const { revision } = await cluster.client().set("events/a", "");
    const [, id = ""] = await eventually("IDs name the store", async () =>
      /id: (\d+-.*)/.exec(await after("")),
    );
    assert.match(await after(id), new RegExp(`^200 id: ${id}\n`));
    assert.match(await after(`${revision}`), new RegExp(`^200 id: ${id}\n`));
    for (const foreign of [`${revision}-00000000`, `${revision + 1}`]) {
      assert.match(await after(foreign), /^410 .*REVISION_COMPACTED/);
    }
  }),
);

test(
  "an EventSource gets a temporary rejection as an event, and a final one as a status",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const blank = await cluster.addProcess();
      await cluster.responses(blank);
      const { clientAddress } = blank;
      const [authorization, accept] = [`Bearer ${cluster.token("shop")}`, "text/event-stream"];
      assert.match(await firstEvent(clientAddress, { authorization }), /^503 /);
      assert.match(
        await firstEvent(clientAddress, { authorization, accept }),
        /^200 retry: 1000\nevent: error\ndata: .*"NOT_BOOTSTRAPPED".*\n\n$/,
      );
      assert.match(await firstEvent(clientAddress, { accept }), /^401 /);
    },
    { nodes: 1 },
  ),
);

test(
  "a client's concurrent increments count once each, and never conflict",
  DEADLINE,
  onShared(async (cluster, t) => {
    await using store = clientOf(cluster, () => null);
    const attempts = t.mock.method(store, "compareAndSet").mock;
    const all = Array.from({ length: 500 }, () =>
      store.increment("count", { signal: new AbortController().signal }),
    );
    const tooLarge = store.increment("count", { by: Number.MAX_SAFE_INTEGER });
    const aborted = store.increment("count", { signal: AbortSignal.abort() });
    for (let n = 0; n < 10; n += 1) all.push(store.increment("count", { timeoutMs: 60_000 + n }));
    await assert.rejects(aborted, { code: "ABORTED" });
    await assert.rejects(tooLarge, { code: "INVALID_ARGUMENT" });
    assert.deepEqual(
      await Promise.all(all),
      all.map((_, at) => at + 1),
    );
    assert.equal(attempts.callCount(), 11);
  }),
);

test(
  "a burst of calls shares a bounded pool of connections",
  DEADLINE,
  onShared(async (cluster, t) => {
    const opened = t.mock.fn();
    await using store = clientOf(cluster, opened);
    const options = { timeoutMs: 60_000 };
    await Promise.all(Array.from({ length: 1000 }, (_, n) => store.set(`burst/${n}`, "", options)));
    assert.ok(opened.mock.callCount() <= 256, `${opened.mock.callCount()} connections`);
  }),
);

test(
  "only the listed origins pass a preflight and can read responses",
  DEADLINE,
  onShared(async (cluster) => {
    const send = async (method: string, from: string) => {
      const url = `${cluster.node("node-1").clientAddress}/v1/kv/a`;
      const { status, headers } = await fetch(url, { method, headers: { origin: from } });
      assert.equal(headers.get("access-control-allow-credentials"), null);
      return [status, headers.get("access-control-allow-origin")];
    };
    assert.deepEqual(await send("GET", origin), [401, origin]);
    assert.deepEqual(await send("OPTIONS", origin), [204, origin]);
    for (const other of [`${origin}.org`, "http://shop.example", "null"]) {
      assert.deepEqual(await send("OPTIONS", other), [405, null]);
    }
  }),
);

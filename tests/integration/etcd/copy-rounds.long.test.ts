/** Tests a copy between two etcd servers whose data changes while it compares them. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { EtcdClient } from "../../../cli/src/copy-etcd/etcd-client.ts";
import { rangeOfPrefix } from "../../../cli/src/copy-etcd/etcd-keys.ts";
import { LiveSource } from "../../../cli/src/copy-etcd/live-source.ts";
import { Merge } from "../../../cli/src/copy-etcd/merge.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { type Etcd, startEtcd } from "./etcd-server.test-kit.ts";

/** How many keys to copy. They exceed a list's first page, but fit in one transaction. */
const KEYS = 20;

function nameOf(n: number): string {
  return `key/${String(n).padStart(2, "0")}`;
}

interface Stores {
  readonly source: Etcd;
  readonly target: Etcd;
  /** Starts another copy of the keys from the source etcd to the target. */
  readonly start: (onKey?: (n: number) => Promise<void>) => Merge;
}

async function startStores(t: TestContext): Promise<Stores> {
  const [source, target] = await Promise.all([startEtcd(t), startEtcd(t)]);
  const start: Stores["start"] = (onKey) => {
    // Nothing listens at each client's first endpoint, so it has to fail over.
    const [from, to] = [source, target].map(
      ({ url }) => new EtcdClient({ endpoints: ["http://127.0.0.1:1", url], tls: {} }),
    );
    assert.ok(from !== undefined && to !== undefined);
    t.after(() => [from, to].forEach((client) => void client.close()));
    let compared = 0;
    return new Merge({
      source: new LiveSource(from, rangeOfPrefix(Buffer.from("key/")), assert.fail),
      target: to,
      deletes: false,
      onKey: async () => {
        compared += 1;
        await onKey?.(compared);
      },
    });
  };
  return { source, target, start };
}

async function putKeys({ source }: Stores): Promise<void> {
  for (let n = 0; n < KEYS; n += 1) await source.ctl("put", nameOf(n), "value");
}

async function grantLease({ ctl }: Etcd, ttlSeconds: number): Promise<string> {
  return /lease (\w+)/.exec(await ctl("lease", "grant", `${ttlSeconds}`))?.[1] ?? "";
}

async function keysOf({ ctl }: Etcd): Promise<readonly string[]> {
  return (await ctl("get", "--prefix", "key/", "--keys-only"))
    .split("\n")
    .filter((line) => line !== "");
}

test("a copy from etcd omits a key that is deleted during the copy, even if etcd then compacts the deletion away", async (t) => {
  const stores = await startStores(t);
  const { source, target } = stores;
  await putKeys(stores);
  const copy = stores.start(async (n) => {
    if (n !== 10) return;
    await source.ctl("del", nameOf(0));
    const { header } = JSON.parse(await source.ctl("get", "none", "-w", "json"));
    await source.ctl("compaction", String(header.revision));
  });
  const { keys, additional } = await copy.synchronize();
  assert.deepEqual({ keys, additional }, { keys: KEYS - 1, additional: 0 });
  assert.deepEqual(await keysOf(target), await keysOf(source));
});

test("a copy from etcd omits a key whose lease is revoked before the key has been written to the target", async (t) => {
  const stores = await startStores(t);
  const { source, target } = stores;
  await putKeys(stores);
  const lease = await grantLease(source, 600);
  await source.ctl("put", nameOf(0), "value", "--lease", lease);
  const copy = stores.start(async (n) => {
    if (n !== 10) return;
    await source.ctl("lease", "revoke", lease);
    await target.ctl("lease", "revoke", lease);
  });
  // The copy writes each key only once, even the key whose lease was revoked meanwhile.
  assert.equal((await copy.synchronize()).changed, KEYS);
  assert.equal((await keysOf(source)).length, KEYS - 1);
  assert.deepEqual(await keysOf(target), await keysOf(source));
});

test("a second run of a copy renews the leases that the first run copied", async (t) => {
  const stores = await startStores(t);
  const { source, target } = stores;
  const lease = await grantLease(source, 100);
  await source.ctl("put", nameOf(0), "value", "--lease", lease);
  assert.equal((await stores.start().synchronize()).changed, 1);
  const remaining = async (): Promise<number> =>
    Number(/remaining\((\d+)s\)/.exec(await target.ctl("lease", "timetolive", lease))?.[1]);
  await eventually("some of the lease's time is over", async () => {
    assert.ok((await remaining()) < 97);
  });
  assert.equal((await stores.start().synchronize()).changed, 0);
  assert.ok((await remaining()) > 97);
});

test("a copy rejects an empty source instead of emptying the target", async (t) => {
  const { start } = await startStores(t);
  await assert.rejects(start().assertSourceHasKeys(), /the source has no such keys/);
});

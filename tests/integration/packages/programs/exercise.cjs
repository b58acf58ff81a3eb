// Uses each feature of a client. It needs nothing of Node, so that it also runs in a browser.

function equal(actual, expected) {
  const [is, should] = [actual, expected].map((one) => JSON.stringify(one));
  if (is !== should) throw new Error(`expected ${should}, got ${is}`);
}

async function useKeys(store, prefix) {
  const key = `${prefix}größe/../a b`;
  const watch = store.watch({ prefix });
  const { revision } = await store.set(key, "blue");
  for await (const { changes } of watch) {
    equal([changes[0].entry.keyText(), changes[0].entry.modRevision], [key, revision]);
    break;
  }
  equal((await store.compareAndSet(key, revision, { value: "green" })).type, "set");
  equal((await store.compareAndSet(key, revision, { value: "red" })).type, "conflict");
  equal((await store.get(key)).text(), "green");
  const rejected = await store.set(key, "", { ifAbsent: true }).catch((error) => error);
  equal(rejected.code, "CONDITION_FAILED");
  equal((await store.delete(key)).deleted, 1);
  equal(await store.get(key), null);
  const value = Uint8Array.from({ length: 300_000 }, (_, at) => at);
  await store.batch([{ type: "put", key, value }]);
  const page = await store.pages({ prefix }).next();
  equal(page.value.entries[0].value.join() === value.join(), true);
}

async function useExpiry(store, prefix) {
  const lease = await store.lease({ ttlMs: 60_000 });
  const ways = [
    (key, expiry) => store.set(key, "1", expiry),
    (key, expiry) => store.compareAndSet(key, null, { value: "1", ...expiry }),
    (key, expiry) => store.increment(key, expiry),
    (key, expiry) => store.batch([{ type: "put", key, value: "1", ...expiry }]),
    (key, expiry) => store.txn({ do: [{ type: "put", key, value: "1", ...expiry }] }),
  ];
  for (const [at, put] of ways.entries()) {
    for (const expiry of [{ lease: lease.id }, { ttlMs: 90_000 }]) {
      const key = `${prefix}${at}${Object.keys(expiry)}`;
      await put(key, expiry);
      equal(await store.increment(key), 2);
      equal((await store.leases.get((await store.get(key)).lease)).ttlMs, expiry.ttlMs ?? 60_000);
    }
  }
  await lease.revoke();
}

async function coordinate(store, prefix) {
  const count = () => store.increment(`${prefix}count`);
  equal(await Promise.all([count(), count(), count()]), [1, 2, 3]);
  const locked = () => store.withLock(`${prefix}lock`, { ttlMs: 60_000 }, count);
  equal((await Promise.all([locked(), locked()])).sort(), [4, 5]);
  const cache = await store.cache({ prefix });
  equal(cache.get(`${prefix}count`).text(), "5");
  await cache.close();
  const unread = await store.watch({ prefix });
  await unread.return();
}

module.exports = async function exercise(store) {
  for (const use of [useKeys, useExpiry, coordinate]) await use(store, `shop/${Math.random()}/`);
  await store.close();
  return "all passed";
};

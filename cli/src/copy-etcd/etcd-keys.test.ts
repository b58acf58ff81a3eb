import assert from "node:assert/strict";
import { test } from "node:test";
import type { KeyValue } from "@kvcluster/protocol/etcd";
import { hasSameContent, type Pair, pairKeys, rangeOfPrefix } from "./etcd-keys.ts";
import { countInOrder } from "./merge.ts";

function entry(key: string, value = "v", lease = 0n): KeyValue {
  return {
    key: Buffer.from(key),
    value: Buffer.from(value),
    lease,
    createRevision: 2n,
    modRevision: 2n,
    version: 1n,
  };
}

async function* read(...entries: readonly KeyValue[]): AsyncGenerator<KeyValue, void, void> {
  yield* entries;
}

function describe({ key, original, copy }: Pair): string {
  if (original === null) return `additional ${key}`;
  if (copy === null) return `missing ${key}`;
  return `${hasSameContent(original, copy) ? "same" : "different"} ${key}`;
}

test("copied keys count as being in the source's creation order only up to the first missing or misordered one", () => {
  const count = (...copies: (bigint | null)[]): number =>
    countInOrder([2n, 3n, 3n, 4n].map((original, at) => ({ original, copy: copies[at] ?? null })));
  assert.equal(count(10n, 12n, 11n, 13n), 4);
  assert.equal(count(10n, 12n, 11n, 12n), 3);
  assert.equal(count(10n, 11n, null, 13n), 1);
  assert.equal(count(10n, 9n, 9n, 13n), 1);
});

test("stores are compared key by key: names, values and leases", async () => {
  const source = read(entry("a"), entry("b"), entry("c", "new"), entry("d", "v", 7n), entry("f"));
  const target = read(
    entry("b"),
    entry("c", "old"),
    entry("d"),
    entry("e"),
    entry("f"),
    entry("g"),
  );
  const found = await Array.fromAsync(pairKeys(source, target), (compared) => describe(compared));
  const expected = ["missing a", "same b", "different c", "different d", "additional e", "same f"];
  assert.deepEqual(found, [...expected, "additional g"]);
});

test("a prefix is converted to a range that ends at the first key without the prefix", () => {
  const rows = [
    ["app/", "app0"],
    ["a\xff", "b"],
    ["\xff\xff", "\0"],
  ];
  for (const [prefix = "", end = ""] of rows) {
    const range = rangeOfPrefix(Buffer.from(prefix, "latin1"));
    assert.equal(Buffer.from(range.start).toString("latin1"), prefix);
    assert.equal(Buffer.from(range.end).toString("latin1"), end);
  }
  assert.deepEqual(rangeOfPrefix(Buffer.alloc(0)).start, new Uint8Array(1), "every key");
});

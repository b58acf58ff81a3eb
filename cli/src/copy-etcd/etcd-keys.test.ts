import assert from "node:assert/strict";
import { test } from "node:test";
import type { KeyValue } from "@kvcluster/protocol/etcd";
import { type Comparison, compareKeys, rangeOfPrefix } from "./etcd-keys.ts";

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

function describe(compared: Comparison): string {
  const key = compared.type === "additional" ? compared.key : compared.kv.key;
  return `${compared.type} ${Buffer.from(key).toString()}`;
}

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
  const found: string[] = [];
  for await (const compared of compareKeys(source, target)) found.push(describe(compared));
  const expected = ["missing a", "same b", "different c", "different d", "additional e", "same f"];
  assert.deepEqual(found, [...expected, "additional g"]);
});

test("a prefix is a range up to the next key that doesn't have it", () => {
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

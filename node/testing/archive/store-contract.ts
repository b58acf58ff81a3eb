/** Contract tests that every ObjectStore implementation must pass. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import type { ObjectStore } from "../../src/archive/index.ts";

const BYTES = Buffer.from("abc");

async function names(store: ObjectStore, directory: string): Promise<string[]> {
  const { objects, directories } = await store.list(directory);
  return [...objects.map(({ name }) => name), ...directories.map((name) => `${name}/`)].sort();
}

const cases: Record<string, (store: ObjectStore) => Promise<void>> = {
  "a new store is empty": async (store) => {
    assert.equal(await store.get("a/b"), null);
    await store.delete("a/b");
    assert.deepEqual([await names(store, ""), await names(store, "a")], [[], []]);
  },
  "a put replaces the object with exactly the bytes of its view": async (store) => {
    for (const length of [1, 4 * 2 ** 20 + 1, 0]) {
      const bytes = new Uint8Array(randomBytes(length + 2)).subarray(1, -1);
      await store.put("a/b", bytes);
      assert.equal(Buffer.compare((await store.get("a/b")) ?? assert.fail(), bytes), 0);
      assert.deepEqual((await store.list("a")).objects, [{ name: "b", bytes: length }]);
    }
  },
  "a listing has one level of one directory": async (store) => {
    for (const path of ["a/1", "a/b/2", "a/b/c/3", "a-b/4", "ab"]) await store.put(path, BYTES);
    assert.deepEqual(await names(store, ""), ["a-b/", "a/", "ab"]);
    assert.deepEqual(await names(store, "a"), ["1", "b/"]);
  },
  "names are kept as they are": async (store) => {
    const unusual = ["007", "1e3", "a b", "a+b", "a%20b", "a&b=c", "a.b_c~", "ü"].sort();
    for (const name of unusual) await store.put(`x y/${name}`, BYTES);
    assert.deepEqual(await names(store, "x y"), unusual);
  },
  "a delete removes one object, and an emptied directory can be used again": async (store) => {
    for (const path of ["a/b/1", "a/b/10"]) await store.put(path, BYTES);
    await store.delete("a/b/1");
    assert.equal(await store.get("a/b/1"), null);
    assert.deepEqual(await names(store, "a/b"), ["10"]);
    await store.delete("a/b/10");
    assert.deepEqual(await names(store, "a/b"), []);
    await store.put("a/b/2", BYTES);
    assert.deepEqual(await names(store, "a/b"), ["2"]);
  },
  "one of two concurrent puts wins as a whole": async (store) => {
    const versions = [randomBytes(600_000), randomBytes(700_000)];
    await Promise.all(versions.map((bytes) => store.put("a", bytes)));
    const found = (await store.get("a")) ?? assert.fail();
    assert.ok(versions.some((bytes) => bytes.equals(found)));
  },
};

/**
 * Registers the contract tests.
 * @param nameCount more objects than fit in one listing page
 */
export function testStoreContract(title: string, open: () => ObjectStore, nameCount: number): void {
  for (const [name, run] of Object.entries(cases))
    test(`the object store "${title}" meets the contract: ${name}`, () => run(open()));
  test(`${title}: a listing of several pages is complete`, async () => {
    const store = open();
    const all = Array.from({ length: nameCount }, (_, at) => `${1000 + at}${at % 2 ? "/" : "x"}`);
    for (const name of all) await store.put(`a/${name.replace("/", "/x")}`, BYTES);
    assert.deepEqual(await names(store, "a"), all);
  });
}

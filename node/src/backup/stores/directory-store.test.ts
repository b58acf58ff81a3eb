import assert from "node:assert/strict";
import { readdirSync, utimesSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { join, relative } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { makeDirectory } from "../../../../tests/temporary-directory.test-kit.ts";
import { MemoryStore } from "../../../testing/archive/memory-store.ts";
import { testStoreContract } from "../../../testing/archive/store-contract.ts";
import type { ObjectStore } from "../../archive/index.ts";
import type { StoreLimits } from "./limits.ts";
import { openStore } from "./open-store.ts";

const BYTES = Buffer.from("abc");
const parent = makeDirectory();

function open(limits: Partial<StoreLimits> = {}): { root: string; store: ObjectStore } {
  const root = join(parent, crypto.randomUUID());
  return { root, store: openStore(`file://${root}/`, limits) };
}

testStoreContract("memory", () => new MemoryStore(), 70);
testStoreContract("directory", () => open().store, 70);

test("a put syncs the file, and each directory that leads to it", async (t) => {
  const { root, store } = open();
  const [writes, opens] = [t.mock.method(fs, "writeFile"), t.mock.method(fs, "open")];
  await store.put("a/b/c", BYTES);
  assert.partialDeepStrictEqual(writes.mock.calls[0]?.arguments[2], { flush: true });
  const synced = opens.mock.calls.map((call) => relative(root, String(call.arguments[0])));
  assert.deepEqual(synced, ["a/b", "a", "", ".."]);
});

test("a failed put leaves the old object and no temporary file", async (t) => {
  const { root, store } = open();
  await store.put("a", BYTES);
  t.mock.method(fs, "rename", () => Promise.reject(Object.assign(new Error(), { code: "EIO" })));
  await assert.rejects(store.put("a", Buffer.of(1)), {
    code: "EIO",
    message: `${root}: i/o error`,
  });
  assert.deepEqual([readdirSync(root), await store.get("a")], [["a"], BYTES]);
});

test("temporary files aren't listed, and only a writer removes old ones", async () => {
  const { root, store } = open();
  await store.put("a", BYTES);
  for (const name of [".partial-old", ".partial-new"]) writeFileSync(join(root, name), "");
  utimesSync(join(root, ".partial-old"), 0, 0);
  assert.deepEqual((await openStore(`file://${root}`).list("")).objects, [{ name: "a", bytes: 3 }]);
  assert.equal(readdirSync(root).length, 3);
  await store.list("");
  assert.deepEqual(readdirSync(root).sort(), [".partial-new", "a"]);
});

test("a put succeeds although another process removes its emptied directory", async (t) => {
  const { root, store } = open();
  await store.put("a/b/old", BYTES);
  const { writeFile } = fs;
  t.mock.method(fs, "writeFile").mock.mockImplementationOnce(async (...args) => {
    await openStore(`file://${root}`).delete("a/b/old");
    assert.deepEqual(readdirSync(root), []);
    await writeFile(...args);
  });
  await store.put("a/b/new", BYTES);
  assert.deepEqual(await store.get("a/b/new"), BYTES);
});

test("a hung backup directory blocks only one file operation, and queued operations that time out never start", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const { store } = open();
  const mount = Promise.withResolvers<never>();
  const stat = t.mock.method(fs, "stat", () => mount.promise);
  for (let round = 0; round < 3; round += 1) {
    const calls = [store.get("a"), store.get("b"), store.put("c", BYTES)];
    await nextTurn();
    t.mock.timers.tick(30_000);
    await Promise.all(calls.map((call) => assert.rejects(call, { code: "ETIMEDOUT" })));
  }
  assert.equal(stat.mock.callCount(), 1);
  stat.mock.restore();
  mount.reject(new Error("the mount is back"));
  assert.equal(await store.get("c"), null);
});

test("puts stop before the file system is full, and deletes still work", async (t) => {
  const { store } = open();
  t.mock.method(fs, "statfs", () => Promise.resolve({ bsize: 1, blocks: 1000, bavail: 103 }));
  await store.put("a", BYTES);
  await assert.rejects(store.put("b", Buffer.alloc(4)), { code: "ENOSPC" });
  await store.delete("a");
});

test("the directory store limits objects and listings, and rejects invalid paths", async () => {
  const { root, store } = open({ objectBytesMax: 3, namesMax: 1 });
  await store.put("a", BYTES);
  writeFileSync(join(root, "b"), "abcd");
  await assert.rejects(store.put("c", Buffer.alloc(4)), { code: "ARCHIVE_TOO_LARGE" });
  await assert.rejects(store.get("b"), { code: "ARCHIVE_TOO_LARGE" });
  await assert.rejects(store.list(""), { code: "ARCHIVE_TOO_LARGE" });
  await assert.rejects(store.delete("../a"), { code: "ARCHIVE_DAMAGED" });
  await assert.rejects(openStore(`file://${root}/a`).list(""), { code: "ENOTDIR" });
});

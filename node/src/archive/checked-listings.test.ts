import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryStore } from "../../testing/archive/memory-store.ts";
import { REMEMBERED_MAX, withCheckedListings } from "./checked-listings.ts";

const BYTES = Buffer.of(1);
const INCOMPLETE = { code: "ARCHIVE_LISTING_INCOMPLETE" };

function blindStore(): MemoryStore {
  return Object.assign(new MemoryStore(), { list: async () => ({ objects: [], directories: [] }) });
}

test("listing the bucket fails if the result omits an object that was just uploaded, or its parent directory", async () => {
  const store = withCheckedListings(blindStore());
  await store.put("a/log/1/segment", BYTES);
  for (const directory of ["a/log/1", "a/log", "a", ""])
    await assert.rejects(store.list(directory), INCOMPLETE);
  await store.list("a/log/10");
});

test("a listing may omit an object that was deleted, without an error", async () => {
  const inner = blindStore();
  const store = withCheckedListings(inner);
  for (const name of ["ours", "theirs"]) await store.put(`a/full/${name}`, BYTES);
  await store.delete("a/full/ours");
  await inner.delete("a/full/theirs");
  await store.list("a/full");
});

test("a listing may omit an upload that finishes during the listing, without an error", async () => {
  const store = withCheckedListings(new MemoryStore());
  await Promise.all([store.list("a"), store.put("a/b", BYTES)]);
});

test("a listing that omits a backup manifest is still detected after uploads to many other directories", async () => {
  const store = withCheckedListings(blindStore());
  await store.put("a/full/manifest", BYTES);
  for (let hour = 0; hour < REMEMBERED_MAX.directories; hour += 1)
    await store.put(`a/log/${hour}/segment`, BYTES);
  await store.list("a/log/0");
  await assert.rejects(store.list("a/full"), INCOMPLETE);
});

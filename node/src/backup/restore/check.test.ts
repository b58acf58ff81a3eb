import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryStore } from "../../../testing/archive/memory-store.ts";
import { ArchiveError } from "../../archive/index.ts";
import { checkStore, checkUnlessFull } from "./check.ts";

function failing(call: "put" | "delete", code: string): MemoryStore {
  const fail = () => Promise.reject(new ArchiveError(code, "bucket b: no"));
  return Object.assign(new MemoryStore(), { [call]: fail });
}

test("a denied delete is a warning, and any other failed delete is an error", async () => {
  const warnings: string[] = [];
  const warn = (text: string) => warnings.push(text);
  const { deleteMs } = await checkStore({ store: failing("delete", "AccessDenied"), warn });
  assert.deepEqual([deleteMs, warnings.length], [null, 1]);
  await assert.rejects(checkStore({ store: failing("delete", "HTTP_502"), warn }), /no/);
});

test("the backup bucket check fails if the listing of any archive directory omits existing objects", async () => {
  for (const directory of ["timelines", "0123abcd/full", "0123abcd/markers", "0123abcd/log/1"]) {
    const store = new MemoryStore();
    await store.put(`${directory}/0`, Buffer.of());
    const list = store.list.bind(store);
    await checkStore({ store, warn: assert.fail });
    store.list = async (name) => list(name === directory ? "nothing" : name);
    await assert.rejects(checkStore({ store, warn: assert.fail }), {
      code: "ARCHIVE_LISTING_INCOMPLETE",
    });
    assert.equal(store.objects.size, 1, "the check leaves nothing behind");
  }
});

test("a full bucket fails the backup check, but doesn't prevent a cluster's start", async () => {
  const full = { store: failing("put", "QuotaExceeded"), warn: () => undefined };
  await assert.rejects(checkStore(full), { code: "QuotaExceeded" });
  assert.equal(await checkUnlessFull(full), null);
  await assert.rejects(checkUnlessFull({ ...full, store: failing("put", "AccessDenied") }));
});

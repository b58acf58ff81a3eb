import assert from "node:assert/strict";
import { test } from "node:test";
import { isLate, type KnownLease, lockNamesOf, lockQueueOf } from "./locks.ts";

function lease(id: string, ...keys: string[]): KnownLease {
  return {
    id,
    ttlMs: 10_000,
    remainingMs: 10_000,
    endsAt: 10_000,
    keys: keys.map((key) => ({ key })),
  };
}

function item(
  key: string,
  createRevision: number,
  value = "",
): Parameters<typeof lockQueueOf>[1][0] {
  return {
    key,
    lease: key.slice(2),
    value: Buffer.from(value).toString("base64"),
    createRevision,
    modRevision: createRevision,
    version: 1,
  };
}

test("the console treats a key as a lock if its last path segment is the hexadecimal ID of its own lease", () => {
  assert.deepEqual(lockNamesOf(lease("26", "deploy/web/1a", "session/26", "1a")), ["deploy/web"]);
});

test("the oldest key holds the lock, and the others wait in their order", () => {
  const leases = new Map(["7", "8", "9"].map((id) => [id, lease(id)]));
  const items = [item("a/9", 3), item("a/7", 5), item("a/8", 1, "é"), item("a/other", 2)];
  const { waiters } = lockQueueOf("a", items, leases);
  assert.deepEqual(
    waiters.map(({ lease: { id }, token, about }) => [id, token, about]),
    [
      ["8", 1, "é"],
      ["9", 3, ""],
      ["7", 5, ""],
    ],
  );
});

test("a lease that isn't renewed in time is marked as late", () => {
  assert.equal(isLate(lease("7"), 3_000), false);
  assert.equal(isLate(lease("7"), 8_000), true);
});

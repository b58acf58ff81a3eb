import assert from "node:assert/strict";
import { test } from "node:test";
import { createTokenCache, RECENT_HEADERS_MAX } from "./token-cache.ts";

function verified(notAfterMs: number) {
  return { notBeforeMs: 0, notAfterMs };
}

test("a cached token is found by its digest, and later by its header", () => {
  const memory = createTokenCache(10);
  const alice = verified(1e9);
  memory.remember("alice", alice);
  for (let i = 0; i < 3; i += 1) assert.equal(memory.recall("Bearer alice", "alice", 1), alice);
  memory.forgetHeaders();
  assert.equal(memory.recall("Bearer alice", "alice", 1), alice);
  assert.equal(memory.recall("Bearer bob", "bob", 1), undefined);
});

test("clearing the token cache removes both the digests and the recent headers", () => {
  const memory = createTokenCache(10);
  memory.remember("alice", verified(1e9));
  memory.recall("Bearer alice", "alice", 1);
  memory.forgetAll();
  assert.equal(memory.recall("Bearer alice", "alice", 2), undefined);
  assert.equal(memory.size(), 0);
});

test("a token evicted from the cache of digests is still found by its raw header until those are cleared", () => {
  const memory = createTokenCache(1);
  memory.remember("alice", verified(1e9));
  memory.recall("Bearer alice", "alice", 1);
  memory.remember("bob", verified(1e9));
  assert.notEqual(memory.recall("Bearer alice", "alice", 1), undefined);
  memory.forgetHeaders();
  assert.equal(memory.recall("Bearer alice", "alice", 1), undefined);
  assert.equal(memory.size(), 1);
});

test("a token whose header overflows the header cache is still found by its digest", () => {
  const count = RECENT_HEADERS_MAX * 2 + 1;
  const memory = createTokenCache(count);
  const all = Array.from({ length: count }, (_, i) => ({ ...verified(1e9), i }));
  for (const [i, one] of all.entries()) memory.remember(`t${i}`, one);
  for (let round = 0; round < 2; round += 1) {
    for (const [i, one] of all.entries()) {
      assert.equal(memory.recall(`Bearer t${i}`, `t${i}`, 1), one);
    }
  }
});

test("the cache returns an expired token once more and then deletes it", () => {
  const memory = createTokenCache(10);
  memory.remember("alice", verified(100));
  assert.notEqual(memory.recall("Bearer alice", "alice", 100), undefined);
  assert.equal(memory.size(), 0);
  assert.equal(memory.recall("Bearer alice", "alice", 101), undefined);
});

test("a token cache of size 0 stores nothing", () => {
  const memory = createTokenCache(0);
  memory.remember("alice", verified(1e9));
  assert.equal(memory.recall("Bearer alice", "alice", 1), undefined);
  assert.equal(memory.size(), 0);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { createTokenCache, RECENT_HEADERS_MAX } from "./token-cache.ts";

function verified(notAfterMs: number) {
  return { notBeforeMs: 0, notAfterMs };
}

test("the cache finds a verified token on repeated lookups, even after its index of raw auth headers is cleared", () => {
  const memory = createTokenCache(10);
  const alice = verified(1e9);
  memory.remember("alice", alice);
  for (let i = 0; i < 3; i += 1) assert.equal(memory.recall("Bearer alice", "alice", 1), alice);
  memory.forgetHeaders();
  assert.equal(memory.recall("Bearer alice", "alice", 1), alice);
  assert.equal(memory.recall("Bearer bob", "bob", 1), undefined);
});

test("after the cache of verified auth tokens is cleared, it no longer finds a recently used token", () => {
  const memory = createTokenCache(10);
  memory.remember("alice", verified(1e9));
  memory.recall("Bearer alice", "alice", 1);
  memory.forgetAll();
  assert.equal(memory.recall("Bearer alice", "alice", 2), undefined);
  assert.equal(memory.size(), 0);
});

test("an auth token evicted from the main cache is still found in the cache of recent headers until that is cleared", () => {
  const memory = createTokenCache(1);
  memory.remember("alice", verified(1e9));
  memory.recall("Bearer alice", "alice", 1);
  memory.remember("bob", verified(1e9));
  assert.notEqual(memory.recall("Bearer alice", "alice", 1), undefined);
  memory.forgetHeaders();
  assert.equal(memory.recall("Bearer alice", "alice", 1), undefined);
  assert.equal(memory.size(), 1);
});

test("a token that was evicted from the cache of recent Authorization headers is still found by its hash", () => {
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

test("the token cache deletes an expired token on lookup, but still returns it from that one lookup", () => {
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

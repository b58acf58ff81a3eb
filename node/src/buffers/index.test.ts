import assert from "node:assert/strict";
import { test } from "node:test";
import { borrowBuffer, returnBuffer, withBuffers } from "./index.ts";

test("a returned buffer is lent once, and one that wasn't borrowed never", () => {
  const [first, foreign] = [borrowBuffer(100_000), new Uint8Array(100_000)];
  for (const view of [first, first.subarray(5), foreign]) returnBuffer(view);
  assert.ok(borrowBuffer(50_000).buffer !== first.buffer, "it's too large");
  assert.ok(borrowBuffer(100_100).buffer === first.buffer);
  assert.ok(![first.buffer, foreign.buffer].includes(borrowBuffer(100_000).buffer));
});

test("a task's buffers are reused only after it has ended", async () => {
  const used = await withBuffers(async (borrow) => {
    const { buffer } = await Promise.resolve(borrow(200_000));
    assert.ok(borrowBuffer(200_000).buffer !== buffer);
    return buffer;
  });
  assert.ok(borrowBuffer(200_000).buffer === used);
});

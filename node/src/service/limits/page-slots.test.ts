import assert from "node:assert/strict";
import { test } from "node:test";
import { PageSlots } from "./page-slots.ts";

test("so many pages are built at a time, the others in order, also after a failure", async () => {
  const slots = new PageSlots(2);
  const started: number[] = [];
  const ends: (() => void)[] = [];
  const pages = [0, 1, 2, 3].map((n) =>
    slots.run(60_000, async () => {
      started.push(n);
      await new Promise<void>((resolve) => ends.push(resolve));
      if (n === 0) throw new Error("unreadable");
      return n;
    }),
  );
  const failed = assert.rejects(pages[0] ?? Promise.resolve(), /unreadable/);
  assert.deepEqual(started, [0, 1]);
  ends[0]?.();
  await failed;
  assert.deepEqual(started, [0, 1, 2]);
  ends[1]?.();
  assert.equal(await pages[1], 1);
  assert.deepEqual(started, [0, 1, 2, 3]);
  for (const end of ends) end();
  assert.deepEqual(await Promise.all(pages.slice(2)), [2, 3]);
  assert.equal(await slots.run(60_000, async () => 5), 5);
});

test("a page whose turn comes after its deadline isn't built", async () => {
  const slots = new PageSlots(1);
  const { promise, resolve } = Promise.withResolvers<void>();
  const first = slots.run(60_000, () => promise);
  const late = slots.run(0, () => assert.fail("built"));
  const rejected = assert.rejects(late, { code: "DEADLINE_EXCEEDED" });
  resolve();
  await Promise.all([first, rejected]);
  assert.equal(await slots.run(60_000, async () => 5), 5);
});

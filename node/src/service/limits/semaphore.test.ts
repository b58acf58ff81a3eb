import assert from "node:assert/strict";
import { test } from "node:test";
import { Semaphore } from "./semaphore.ts";

test("a semaphore limits concurrent tasks and starts them in order, even after a failure", async () => {
  const slots = new Semaphore(2);
  const started: number[] = [];
  const ends: (() => void)[] = [];
  const pages = [0, 1, 2, 3].map((n) =>
    slots.run(null, 60_000, async () => {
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
  assert.equal(await slots.run(null, 60_000, async () => 5), 5);
});

test("a task doesn't run if its deadline passes before a slot is free", async () => {
  const slots = new Semaphore(1);
  const { promise, resolve } = Promise.withResolvers<void>();
  const first = slots.run(null, 60_000, () => promise);
  const late = slots.run(null, 0, () => assert.fail("built"));
  const rejected = assert.rejects(late, { code: "DEADLINE_EXCEEDED" });
  resolve();
  await Promise.all([first, rejected]);
  assert.equal(await slots.run(null, 60_000, async () => 5), 5);
});

test("waiting clients are served round-robin", async () => {
  const slots = new Semaphore(1);
  const started: string[] = [];
  const run = (subject: string) =>
    slots.run({ issuer: "", subject }, 60_000, async () => void started.push(subject));
  await Promise.all([..."aaaaabbc"].map(run));
  assert.equal(started.join(""), "aabcabaa");
  assert.equal(slots.inUse, 0);
});

test("one client's tasks leave a slot for another client", async () => {
  const slots = new Semaphore(3, 2);
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = (subject: string, task: () => Promise<void>) =>
    slots.run({ issuer: "", subject }, 60_000, task);
  const flood = [1, 2, 3, 4].map(() => run("flood", () => promise));
  await run("quiet", async () => assert.equal(slots.inUse, 3));
  assert.equal(slots.inUse, 2);
  resolve();
  await Promise.all(flood);
  assert.equal(slots.inUse, 0);
});

test("the tasks that wait for one shard leave slots to those of another", async () => {
  const slots = new Semaphore(6, 2);
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = (subject: string, shards: number, task: () => Promise<void>) =>
    slots.runOn({ client: { issuer: "", subject }, shards }, 60_000, task);
  const stalled = [..."aaabbbcccddd"].map((subject) => run(subject, 0b100, () => promise));
  assert.equal(slots.inUse, 4);
  await run("a", 0b010, async () => resolve());
  await Promise.all(stalled);
  assert.equal(slots.inUse, 0);
});

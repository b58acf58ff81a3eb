import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { Cancellation, codeOf, Deadline, ReplicaError, tolerate } from "../../replica/index.ts";
import { deadlineIn, realRuntime } from "../../runtime/index.ts";
import { Limiter, UNKNOWN_MS } from "./limiter.ts";

const anyone = { identity: null, deadline: null };

test("a limiter bounds concurrent tasks and starts them in order, even after a failure", async () => {
  const slots = new Limiter({ name: "reads", total: 2 });
  const started: number[] = [];
  const ends: (() => void)[] = [];
  const pages = [0, 1, 2, 3].map((n) =>
    slots.run(anyone, async () => {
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
  assert.equal(await slots.run(anyone, async () => 5), 5);
});

test("a task doesn't run if its deadline passes before a slot is free", async () => {
  const slots = new Limiter({ name: "reads", total: 1 });
  const { promise, resolve } = Promise.withResolvers<void>();
  const first = slots.run(anyone, () => promise);
  const late = slots.run({ identity: null, deadline: deadlineIn(0) }, () => assert.fail("built"));
  const rejected = assert.rejects(late, { code: "DEADLINE_EXCEEDED" });
  resolve();
  await Promise.all([first, rejected]);
  assert.equal(await slots.run(anyone, async () => 5), 5);
});

test("waiting clients are served round-robin", async () => {
  const slots = new Limiter({ name: "reads", total: 1 });
  const started: string[] = [];
  const run = (subject: string) =>
    slots.run(
      { identity: { issuer: "", subject }, deadline: null },
      async () => void started.push(subject),
    );
  await Promise.all([..."aaaaabbc"].map(run));
  assert.equal(started.join(""), "aabcabaa");
  assert.equal(slots.inUse, 0);
});

test("one client's tasks leave a slot for another client", async () => {
  const slots = new Limiter({ name: "reads", total: 3, perClient: 2 });
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = (subject: string, task: () => Promise<void>) =>
    slots.run({ identity: { issuer: "", subject }, deadline: null }, task);
  const flood = [1, 2, 3, 4].map(() => run("flood", () => promise));
  await run("quiet", async () => assert.equal(slots.inUse, 3));
  assert.equal(slots.inUse, 2);
  resolve();
  await Promise.all(flood);
  assert.equal(slots.inUse, 0);
});

test("the tasks that wait for one shard leave slots to those of another", async () => {
  const slots = new Limiter({ name: "reads", total: 6, perClient: 2 });
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = (subject: string, shards: number, task: () => Promise<void>) =>
    slots.run({ identity: { issuer: "", subject }, deadline: null, shards }, task);
  const stalled = [..."aaabbbcccddd"].map((subject) => run(subject, 0b100, () => promise));
  assert.equal(slots.inUse, 4);
  await run("a", 0b010, async () => resolve());
  await Promise.all(stalled);
  assert.equal(slots.inUse, 0);
});

function open() {
  const limits = { name: "writes", perClient: 10, overhead: 1, waitingMax: 50, proposes: true };
  const limiter = new Limiter(limits);
  return (subject: string, size: number, timeoutMs = 60_000) => {
    const end = Promise.withResolvers<void>();
    const task = { ...end, state: "waiting" };
    const run = (): Promise<void> => {
      task.state = "running";
      return end.promise;
    };
    limiter
      .run({ identity: { issuer: "i", subject }, size, deadline: deadlineIn(timeoutMs) }, run)
      .catch((error) => {
        task.state = codeOf(error);
      });
    return task;
  };
}

async function statesOf(...tasks: readonly { readonly state: string }[]): Promise<string> {
  await nextTurn();
  return tasks.map(({ state }) => state).join();
}

test("a client's tasks wait in order when it's at its concurrency limit, without delaying other clients", async () => {
  const start = open();
  const tasks = [start("a", 4), start("a", 99), start("b", 4)] as const;
  assert.equal(await statesOf(...tasks), "running,waiting,running");
  tasks[0].resolve();
  assert.equal(await statesOf(tasks[1]), "running");
});

test("one client can't fill the queue of waiting tasks, and waiting tasks time out", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const start = open();
  const tasks = [start("a", 9), start("a", 40, 5), start("a", 1), start("b", 9), start("b", 9)];
  assert.equal(await statesOf(...tasks), "running,waiting,OVERLOADED,running,waiting");
  t.mock.timers.tick(5);
  assert.equal(await statesOf(...tasks.slice(1, 2), start("a", 1)), "DEADLINE_EXCEEDED,waiting");
});

test("a task with an unknown outcome still counts against its client's concurrency limit for a while", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const start = open();
  const [first, second] = [start("a", 9), start("a", 9)];
  first.reject(new ReplicaError("OUTCOME_UNKNOWN", "the deadline has passed"));
  assert.equal(await statesOf(first, second), "OUTCOME_UNKNOWN,waiting");
  t.mock.timers.tick(UNKNOWN_MS);
  assert.equal(await statesOf(second), "running");
});

test("in any order of events, no limit is exceeded, no task waits needlessly, and nothing is left", async () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const random = seededRandom(seed);
    const below = (end: number): number => Math.floor(random() * end);
    const limits = {
      name: "reads",
      total: 2 + below(8),
      perShards: 1 + below(5),
      perClient: 1 + below(3),
    };
    const limiter = new Limiter(limits);
    const tasks = new Set<{ subject: string; shards: number; isRunning: boolean; end(): void }>();
    for (let step = 0; step < 150 || tasks.size > 0; step += 1) {
      if (step < 150 && random() < 0.6) {
        const cancellation = new Cancellation();
        const task = {
          subject: `${below(3)}`,
          shards: below(3),
          isRunning: false,
          end: () => cancellation.cancel(),
        };
        const deadline = new Deadline(realRuntime, 60_000, { cancellation });
        const use = {
          identity: { issuer: "", subject: task.subject },
          shards: task.shards,
          deadline,
        };
        const run = () => new Promise((end) => Object.assign(task, { isRunning: true, end }));
        tasks.add(task);
        void limiter
          .run(use, run)
          .catch(tolerate)
          .then(() => tasks.delete(task));
      } else [...tasks][below(tasks.size)]?.end();
      await nextTurn();
      const running = [...tasks].filter(({ isRunning }) => isRunning);
      assert.equal(limiter.inUse, running.length);
      for (const { subject, shards, isRunning } of tasks) {
        const ofShards = running.filter((one) => one.shards === shards);
        const own = ofShards.filter((one) => one.subject === subject);
        const free = limits.total - running.length;
        const room = Math.min(
          free,
          limits.perShards - ofShards.length,
          limits.perClient - own.length,
        );
        const hasShare = shards > 0 && ofShards.length >= 2 * free;
        assert.ok(room >= 0 && (isRunning || room === 0 || hasShare), `seed ${seed}, step ${step}`);
      }
    }
    assert.ok(limiter.isIdle);
  }
});

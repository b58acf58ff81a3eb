import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Cancellation } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import {
  ACTIVE_MS,
  FairQueue,
  LARGE_REQUEST_BYTES,
  PAUSE,
  WINDOW_MIN,
  WINDOW_MS,
} from "./fair-queue.ts";

/** A queue on a simulated clock. Its event loop is always busy, unless `isIdle` is set. */
function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const clock = { nowMs: 1000, busyMs: 0, isIdle: false };
  const queue = new FairQueue({
    ...realRuntime,
    monotonicMs: () => clock.nowMs,
    busyMs: () => clock.busyMs,
  });
  const pass = async (ms: number): Promise<void> => {
    clock.nowMs += ms;
    if (!clock.isIdle) clock.busyMs += ms;
    t.mock.timers.tick(ms);
    for (let turn = 0; turn < 50; turn += 1) await nextTurn();
  };
  const createClient = () => {
    const lane = queue.createLane();
    const started: Cancellation[] = [];
    const send = (count: number): void => {
      for (let at = 0; at < count; at += 1) {
        const call = new Cancellation();
        queue.noteActive(lane);
        const turn = queue.startRequest(lane, call, 0);
        if (turn === undefined) started.push(call);
        else void turn.then(() => started.push(call));
      }
    };
    const endAll = (): void => {
      for (const call of started.splice(0)) queue.endRequest(lane, call);
    };
    return { lane, started, send, endAll };
  };
  return { queue, clock, pass, createClient };
}

test("a client never waits in the fair queue if no other client is active", (t) => {
  const flood = setUp(t).createClient();
  flood.send(10_000);
  assert.equal(flood.started.length, 10_000);
});

test("a low-traffic client's request starts at once, while a flooding client may run only a few at a time", async (t) => {
  const { pass, createClient } = setUp(t);
  const [quiet, flood] = [createClient(), createClient()];
  quiet.send(1);
  quiet.endAll();
  flood.send(1000);
  quiet.send(1);
  assert.equal(quiet.started.length, 1);
  quiet.endAll();
  for (let round = 0; round < 3; round += 1) {
    await pass(1);
    assert.equal(flood.started.length, WINDOW_MIN.besideQuiet);
    flood.endAll();
  }
  await pass(ACTIVE_MS);
  assert.equal(flood.started.length, 1000 - 3 * WINDOW_MIN.besideQuiet, "it's alone again");
});

test("a flooding client pauses for a quiet client's requests, at most half of the time", async (t) => {
  const { pass, createClient } = setUp(t);
  const [quiet, flood] = [createClient(), createClient()];
  quiet.send(1);
  flood.send(2000);
  const served: boolean[] = [];
  for (let round = 0; round < 100; round += 1) {
    quiet.endAll();
    flood.endAll();
    quiet.send(1);
    await pass(PAUSE.msMax / 2);
    served.push(flood.started.length > 0);
  }
  assert.deepEqual(served.slice(0, 5), Array(5).fill(false));
  assert.ok(served.slice(50).filter(Boolean).length >= 24);
});

test("hanging requests don't block the same client's other requests", async (t) => {
  const { pass, createClient } = setUp(t);
  const [quiet, busy] = [createClient(), createClient()];
  quiet.send(1);
  busy.send(2 * WINDOW_MIN.besideQuiet);
  await pass(WINDOW_MS);
  assert.equal(busy.started.length, 2 * WINDOW_MIN.besideQuiet);
});

test("a busy client may run more concurrent requests while the event loop is idle, and fewer when it's busy", async (t) => {
  const { clock, pass, createClient } = setUp(t);
  const [quiet, busy] = [createClient(), createClient()];
  quiet.send(1);
  busy.send(10_000);
  const windowAfter = async (rounds: number): Promise<number> => {
    for (let round = 0; round < rounds; round += 1) {
      quiet.send(1);
      for (const client of [quiet, busy]) client.endAll();
      await pass(50);
    }
    return busy.started.length;
  };
  clock.isIdle = true;
  assert.ok((await windowAfter(15)) > 100);
  clock.isIdle = false;
  assert.equal(await windowAfter(20), WINDOW_MIN.besideQuiet);
});

test("two busy clients may run equally many requests at once, however many each has sent", async (t) => {
  const { pass, createClient } = setUp(t);
  const clients = [createClient(), createClient()];
  for (let round = 0; round < 10; round += 1) {
    for (const [at, client] of clients.entries()) {
      client.endAll();
      client.send(at === 0 ? 2000 : 200);
    }
    await pass(50);
  }
  const windows = clients.map(({ started }) => started.length);
  assert.deepEqual(windows, [WINDOW_MIN.amongBusy, WINDOW_MIN.amongBusy]);
});

test("two clients' scans take turns, one time slice each", async (t) => {
  const { queue, pass, createClient } = setUp(t);
  const [many, few] = [createClient(), createClient()];
  const order: string[] = [];
  const scan = async (name: string, { lane }: typeof many): Promise<void> => {
    queue.noteActive(lane);
    for (let slice = 0; slice < 20; slice += 1) {
      await queue.nextSlice(lane);
      order.push(name);
    }
  };
  const scans = [scan("few", few), ...Array.from({ length: 4 }, () => scan("many", many))];
  await pass(1);
  await Promise.all(scans);
  assert.ok(order.lastIndexOf("few") < 45, order.join());
});

test("each turn of the event loop starts only one large request", async (t) => {
  const { queue } = setUp(t);
  const lane = queue.createLane();
  let started = 0;
  for (let count = 0; count < 10; count += 1) {
    void queue.startRequest(lane, new Cancellation(), LARGE_REQUEST_BYTES + 1)?.then(() => {
      started += 1;
    });
  }
  for (const expected of [1, 2, 3]) {
    await nextTurn();
    assert.equal(started, expected);
  }
});

test("a flooding client's concurrency stays limited for as long as another client has a request in progress", async (t) => {
  const { pass, createClient } = setUp(t);
  const [quiet, flood] = [createClient(), createClient()];
  flood.send(1);
  flood.endAll();
  quiet.send(1);
  await pass(4 * ACTIVE_MS);
  flood.send(1000);
  await pass(1);
  assert.equal(flood.started.length, WINDOW_MIN.besideQuiet);
});

test("a client's small messages don't each have to wait for a step of that client's long scan", async (t) => {
  const { queue } = setUp(t);
  const lane = queue.createLane();
  for (let count = 0; count < 10; count += 1)
    void queue.startRequest(lane, new Cancellation(), LARGE_REQUEST_BYTES + 1);
  let sent = 0;
  for (let count = 0; count < 500; count += 1) {
    void queue.nextSlice(lane);
    void Promise.resolve(queue.nextMessage(lane, new Cancellation(), 0)).then(() => {
      sent += 1;
    });
  }
  await nextTurn();
  assert.equal(sent, 500);
});

test("a busy client's scan isn't paused for a low-traffic client whose request is itself waiting for that scan", async (t) => {
  const { queue, pass, createClient } = setUp(t);
  const [quiet, busy] = [createClient(), createClient()];
  quiet.send(1);
  busy.send(100);
  quiet.endAll();
  quiet.send(1);
  let hasContinued = false;
  void queue.nextSlice(busy.lane).then(() => {
    hasContinued = true;
  });
  await pass(1);
  assert.equal(hasContinued, false);
  queue.noteBlocked(quiet.lane);
  await pass(1);
  assert.equal(hasContinued, true);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { ARRIVAL_BEAT_MS, ArrivalClock } from "./arrival-clock.ts";

/** Simulates a server's event loop, one turn at a time. */
class Loop {
  readonly clock: ArrivalClock = new ArrivalClock();
  #deferred: (() => void)[] = [];

  constructor(runningMs: number) {
    for (let nowMs = 0; nowMs <= runningMs; nowMs += ARRIVAL_BEAT_MS) this.beat(nowMs);
  }

  beat(nowMs: number): void {
    this.clock.beat(nowMs, (task) => this.#deferred.push(task));
  }

  endTurns(count: number): void {
    for (let turn = 0; turn < count; turn += 1) {
      const tasks = this.#deferred;
      this.#deferred = [];
      for (const task of tasks) task();
    }
  }

  get isIdle(): boolean {
    return this.#deferred.length === 0;
  }
}

test("a request's estimated wait is 0 while the process runs normally", () => {
  assert.equal(new ArrivalClock().waitedMs(5_000), 0, "no beat yet");
  const { clock, isIdle } = new Loop(1_000);
  assert.equal(clock.waitedMs(1_000), 0);
  assert.equal(clock.waitedMs(1_300), 0, "a slow turn");
  assert.equal(isIdle, true);
});

test("a request that is read just after a process stall is assumed to have waited since before the stall", () => {
  const loop = new Loop(1_000);
  const { clock } = loop;
  assert.ok(clock.waitedMs(9_000) >= 8_000, "read before any timer fired");
  loop.beat(9_000);
  loop.endTurns(3);
  assert.ok(clock.waitedMs(9_001) >= 8_000, "read after one timer fired");
  loop.beat(9_100);
  assert.ok(clock.waitedMs(9_101) >= 8_000, "accepted in one turn, read in the next");
  loop.beat(9_200);
  assert.equal(clock.waitedMs(9_201), 0, "everything from the stop has been read");
  assert.equal(loop.isIdle, true);
});

test("a process stall counts toward requests' estimated waiting time until all queued connections are accepted", () => {
  const loop = new Loop(1_000);
  for (let nowMs = 9_000; nowMs <= 12_000; nowMs += ARRIVAL_BEAT_MS) {
    loop.beat(nowMs);
    loop.clock.accept();
    loop.endTurns(1);
    assert.ok(loop.clock.waitedMs(nowMs) >= 8_000, "more may wait");
  }
  assert.equal(loop.clock.waitedMs(12_000, 9_000), 0, "this connection was read long ago");
  loop.endTurns(3);
  assert.equal(loop.clock.waitedMs(12_001), 0, "the backlog is empty");
  assert.equal(loop.isIdle, true);
});

test("the time that the process was frozen is eventually no longer charged to newly accepted connections", () => {
  const loop = new Loop(1_000);
  for (let nowMs = 9_000; nowMs <= 9_300; nowMs += ARRIVAL_BEAT_MS) loop.beat(nowMs);
  for (let turn = 0; turn < 512; turn += 1) {
    loop.clock.accept();
    loop.endTurns(1);
  }
  assert.equal(loop.clock.waitedMs(9_301), 0, "more than the backlog holds");
});

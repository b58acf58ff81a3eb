import assert from "node:assert/strict";
import { test } from "node:test";
import { withCreator } from "../../kv/index.ts";
import { LeaseTimers } from "./timers.ts";

const PAUSE_MS = 1000;

/**
 * Lets time pass in steps of 50 ms.
 * @returns when each lease expired
 */
function run(
  timers: LeaseTimers,
  fromMs: number,
  toMs: number,
): readonly (readonly [bigint, number])[] {
  const expired: [bigint, number][] = [];
  for (let now = fromMs; now <= toMs; now += 50) {
    for (const lease of timers.pass(now, 99)) expired.push([lease, now]);
  }
  return expired;
}

test("a lease expires shortly after its TTL, and never before", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  for (const [lease, ttlMs] of [50, 999, 1000, 1001, 60_000].entries()) {
    timers.begin(BigInt(lease), { ttlMs, grantedAt: 1 });
  }
  assert.deepEqual(run(timers, 0, 70_000), [
    [0n, 100],
    [1n, 1000],
    [2n, 1000],
    [3n, 1100],
    [4n, 60_000],
  ]);
});

test("a renewed lease has its full TTL again, and an expired one can't be renewed", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  timers.begin(1n, { ttlMs: 1000, grantedAt: 1 });
  assert.deepEqual(run(timers, 0, 900), []);
  assert.equal(timers.remainingMs(1n), 100);
  assert.equal(timers.renew(1n), 1000);
  assert.deepEqual(run(timers, 950, 3000), [[1n, 1900]]);
  assert.deepEqual([timers.renew(1n), timers.remainingMs(1n), timers.renew(2n)], [0, 0, 0]);
});

test("time during which the process was paused doesn't count against a lease's TTL", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  timers.begin(1n, { ttlMs: 5000, grantedAt: 1 });
  assert.deepEqual(timers.pass(60_000, 99), []);
  assert.equal(timers.remainingMs(1n), 4000);
  assert.deepEqual(run(timers, 60_050, 70_000), [[1n, 64_000]]);
});

test("due leases beyond the batch limit expire later, and can be renewed meanwhile", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  for (const lease of [1n, 2n, 3n]) timers.begin(lease, { ttlMs: 100, grantedAt: 1 });
  assert.deepEqual(timers.pass(500, 1), [1n]);
  assert.equal(timers.renew(2n), 100);
  assert.deepEqual(timers.pass(500, 9), [3n]);
  assert.deepEqual(timers.pass(600, 9), [2n]);
});

test("a lease whose expiry proposal failed expires again, unless it has ended meanwhile", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  timers.begin(1n, { ttlMs: 100, grantedAt: 1 });
  assert.deepEqual(timers.pass(100, 9), [1n]);
  assert.deepEqual(timers.pass(300, 9), []);
  timers.retry(1n);
  // An expiry with an unknown outcome may still commit, so the lease can't be renewed.
  assert.deepEqual([timers.renew(1n), timers.remainingMs(1n)], [0, 0]);
  assert.deepEqual(timers.pass(400, 9), [1n]);
  timers.end(1n);
  timers.retry(1n);
  assert.deepEqual(timers.pass(900, 9), []);
  assert.equal(timers.size, 0);
});

test("a lease expires on time despite another client's backlog of expiring leases", () => {
  const timers = new LeaseTimers(0, PAUSE_MS);
  const [greedy = "", quiet = ""] = ["g", "q"].map((name) => withCreator(name.repeat(12), ""));
  for (let lease = 1n; lease <= 5000n; lease += 1n)
    timers.begin(lease, { ttlMs: 100, grantedAt: 1, owner: greedy });
  timers.begin(0n, { ttlMs: 200, grantedAt: 1, owner: quiet });
  const expired = new Map(run(timers, 0, 5000));
  assert.deepEqual([expired.get(0n), expired.size], [200, 5001]);
});

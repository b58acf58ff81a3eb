import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmsOf, WriteFailures } from "./alarms.ts";

type Interval = readonly [accepted: number, failed: number];

function isFailingAfter(...intervals: readonly Interval[]): boolean {
  const failures = new WriteFailures();
  let [proposalsAccepted, proposalsFailed] = [0, 0];
  for (const [accepted, failed] of intervals) {
    proposalsAccepted += accepted;
    proposalsFailed += failed;
    failures.sample({ proposalsAccepted, proposalsFailed });
  }
  return failures.isFailing;
}

function idle(count: number): readonly Interval[] {
  return Array.from({ length: count }, () => [0, 0]);
}

test("writes that keep failing raise an alarm, even if they are rare", () => {
  assert.equal(isFailingAfter([95, 5], [95, 5], [95, 5]), true);
  assert.equal(isFailingAfter([0, 1], ...idle(3), [0, 1], ...idle(3), [0, 1], ...idle(2)), true);
});

test("an election or a few failures among many writes raise no alarm", () => {
  assert.equal(isFailingAfter([100, 0], [10, 90], [10, 90]), false);
  assert.equal(isFailingAfter([99, 1], [99, 1], [99, 1], [99, 1]), false);
});

test("the alarm for failing writes clears when writes succeed again, or within a minute if there are no writes", () => {
  assert.equal(isFailingAfter([0, 9], [0, 9], [0, 9], [1, 0]), false);
  assert.equal(isFailingAfter([0, 9], [0, 9], [0, 9], ...idle(9)), true);
  assert.equal(isFailingAfter([0, 9], [0, 9], [0, 9], ...idle(10)), false);
});

test("only one alarm is raised at a time: DISK_FULL takes precedence over DISK_LOW, and that over WRITES_FAILING", () => {
  const codes = (isDiskFull: boolean, isLimitingWriters: boolean, areWritesFailing: boolean) =>
    alarmsOf({ isDiskFull, isLimitingWriters, areWritesFailing }).map(({ code }) => code);
  assert.deepEqual(codes(true, true, true), ["DISK_FULL"]);
  assert.deepEqual(codes(false, true, true), ["DISK_LOW"]);
  assert.deepEqual(codes(false, false, true), ["WRITES_FAILING"]);
  assert.deepEqual(codes(false, false, false), []);
});

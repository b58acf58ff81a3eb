import assert from "node:assert/strict";
import { test } from "node:test";
import { toTerm } from "../../raft/index.ts";
import { LeaderClock } from "./forwarding.ts";

test("a deadline converted to the leader's clock is never later than the true one, despite any network delay", () => {
  for (const leaderAheadMs of [-1_000_000, 0, 5_000.5]) {
    for (const delayMs of [0, 3, 10_000]) {
      const clock = new LeaderClock();
      const sentAtMs = 2_000_000;
      clock.heard(toTerm(1), sentAtMs + leaderAheadMs, sentAtMs + delayMs);
      const endsAtMs = sentAtMs + 60_000;
      const trueMs = endsAtMs + leaderAheadMs;
      const leaderMs = clock.toLeaderMs(endsAtMs);
      assert.ok(leaderMs <= trueMs && leaderMs > trueMs - delayMs - 1, `${leaderMs}, ${trueMs}`);
    }
  }
});

test("a clock time from the leader of an earlier term is ignored", () => {
  const clock = new LeaderClock();
  assert.equal(clock.knows(toTerm(1)), false);
  clock.heard(toTerm(2), 100, 0);
  clock.heard(toTerm(1), 900, 0);
  assert.equal(clock.knows(toTerm(1)), false, "a deposed leader still sends its time");
  assert.equal(clock.knows(toTerm(2)), true);
  assert.equal(clock.toLeaderMs(5), 105);
});

test("a deadline converted to the leader's clock stays a safe integer, even if the leader reports a huge time", () => {
  const clock = new LeaderClock();
  clock.heard(toTerm(1), Number.MAX_SAFE_INTEGER, 0);
  assert.equal(clock.toLeaderMs(60_000), Number.MAX_SAFE_INTEGER);
});

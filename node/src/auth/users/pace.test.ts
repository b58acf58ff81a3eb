import assert from "node:assert/strict";
import { test } from "node:test";
import { PACED_BURST, PACED_DELAY_MS_MAX, PACED_PER_SECOND, Pace } from "./pace.ts";

test("a client that logs in sequentially gets a burst, and then the steady rate", () => {
  const pace = new Pace();
  let nowMs = 0;
  for (let at = 0; at < PACED_BURST + PACED_PER_SECOND; at += 1) nowMs += pace.nextDelayMs(nowMs);
  assert.equal(nowMs, 1000);
});

test("the delay that throttles logins has a maximum, and drops to zero soon after a flood of logins ends", () => {
  const pace = new Pace();
  for (let at = 0; at < 100_000; at += 1) pace.nextDelayMs(0);
  assert.equal(pace.nextDelayMs(0), PACED_DELAY_MS_MAX);
  assert.equal(pace.nextDelayMs(PACED_DELAY_MS_MAX + 100), 0);
});

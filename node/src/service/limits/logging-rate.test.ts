import assert from "node:assert/strict";
import { test } from "node:test";
import { LineLimit } from "./logging-rate.ts";

test("log lines beyond the rate limit are suppressed, and the next line reports their count", () => {
  const limit = new LineLimit(2);
  const at = (nowMs: number): number | null => limit.admit(nowMs);
  assert.deepEqual([at(0), at(1), at(2), at(999)], [0, 0, null, null]);
  assert.deepEqual([at(1000), at(1001), at(1002)], [2, 0, null]);
  assert.equal(at(500), 1, "a clock that goes back opens a new window");
});

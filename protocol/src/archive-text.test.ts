import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTarget, parseTarget } from "./archive-text.ts";

const nowMs = Date.parse("2026-03-01T12:00:00Z");

test("a restore target can be a revision, a time with an offset, an age, or latest", () => {
  const pinned = {
    latest: "latest",
    "1041": "1041",
    "2026-03-01 13:30+02:00": "2026-03-01T11:30:00.000Z",
    "0s": "2026-03-01T12:00:00.000Z",
    "1d1h30m5s": "2026-02-28T10:29:55.000Z",
    "99999999999999999999d": "1970-01-01T00:00:00.000Z",
  };
  for (const [text, expected] of Object.entries(pinned))
    assert.equal(formatTarget(parseTarget(text, nowMs) ?? assert.fail(text)), expected);
});

test("a time without an offset, a day that doesn't exist and a malformed age are rejected", () => {
  const texts = ["", "2026-03-01T12:00:00", "2026-02-30T12:00:00Z", "-5m", "1h30", "9".repeat(17)];
  for (const text of texts) assert.equal(parseTarget(text, nowMs), null, text);
});

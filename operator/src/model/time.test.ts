import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTime, parseTime } from "./time.ts";

test("times are parsed with fractions and offsets, and formatted without fractions", () => {
  assert.equal(parseTime("2026-11-22T19:05:31.123456Z"), Date.UTC(2026, 10, 22, 19, 5, 31, 123));
  assert.equal(parseTime("2026-11-22T19:05:31+02:30"), Date.UTC(2026, 10, 22, 16, 35, 31));
  assert.equal(parseTime("2026-11-22T19:05:31-01:00"), Date.UTC(2026, 10, 22, 20, 5, 31));
  assert.equal(formatTime(Date.UTC(2026, 10, 22, 19, 5, 31, 999)), "2026-11-22T19:05:31Z");
});

test("text that isn't a valid time parses as null", () => {
  for (const text of [
    "",
    "yesterday",
    "2026-11-22",
    "2026-13-01T00:00:00Z",
    "2026-11-22T24:00:00Z",
  ]) {
    assert.equal(parseTime(text), null, text);
  }
});

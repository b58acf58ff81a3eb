import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSchedule } from "./destination.ts";

const MINUTE_MS = 60_000;

test("a backup schedule needs five fields and a known time zone", () => {
  for (const schedule of ["0 0 3 * * *", "0 3 * *", "61 3 * * *"])
    assert.throws(() => parseSchedule(schedule, "Etc/UTC"));
  assert.throws(() => parseSchedule("0 3 * * *", "Europe/Nowhere"));
});

test("a daily backup runs once on each day of a daylight saving change", () => {
  for (const [timeZone, schedule, firstDay] of [
    ["Europe/Berlin", "30 2 * * *", "2027-03-27"],
    ["Europe/Berlin", "30 2 * * *", "2027-10-30"],
    ["America/New_York", "30 2 * * *", "2027-03-13"],
    ["America/New_York", "30 1 * * *", "2027-11-06"],
  ] as const) {
    const next = parseSchedule(schedule, timeZone);
    // A backup may start late, even in the hour that repeats when daylight saving ends.
    for (const lateMinutes of [0, 1, 40, 70]) {
      let timeMs = Date.parse(firstDay);
      for (const day of [0, 1, 2]) {
        timeMs = (next(timeMs) ?? assert.fail()) + lateMinutes * MINUTE_MS;
        const found = new Date(timeMs).toLocaleDateString("sv", { timeZone });
        assert.equal(Date.parse(found), Date.parse(firstDay) + day * 1440 * MINUTE_MS, found);
      }
    }
  }
});

test("a step in a cron schedule may start at a number, as in 0/6", () => {
  assert.equal(parseSchedule("0 1/6 * * *", "Etc/UTC")(2 * 3_600_000), 7 * 3_600_000);
});

/** Computes when a restore test is overdue, for both the alert and the Restorable condition. */

/** An upper bound for the days between two runs of a cron schedule. */
function daysBetweenRuns(schedule: string): number {
  const [, , day, month, weekday] = schedule.split(" ");
  if (month !== "*") return 366;
  // A monthly schedule on the 29th, 30th or 31st can skip a month, so allow 62 days.
  if (day !== "*") return /^(29|30|31)/.test(day ?? "") ? 62 : 31;
  return weekday === "*" ? 1 : 7;
}

export function testAgeDaysMax(schedule: string): number {
  return daysBetweenRuns(schedule) + 1;
}

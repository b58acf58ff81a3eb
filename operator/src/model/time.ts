/**
 * Converts between RFC 3339 times as Kubernetes writes them (UTC, whole seconds) and ms since the
 * epoch. It's the only file of the model that may use `Date`, and it never reads the clock.
 */

/** Formats a time as `2026-11-22T19:05:31Z`, truncated to seconds. Valid for years 0 to 9999. */
export function formatTime(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}

const PATTERN = /^\d{4}-\d\d-\d\d[Tt]([01]\d|2[0-3]):\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;

/** Parses an RFC 3339 time into ms since the epoch. Returns null if `text` isn't one. */
export function parseTime(text: string): number | null {
  const ms = PATTERN.test(text) ? Date.parse(text) : Number.NaN;
  return Number.isNaN(ms) ? null : ms;
}

/**
 * Parses a duration to ms.
 * @param text whole hours, minutes or seconds, such as `90m`
 */
export function durationMs(text: string): number {
  const unitSeconds = text.endsWith("h") ? 3600 : text.endsWith("m") ? 60 : 1;
  return Number.parseInt(text, 10) * unitSeconds * 1000;
}

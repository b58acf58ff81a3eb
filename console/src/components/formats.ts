/** Formats numbers, sizes and times for people. Pure. */

export { byteUnitOf, formatBytes } from "@kvcluster/client/health";

const SECOND = 1_000;
const minute = 60 * SECOND;
const hour = 60 * minute;
const day = 24 * hour;

export function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}

/** Formats a count with thousands separators: 4,812,907. */
export function formatCount(value: number): string {
  return value.toLocaleString("en-US");
}

/** Formats a count with its noun: `1 key`, `2 keys`. */
export function countOf(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats milliseconds with a precision that suits their size: `0.4`, `3.1`, `48`. */
export function formatMs(value: number): string {
  return value < 9.95 ? String(Math.round(value * 10) / 10) : formatCount(Math.round(value));
}

/** Formats a duration with at most two units: `12 s`, `2 min 03 s`, `1 h 12 min`, `3 d 4 h`. */
export function formatDuration(ms: number): string {
  if (ms < minute) return `${Math.floor(ms / SECOND)} s`;
  const minutes = Math.floor(ms / minute);
  if (ms < 10 * minute) {
    const seconds = Math.floor((ms % minute) / SECOND);
    return seconds === 0 ? `${minutes} min` : `${minutes} min ${twoDigits(seconds)} s`;
  }
  if (ms < hour) return `${minutes} min`;
  const [large, small, unit, part] =
    ms < day ? ([hour, minute, "h", "min"] as const) : ([day, hour, "d", "h"] as const);
  const rest = Math.floor((ms % large) / small);
  return `${Math.floor(ms / large)} ${unit}${rest === 0 ? "" : ` ${rest} ${part}`}`;
}

/** Shortens a service account's subject to its namespace and name, such as `shop/checkout`. */
export function formatSubject(subject: string): string {
  return subject.replace(/^system:serviceaccount:([^:]+):/, "$1/");
}

/** Formats a time as `03:06:41`, in the local time zone. */
export function formatTime(atMs: number): string {
  const at = new Date(atMs);
  return [at.getHours(), at.getMinutes(), at.getSeconds()].map(twoDigits).join(":");
}

/** Formats a time as `2026-03-01 03:06:41`, in the local time zone. */
export function formatDateTime(atMs: number): string {
  const at = new Date(atMs);
  const date = [at.getFullYear(), at.getMonth() + 1, at.getDate()].map(twoDigits).join("-");
  return `${date} ${formatTime(atMs)}`;
}

/** Joins names as in a sentence: "a, b, and c". */
export function listNames(names: readonly string[]): string {
  return new Intl.ListFormat("en").format(names);
}

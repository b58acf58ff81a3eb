/** Numbers, sizes and times as people read them. Pure. */

export { byteUnitOf, formatBytes } from "@kvcluster/client/health";

const SECOND = 1_000;
const minute = 60 * SECOND;
const hour = 60 * minute;
const day = 24 * hour;

function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}

/** 4,812,907 */
export function formatCount(value: number): string {
  return value.toLocaleString("en-US");
}

/** `0.4`, `3.1`, `48`: milliseconds, as exact as people read them. */
export function formatMs(value: number): string {
  return value < 9.95 ? String(Math.round(value * 10) / 10) : formatCount(Math.round(value));
}

/** `12 s`, `2 min 03 s`, `22 min`, `1 h 12 min`, `3 d 4 h`: at most two units. */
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

/** Pods are known by long names, of which the end says most: `shop/checkout` is enough. */
export function formatSubject(subject: string): string {
  return subject.replace(/^system:serviceaccount:([^:]+):/, "$1/");
}

/** `03:06:41` on this machine's clock. */
export function formatTime(atMs: number): string {
  const at = new Date(atMs);
  return [at.getHours(), at.getMinutes(), at.getSeconds()].map(twoDigits).join(":");
}

/** `2026-03-01 03:06:41` on this machine's clock. */
export function formatDateTime(atMs: number): string {
  const at = new Date(atMs);
  const date = [at.getFullYear(), at.getMonth() + 1, at.getDate()].map(twoDigits).join("-");
  return `${date} ${formatTime(atMs)}`;
}

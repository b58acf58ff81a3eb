/** Parses and formats restore points and timelines, without the slow-loading schema library. */
import type { RestorePoint, RestoreTarget, StoreName } from "./archive.ts";

const UNIT_MS: Readonly<Record<string, number>> = { s: 1e3, m: 6e4, h: 3.6e6, d: 8.64e7 };
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/i;

/** The restore target formats that {@link parseTarget} accepts, for error messages. */
export const TARGET_FORMS: string =
  'a revision, a time with an offset such as 2026-03-01T12:00:00Z, an age such as 15m, or "latest"';

/**
 * Parses a revision, a time, an age such as `90s` or `1h30m`, or `latest`. Returns null for any
 * other text.
 * @param nowMs the time from which an age counts back
 */
export function parseTarget(text: string, nowMs: number): RestoreTarget | null {
  if (text === "latest") return { type: "latest" };
  if (/^\d+$/.test(text))
    return Number.isSafeInteger(Number(text)) ? { type: "revision", revision: Number(text) } : null;
  if (/^(\d+[smhd])+$/.test(text)) {
    let timeMs = nowMs;
    for (const [, count, unit = ""] of text.matchAll(/(\d+)(\D)/g))
      timeMs -= Number(count) * (UNIT_MS[unit] ?? 0);
    return { type: "time", timeMs: Math.max(0, timeMs) };
  }
  const [, day] = TIME.exec(text) ?? [];
  const timeMs = new Date(text).getTime();
  // `Date` accepts invalid days such as February 30, so check the day by formatting it again.
  const isValid = day !== undefined && timeMs >= 0 && new Date(day).toISOString().startsWith(day);
  return isValid ? { type: "time", timeMs } : null;
}

/** Formats a target as text that {@link parseTarget} reads back the same at any time. */
export function formatTarget(target: RestoreTarget): string {
  if (target.type === "latest") return target.type;
  return target.type === "time" ? new Date(target.timeMs).toISOString() : String(target.revision);
}

/** Formats a restore point as human-readable text. */
export function describePoint({ revision, timeMs }: RestorePoint): string {
  return `revision ${revision} (${new Date(timeMs).toISOString()})`;
}

/** If a cluster has archived nothing for this long, it's considered stopped, not just idle. */
export const TIMELINE_ACTIVE_MS = 180_000;

/** Formats a timeline as human-readable text: its ID, and its store if that is known. */
export function describeTimeline({
  id,
  name,
  namespace,
}: StoreName & { readonly id: string }): string {
  const store = [namespace, name].filter((one) => one !== "").join("/");
  return `timeline ${id}${store === "" ? "" : ` (${store})`}`;
}

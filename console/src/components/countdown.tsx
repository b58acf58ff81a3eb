/** Shows a remaining time with a bar. Screen readers don't announce its constant changes. */
import { type Signal, signal } from "@preact/signals";
import type { JSX } from "preact";
import { formatDuration } from "./formats.ts";

/** The current time in ms since 1970. All countdowns share it, so they tick together. */
export const clock: Signal<number> = signal(Date.now());
setInterval(() => {
  if (!document.hidden) clock.value = Date.now();
}, 1_000);

export interface CountdownProps {
  /** When the countdown ends, in milliseconds since 1970 by this machine's clock. */
  readonly endsAt: number;
  /** The full duration, which corresponds to a full bar. */
  readonly ofMs: number;
  readonly isLate?: boolean;
}

export function Countdown({ endsAt, ofMs, isLate = false }: CountdownProps): JSX.Element {
  const leftMs = Math.max(0, endsAt - clock.value);
  const share = Math.min(1, ofMs === 0 ? 0 : leftMs / ofMs);
  const tone = isLate ? " warn" : "";
  return (
    <span class={`ttl${tone}`}>
      <span class={`gauge${tone}`}>
        <i style={{ width: `${share * 100}%` }} />
      </span>
      <b>{formatDuration(leftMs)}</b>
    </span>
  );
}

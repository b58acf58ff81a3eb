/** Icons in the color of the text. Except on buttons, they always accompany a word. */
import type { JSX } from "preact";

export type IconName =
  | "ok"
  | "warn"
  | "bad"
  | "clock"
  | "cluster"
  | "data"
  | "load"
  | "lock"
  | "person"
  | "shield"
  | "search"
  | "copy"
  | "theme"
  | "more"
  | "back"
  | "close"
  | "plus"
  | "leave";

const drawings: Readonly<Record<IconName, string>> = {
  ok: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM5.2 8.2l2 2 3.8-4.2",
  warn: "M8 2 1.7 13.2h12.6zM8 6.4v3M8 11.4v.1",
  bad: "M5.3 1.5h5.4l3.8 3.8v5.4l-3.8 3.8H5.3l-3.8-3.8V5.3zM8 4.8v3.9M8 11.2v.1",
  clock: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM8 4.5V8l2.4 1.6",
  cluster:
    "M8 1.5a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM3.5 10a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM12.5 10a2 2 0 " +
    "1 0 0 4 2 2 0 0 0 0-4zM7 5.3 4.5 10.2M9 5.3l2.5 4.9M5.5 12h5",
  data: "M2.5 4h3M2.5 8h3M2.5 12h3M8 4h5.5M8 8h5.5M8 12h5.5",
  load: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  lock:
    "M4.5 7h7A1.5 1.5 0 0 1 13 8.5V12a1.5 1.5 0 0 1-1.5 1.5h-7A1.5 1.5 0 0 1 3 12V8.5A1.5 " +
    "1.5 0 0 1 4.5 7zM5.2 7V5a2.8 2.8 0 0 1 5.6 0v2",
  person: "M8 2a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM2.5 14a5.5 5.5 0 0 1 11 0",
  shield:
    "M8 1.8 13 3.600v4c0 3.200-2.100 5.500-5 6.600-2.900-1.100-5-3.400-5-6.600v-4zM5.800 8l1.600 " +
    "1.600L10.400 6.500",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM10.5 10.5 14 14",
  copy:
    "M7 5.5h5A1.5 1.5 0 0 1 13.5 7v5a1.5 1.5 0 0 1-1.5 1.5H7A1.5 1.5 0 0 1 5.5 12V7A1.5 " +
    "1.5 0 0 1 7 5.500zM10.5 5.5V4A1.5 1.5 0 0 0 9 2.5H4A1.5 1.5 0 0 0 2.5 4v5A1.5 1.5 0 0 " +
    "0 4 10.5h1.5",
  theme: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 2v12M10 2.700v10.600M12 3.600v8.8",
  more: "M3.5 8v.1M8 8v.1M12.5 8v.1",
  back: "M10 3 5 8l5 5",
  close: "M4 4l8 8M12 4l-8 8",
  plus: "M8 3v10M3 8h10",
  leave: "M6 2.500H3.500a1 1 0 0 0-1 1v9a1 1 0 0 0 1 1H6M10 5l3 3-3 3M13 8H6",
};

export function Icon({ name, tone }: { name: IconName; tone?: string }): JSX.Element {
  return (
    <svg class={tone === undefined ? "i" : `i ${tone}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={drawings[name]} />
    </svg>
  );
}

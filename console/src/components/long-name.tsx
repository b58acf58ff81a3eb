/** A name that is cut in its middle if it doesn't fit: long keys often differ at the end. */
import type { JSX } from "preact";

/** The number of trailing characters that are always shown. */
const END_CHARS = 12;

export function LongName({ text }: { text: string }): JSX.Element {
  const chars = Array.from(text);
  if (chars.length <= 2 * END_CHARS) return <>{text}</>;
  return (
    <span class="long-name">
      <span>{chars.slice(0, -END_CHARS).join("")}</span>
      <span>{chars.slice(-END_CHARS).join("")}</span>
    </span>
  );
}

/** A label for a state, which always has a color, an icon and a word. */
import type { JSX } from "preact";
import { Icon } from "./icon.tsx";
import type { Tone } from "./status-sentence.tsx";

export function StateLabel({ tone, text }: { tone: Tone; text: string }): JSX.Element {
  return (
    <span class={`state ${tone}`}>
      <Icon name={tone} />
      {text}
    </span>
  );
}

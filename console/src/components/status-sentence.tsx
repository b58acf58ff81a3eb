/** The one-sentence status at the top of a page. Screen readers announce its changes. */
import type { ComponentChildren, JSX } from "preact";
import { Icon } from "./icon.tsx";

export type Tone = "ok" | "warn" | "bad";

export interface StatusSentenceProps {
  readonly tone: Tone;
  readonly sentence: string;
  /** A few metrics to show beside the sentence: `<span>Revision <b>42</b></span>`. */
  readonly children?: ComponentChildren;
}

export function StatusSentence({ tone, sentence, children }: StatusSentenceProps): JSX.Element {
  return (
    <div class="lead">
      <Icon name={tone} tone={tone} />
      <h1 aria-live="polite">{sentence}</h1>
      {children === undefined ? null : <p class="facts">{children}</p>}
    </div>
  );
}

/** A read-only view of text with line numbers. Diff lines have a sign and a color instead. */
import type { JSX } from "preact";
import { highlight, type Language } from "./highlight.ts";

export interface CodeLine {
  readonly text: string;
  /** The mark before the line: its number, or + or − in a diff. */
  readonly mark: string;
  readonly kind?: "add" | "del";
}

export interface CodeViewProps {
  readonly label: string;
  readonly lines: readonly CodeLine[];
  readonly language?: Language;
}

export function toLines(text: string): readonly CodeLine[] {
  return text.split("\n").map((line, at) => ({ text: line, mark: String(at + 1) }));
}

export function CodeView({ label, lines, language = "text" }: CodeViewProps): JSX.Element {
  return (
    <section class="code" tabIndex={0} aria-label={label}>
      <pre>
        {lines.map(({ text, mark, kind }, at) => (
          <span key={`${at} ${mark}`} class={kind} data-n={mark}>
            {kind === undefined
              ? highlight(text, language).map((part, index) => (
                  <i key={`${index} ${part.text}`} class={part.kind}>
                    {part.text}
                  </i>
                ))
              : text}
            {"\n"}
          </span>
        ))}
      </pre>
    </section>
  );
}

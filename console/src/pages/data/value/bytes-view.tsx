/** Displays a value. Large ones are truncated, as a browser can't lay out a million lines. */
import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { CodeView, toLines } from "../../../components/code-view.tsx";
import { formatBytes } from "../../../components/formats.ts";
import type { Language } from "../../../components/highlight.ts";
import { type ByteString, toText } from "../byte-string.ts";
import { beginOf, formatNames, formatOf, textIn, type ValueFormat } from "./value-format.ts";

const LINES_MAX = 1_000;
const LINE_CHARS_MAX = 2_000;
/** Maximum number of a value's bytes that are displayed. */
const BYTES_MAX = 128 * 1_024;

function choicesOf(value: ByteString): readonly ValueFormat[] {
  const found = formatOf(value);
  if (toText(value) === null) return ["hex"];
  return [...new Set([found, "text", "hex"] as const)];
}

function languageOf(format: ValueFormat): Language {
  return format === "hex" ? "text" : format;
}

interface Shown {
  readonly text: string;
  readonly isCut: boolean;
}

export function cutLines(text: string): Shown {
  const lines = text.split("\n");
  const isCut = lines.length > LINES_MAX || lines.some((line) => line.length > LINE_CHARS_MAX);
  const kept = lines.slice(0, LINES_MAX).map((line) => line.slice(0, LINE_CHARS_MAX));
  return { text: kept.join("\n"), isCut };
}

function cut(value: ByteString, format: ValueFormat): Shown {
  // Truncated JSON or YAML can't be formatted, so it's shown as plain text.
  const part = beginOf(value, BYTES_MAX);
  const isWhole = part.length === value.length;
  const { text, isCut } = cutLines(textIn(part, isWhole || format === "hex" ? format : "text"));
  return { text, isCut: !isWhole || isCut };
}

export function BytesView({ value }: { value: ByteString }): JSX.Element {
  const choices = useMemo(() => choicesOf(value), [value]);
  const chosen = useSignal<ValueFormat | null>(null);
  const wanted = chosen.value;
  const format = wanted !== null && choices.includes(wanted) ? wanted : (choices[0] ?? "hex");
  const { text, isCut } = useMemo(() => cut(value, format), [value, format]);
  return (
    <div class="value">
      <fieldset class="formats" aria-label="Format">
        {choices.map((one) => (
          <button
            key={one}
            type="button"
            aria-pressed={one === format}
            onClick={() => {
              chosen.value = one;
            }}
          >
            {formatNames[one]}
          </button>
        ))}
      </fieldset>
      {value === "" ? (
        <p class="note">The value is empty.</p>
      ) : (
        <CodeView label="Value" lines={toLines(text)} language={languageOf(format)} />
      )}
      {isCut ? (
        <p class="note">
          This is the beginning of {formatBytes(value.length)}. Copy or download it to see all of
          it.
        </p>
      ) : null}
    </div>
  );
}

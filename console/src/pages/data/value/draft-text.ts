/**
 * Converts a value to text for the editor, and back. Only what the user edits may change, although
 * the editor uses only LF line ends and single-line JSON is shown indented. Pure.
 */
import { type ByteString, fromText, toText } from "../byte-string.ts";
import { compactJson, formatOf, isOneLine, textIn } from "./value-format.ts";

/** Returns a value as editable text, or null if it's binary or has mixed line endings. */
export function toDraft(value: ByteString): string | null {
  const format = formatOf(value);
  const text = format === "hex" ? null : toText(value);
  if (text === null) return null;
  const ends = new Set(text.match(/\r\n?|\n/g));
  return ends.size > 1 || ends.has("\r") ? null : textIn(value, format);
}

/**
 * Converts edited text back to a value.
 * @param before the original, or null for a new key
 */
export function fromDraft(draft: string, before: ByteString | null): ByteString {
  const old = before === null ? null : toText(before);
  if (before === null || old === null) return fromText(draft);
  if (draft === toDraft(before)) return before;
  const isJson = [before, fromText(draft)].every((value) => formatOf(value) === "json");
  if (isJson && isOneLine(old)) {
    return fromText(`${compactJson(draft)}${old.slice(old.trimEnd().length)}`);
  }
  return fromText(old.includes("\r\n") ? draft.replace(/\r?\n/g, "\r\n") : draft);
}

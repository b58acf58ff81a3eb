/**
 * A value as text in an editor, and back. Only what the user edits may change: the editor
 * knows no other line end than \n, and JSON on one line is set out on several. Pure.
 */
import { type ByteString, fromText, toText } from "../byte-string.ts";
import { compactJson, formatOf, isOneLine, textIn } from "./value-format.ts";

/** null: the value would be damaged, since it's no text, or its lines end in different ways. */
export function toDraft(value: ByteString): string | null {
  const format = formatOf(value);
  const text = format === "hex" ? null : toText(value);
  if (text === null) return null;
  const ends = new Set(text.match(/\r\n?|\n/g));
  return ends.size > 1 || ends.has("\r") ? null : textIn(value, format);
}

/** What is saved for an edited text. @param before what the text was made from; null: a new key */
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

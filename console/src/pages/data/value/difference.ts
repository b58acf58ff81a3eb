/** Compares two versions of a value, as a line diff and as a short summary. Pure. */
import { structuredPatch } from "diff";
import type { CodeLine } from "../../../components/code-view.tsx";
import { type ByteString, toText } from "../byte-string.ts";
import { flattenJson, formatOf, isStoredObject, textIn } from "./value-format.ts";

const CONTEXT_LINES = 3;
/** Maximum changed lines in a diff. The search is quadratic, and could take minutes. */
const CHANGED_LINES_MAX = 1_000;
const LINES_MAX = 1_000;
const WORDS_MAX = 80;

const kinds: Readonly<Record<string, Pick<CodeLine, "mark" | "kind">>> = {
  "+": { mark: "+", kind: "add" },
  "-": { mark: "−", kind: "del" },
};

/** Returns a line diff. It's empty if the values are equal, and null if they differ too much. */
export function diffLines(before: ByteString, after: ByteString): readonly CodeLine[] | null {
  const format = formatOf(after);
  const other = formatOf(before);
  const texts = [before, after].map((value) => textIn(value, format === other ? format : "text"));
  const [from = "", to = ""] = texts;
  return diffTexts(from, to);
}

export function diffTexts(from: string, to: string): readonly CodeLine[] | null {
  const patch = structuredPatch("", "", from, to, "", "", {
    context: CONTEXT_LINES,
    maxEditLength: CHANGED_LINES_MAX,
  });
  if (patch === undefined) return null;
  return patch.hunks
    .flatMap(({ lines }, at): readonly CodeLine[] => [
      ...(at === 0 ? [] : [{ text: "", mark: "⋯" }]),
      ...lines
        .filter((line) => !line.startsWith("\\"))
        .map((line) => ({ text: line.slice(1), mark: "", ...kinds[line.charAt(0)] })),
    ])
    .slice(0, LINES_MAX);
}

function describeMembers(before: string, after: string): readonly string[] {
  const old = flattenJson(before);
  const now = flattenJson(after);
  const changed = [...now].flatMap(([path, value]) => {
    const name = path.split(".").at(-1) ?? path;
    const was = old.get(path);
    if (was === undefined) return [`+ ${name}`];
    return was === value ? [] : [`${name} ${was} → ${value}`.trim()];
  });
  const removed = [...old.keys()].filter((path) => !now.has(path));
  return [...changed, ...removed.map((path) => `− ${path.split(".").at(-1)}`)];
}

/**
 * Summarizes a change, as in `percent 10 → 25, + ticket`.
 * @param before null for a new key
 */
export function describeChange(before: ByteString | null, after: ByteString): string {
  if (before === null) return "created";
  if (before === after) return "same value";
  // The summary of an object could reveal a Secret.
  if (isStoredObject(before) || isStoredObject(after)) return "changed";
  const isJson = formatOf(before) === "json" && formatOf(after) === "json";
  const old = isJson ? toText(before) : null;
  const now = isJson ? toText(after) : null;
  if (old === null || now === null) {
    const bytes = after.length - before.length;
    return bytes === 0 ? "changed" : `${Math.abs(bytes)} bytes ${bytes > 0 ? "longer" : "shorter"}`;
  }
  const words = describeMembers(old, now).join(", ");
  if (words === "") return "reformatted";
  return words.length > WORDS_MAX ? `${words.slice(0, WORDS_MAX)}…` : words;
}

/**
 * Formats values as JSON, YAML, text or hex. The display always has the same tokens as the stored
 * value: numbers aren't rounded, and duplicate names are kept. Pure.
 */
import { storedFormatOf } from "@kvcluster/protocol/kubernetes-format";
import type { Language } from "../../../components/highlight.ts";
import { type ByteString, showBytes, showText, toBytes, toText } from "../byte-string.ts";

export type ValueFormat = Language | "hex";

export const formatNames: Readonly<Record<ValueFormat, string>> = {
  json: "JSON",
  yaml: "YAML",
  text: "Text",
  hex: "Hex",
};

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function isYaml(text: string): boolean {
  return /^(---|[\w."'-]+:( .*)?|- .*)$/m.test(
    text.split("\n").find((line) => /^[^#\s]/.test(line)) ?? "",
  );
}

export function formatOf(value: ByteString): ValueFormat {
  const text = toText(value);
  if (text === null || text.includes("\0")) return "hex";
  if (isJson(text)) return "json";
  return isYaml(text) ? "yaml" : "text";
}

/** Reports whether a value looks like one that Kubernetes' API server stored. */
export function isStoredObject(value: ByteString): boolean {
  return /^(k8s|\{)/.test(value) && storedFormatOf(toBytes(value)) !== null;
}

const JSON_TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g;
/** Maximum length of a JSON array that stays on one line. */
const LINE_CHARS_MAX = 60;

/** Removes the whitespace between the tokens of a JSON text. */
export function compactJson(text: string): string {
  return (text.match(JSON_TOKENS) ?? []).join("");
}

function spaced(tokens: readonly string[]): string {
  return tokens.map((token) => (token === "," || token === ":" ? `${token} ` : token)).join("");
}

/** Returns the index of a JSON array's "]" token if it's flat and fits one line, or else -1. */
function shortEnd(tokens: readonly string[], from: number): number {
  if (tokens[from] !== "[") return -1;
  let length = 0;
  for (let at = from + 1; length <= LINE_CHARS_MAX; at += 1) {
    const token = tokens[at] ?? "{";
    if (token === "]") return at;
    if (token === "[" || token === "{") return -1;
    length += token.length;
  }
  return -1;
}

/** Indents JSON with one member per line. */
export function indentJson(text: string): string {
  const tokens = text.match(JSON_TOKENS) ?? [];
  const parts: string[] = [];
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(depth)}`;
  for (let at = 0; at < tokens.length; at += 1) {
    const token = tokens[at] ?? "";
    const end = shortEnd(tokens, at);
    if (end !== -1) {
      parts.push(spaced(tokens.slice(at, end + 1)));
      at = end;
    } else if (token === "{" || token === "[") {
      const isEmpty = /^[}\]]$/.test(tokens[at + 1] ?? "");
      if (isEmpty) at += 1;
      else depth += 1;
      parts.push(token, isEmpty ? (tokens[at] ?? "") : newLine());
    } else if (token === "}" || token === "]") {
      depth -= 1;
      parts.push(newLine(), token);
    } else if (token === ",") parts.push(token, newLine());
    else parts.push(token === ":" ? ": " : token);
  }
  return parts.join("");
}

const HEX_ROW_BYTES = 16;

function toHex(value: ByteString): string {
  const rows: string[] = [];
  for (let at = 0; at < value.length; at += HEX_ROW_BYTES) {
    const row = value.slice(at, at + HEX_ROW_BYTES);
    const codes = [...row].map((char) => char.charCodeAt(0).toString(16).padStart(2, "0"));
    const view = at.toString(16).padStart(6, "0");
    const hex = codes.join(" ").padEnd(HEX_ROW_BYTES * 3);
    rows.push(`${view}  ${hex} ${row.replace(/[^\x20-\x7e]/g, "·")}`);
  }
  return rows.join("\n");
}

/** Reports whether a text has one line. Such JSON is indented for display. */
export function isOneLine(text: string): boolean {
  return !text.trimEnd().includes("\n");
}

export function textIn(value: ByteString, format: ValueFormat): string {
  const text = format === "hex" ? null : toText(value);
  if (text === null) return toHex(value);
  return format === "json" && isOneLine(text) ? indentJson(text) : text;
}

/** Returns a value's first bytes without splitting a character, so that text stays valid. */
export function beginOf(value: ByteString, bytesMax: number): ByteString {
  return value.length <= bytesMax
    ? value
    : value.slice(0, bytesMax).replace(/[\xc0-\xff][\x80-\xbf]*$/, "");
}

const SUMMARY_BYTES_MAX = 4_096;
const SUMMARY_CHARS_MAX = 160;

function unquoted(token: string): string {
  return token.startsWith('"') ? String(JSON.parse(token)) : token;
}

/** Maps each path in valid JSON to its value: `rollout.percent` → `25`. Arrays stay whole. */
export function flattenJson(text: string): ReadonlyMap<string, string> {
  const tokens = text.match(JSON_TOKENS) ?? [];
  const values = new Map<string, string>();
  /** The field names of the JSON objects around the current token, each followed by a dot. */
  const path: string[] = [];
  let name = "";
  for (let at = 0; at < tokens.length; at += 1) {
    const token = tokens[at] ?? "";
    if (token === "{") path.push(name === "" ? "" : `${name}.`);
    else if (token === "}") path.pop();
    else if (tokens[at + 1] === ":") {
      name = unquoted(token);
      at += 1;
      continue;
    } else if (token !== ",") {
      const end = token === "[" ? endOfList(tokens, at) : at;
      const value = tokens
        .slice(at, end + 1)
        .map(unquoted)
        .join("")
        .replaceAll(",", ", ");
      values.set(`${path.join("")}${name}`, value);
      at = end;
    }
    name = "";
  }
  return values;
}

function endOfList(tokens: readonly string[], from: number): number {
  let depth = 0;
  return tokens.findIndex((token, at) => {
    if (at < from) return false;
    if (token === "[") depth += 1;
    if (token === "]") depth -= 1;
    return depth === 0;
  });
}

/** Summarizes JSON on one line: `enabled: true, rollout.percent: 25`. */
function summarizeJson(text: string): string {
  return [...flattenJson(text)]
    .map(([name, it]) => (name === "" ? it : `${name}: ${it}`))
    .join(", ");
}

/** Formats a value for one line of a table. */
export function summarize(value: ByteString): string {
  if (isStoredObject(value)) return "Kubernetes object";
  const begin = value.slice(0, SUMMARY_BYTES_MAX);
  const text = value.length > SUMMARY_BYTES_MAX ? null : toText(value);
  const summary =
    text !== null && /^\s*[{[]/.test(text) && isJson(text)
      ? showText(summarizeJson(text))
      : // Not \s, which has a byte of many letters, such as "à".
        showBytes(beginOf(begin.replace(/[\t-\r ]+/g, " "), SUMMARY_CHARS_MAX));
  return summary.slice(0, SUMMARY_CHARS_MAX);
}

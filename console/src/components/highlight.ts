/** Splits lines of JSON or YAML into tokens to highlight. It tolerates truncated values. Pure. */

export type Language = "json" | "yaml" | "text";

export interface Part {
  readonly text: string;
  /** The token's kind: k for key, s for string, v for other value, p for punctuation, or empty. */
  readonly kind: "k" | "s" | "v" | "p" | "";
}

const JSON_PARTS = /("(?:[^"\\]|\\.)*"?)(\s*:)?|([{}[\],:]+)|(-?\d[\d.eE+-]*|true|false|null)/g;
const YAML_LINE = /^(\s*(?:- +)*)([^\s#:'"][^:#]*)(:)(?= |$)(.*)$/;

function splitJson(line: string): readonly Part[] {
  const parts: Part[] = [];
  let end = 0;
  const add = (text: string | undefined, kind: Part["kind"]): void => {
    if (text !== undefined && text !== "") parts.push({ text, kind });
  };
  for (const found of line.matchAll(JSON_PARTS)) {
    const [whole, quoted, colon, punctuation, value] = found;
    add(line.slice(end, found.index), "");
    add(quoted, colon === undefined ? "s" : "k");
    add(colon ?? punctuation, "p");
    add(value, "v");
    end = found.index + whole.length;
  }
  add(line.slice(end), "");
  return parts;
}

function splitYaml(line: string): readonly Part[] {
  if (/^\s*#/.test(line)) return [{ text: line, kind: "p" }];
  const [, indent = "", key, colon = "", value = ""] = YAML_LINE.exec(line) ?? [];
  if (key === undefined) return [{ text: line, kind: "s" }];
  const parts: readonly Part[] = [
    { text: indent, kind: "p" },
    { text: key, kind: "k" },
    { text: colon, kind: "p" },
    { text: value, kind: /^\s*(-?\d[\d.]*|true|false|null)\s*$/.test(value) ? "v" : "s" },
  ];
  return parts.filter(({ text }) => text !== "");
}

export function highlight(line: string, language: Language): readonly Part[] {
  if (language === "json") return splitJson(line);
  return language === "yaml" ? splitYaml(line) : [{ text: line, kind: "" }];
}

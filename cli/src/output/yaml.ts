/** Documents of the API as YAML: objects, lists, strings, numbers and booleans. Pure. */

/** Anything else could be read as a number, a date, a boolean, or YAML's own signs. */
const PLAIN = /^[A-Za-z_/][\w./@-]*$/;
const RESERVED = /^(true|false|null|yes|no|on|off|y|n)$/i;

/** Beyond what JSON escapes: terminals obey some of these, and readers of YAML reject others. */
const CONTROLS = /(?!\t)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Control characters other than tabs as JSON and YAML write them. */
export function escapeControls(text: string): string {
  return text.replace(CONTROLS, (character) => character.split("").map(escapeUnit).join(""));
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** JSON's strings are YAML's, too. */
function scalar(value: unknown): string {
  return typeof value === "string" && PLAIN.test(value) && !RESERVED.test(value)
    ? value
    : escapeControls(JSON.stringify(value));
}

function linesOf(value: object): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => nest("-", item, true));
  return Object.entries(value).flatMap(([name, item]) => {
    return item === undefined ? [] : nest(`${scalar(name)}:`, item, false);
  });
}

function nest(start: string, value: unknown, isItem: boolean): string[] {
  const lines = isObject(value) ? linesOf(value) : [];
  if (lines.length === 0) return [`${start} ${scalar(value)}`];
  if (!isItem) return [start, ...lines.map((line) => `  ${line}`)];
  return lines.map((line, i) => `${i === 0 ? start : " "} ${line}`);
}

/** With a final line break. */
export function toYaml(document: unknown): string {
  const lines = isObject(document) ? linesOf(document) : [];
  return lines.length === 0 ? `${scalar(document)}\n` : `${lines.join("\n")}\n`;
}

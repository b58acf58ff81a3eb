/** Prints documents so that no key or value can send commands to a terminal. */

/** Control characters to escape. Terminals act on some, and YAML parsers reject others. */
const CONTROLS = /(?!\t)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Escapes control characters, except tabs, in the notation of JSON and YAML. */
export function escapeControls(text: string): string {
  return text.replace(CONTROLS, (character) => character.split("").map(escapeUnit).join(""));
}

interface Layout {
  readonly sortMapEntries?: boolean;
  readonly indentSeq?: boolean;
  /** If set, a string with line breaks is printed as a block instead of on one line. */
  readonly blockQuote?: "literal";
}

/** Returns a document as YAML, with a final line break. Loads the library on first use. */
export async function toYaml(value: unknown, layout: Layout = {}): Promise<string> {
  // In a bundle, a CommonJS package that is loaded on demand has only a default export.
  const { Document, visit } = (await import("yaml")).default;
  // Quote strings like `no`, which kubectl's YAML 1.1 parser would read as another type.
  const document = new Document(value, {
    ...layout,
    compat: "yaml-1.1",
    aliasDuplicateObjects: false,
  });
  visit(document, {
    Scalar(_key, scalar) {
      // Double-quote strings with control characters, as YAML allows escapes only there.
      if (typeof scalar.value !== "string") return;
      const text = layout.blockQuote ? scalar.value.replaceAll("\n", "") : scalar.value;
      if (escapeControls(text) !== text) scalar.type = "QUOTE_DOUBLE";
    },
  });
  const lines = document
    .toString({ ...layout, lineWidth: 0, doubleQuotedAsJSON: true })
    .split("\n");
  return lines.map(escapeControls).join("\n");
}

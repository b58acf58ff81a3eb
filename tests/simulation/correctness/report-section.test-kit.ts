/** Updates the generated sections of docs/correctness.md, which are delimited by markers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const path = join(import.meta.dirname, "../../../docs/correctness.md");

export type SectionName = "mutants" | "simulation";

function markers(name: SectionName): readonly [string, string] {
  return [`<!-- generated: ${name} -->\n`, `<!-- end: ${name} -->`];
}

/** Splits a page into the text before, in and after a section. @throws Error if it's missing */
function cut(text: string, name: SectionName): readonly [string, string, string] {
  const [start, end] = markers(name);
  const from = text.indexOf(start);
  const to = text.indexOf(end);
  if (from < 0 || to < from) throw new Error(`${path} has no section between ${start} and ${end}`);
  const inside = from + start.length;
  return [text.slice(0, inside), text.slice(inside, to), text.slice(to)];
}

export function readSection(name: SectionName): string {
  return cut(readFileSync(path, "utf8"), name)[1].trim();
}

export function writeSection(name: SectionName, content: string): void {
  const [before, , after] = cut(readFileSync(path, "utf8"), name);
  writeFileSync(path, `${before}\n${content.trim()}\n\n${after}`);
}

/** Formats a Markdown table, with each cell padded to the width of its column. */
export function printTable(rows: readonly (readonly string[])[]): string {
  const [head = []] = rows;
  const widths = head.map((_, at) => Math.max(...rows.map((row) => (row[at] ?? "").length)));
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`;
  const rule = `| ${widths.map((width) => "-".repeat(width)).join(" | ")} |`;
  return [line(head), rule, ...rows.slice(1).map(line)].join("\n");
}

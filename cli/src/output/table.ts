/** Tables that fit a terminal. Pure. */
import { stripVTControlCharacters } from "node:util";

/** Chinese, Japanese and Korean characters and emoji take two columns. */
const WIDE =
  /[\p{sc=Han}\p{sc=Hangul}\p{sc=Hiragana}\p{sc=Katakana}\uff01-\uff60\p{Emoji_Presentation}]/u;
const NO_WIDTH = /^[\p{Mn}\p{Cf}]$/u;
const GAP = 2;
/** Minimum width of a truncated column. A narrower terminal wraps the lines instead. */
const COLUMN_WIDTH_MIN = 8;

function widthOfCharacter(character: string): number {
  return NO_WIDTH.test(character) ? 0 : WIDE.test(character) ? 2 : 1;
}

/** Returns the number of terminal columns that a text takes up. */
export function widthOf(text: string): number {
  let width = 0;
  for (const character of stripVTControlCharacters(text)) width += widthOfCharacter(character);
  return width;
}

/** Truncates a text to a width, and marks the cut with "…". */
export function cut(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  let taken = "";
  let left = width - 1;
  for (const character of text) {
    left -= widthOfCharacter(character);
    if (left < 0) break;
    taken += character;
  }
  return `${taken}…`;
}

/** Narrows the widest columns until the table fits the given width. */
function shrink(widths: readonly number[], width: number): number[] {
  const fitted = [...widths];
  let excess = widths.reduce((sum, column) => sum + column + GAP, -GAP) - width;
  while (excess > 0) {
    const widest = Math.max(...fitted);
    if (widest <= COLUMN_WIDTH_MIN) break;
    fitted[fitted.indexOf(widest)] = widest - 1;
    excess -= 1;
  }
  return fitted;
}

/**
 * Aligns rows in columns that are as wide as their widest cell and two spaces apart.
 * @param width the terminal's width, or Infinity to truncate nothing
 */
export function alignColumns(rows: readonly (readonly string[])[], width: number): string[] {
  const columns = Math.max(0, ...rows.map((row) => row.length));
  const widths = Array.from({ length: columns }, (_, column) =>
    rows.reduce((width, row) => Math.max(width, widthOf(row[column] ?? "")), 0),
  );
  const fitted = shrink(widths, width);
  return rows.map((row) =>
    row
      .map((cell, column) => {
        const text = cut(cell, fitted[column] ?? 0);
        return text + " ".repeat(Math.max(0, (fitted[column] ?? 0) - widthOf(text)));
      })
      .join(" ".repeat(GAP))
      .trimEnd(),
  );
}

/** Splits a command line into words, with a shell's quoting but without its expansions. Pure. */
import { UsageError } from "../exit-codes.ts";

/** A piece of a word: in single quotes, in double quotes, a quoted character, or plain text. */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)/suy;

/**
 * Splits a line into words. A comment has none.
 * @throws UsageError for an unclosed quote
 */
export function wordsOf(line: string): readonly string[] {
  const words: string[] = [];
  let at = 0;
  while (at < line.length) {
    if (/\s/u.test(line[at] ?? "")) {
      at += 1;
      continue;
    }
    if (line[at] === "#") break;
    let word = "";
    while (at < line.length && !/\s/u.test(line[at] ?? "")) {
      PIECE.lastIndex = at;
      const piece = PIECE.exec(line);
      if (piece === null) throw new UsageError(`unterminated quote: ${line.slice(at)}`);
      const [, single, double, escaped, plain] = piece;
      word += single ?? double?.replaceAll(/\\(["\\$`])/g, "$1") ?? escaped ?? plain ?? "";
      at = PIECE.lastIndex;
    }
    words.push(word);
  }
  return words;
}

/** A command line as words, with the quotes of a shell and without its expansions. Pure. */
import { UsageError } from "../exit-codes.ts";

/** A piece of a word: in single quotes, in double quotes, a quoted character, or plain text. */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)/suy;

/** @returns the words, and none for a comment. @throws UsageError for a quote without its end */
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

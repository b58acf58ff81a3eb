/** Lines that stay at the end of a terminal, below others that scroll away. */
import type { WriteStream } from "node:tty";
import { stripVTControlCharacters } from "node:util";

/** Moves up, and clears from there. */
function clearLast(rows: number): string {
  return rows === 0 ? "" : `\x1b[${rows}A\r\x1b[J`;
}

export class LiveScreen {
  readonly #terminal: Pick<WriteStream, "columns" | "write">;
  #lines: readonly string[] = [];

  constructor(terminal: Pick<WriteStream, "columns" | "write">) {
    this.#terminal = terminal;
  }

  /** Adds a line above those that stay. */
  say(line: string): void {
    this.#replace(`${line}\n`, this.#lines);
  }

  /** Replaces those that stay. */
  show(lines: readonly string[]): void {
    if (lines.join("\n") !== this.#lines.join("\n")) this.#replace("", lines);
  }

  #replace(above: string, lines: readonly string[]): void {
    const shown = lines.map((line) => `${line}\n`).join("");
    this.#terminal.write(`${clearLast(this.#rows())}${above}${shown}`);
    this.#lines = lines;
  }

  /** A line that is longer than the terminal is wide takes several. */
  #rows(): number {
    const columns = Math.max(1, this.#terminal.columns);
    const rowsOf = (line: string): number =>
      Math.max(1, Math.ceil(stripVTControlCharacters(line).length / columns));
    return this.#lines.reduce((sum, line) => sum + rowsOf(line), 0);
  }
}

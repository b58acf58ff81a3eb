/**
 * Reads lines from a terminal, with history and completion. While a command runs, the terminal is
 * back in its normal mode, so Ctrl-C sends a signal.
 */

import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { contextPath } from "../contexts.ts";
import type { CliStreams } from "../streams.ts";

/** The number of history lines that a new shell loads. The file has up to twice as many. */
export const HISTORY_MAX = 1_000;

/** Returns the path of the history file, or null if there is no configuration directory. */
export function historyPath(env: Readonly<NodeJS.ProcessEnv>): string | null {
  const config = contextPath(env);
  return config === null ? null : join(dirname(config), "history");
}

/** Reads the shell's history, newest line first. */
export function readHistory(path: string): readonly string[] {
  if (!existsSync(path)) return [];
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1);
  const recent = lines.slice(-HISTORY_MAX);
  if (lines.length > 2 * HISTORY_MAX)
    writeFileSync(path, recent.map((line) => `${line}\n`).join(""));
  return recent.reverse();
}

/** Saves a line unless it begins with a space. The file has mode 0600, as it may hold secrets. */
export function addToHistory(path: string, line: string): void {
  if (line.trim() === "" || line.startsWith(" ")) return;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  appendFileSync(path, `${line}\n`, { mode: 0o600 });
}

export type Completer = (line: string) => Promise<readonly string[]>;

export interface PromptSettings {
  /** The lines that were entered earlier, newest first. */
  readonly history: readonly string[];
  readonly historyMax: number;
  /** Returns the completions for the last word of a line. */
  readonly complete: Completer;
}

/** The word at the end of a line, which a completion replaces. */
function lastWordOf(line: string): string {
  return /\S*$/u.exec(line)?.[0] ?? "";
}

export class Prompt implements Disposable {
  readonly #streams: CliStreams;
  readonly #interface: Interface;
  /** Pasted lines that no command has taken yet. */
  readonly #lines: string[] = [];
  #take: ((line: string | null) => void) | null = null;
  #isClosed = false;

  constructor(streams: CliStreams, { history, historyMax, complete }: PromptSettings) {
    this.#streams = streams;
    this.#interface = createInterface({
      input: streams.stdin,
      output: streams.stdout,
      terminal: true,
      history: [...history],
      historySize: historyMax,
      removeHistoryDuplicates: true,
      completer: (line: string, reply: (error: null, found: [string[], string]) => void) => {
        complete(line).then(
          (words) => reply(null, [[...words], lastWordOf(line)]),
          // Offer no completions after an error. Printing it would garble the user's input.
          () => reply(null, [[], line]),
        );
      },
    });
    this.#interface.on("line", (line) => this.#give(line));
    this.#interface.on("close", () => {
      this.#isClosed = true;
      this.#take?.(null);
    });
    this.#interface.on("SIGINT", () => this.#clear());
    this.#release();
  }

  /** Reads the next line, or returns null after Ctrl-D. */
  async read(prompt: string): Promise<string | null> {
    const pasted = this.#lines.shift();
    if (pasted !== undefined) return pasted;
    if (this.#isClosed) return null;
    this.#setRawMode(true);
    this.#interface.setPrompt(prompt);
    const line = new Promise<string | null>((resolve) => {
      this.#take = resolve;
    });
    this.#interface.prompt();
    try {
      return await line;
    } finally {
      this.#take = null;
      this.#release();
    }
  }

  [Symbol.dispose](): void {
    this.#interface.close();
  }

  #give(line: string): void {
    if (this.#take === null) this.#lines.push(line);
    else this.#take(line);
    this.#take = null;
  }

  /** Discards the line being typed and starts a new one, as Ctrl-C does in a shell. */
  #clear(): void {
    this.#interface.write(null, { ctrl: true, name: "e" });
    this.#streams.stdout.write("^C\n");
    this.#interface.write(null, { ctrl: true, name: "u" });
  }

  #release(): void {
    if (this.#isClosed) return;
    this.#interface.pause();
    this.#setRawMode(false);
  }

  #setRawMode(isRaw: boolean): void {
    const { stdin } = this.#streams;
    if ("setRawMode" in stdin && typeof stdin.setRawMode === "function") stdin.setRawMode(isRaw);
  }
}

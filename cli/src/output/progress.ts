/** Shows the progress of an import or export: on one updating line, or as a series of lines. */
import { fstatSync } from "node:fs";
import type { Session } from "../session.ts";
import { type CliStreams, write } from "../streams.ts";

/** The number of keys between two progress lines when the output isn't a terminal. */
const KEYS_PER_LINE = 100_000;
const REDRAW_MS = 200;
const BAR_WIDTH = 20;
/** How long a transfer must have run before its remaining time is estimated. */
const ESTIMATE_AFTER_MS = 2_000;

export interface Amount {
  readonly keys: number;
  /** The completed fraction from 0 to 1, or null if the total is unknown. */
  readonly share: number | null;
  readonly elapsedMs: number;
}

function durationText(ms: number): string {
  const seconds = Math.ceil(ms / 1_000);
  const minutes = Math.floor(seconds / 60);
  return minutes === 0 ? `${seconds} s` : `${minutes} min ${seconds % 60} s`;
}

function totalText(verb: string, keys: number): string {
  return `${verb} ${keys} ${keys === 1 ? "key" : "keys"}`;
}

/** Formats the progress of a transfer as one line. Pure. */
export function describeProgress(verb: string, amount: Amount): string {
  return withBar(totalText(verb, amount.keys), amount);
}

/** Puts a bar before the text, and the remaining time after it. Pure. */
export function withBar(text: string, { share, elapsedMs }: Omit<Amount, "keys">): string {
  if (share === null) return text;
  const full = Math.round(Math.min(1, share) * BAR_WIDTH);
  const bar = "█".repeat(full) + "░".repeat(BAR_WIDTH - full);
  const percent = `${bar} ${Math.floor(Math.min(1, share) * 100)} %  ${text}`;
  if (share === 0 || elapsedMs < ESTIMATE_AFTER_MS) return percent;
  return `${percent}, ${durationText((elapsedMs / share) * Math.max(0, 1 - share))} left`;
}

/** Returns the size of the file on standard input, or null for a pipe. */
export function sizeOfInput({ stdin }: CliStreams): number | null {
  if (!("fd" in stdin) || typeof stdin.fd !== "number") return null;
  const stats = fstatSync(stdin.fd);
  return stats.isFile() ? stats.size : null;
}

/** Reports whether progress is shown as one line that is updated in place. */
export function drawsProgress({ streams, wantsDocuments }: Session): boolean {
  return streams.stderr.isTTY === true && !wantsDocuments;
}

/** Replaces the progress line on the terminal. */
export function drawProgress({ streams }: Session, text: string): Promise<void> {
  return write(streams.stderr, `\r\u001b[K${text}`);
}

export class Progress {
  readonly #session: Session;
  readonly #verb: string;
  readonly #startedMs = performance.now();
  #drawnMs = Number.NEGATIVE_INFINITY;
  #keys = 0;

  constructor(session: Session, verb: string) {
    this.#session = session;
    this.#verb = verb;
  }

  get keys(): number {
    return this.#keys;
  }

  get isDrawn(): boolean {
    return drawsProgress(this.#session);
  }

  async add(keys: number, share: number | null): Promise<void> {
    const before = Math.floor(this.#keys / KEYS_PER_LINE);
    this.#keys += keys;
    const nowMs = performance.now();
    if (!this.isDrawn) {
      if (Math.floor(this.#keys / KEYS_PER_LINE) > before) await this.#report();
    } else if (nowMs - this.#drawnMs >= REDRAW_MS) {
      this.#drawnMs = nowMs;
      const amount = { keys: this.#keys, share, elapsedMs: nowMs - this.#startedMs };
      await drawProgress(this.#session, describeProgress(this.#verb, amount));
    }
  }

  /** Removes the progress line from the terminal. */
  async clear(): Promise<void> {
    if (this.isDrawn) await drawProgress(this.#session, "");
  }

  /** Prints the final total, which stays on the screen. */
  async end(): Promise<void> {
    await this.clear();
    await this.#report();
  }

  async #report(): Promise<void> {
    const { wantsDocuments } = this.#session;
    const text = totalText(this.#verb, this.#keys);
    await this.#session.note(wantsDocuments ? JSON.stringify({ keys: this.#keys }) : text);
  }
}

/**
 * The streams and environment of one run of `kv`. They are injected, so that runs can be tested.
 */
import type { Readable, Writable } from "node:stream";

type Terminal = Writable & { readonly isTTY?: boolean; readonly columns?: number };

export interface CliStreams {
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly stdout: Terminal;
  readonly stderr: Terminal;
  readonly env: Readonly<NodeJS.ProcessEnv>;
  /** The interrupt signal and prompt of `kv shell`. Absent if a command runs outside of it. */
  readonly shell?: ShellStreams;
}

export interface ShellStreams {
  /** Fires at Ctrl-C, which ends the command and not the process. */
  readonly stopped: AbortSignal;
  /** Asks the user a question at the shell's prompt. Null without a terminal. */
  readonly ask: ((question: string) => Promise<string | null>) | null;
}

/** Maximum size of standard input. It exceeds any value or batch that a node accepts. */
const STDIN_BYTES_MAX = 67_108_864;

/** Writes and waits until the stream has accepted the data, so a slow reader uses no memory. */
export function write(stream: Writable, data: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.write(data, (error) => {
      if (error === null || error === undefined) resolve();
      else reject(error);
    });
  });
}

/**
 * Reads all of standard input.
 * @throws RangeError beyond STDIN_BYTES_MAX
 */
export async function readAll(stdin: Readable): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stdin) {
    const piece: Uint8Array = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    bytes += piece.byteLength;
    if (bytes > STDIN_BYTES_MAX) {
      throw new RangeError(`standard input is longer than ${STDIN_BYTES_MAX} bytes`);
    }
    chunks.push(piece);
  }
  return Buffer.concat(chunks);
}

/**
 * Yields input lines.
 * @throws TypeError for invalid UTF-8, RangeError for an overlong line
 */
export async function* linesOf(stdin: Readable): AsyncGenerator<string, void, void> {
  // Fails on invalid UTF-8, because replacing it would make distinct keys collide.
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let rest = "";
  for await (const chunk of stdin) {
    rest += typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true });
    const lines = rest.split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
    if (rest.length > STDIN_BYTES_MAX) {
      throw new RangeError(`a line is longer than ${STDIN_BYTES_MAX} characters`);
    }
  }
  rest += decoder.decode();
  if (rest !== "") yield rest;
}

/** Returns a stream's width. A pipe has no limit, and neither has a terminal that reports 0. */
export function widthOf({ columns }: Terminal): number {
  return columns || Number.POSITIVE_INFINITY;
}

/** The state of one command run: the client, which is created on demand, and the output. */

import { readFile } from "node:fs/promises";
import { styleText } from "node:util";
import type { KVStoreClient, KVStoreClientOptions } from "@kvcluster/client";
import { textOf, toBase64 } from "@kvcluster/client/internal";
import { Command } from "commander";
import { UsageError } from "./exit-codes.ts";
import { alignColumns } from "./output/table.ts";
import { escapeControls, toYaml } from "./output/yaml.ts";
import { normalizePrefix } from "./prefix-argument.ts";
import { clientOptions, clusterName, type GlobalFlags } from "./settings.ts";
import { type CliStreams, readAll, widthOf, write } from "./streams.ts";

export const outputFormats = ["json", "yaml", "table", "value"] as const;
export type OutputFormat = (typeof outputFormats)[number];
export type Style = "bold" | "dim" | "red" | "green" | "yellow";

function parseFormat(text: string | undefined): OutputFormat | null {
  if (text === undefined) return null;
  const format = outputFormats.find((one) => one === text);
  if (format !== undefined) return format;
  throw new UsageError(`--output must be one of ${outputFormats.join(", ")}, got "${text}"`);
}

/** Imports and creates the client, so that help and local commands start without loading it. */
export async function createClient(options: KVStoreClientOptions): Promise<KVStoreClient> {
  const { KVStoreClient } = await import("@kvcluster/client/store-client");
  // Each command limits its own concurrency, and kv bench needs a connection for each client.
  const limits = { connectionsInitial: 1_000, connectionsPerEndpointMax: 1_000, ...options.limits };
  return new KVStoreClient({ ...options, limits });
}

export class Session {
  readonly streams: CliStreams;
  readonly flags: GlobalFlags;

  constructor(streams: CliStreams, flags: GlobalFlags) {
    this.streams = streams;
    this.flags = flags;
  }

  /**
   * The output format, or null for the command's human-readable one.
   * @throws UsageError
   */
  get format(): OutputFormat | null {
    return this.flags.json === true ? "json" : parseFormat(this.flags.output);
  }

  /** Whether the output is JSON or YAML. */
  get wantsDocuments(): boolean {
    return this.format === "json" || this.format === "yaml";
  }

  get clientOptions(): KVStoreClientOptions {
    return clientOptions(this.flags, this.streams.env);
  }

  /** The cluster's name for confirmation prompts, such as before a deletion or a benchmark. */
  get clusterName(): string {
    return clusterName(this.flags, this.streams.env);
  }

  /** The prefix that `cd` has set. Typed and displayed keys omit it, but JSON has full keys. */
  get currentPrefix(): string {
    return this.flags.currentPrefix ?? "";
  }

  /** Formats a key on one line, without the shell's current prefix. */
  showKey(key: Uint8Array): string {
    return show(key.subarray(Buffer.byteLength(this.currentPrefix))) || '""';
  }

  /** Whether the output goes to a terminal. */
  get isTerminal(): boolean {
    return this.streams.stdout.isTTY === true;
  }

  /** Styles a text, but only on a terminal and unless NO_COLOR is set (https://no-color.org). */
  paint(style: Style, text: string): string {
    const { NO_COLOR = "", TERM } = this.streams.env;
    const isPlain = !this.isTerminal || NO_COLOR !== "" || TERM === "dumb";
    return isPlain ? text : styleText(style, text, { validateStream: false });
  }

  /** Opens a client, runs a task with it, and closes it even if the task fails. */
  async withClient<T>(task: (client: KVStoreClient) => Promise<T>): Promise<T> {
    const client = await createClient(this.clientOptions);
    const close = (): Promise<void> => client.close();
    const stopped = this.streams.shell?.stopped;
    stopped?.addEventListener("abort", close, { once: true });
    try {
      return await task(client);
    } finally {
      stopped?.removeEventListener("abort", close);
      await close();
    }
  }

  /** Reads a value argument: `-` is standard input, `@file` a file, and `@@` a literal @. */
  async valueOf(argument: string): Promise<Uint8Array> {
    if (argument === "-") return await readAll(this.streams.stdin);
    if (!argument.startsWith("@")) return Buffer.from(argument);
    if (argument.startsWith("@@")) return Buffer.from(argument.slice(1));
    return await readFile(argument.slice(1)).catch((cause: unknown) => {
      const message = `${argument} isn't a readable file; for this text, write @${argument}`;
      throw new UsageError(message, { cause });
    });
  }

  /**
   * Asks for confirmation, but only on a terminal.
   * @throws Error unless the user says yes
   */
  async confirm(question: string): Promise<void> {
    if (!this.#canAsk) return;
    const ask = this.streams.shell?.ask ?? ((text: string) => this.#ask(text));
    const response = await ask(`${question} [y/N] `);
    if (!/^y(es)?$/i.test(response?.trim() ?? "")) throw new Error("nothing was changed");
  }

  /** Asks for confirmation on a terminal, and requires `--yes` from a script. */
  async requireConfirmation(question: string): Promise<void> {
    if (this.#canAsk) return await this.confirm(question);
    throw new UsageError("nothing was changed: without a terminal, confirm with --yes");
  }

  get #canAsk(): boolean {
    const { stdin, shell } = this.streams;
    return shell === undefined ? stdin.isTTY === true : shell.ask !== null;
  }

  async #ask(question: string): Promise<string | null> {
    const { stdin, stderr } = this.streams;
    await write(stderr, question);
    const { createInterface } = await import("node:readline");
    const lines = createInterface({ input: stdin });
    try {
      for await (const response of lines) return response;
      return null;
    } finally {
      // A terminal that is still being read would keep the process alive.
      lines.close();
    }
  }

  async printText(text: string): Promise<void> {
    await write(this.streams.stdout, text);
  }

  async printLine(text: string): Promise<void> {
    await write(this.streams.stdout, `${text}\n`);
  }

  /** Prints a message to standard error. */
  async note(text: string): Promise<void> {
    await write(this.streams.stderr, `${text}\n`);
  }

  async printDocument(document: unknown): Promise<void> {
    if (this.format !== "yaml") {
      return await this.printLine(escapeControls(JSON.stringify(document)));
    }
    await write(this.streams.stdout, `---\n${await toYaml(document)}`);
  }

  /**
   * Prints a result: a document for programs, or a text for people.
   * @param value what `-o value` prints
   */
  async print(document: unknown, text: string, value: string = text): Promise<void> {
    if (this.wantsDocuments) await this.printDocument(document);
    else await this.printLine(this.format === "value" ? value : text);
  }

  /** Prints a table whose first row is the header. `-o value` omits header and alignment. */
  async printTable([head = [], ...rows]: readonly (readonly string[])[]): Promise<void> {
    if (this.format === "value") {
      for (const row of rows) await this.printLine(row.join("\t"));
      return;
    }
    const [first = "", ...others] = alignColumns([head, ...rows], widthOf(this.streams.stdout));
    await this.printLine(this.paint("bold", first));
    for (const line of others) await this.printLine(line);
  }

  /** Prints rows of field names and their values. */
  async printFields(rows: readonly (readonly string[])[]): Promise<void> {
    for (const line of alignColumns(rows, widthOf(this.streams.stdout))) await this.printLine(line);
  }

  /** Prints bytes unchanged. On a terminal, it makes sure that the prompt starts a new line. */
  async printBytes(bytes: Uint8Array): Promise<void> {
    await write(this.streams.stdout, bytes);
    if (this.streams.stdout.isTTY === true) await write(this.streams.stdout, "\n");
  }
}

/** A command's implementation. It gets the session, the positional arguments and the flags. */
export type Task<Flags> = (
  session: Session,
  words: readonly string[],
  flags: Flags,
) => Promise<void>;

/** Wraps a command's implementation as an action for the argument parser. */
export function actionOf<Flags extends object>(
  streams: CliStreams,
  task: Task<Flags>,
): (...parsed: readonly unknown[]) => Promise<void> {
  return (...parsed) => {
    const command = parsed.at(-1);
    if (!(command instanceof Command)) throw new Error("commander gives the command last");
    normalizePrefix(command);
    const session = new Session(streams, command.optsWithGlobals<GlobalFlags>());
    return task(session, command.args, command.opts<Flags>());
  };
}

const CONTROL = /[\p{Cc}\p{Cf}]/u;

/** Formats bytes on one line: as text, quoted if it has control characters, or as base64. */
export function show(bytes: Uint8Array): string {
  const text = textOf(bytes);
  if (text === null) return `base64:${toBase64(bytes)}`;
  return CONTROL.test(text) ? escapeControls(JSON.stringify(text)) : text;
}

/** Encodes bytes for JSON: `{name: text}` if they're UTF-8, otherwise `{nameBase64: …}`. */
export function jsonBytes(name: string, bytes: Uint8Array): Record<string, string> {
  const text = textOf(bytes);
  return text === null ? { [`${name}Base64`]: toBase64(bytes) } : { [name]: text };
}

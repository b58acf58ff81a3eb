/** `kv shell`: the commands of `kv` at a prompt, or from standard input, in one process. */
import { constants } from "node:os";
import { Readable } from "node:stream";
import type { Command } from "commander";
import { CommandFailedError, exitCodes, UsageError } from "../exit-codes.ts";
import { Session } from "../session.ts";
import { clientOptions, currentContext, type GlobalFlags } from "../settings.ts";
import { type CliStreams, linesOf, type ShellStreams, write } from "../streams.ts";
import { findCompletions } from "./completion-command.ts";
import { addPrefix, changePrefix } from "./current-prefix.ts";
import { addToHistory, HISTORY_MAX, historyPath, readHistory } from "./prompt.ts";
import { wordsOf } from "./words.ts";

type Create = (streams: CliStreams, isJson?: boolean) => Command;

/** The functions that run a `kv` command. They're injected, as the shell is a command too. */
export interface ShellOptions {
  readonly create: Create;
  readonly run: (args: readonly string[], streams: CliStreams, create: Create) => Promise<number>;
}

const STOPPED = 128 + constants.signals.SIGINT;

/** The flags that select the cluster and the credentials. */
const connectionFlags: ReadonlySet<string> = new Set([
  ...["context", "endpoints", "reached", "tokenFile", "secretFile", "passwordFile", "user"],
  ...["caFile", "certFile", "keyFile"],
]);

/**
 * Returns the shell's flags that a line inherits. A line that names another cluster inherits no
 * connection flags, so that the shell's token isn't sent there.
 */
function inherited(shell: GlobalFlags, own: GlobalFlags): GlobalFlags {
  const isElsewhere = own.context !== undefined || own.endpoints !== undefined;
  const flags = Object.entries(shell).filter(
    ([name]) => !(Object.hasOwn(own, name) || (isElsewhere && connectionFlags.has(name))),
  );
  return Object.fromEntries(flags);
}

/** Returns a stream that fails when read, so a command can't consume the shell's script. */
function noInput(): Readable {
  return new Readable({
    read() {
      const advice = "use @FILE for a value, or run this command outside";
      this.destroy(new UsageError(`kv shell reads commands from standard input: ${advice}`));
    },
  });
}

class Shell {
  readonly #streams: CliStreams;
  #flags: GlobalFlags;
  readonly #options: ShellOptions;

  constructor({ streams, flags }: Session, options: ShellOptions) {
    const { context: _ofKubectl, ...others } = flags;
    this.#streams = streams;
    this.#flags = flags.reached === undefined ? flags : others;
    this.#options = options;
    this.#keepContext();
  }

  /** Pins the shell to the current context, so another terminal can't switch its cluster. */
  #keepContext(): void {
    const { shellContext: _before, ...flags } = this.#flags;
    if (flags.reached !== undefined) return;
    const shellContext = currentContext(flags, this.#streams.env);
    this.#flags = shellContext === null ? flags : { ...flags, shellContext };
  }

  /** The prompt's label: the current cluster and key prefix. */
  get label(): string {
    const { env } = this.#streams;
    const name = this.#flags.reached?.shortName ?? currentContext(this.#flags, env);
    const cluster = name ?? String(clientOptions(this.#flags, env).endpoints);
    return `${cluster} ${this.#flags.currentPrefix ?? ""}`.trimEnd();
  }

  /**
   * Runs one line and prints any error.
   * @returns the exit code
   */
  async run(line: string, ask: ShellStreams["ask"]): Promise<number> {
    const stopped = new AbortController();
    const others = process.listenerCount("SIGINT");
    const stop = (): void => {
      // Abort the command on Ctrl-C, unless it handles SIGINT itself, as `kv lock` does.
      if (process.listenerCount("SIGINT") === others + 1) stopped.abort();
    };
    process.on("SIGINT", stop);
    try {
      const code = await this.#run(line, { stopped: stopped.signal, ask });
      return stopped.signal.aborted ? STOPPED : code;
    } finally {
      process.off("SIGINT", stop);
    }
  }

  async #run(line: string, shell: ShellStreams): Promise<number> {
    let words: readonly string[];
    try {
      words = wordsOf(line);
    } catch (error) {
      await write(this.#streams.stderr, `kv: ${error instanceof Error ? error.message : error}\n`);
      return exitCodes.usage;
    }
    // A leading `kv` is ignored, so that examples can be pasted.
    const args = words[0] === "kv" ? words.slice(1) : words;
    if (args.length === 0) return exitCodes.ok;
    const streams = { ...this.#streams, stdin: noInput(), shell };
    return await this.#options.run(args, streams, (own, isJson) => this.#create(own, isJson));
  }

  #create(streams: CliStreams, isJson?: boolean): Command {
    const program = this.#options.create(streams, isJson);
    program.hook("preAction", (_program, command) => {
      const flags = inherited(this.#flags, program.opts<GlobalFlags>());
      for (const [name, value] of Object.entries(flags)) program.setOptionValue(name, value);
      addPrefix(command, flags.currentPrefix ?? "");
    });
    program.hook("postAction", (_program, command) => {
      if (command.parent?.name() === "context" && command.name() === "use") this.#keepContext();
    });
    program
      .command("cd [new-prefix]")
      .description("put a prefix before the keys of all commands; cd .. and cd / go back")
      .summary("put a prefix before all keys")
      .action((prefix?: string) => {
        const currentPrefix = changePrefix(this.#flags.currentPrefix ?? "", prefix);
        this.#flags = { ...this.#flags, currentPrefix };
      });
    return program;
  }

  /** Returns the completions for the last word of a line. */
  async complete(line: string): Promise<readonly string[]> {
    const program = this.#create(this.#streams);
    const words = line.trimStart().split(/\s+/u);
    const open = (own: GlobalFlags): Session =>
      new Session(this.#streams, { ...inherited(this.#flags, own), ...own });
    const { known, found } = await findCompletions(program, words, open);
    const all = [...known.map(([word]) => word), ...found.filter((word) => word !== ":files")];
    return all.map((word) => (word.endsWith("/") ? word : `${word} `));
  }
}

const WELCOME =
  "Tab completes commands and keys, Ctrl-C stops a command, and Ctrl-D ends the shell.\n" +
  "After `cd app/`, `get name` reads app/name.";

async function runPrompt(session: Session, shell: Shell): Promise<void> {
  const { streams } = session;
  const path = historyPath(streams.env);
  const { Prompt } = await import("./prompt.ts");
  using prompt = new Prompt(streams, {
    history: path === null ? [] : readHistory(path),
    historyMax: HISTORY_MAX,
    complete: (line) => shell.complete(line),
  });
  await session.note(WELCOME);
  for (;;) {
    const line = await prompt.read(`${session.paint("bold", shell.label)}> `);
    if (line === null || line.trim() === "exit") return;
    if (path !== null) addToHistory(path, line);
    await shell.run(line, (question) => prompt.read(question));
  }
}

/** Runs the lines of standard input, and stops at the first failure, like `sh -e`. */
async function runLines(session: Session, shell: Shell): Promise<void> {
  let number = 0;
  for await (const line of linesOf(session.streams.stdin)) {
    number += 1;
    if (line.trim() === "exit") return;
    const code = await shell.run(line, null);
    if (code !== exitCodes.ok) throw new CommandFailedError(`stopped at line ${number}`, code);
  }
}

export async function runShell(session: Session, options: ShellOptions): Promise<void> {
  const { shell: outer, stdin } = session.streams;
  if (outer !== undefined) throw new UsageError("this is kv shell already");
  const shell = new Shell(session, options);
  const isInteractive = stdin.isTTY === true && session.isTerminal;
  await (isInteractive ? runPrompt(session, shell) : runLines(session, shell));
}

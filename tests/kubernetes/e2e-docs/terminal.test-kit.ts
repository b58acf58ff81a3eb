/** One bash process that runs commands in turn, so that variables and background jobs persist. */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";

/** Time limit for one command. The slowest ones wait for a rolling update or a restore. */
const COMMAND_MS = 10 * 60_000;
const CLOSE_MS = 30_000;
const INTERRUPTED_CODE = 130;

/**
 * `set -e` misses a failure in `export A=$(…)`, so the ERR trap reports it instead. A search of a
 * log may find nothing, because the runbooks search for errors and the store is healthy.
 */
const PRELUDE = `
exec 2>&1
set -Euo pipefail
trap : INT
trap 'echo "[failed with $?]" >&2' ERR
grep() { command grep "$@" || (($? == 1 && searches_log)); }
`;

function quote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Programs ask questions only on a terminal, which `script` provides in another shell. */
function withInput(command: string, input: string): string {
  // The input stays open, as a keyboard's does. Its end would stop a program that keeps reading.
  const type = `exec 9<> <(:); echo ${quote(input)} >&9`;
  const script = `script -qec ${quote(command)} /dev/null <&9`;
  return `(export $(compgen -v); ${type}; SHELL=$BASH ${script})`;
}

export interface RunOptions {
  /** The command gets a Ctrl-C once its output matches this pattern. */
  readonly interrupt?: RegExp | null;
  /** A line that is typed in reply to the command's question. */
  readonly input?: string | null;
}

export class Terminal {
  readonly #bash: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #changes = new EventEmitter();
  #isClosed = false;
  /** Everything that was printed since the last command started. */
  #output = "";
  #command = "";

  constructor(cwd: string, env: NodeJS.ProcessEnv) {
    // Uses a new process group, which gets signals as a terminal's foreground group does.
    this.#bash = spawn("bash", [], { cwd, env, detached: true });
    this.#closed = once(this.#bash, "close");
    this.#bash.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.#output += text;
      this.#changes.emit("change");
    });
    this.#bash.once("exit", () => this.#signal("SIGTERM"));
    this.#bash.once("close", () => {
      this.#isClosed = true;
      this.#changes.emit("change");
    });
    this.#bash.stdin.write(PRELUDE);
  }

  /**
   * Runs a command, and returns its standard output and standard error.
   * @throws AssertionError if any part of the command fails, or it uses an unset variable.
   */
  async run(command: string, { interrupt = null, input = null }: RunOptions = {}): Promise<string> {
    this.#start(command, input);
    if (interrupt !== null) {
      await this.#waitUntilRunning(interrupt);
      this.#signal("SIGINT");
    }
    await this.waitFor(/\[ended with \d+\]\n/);
    const codes = [...this.#output.matchAll(/\[(?:ended|failed) with (\d+)\]/g)];
    // Accept exit code 1 from an interrupted `kubectl logs`, which returns that on Ctrl-C.
    const interruptedCode = / logs /.test(command) ? 1 : INTERRUPTED_CODE;
    const allowed = interrupt === null ? [0] : [0, interruptedCode];
    if (codes.some(([, code]) => !allowed.includes(Number(code)))) this.#fail("the command failed");
    return this.#output.replace(/\[ended with \d+\]\n/, "");
  }

  /** Starts a command that runs until the terminal is closed, and waits for it to print `ready`. */
  async serve(command: string, ready: RegExp): Promise<void> {
    this.#start(command, null);
    await this.#waitUntilRunning(ready);
  }

  /** Waits until the output since the start of the last command matches a pattern. */
  async waitFor(pattern: RegExp): Promise<void> {
    const signal = AbortSignal.timeout(COMMAND_MS);
    while (!pattern.test(this.#output)) {
      if (this.#isClosed) this.#fail("the shell has exited");
      await once(this.#changes, "change", { signal }).catch(() =>
        this.#fail(`timed out waiting for ${pattern}`),
      );
    }
  }

  /** Stops the shell and everything that it has started. */
  async close(): Promise<void> {
    this.#signal("SIGTERM");
    const timer = setTimeout(() => this.#signal("SIGKILL"), CLOSE_MS);
    await this.#closed;
    clearTimeout(timer);
  }

  #start(command: string, input: string | null): void {
    this.#output = "";
    this.#command = command;
    const searchesLog = Number(/ logs |\.log\b/.test(command));
    const typed = input === null ? command : withInput(command, input);
    this.#bash.stdin.write(
      `searches_log=${searchesLog}\n{ ${typed}\n} </dev/null\necho "[ended with $?]"\n`,
    );
  }

  async #waitUntilRunning(pattern: RegExp): Promise<void> {
    await this.waitFor(new RegExp(`${pattern.source}|\\[ended with`, pattern.flags));
    if (this.#output.includes("[ended with")) this.#fail("the command ended too early");
  }

  #fail(problem: string): never {
    assert.fail(`${problem}\n$ ${this.#command}\n${this.#output}`);
  }

  #signal(signal: NodeJS.Signals): void {
    try {
      process.kill(-Number(this.#bash.pid), signal);
    } catch (error) {
      // ESRCH means that the process group has no processes left.
      if (Object(error).code !== "ESRCH") throw error;
    }
  }
}

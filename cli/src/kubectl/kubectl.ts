/**
 * Runs `kubectl` to reach the API server, because it supports every authentication method that a
 * kubeconfig can name. Secrets are never passed as arguments.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { KVClientError } from "@kvcluster/client/internal";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import type { CliStreams } from "../streams.ts";

/** The flags that are passed on to kubectl unchanged. */
export interface KubeFlags {
  readonly namespace?: string;
  readonly context?: string;
  readonly kubeconfig?: string;
  readonly as?: string;
}

const REQUEST_SECONDS_MAX = 30;
/** Time limit for a kubectl call. It leaves the user time to sign in with a browser. */
const RUN_MS_MAX = 300_000;
/** How long kubectl may run before its standard error is shown to the user. */
const SILENT_MS = 3_000;
/** How long the output of a process is read after it has exited. */
const DRAIN_MS = 1_000;
const OUTPUT_BYTES_MAX = 268_435_456;

export class Kubectl {
  readonly #args: readonly string[];
  readonly #streams: CliStreams;

  constructor(flags: KubeFlags, streams: CliStreams) {
    const { namespace, context, kubeconfig, as } = flags;
    const given = Object.entries({ namespace, context, kubeconfig, as });
    const empty = given.find(([, value]) => value === "");
    if (empty !== undefined) throw new UsageError(`--${empty[0]} is empty (an unset variable?)`);
    this.#args = given.flatMap(([name, value]) =>
      value === undefined ? [] : `--${name}=${value}`,
    );
    this.#streams = streams;
  }

  /**
   * Runs kubectl.
   * @returns its standard output
   * @throws Error with its standard error
   */
  async run(...args: readonly string[]): Promise<string> {
    return await this.#run(args, null);
  }

  /**
   * Creates a Kubernetes object.
   * @returns the object as the API server has stored it
   */
  async create(object: object): Promise<unknown> {
    const args = ["create", "--filename=-", "--output=json"];
    return JSON.parse(await this.#run(args, JSON.stringify(object)));
  }

  /** Merges a change into a Kubernetes object. */
  async patch(resource: string, name: string, change: object): Promise<void> {
    // Flux reverts the changes of every field manager whose name starts with "kubectl".
    const flags = ["--type=merge", "--field-manager=kvcluster-cli"];
    await this.run("patch", resource, name, ...flags, `--patch=${JSON.stringify(change)}`);
  }

  /** Replaces a Kubernetes object. Fails if the object has changed since it was read. */
  async replace(object: object): Promise<void> {
    await this.#run(["replace", "--filename=-"], JSON.stringify(object));
  }

  async #run(args: readonly string[], input: string | null): Promise<string> {
    const all = [...this.#args, `--request-timeout=${REQUEST_SECONDS_MAX}s`, ...args];
    const { env } = this.#streams;
    const options = { env, timeout: RUN_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX };
    const running = promisify(execFile)("kubectl", all, options);
    const { child } = running;
    // Send the input, ignoring a broken pipe: kubectl's exit status explains an early exit.
    if (input !== null) child.stdin?.on("error", () => {}).end(input);
    // A browser that kubectl started for a sign-in would keep kubectl's standard error open.
    const closeStderr = (): void => void child.stderr?.destroy();
    child.once("exit", () => setTimeout(closeStderr, DRAIN_MS).unref());
    const stopShowing = this.#showStderrIfSlow(child);
    try {
      return (await running).stdout;
    } catch (error) {
      throw toError(String(Object(error).stderr ?? "").trim() || String(error), error);
    } finally {
      stopShowing();
    }
  }

  /** Shows the standard error of a slow kubectl, which may be printing sign-in instructions. */
  #showStderrIfSlow({ stderr }: ChildProcess): () => void {
    const { stderr: terminal } = this.#streams;
    if (terminal.isTTY !== true) return () => {};
    let said = "";
    let isShown = false;
    stderr?.on("data", (text: string) => {
      if (isShown) terminal.write(text);
      else said += text;
    });
    const timer = setTimeout(() => {
      isShown = true;
      terminal.write(said);
    }, SILENT_MS);
    return () => clearTimeout(timer);
  }

  async get(...args: readonly string[]): Promise<unknown> {
    return JSON.parse(await this.run("get", ...args, "--output=json"));
  }

  /** Starts kubectl in its own process group, so it survives Ctrl-C while `kv` cleans up. */
  start(...args: readonly string[]): ChildProcess {
    return spawn("kubectl", [...this.#args, ...args], {
      env: this.#streams.env,
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
  }
}

/** Awaits a kubectl call. Returns null if the API server is unreachable, as in an upgrade. */
export async function unlessUnreachable<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof KVClientError && error.code === "UNREACHABLE") return null;
    throw error;
  }
}

const AWAY =
  /Unable to connect|connection to the server|i\/o timeout|\((ServiceUnavailable|\w*Timeout)\)/;

/** Converts kubectl's message to an error with an exit code of `kv`. */
export function toError(message: string, cause?: unknown): Error {
  if (Object(cause).code === "ENOENT") return new Error("kubectl isn't in PATH", { cause });
  if (message.includes("(NotFound)")) return new NotFoundError(message, { cause });
  if (/\((Forbidden|Unauthorized)\)|must be logged in/.test(message)) {
    return new KVClientError("FORBIDDEN", { message, cause });
  }
  if (AWAY.test(message)) {
    return new KVClientError("UNREACHABLE", { message, cause, retryable: true });
  }
  return new Error(message, { cause });
}

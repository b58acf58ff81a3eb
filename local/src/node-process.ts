/**
 * Runs one node as a child process, restarts it when it dies, and stops it within a time limit. The
 * child has its own process group, so that Ctrl-C reaches only the launcher, which then stops the
 * nodes in order.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import type { SecretFiles } from "./cluster-directory.ts";
import { LaunchError, messageOf, systemCodeOf } from "./launch-error.ts";
import type { LocalNode } from "./launch-settings.ts";
import { nodeEnvironment, writeNodeConfig } from "./node-config.ts";
import { writePrivateFile } from "./private-files.ts";

/** A log above this size is renamed to log.1 when its node starts. */
const LOG_BYTES_MAX = 33_554_432;
const TAIL_BYTES = 65_536;

/**
 * Opens a log for appending.
 * @returns a file descriptor for the child
 */
function openLog(path: string): number {
  if (existsSync(path) && statSync(path).size > LOG_BYTES_MAX) renameSync(path, `${path}.1`);
  return openSync(path, "a", 0o600);
}

/** Returns the last lines of a log in readable form, or none if there's no log. */
function readLogTail(path: string, lines: number): string[] {
  if (!existsSync(path)) return [];
  const file = openSync(path, "r");
  try {
    const { size } = fstatSync(file);
    const length = Math.min(size, TAIL_BYTES);
    const bytes = Buffer.alloc(length);
    readSync(file, bytes, 0, length, size - length);
    const text = bytes.toString("utf8").trimEnd();
    return text === "" ? [] : text.split("\n").slice(-lines).map(readable);
  } finally {
    closeSync(file);
  }
}

const levels: Readonly<Record<number, string>> = {
  10: "trace",
  20: "debug",
  30: "info",
  40: "warn",
  50: "error",
  60: "fatal",
};

/** Formats a pino log line as `level message: error`. Other lines are returned unchanged. */
function readable(line: string): string {
  let fields: { level?: unknown; msg?: unknown; err?: { message?: unknown } | null };
  try {
    fields = Object(JSON.parse(line));
  } catch {
    // The line isn't JSON, as when Node itself prints a fatal error.
    return line;
  }
  if (typeof fields.msg !== "string") return line;
  const level = typeof fields.level === "number" ? levels[fields.level] : fields.level;
  const error = fields.err?.message;
  const cause = typeof error === "string" && !fields.msg.includes(error) ? `: ${error}` : "";
  return `${typeof level === "string" ? level : "info"} ${fields.msg}${cause}`;
}

/**
 * How long an orphan gets to stop. Orphans are nodes that a killed launcher left running. They're
 * found by pid file and command line, and stopped before their ports and data are reused.
 */
const STOP_GRACE_MS = 15_000;
const POLL_MS = 50;

/**
 * Stops nodes left running by earlier runs.
 * @throws LaunchError if one doesn't stop
 */
export async function stopOrphans(
  nodes: readonly LocalNode[],
  print: (line: string) => void,
): Promise<void> {
  for (const node of nodes) {
    const pid = orphanOf(node);
    if (pid === null) continue;
    print(`${node.name} is still running from an earlier start (process ${pid}); stopping it`);
    await stopProcess(pid, node);
    rmSync(node.pidFile, { force: true });
  }
}

/** Returns the pid in a node's pid file if that process is still the node, as pids are reused. */
function orphanOf(node: LocalNode): number | null {
  if (!existsSync(node.pidFile)) return null;
  const pid = Number(readFileSync(node.pidFile, "utf8").trim());
  if (!Number.isSafeInteger(pid) || pid <= 1) return null;
  return commandLineOf(pid).includes(node.configFile) ? pid : null;
}

/** Returns the command line of a process, or an empty string if there's no such process. */
function commandLineOf(pid: number): string {
  const file = `/proc/${pid}/cmdline`;
  try {
    if (existsSync("/proc/self/cmdline")) return readFileSync(file, "utf8");
    return execFileSync("ps", ["-o", "command=", "-p", String(pid)], { encoding: "utf8" });
  } catch {
    // The process doesn't exist, which is a valid result.
    return "";
  }
}

/** Sends a signal to a process. Returns false if the process no longer exists. */
function signal(pid: number, name: "SIGTERM" | "SIGKILL" | 0): boolean {
  try {
    process.kill(pid, name);
    return true;
  } catch (error) {
    if (systemCodeOf(error) === "ESRCH") return false;
    throw error;
  }
}

async function stopProcess(pid: number, node: LocalNode): Promise<void> {
  signal(pid, "SIGTERM");
  if (await isGone(pid, STOP_GRACE_MS)) return;
  signal(pid, "SIGKILL");
  if (await isGone(pid, STOP_GRACE_MS)) return;
  throw new LaunchError(`process ${pid} of ${node.name} cannot be stopped; kill it manually`);
}

async function isGone(pid: number, withinMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + withinMs;
  // An empty command line means a zombie: it has exited, but init hasn't reaped it yet.
  while (signal(pid, 0) && commandLineOf(pid) !== "") {
    if (performance.now() > deadlineMs) return false;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return true;
}

export interface NodeProcessLimits {
  /** Pause before a node that died is started again; doubles with each death in a row. */
  readonly restartBaseMs: number;
  readonly restartMaxMs: number;
  /** Uptime after which a node's restart backoff is reset. */
  readonly restartForgottenMs: number;
  /** Time between SIGTERM and SIGKILL. It exceeds the node's own grace period for requests. */
  readonly stopGraceMs: number;
}

export const defaultNodeProcessLimits: NodeProcessLimits = {
  restartBaseMs: 500,
  restartMaxMs: 10_000,
  restartForgottenMs: 30_000,
  stopGraceMs: 15_000,
};

export interface NodeProcessOptions {
  readonly secrets: SecretFiles;
  readonly env: NodeJS.ProcessEnv;
  readonly limits: NodeProcessLimits;
  readonly print: (line: string) => void;
  /** Called after a node has died and was restarted. */
  readonly onRestarted: (node: LocalNode) => void;
}

const LOG_TAIL_LINES = 12;

/** Returns the arguments that run a node script, from source or from the build like this file. */
export function nodeCommand(name: "main" | "backup-tool"): readonly string[] {
  const root = join(import.meta.dirname, "../../node");
  const isSource = import.meta.filename.endsWith(".ts");
  const script = join(root, isSource ? `src/bin/${name}.ts` : `dist/${name}.js`);
  return [...process.execArgv, script];
}

export class NodeProcess {
  readonly node: LocalNode;
  readonly #options: NodeProcessOptions;
  #child: ChildProcess | null = null;
  #exited: Promise<void> = Promise.resolve();
  #isStopping = false;
  #deathsInARow = 0;
  #startedAtMs = 0;
  #restartTimer: NodeJS.Timeout | null = null;
  #lastExit: string | null = null;
  #diedAtMs = 0;

  constructor(node: LocalNode, options: NodeProcessOptions) {
    this.node = node;
    this.#options = options;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** When the process last exited, as a `performance.now` time. */
  get diedAtMs(): number {
    return this.#diedAtMs;
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  /** Starts the process, without waiting until the node serves requests. */
  start(): void {
    const { node } = this;
    writeNodeConfig(node, this.#options.secrets);
    const log = openLog(node.logFile);
    const child = spawn(process.execPath, [...nodeCommand("main"), "--config", node.configFile], {
      stdio: ["ignore", log, log],
      detached: true,
      env: nodeEnvironment(this.#options.env),
    });
    closeSync(log);
    this.#isStopping = false;
    this.#child = child;
    this.#startedAtMs = performance.now();
    this.#exited = new Promise((resolve) => {
      child.once("error", (error) => this.#onEnd(messageOf(error), resolve));
      child.once("exit", (code, signal) => {
        this.#onEnd(signal === null ? `exit code ${code}` : `signal ${signal}`, resolve);
      });
    });
    if (child.pid !== undefined) this.#recordPid(child.pid);
  }

  /** Writes the pid file unless the disk is full. It's only needed if the launcher is killed. */
  #recordPid(pid: number): void {
    const { name, pidFile } = this.node;
    try {
      writePrivateFile(pidFile, `${pid}\n`);
    } catch (error) {
      this.#options.print(
        `${pidFile} of ${name} (process ${pid}) can't be written: ${messageOf(error)}`,
      );
    }
  }

  /** Builds the error for a node that fails to start, with its exit status and last log lines. */
  explainFailure(what: string): LaunchError {
    const ended = this.#lastExit === null ? "" : ` (${this.#lastExit})`;
    const tail = readLogTail(this.node.logFile, LOG_TAIL_LINES).map((line) => `    ${line}`);
    const log =
      tail.length === 0 ? "" : `\n  last lines of ${this.node.logFile}:\n${tail.join("\n")}`;
    return new LaunchError(`${this.node.name} ${what}${ended}${log}`);
  }

  /** Sends SIGTERM, then SIGKILL after the grace period. Resolves when the process has exited. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    if (this.#restartTimer !== null) clearTimeout(this.#restartTimer);
    this.#restartTimer = null;
    const child = this.#child;
    if (child === null) return;
    const { stopGraceMs } = this.#options.limits;
    child.kill("SIGTERM");
    const force = setTimeout(() => {
      this.#options.print(
        `${this.node.name} did not stop within ${stopGraceMs / 1_000} s; killing it`,
      );
      child.kill("SIGKILL");
    }, stopGraceMs);
    await this.#exited;
    clearTimeout(force);
  }

  #onEnd(how: string, resolve: () => void): void {
    if (this.#child === null) return;
    this.#child = null;
    this.#lastExit = how;
    this.#diedAtMs = performance.now();
    rmSync(this.node.pidFile, { force: true });
    resolve();
    if (!this.#isStopping) this.#restartSoon(`died (${how})`);
  }

  #restartSoon(what: string): void {
    const { limits, print } = this.#options;
    const livedMs = performance.now() - this.#startedAtMs;
    this.#deathsInARow = livedMs > limits.restartForgottenMs ? 1 : this.#deathsInARow + 1;
    const exponent = Math.min(this.#deathsInARow - 1, 16);
    const pauseMs = Math.min(limits.restartMaxMs, limits.restartBaseMs * 2 ** exponent);
    print(`${this.node.name} ${what}; restarting it in ${pauseMs / 1_000} s`);
    this.#restartTimer = setTimeout(() => {
      this.#restartTimer = null;
      this.#restart();
    }, pauseMs);
  }

  /** Restarts the node. A failure isn't fatal, as a cause like a full disk may be temporary. */
  #restart(): void {
    try {
      this.start();
    } catch (error) {
      this.#restartSoon(`can't be started (${messageOf(error)})`);
      return;
    }
    this.#options.onRestarted(this.node);
  }
}

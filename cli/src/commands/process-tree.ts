/**
 * A command together with every process that it starts, so that all of them can be stopped.
 *
 * Without a terminal, the command gets a process group of its own. With one it stays in this
 * process's group, because Node can only make a new session, in which /dev/tty and job control
 * don't work. In both cases the job also includes the descendants of its processes, and on Linux
 * the orphans that have inherited its KV_LOCK_JOB variable.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** A process of this machine. On Linux it is read from /proc, because `ps` may be missing. */
export interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The foreground process group of its controlling terminal; 0 or less without a terminal. */
  readonly foregroundGroup: number;
}

/** Reads a file in /proc. Returns "" if the process is gone or another user's, or off Linux. */
function readProcFile(pid: number | string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch {
    return "";
  }
}

/** Returns the state, PID, parent, group and foreground group of each process. */
function readRows(): readonly (readonly (string | undefined)[])[] {
  if (process.platform !== "linux") {
    const columns = ["stat=", "pid=", "ppid=", "pgid=", "tpgid="].flatMap((one) => ["-o", one]);
    const lines = execFileSync("ps", ["-A", ...columns], { encoding: "utf8" }).split("\n");
    return lines.map((line) => line.trim().split(/\s+/));
  }
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.map((pid) => {
    const stat = readProcFile(pid, "stat");
    // The program's name is in parentheses and can contain anything (proc_pid_stat(5)).
    const [state, parent, group, , , foreground] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return [state, pid, parent, group, foreground];
  });
}

/** Lists processes except zombies, which are never reaped in a container without an init. */
export function listProcesses(): readonly ProcessInfo[] {
  return readRows().flatMap(([state, ...numbers]) => {
    if (!state || /^[ZX]/.test(state)) return [];
    const [pid = 0, parent = 0, group = 0, foregroundGroup = 0] = numbers.map(Number);
    return { pid, parent, group, foregroundGroup };
  });
}

/** Reports whether a process has `NAME=value` in its environment. Works only on Linux. */
function hasVariable(pid: number, variable: string): boolean {
  return readProcFile(pid, "environ").split("\0").includes(variable);
}

const POLL_MS = 50;

export type Exit = readonly [code: number | null, signal: NodeJS.Signals | null];

function ownProcess(): ProcessInfo | undefined {
  return listProcesses().find(({ pid }) => pid === process.pid);
}

export class Job implements Disposable {
  /** Resolves when the command itself has ended. Rejects if it can't be started. */
  readonly exit: Promise<Exit>;
  readonly #child: ChildProcess;
  readonly #id = randomUUID();
  readonly #hasGroup = (ownProcess()?.foregroundGroup ?? 0) <= 0;
  readonly #watchdog: ChildProcess | null;
  /** The job's last known PIDs. A process stays in the job when its parent exits. */
  #members: ReadonlySet<number> = new Set();
  #isKilled = false;

  constructor([program = "", ...args]: readonly string[], env: Readonly<NodeJS.ProcessEnv>) {
    const options = { env: { ...env, KV_LOCK_JOB: this.#id }, detached: this.#hasGroup };
    this.#child = spawn(program, args, { stdio: "inherit", ...options });
    this.exit = once(this.#child, "exit").then(([code, signal]) => [code, signal]);
    const { pid } = this.#child;
    this.#watchdog = pid === undefined ? null : startWatchdog(this.#hasGroup ? -pid : pid);
  }

  /** Passes on a signal that this process has received. */
  forward(signal: NodeJS.Signals): void {
    const members = this.#findMembers();
    const own = ownProcess();
    // Don't forward Ctrl-C or Ctrl-\: the command got it too, and a repeat may abort its cleanup.
    const isFromKeyboard = signal === "SIGINT" || signal === "SIGQUIT";
    if (isFromKeyboard && own?.group === own?.foregroundGroup) return;
    for (const pid of members) send(pid, signal);
  }

  /** Kills all processes at once. They're frozen first, so that none can start another. */
  kill(): void {
    this.#isKilled = true;
    const frozen = new Set<number>();
    for (let count = -1; count < frozen.size; ) {
      count = frozen.size;
      for (const pid of this.#findMembers()) if (send(pid, "SIGSTOP")) frozen.add(pid);
    }
    for (const pid of frozen) send(pid, "SIGKILL");
  }

  /** Waits until all processes that can be signaled have exited. Kills them after `graceMs`. */
  async drain(graceMs: number): Promise<void> {
    const killsAtMs = performance.now() + graceMs;
    while (this.#findMembers().some((pid) => send(pid, 0))) {
      if (this.#isKilled || performance.now() >= killsAtMs) this.kill();
      await sleep(POLL_MS);
    }
  }

  /** Stops the helper process that would kill the job if `kv` died. Kills nothing else. */
  [Symbol.dispose](): void {
    this.#watchdog?.stdin?.end("\n");
  }

  #findMembers(): readonly number[] {
    const { pid: leader, exitCode, signalCode } = this.#child;
    const isRoot = ({ pid, group }: ProcessInfo): boolean =>
      (pid === leader && exitCode === null && signalCode === null) ||
      (this.#hasGroup && group === leader) ||
      this.#members.has(pid) ||
      hasVariable(pid, `KV_LOCK_JOB=${this.#id}`);
    const processes = listProcesses();
    const members = new Set(processes.filter(isRoot).map(({ pid }) => pid));
    // Iterating over the set also visits the descendants that this loop adds.
    for (const member of members) {
      for (const { pid, parent } of processes) if (parent === member) members.add(pid);
    }
    this.#members = members;
    return [...members];
  }
}

/** Sends a signal. Returns false if the process has exited or belongs to another user. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

/**
 * Starts a watchdog that kills the command if `kv` is killed and so stops renewing the lock.
 * @param target a PID, or the negative ID of a process group
 */
function startWatchdog(target: number): ChildProcess {
  const script = 'read -r _ || kill -s KILL -- "$1"';
  const watchdog = spawn("/bin/sh", ["-c", script, "sh", String(target)], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  // Without a shell, go on without the watchdog. A container's exit kills the command anyway.
  watchdog.on("error", () => undefined).stdin?.on("error", () => undefined);
  watchdog.unref();
  return watchdog;
}

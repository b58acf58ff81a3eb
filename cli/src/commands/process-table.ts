/** Lists the processes of this machine: from /proc on Linux, where `ps` may be missing. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The foreground group of its controlling terminal; 0 or less without a terminal. */
  readonly foregroundGroup: number;
}

/** Empty if the process has ended, belongs to another user, or this isn't Linux. */
function readProcFile(pid: number | string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch {
    return "";
  }
}

/** State, PID, parent, group and foreground group of each process. */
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

/** Leaves out zombies: in a container without an init process, nobody ever reaps them. */
export function listProcesses(): readonly ProcessInfo[] {
  return readRows().flatMap(([state, ...numbers]) => {
    if (!state || /^[ZX]/.test(state)) return [];
    const [pid = 0, parent = 0, group = 0, foregroundGroup = 0] = numbers.map(Number);
    return { pid, parent, group, foregroundGroup };
  });
}

/** Whether a process was started with `NAME=value` in its environment. Only Linux can tell. */
export function hasVariable(pid: number, variable: string): boolean {
  return readProcFile(pid, "environ").split("\0").includes(variable);
}

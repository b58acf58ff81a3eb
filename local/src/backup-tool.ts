/** Runs the node's backup tool, and prints its progress. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import type { BackupProgress } from "@kvcluster/protocol";
import { LaunchError } from "./launch-error.ts";
import type { LocalNode } from "./launch-settings.ts";
import { nodeEnvironment } from "./node-config.ts";
import { nodeCommand } from "./node-process.ts";

const PROGRESS_MS = 5_000;
const ERROR_CHARS_MAX = 16_384;

export interface ToolOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/**
 * Runs the backup tool, and returns the JSON that it prints once it has exited.
 * @param node stores the tool's pid, so the next run can stop the tool if the launcher is killed
 * @throws LaunchError with the tool's message
 */
export async function runBackupTool(
  { env, signal, print }: ToolOptions,
  words: readonly string[],
  node?: LocalNode,
): Promise<string> {
  if (signal.aborted) throw new LaunchError("interrupted");
  const child = spawn(process.execPath, [...nodeCommand("backup-tool"), ...words, "--progress"], {
    env: nodeEnvironment(env),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const kill = (): boolean => child.kill();
  signal.addEventListener("abort", kill);
  const report = progressPrinter((line) => print(`  ${node?.name ?? words[0]}: ${line}`));
  let errors = "";
  createInterface({ input: child.stderr }).on("line", (line) => {
    if (/^\{.*"stage":.*\}$/.test(line)) report(JSON.parse(line));
    else if (line.startsWith("warning: ")) print(line);
    else errors = `${errors}\n${line}`.slice(-ERROR_CHARS_MAX);
  });
  try {
    if (node !== undefined) writeFileSync(node.pidFile, `${child.pid}\n`, { mode: 0o600 });
    const [output] = await Promise.all([text(child.stdout), once(child, "close")]);
    if (child.exitCode === 0) return output;
    if (signal.aborted) throw new LaunchError("interrupted");
    throw new LaunchError(errors.trim() || `the backup tool ended with ${child.signalCode}`);
  } finally {
    kill();
    signal.removeEventListener("abort", kill);
    if (node !== undefined) rmSync(node.pidFile, { force: true });
  }
}

/** Returns a progress callback that prints only the backup tool's notices and slow stages. */
function progressPrinter(print: (line: string) => void): (progress: BackupProgress) => void {
  let last = { stage: "", total: 0, atMs: 0 };
  return ({ stage, done, total }) => {
    const atMs = performance.now();
    const isSame = stage === last.stage && total === last.total && done < total;
    if (total === 0 && stage !== last.stage) print(stage);
    if (isSame && atMs - last.atMs < PROGRESS_MS) return;
    if (isSame && done > 0) print(`${stage}, ${Math.floor((100 * done) / total)} %`);
    last = { stage, total, atMs };
  };
}

/** Finds and runs the programs that tests start. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

/** Whether the test runner has bundled the programs, which cuts their start time to a third. */
export function isBundled(): boolean {
  return process.env["KVCLUSTER_TEST_BUNDLES"] !== undefined;
}

/** Returns a program's bundle if the test runner built one, and otherwise its source file. */
export function programOf(source: string): string {
  const bundled = source.replace(/^(\w+)\/src\/(?:.*\/)?(\w[\w-]*)\.ts$/, "$1/dist/$2.js");
  return join(root, isBundled() ? bundled : source);
}

/** Runs a command in the repository's root, shows its output, and fails unless it exits with 0. */
export async function runCommand(command: string, args: readonly string[]): Promise<void> {
  // Drops NODE_TEST_CONTEXT, which would make a child report its tests in a binary format.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const child = spawn(command, args, { cwd: root, env, stdio: ["ignore", "pipe", "inherit"] });
  child.stdout.pipe(process.stdout, { end: false });
  const [code, signal] = await once(child, "close");
  assert.equal(signal ?? code, 0, `${command} ${args.join(" ")} failed. Its output is above.`);
}

/** Runs a script of this repository with Node, shows its output, and fails unless it succeeds. */
export function runScript(path: string, ...args: readonly string[]): Promise<void> {
  return runCommand(process.execPath, [path, ...args]);
}

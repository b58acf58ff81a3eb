/** Runs a command on a pseudo-terminal whose input stays open, as a person's does. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";

export const CTRL_C = "\x03";
const COMMAND_MS = 60_000;

export interface TerminalOptions {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** The keys to type, or what to do, once the screen matches the pattern. */
  readonly reply?: readonly [RegExp, string | ((screen: string) => unknown)] | undefined;
}

/**
 * Runs a command in bash, with `script` from util-linux.
 * @returns its exit code, or null if it didn't end, and all that it printed, without colors
 */
export async function onTerminal(
  command: string,
  { cwd, env, reply }: TerminalOptions,
): Promise<{ code: number | null; screen: string }> {
  const line = `stty cols 120 rows 50; set -euo pipefail\n${command}`;
  const child = spawn("script", ["-qec", line, "/dev/null"], {
    cwd,
    env: { ...env, SHELL: "/bin/bash", TERM: "xterm" },
    timeout: COMMAND_MS,
    killSignal: "SIGKILL",
  });
  let output = "";
  let unused = reply;
  const screen = (): string => stripVTControlCharacters(output).replaceAll("\r", "").trimEnd();
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    if (!unused?.[0].test(screen())) return;
    if (typeof unused[1] === "string") child.stdin.write(unused[1]);
    else unused[1](screen());
    unused = undefined;
  });
  const [code] = await once(child, "close");
  return { code, screen: screen() };
}

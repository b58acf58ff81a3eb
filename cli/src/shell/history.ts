/** What people typed at `kv shell`, beside the configuration. Values may be secret: mode 0600. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { contextPath } from "../contexts.ts";

/** Lines that a shell begins with. The file has up to twice as many. */
export const HISTORY_MAX = 1_000;

/** null: there is no directory for it. */
export function historyPath(env: Readonly<NodeJS.ProcessEnv>): string | null {
  const config = contextPath(env);
  return config === null ? null : join(dirname(config), "history");
}

/** The lines, newest first. */
export function readHistory(path: string): readonly string[] {
  if (!existsSync(path)) return [];
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1);
  const recent = lines.slice(-HISTORY_MAX);
  if (lines.length > 2 * HISTORY_MAX)
    writeFileSync(path, recent.map((line) => `${line}\n`).join(""));
  return recent.reverse();
}

/** As in other shells, a line that begins with a space isn't kept. */
export function addToHistory(path: string, line: string): void {
  if (line.trim() === "" || line.startsWith(" ")) return;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  appendFileSync(path, `${line}\n`, { mode: 0o600 });
}

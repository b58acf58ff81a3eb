/** What lies beside the `kv` command: this directory and `dist/` are equally deep. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export function version(): string {
  const file = join(import.meta.dirname, "../package.json");
  return String(Object(JSON.parse(readFileSync(file, "utf8"))).version);
}

/** The node's program for backup files, source or built as this file is. */
export function snapshotToolCommand(): readonly string[] {
  const isSource = import.meta.filename.endsWith(".ts");
  const program = isSource ? "src/bin/snapshot-tool.ts" : "dist/snapshot-tool.js";
  const path = join(import.meta.dirname, "../../node", program);
  if (existsSync(path)) return [...process.execArgv, path];
  throw new Error("this needs the program of a node: run it with the kv of its image");
}

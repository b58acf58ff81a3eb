/** Finds files that are installed with `kv`. The paths work from `src/` and from `dist/`. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export function version(): string {
  const file = join(import.meta.dirname, "../package.json");
  return String(Object(JSON.parse(readFileSync(file, "utf8"))).version);
}

/** Returns the arguments that run the node's backup tool: from source if `kv` runs from source. */
export function toolCommand(): readonly string[] {
  const isSource = import.meta.filename.endsWith(".ts");
  const program = isSource ? "src/bin/backup-tool.ts" : "dist/backup-tool.js";
  const path = join(import.meta.dirname, "../../node", program);
  if (existsSync(path)) return [...process.execArgv, path];
  throw new Error("this needs the node's binaries: use the kv in the node's image");
}

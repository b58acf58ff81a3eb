/** Snapshots a directory tree, so that a test can check that it wasn't changed. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** The mode, modification time and content of a directory and of everything in it, by path. */
export function describeTree(directory: string): Readonly<Record<string, string>> {
  const names = [".", ...readdirSync(directory, { recursive: true, encoding: "utf8" })];
  return Object.fromEntries(
    names.map((name) => {
      const path = join(directory, name);
      const stats = statSync(path, { bigint: true });
      const content = stats.isFile() ? readFileSync(path, "base64") : "";
      return [name, `${stats.mode} ${stats.mtimeNs} ${content}`];
    }),
  );
}

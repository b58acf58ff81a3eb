/** Creates reproducible archives: the same commit always gives the same bytes. */
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

/** Packs files and directories into a `.tar.gz`, with the commit's time as their timestamp. */
export function packDirectory(directory: string, names: readonly string[], path: string): void {
  const time = execFileSync("git", ["log", "-1", "--format=%cI"], { cwd: root }).toString().trim();
  const same = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=go=rX,u+rw"];
  const tar = `${path}.tar`;
  execFileSync("tar", [...same, `--mtime=${time}`, "-C", directory, "-cf", tar, ...names]);
  execFileSync("gzip", ["-n", tar]);
  renameSync(`${tar}.gz`, path);
}

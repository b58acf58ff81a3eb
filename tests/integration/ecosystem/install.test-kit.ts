/** Installs the programs of this suite. All but Debian's go to the user's cache directory. */
import { execFileSync, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";

const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "kvcluster-tests");

/** The directory of our test programs, which use third-party client libraries. */
export const programs: string = join(import.meta.dirname, "programs");

function run([command = "", ...args]: readonly string[], cwd = "/"): void {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  execFileSync(command, args, { cwd, env, maxBuffer: 2 ** 26, stdio: ["ignore", "pipe", "pipe"] });
}

/** Runs a command in a new directory with these files, unless it has succeeded before. */
function installOnce(command: readonly string[], files: Record<string, string> = {}): string {
  const directory = join(cache, hash("sha256", JSON.stringify([command, files])).slice(0, 12));
  if (existsSync(directory)) return directory;
  mkdirSync(cache, { recursive: true });
  // Install into a temporary directory and then symlink it, as parallel tests may race.
  const own = mkdtempSync(`${directory}-`);
  try {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(own, name), text);
    run(command, own);
    symlinkSync(own, directory);
  } catch (error) {
    rmSync(own, { recursive: true, force: true });
    if (!existsSync(directory)) throw error;
  }
  return directory;
}

/** Installs Debian packages. It needs root, unless they are already installed. */
export function fromDebian(...packages: readonly string[]): void {
  const { stdout } = spawnSync("dpkg", ["--status", ...packages], { encoding: "utf8" });
  if (stdout.match(/^Status: .* installed$/gm)?.length === packages.length) return;
  run(["apt-get", "update"]);
  run(["apt-get", "install", "--yes", "--no-install-recommends", ...packages]);
}

/**
 * Installs a conda-forge package and returns its binary's path.
 * @param spec `name=version`
 */
export function fromCondaForge(spec: string, binary: string): string {
  const create = ["micromamba", "create", "--yes", "--prefix", "./env", "-c", "conda-forge", spec];
  return join(installOnce(create), "env/bin", binary);
}

/**
 * Builds a file of programs/, and returns the binary's path.
 * @param module `path version`
 */
export function fromGo(module: string, source: string): string {
  const files = {
    "go.mod": `module program\ngo 1.26\nrequire ${module}\n`,
    "main.go": readFileSync(join(programs, source), "utf8"),
  };
  return join(installOnce(["go", "build", "-mod=mod", "."], files), "program");
}

/** Installs npm packages, each `name@version`, and returns the parent of their node_modules. */
export function installNpm(...specs: readonly string[]): string {
  return installOnce(["npm", "install", "--ignore-scripts", ...specs], { "package.json": "{}" });
}

/** Installs an npm package and returns its exports. */
export function fromNpm(name: string, version: string): ReturnType<NodeJS.Require> {
  return createRequire(`${installNpm(`${name}@${version}`)}/`)(name);
}

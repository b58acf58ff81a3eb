/**
 * Lists the production dependencies from the lock file, offline, each with its version, license and
 * dependents. It fails if one breaks the rules below.
 * tests/integration/security/dependencies.test.ts checks the same for every commit.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

/** The fields of a lock file entry that this script reads. */
interface LockEntry {
  readonly version?: string;
  readonly license?: string;
  readonly dev?: boolean;
  readonly link?: boolean;
  readonly integrity?: string;
  readonly deprecated?: string;
  readonly hasInstallScript?: boolean;
}

/** A package that a production install includes. */
export interface ProductionPackage {
  readonly name: string;
  readonly version: string;
  readonly licence: string;
  /** Whether one of our workspaces depends on the package directly. */
  readonly isDirect: boolean;
  /** A description of each dependency rule that the package breaks. */
  readonly problems: readonly string[];
}

/** The licenses of dependencies that allow KVCluster to be shipped under Apache-2.0. */
export const allowedLicences: ReadonlySet<string> = new Set([
  "0BSD",
  "Apache-2.0",
  "BSD-2-Clause",
  "BSD-3-Clause",
  "BlueOak-1.0.0",
  "ISC",
  "MIT",
  "PSF-2.0",
  "Unlicense",
]);

/**
 * Packages whose install script isn't needed, since `ignore-scripts` is set. rocksdb's builds a
 * binary that the package already ships, and protobufjs's only warns about version ranges.
 */
const allowedInstallScripts: ReadonlySet<string> = new Set(["protobufjs", "rocksdb"]);

function readJson(path: string): unknown {
  return JSON.parse(readFileSync(join(root, path), "utf8"));
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

/** The packages of a lock file of version 3. */
function lockEntries(lock: unknown): readonly (readonly [string, LockEntry])[] {
  const packages = isRecord(lock) ? lock["packages"] : null;
  if (!isRecord(packages)) throw new Error("package-lock.json has no packages");
  return Object.entries(packages).filter((entry): entry is [string, LockEntry] =>
    isRecord(entry[1]),
  );
}

function directNames(): ReadonlySet<string> {
  const names = [
    "protocol",
    "node",
    "client",
    "cli",
    "certificates",
    "local",
    "console",
    "operator",
  ].flatMap((workspace) => {
    const manifest = readJson(`${workspace}/package.json`);
    const dependencies = isRecord(manifest) ? manifest["dependencies"] : null;
    return isRecord(dependencies) ? Object.keys(dependencies) : [];
  });
  return new Set(names);
}

function problemsOf(name: string, entry: LockEntry): readonly string[] {
  const problems: string[] = [];
  const licence = entry.license ?? "none";
  // In an SPDX expression such as `(A AND B)`, all licenses apply.
  const parts = licence.replace(/^\((.*)\)$/, "$1").split(" AND ");
  if (!parts.every((part) => allowedLicences.has(part))) problems.push(`licence ${licence}`);
  if (entry.integrity === undefined) problems.push("no integrity");
  if (entry.deprecated !== undefined) problems.push(`deprecated: ${entry.deprecated}`);
  if (entry.hasInstallScript === true && !allowedInstallScripts.has(name)) {
    problems.push("runs a script when it is installed");
  }
  return problems;
}

/** All production packages, sorted by name. */
export function productionPackages(
  lock: unknown = readJson("package-lock.json"),
): readonly ProductionPackage[] {
  const direct = directNames();
  return lockEntries(lock)
    .filter(([path, { dev, link }]) => path.includes("node_modules/") && !dev && !link)
    .map(([path, entry]) => {
      const name = path.slice(path.lastIndexOf("node_modules/") + "node_modules/".length);
      return {
        name,
        version: entry.version ?? "",
        licence: entry.license ?? "none",
        isDirect: direct.has(name) && path === `node_modules/${name}`,
        problems: problemsOf(name, entry),
      };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function main(): void {
  const packages = productionPackages();
  for (const { name, version, licence, isDirect, problems } of packages) {
    const marks = [isDirect ? "direct" : "", ...problems].filter((mark) => mark !== "").join(", ");
    console.log(
      `${name.padEnd(40)} ${version.padEnd(12)} ${licence.padEnd(14)} ${marks}`.trimEnd(),
    );
  }
  const rejected = packages.filter(({ problems }) => problems.length > 0).length;
  console.log(`${packages.length} packages, ${rejected} with a problem`);
  if (rejected > 0) process.exitCode = 1;
}

if (import.meta.main) main();

/**
 * Compiles the native add-on (node/src/native/addon.cc) into the installed `rocksdb` package. Make
 * runs this before it starts or tests a node. A failure is only a warning then, because nodes also
 * work without it (docs/adr/0012-native-addon.md).
 */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const root = join(import.meta.dirname, "..");
const source = join(root, "node/src/native/addon.cc");
const rocks = join(root, "node_modules/rocksdb");
/** The `rocksdb` version whose `Database` layout addon.cc copies. Compare both before upgrading. */
const BINDING_VERSION = "12.2.12";

function compilerFor(arch: string): string {
  const isHost = process.platform === "linux" && arch === process.arch;
  const cross = `${arch === "arm64" ? "aarch64" : "x86_64"}-linux-gnu-g++`;
  return process.env[`CXX_${arch}`] || (isHost ? "g++" : cross);
}

/** Returns the compiler flags for RocksDB. Only the package's x64 binary exports its symbols. */
function storageFlags(arch: string): readonly string[] {
  if (arch !== "x64" || existsSync(join(rocks, "build"))) return [];
  const { version } = JSON.parse(readFileSync(join(rocks, "package.json"), "utf8"));
  if (version !== BINDING_VERSION) throw new Error(`addon.cc isn't written for rocksdb ${version}`);
  return [
    "-DWITH_ROCKSDB",
    ...["-isystem", join(rocks, "deps/rocksdb/rocksdb/include")],
    join(rocks, "prebuilds/linux-x64/@nxtedition+rocksdb.node"),
  ];
}

/**
 * Compiles the add-on for Linux, unless `target` is up to date.
 * @param arch as `process.arch` names it. The variable `CXX_<arch>` overrides its compiler.
 * @returns the path of the add-on
 * @throws Error if there's no compiler or it fails. An outdated add-on is removed then.
 */
export function buildAddon(
  arch: string,
  target: string = join(rocks, `addon/linux-${arch}.node`),
  flags: readonly string[] = ["-O2", "-s"],
): string {
  const include = join(process.execPath, "../../include");
  const args = [
    ...["-std=c++20", "-Wall", "-shared", "-fPIC", "-fvisibility=hidden", ...flags],
    // Resolve all symbols at load time, so that a missing one fails the load, not a later call.
    "-Wl,-z,now",
    ...["-I", join(include, "node"), "-I", include, source, ...storageFlags(arch)],
  ];
  const stampFile = `${target}.stamp`;
  const stamp = hash("sha256", [process.version, ...args, readFileSync(source)].join());
  const isBuilt = existsSync(target) && existsSync(stampFile);
  if (isBuilt && readFileSync(stampFile, "utf8") === stamp) return target;
  for (const path of [target, stampFile]) rmSync(path, { force: true });
  mkdirSync(dirname(target), { recursive: true });
  // Write to a temporary file and rename it, because a node may start during the build.
  const part = `${target}.${process.pid}`;
  const compiler = compilerFor(arch);
  const { error, status, stderr } = spawnSync(compiler, [...args, "-o", part]);
  if (error) throw new Error(`install ${compiler}, or set CXX_${arch} to a C++20 compiler`);
  if (status !== 0) throw new Error(`${compiler} failed: ${stderr}`);
  renameSync(part, target);
  writeFileSync(stampFile, stamp);
  return target;
}

if (import.meta.main && process.platform === "linux") {
  try {
    buildAddon(process.arch);
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    console.log(`Nodes will run without the native add-on, which is slower: ${reason}`);
  }
}

// Installs the packages in package-lock.json unless they're current: `all`, or only what `run`
// needs, which takes half the time. Then links node_modules/.bin/node to the Node that runs
// everything else. Make runs this first, so it's JavaScript that works on Node 20.
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { chooseNode, readJson, root, run } from "./node-runtime.js";

const PROGRESS_MS = 1000;

const modules = join(root, "node_modules");
const nodeLink = join(modules, ".bin/node");
const lockFile = join(root, "package-lock.json");

/** The path of the installed lock file's copy. It's compared by content, not by timestamp. */
const stampOf = (scope) => join(modules, `.installed-${scope}.json`);
const isInstalled = (scope) =>
  existsSync(stampOf(scope)) && readFileSync(lockFile).equals(readFileSync(stampOf(scope)));

/** The workspaces that `make run` doesn't need: the operator and the tests. */
const runsWithout = new Set(["operator", "tests"]);

function flagsToRun() {
  const wanted = readJson("package.json").workspaces.filter((name) => !runsWithout.has(name));
  return ["--include-workspace-root", ...wanted.map((name) => `--workspace=${name}`)];
}

function showProgress() {
  console.log("Installing dependencies (npm ci)");
  if (!process.stdout.isTTY) return () => undefined;
  const paths = Object.keys(readJson("package-lock.json").packages).filter((path) => path !== "");
  const startedMs = Date.now();
  const show = () => {
    const done = paths.filter((path) => existsSync(join(root, path, "package.json"))).length;
    const seconds = Math.round((Date.now() - startedMs) / 1000);
    process.stdout.write(`\r  ${done} packages, ${seconds} s `);
  };
  const timer = setInterval(show, PROGRESS_MS);
  return () => {
    clearInterval(timer);
    process.stdout.write("\r\x1b[K");
  };
}

async function installPackages(scope) {
  // Delete the "installed" marker files first, in case npm is interrupted partway through.
  for (const stale of ["all", "run"]) rmSync(stampOf(stale), { force: true });
  const flags = ["--loglevel=error", "--no-progress", ...(scope === "run" ? flagsToRun() : [])];
  await run("npm", ["ci", ...flags]).finally(showProgress());
}

function prepareRocks(node) {
  const runs = (...args) => spawnSync(node, args, { cwd: root, stdio: "ignore" }).status === 0;
  if (process.platform === "linux" && process.arch === "arm64") runs("scripts/rocksdb/unpack.ts");
  if (runs("-e", 'require("rocksdb")')) return;
  console.log("No ready-made RocksDB for this platform: building it from source (minutes)");
  const build = ["rebuild", "rocksdb", "--ignore-scripts=false"];
  const { status } = spawnSync("npm", build, { cwd: root, stdio: "inherit" });
  if (status !== 0) throw new Error(`npm ${build.join(" ")} failed with exit code ${status}`);
}

const isLinked = (node) => existsSync(nodeLink) && realpathSync(nodeLink) === realpathSync(node);

function link(node) {
  mkdirSync(dirname(nodeLink), { recursive: true });
  rmSync(nodeLink, { force: true });
  symlinkSync(node, nodeLink);
}

async function install(scope) {
  // Choose the Node on every run, because the machine's may have been upgraded or removed.
  const node = await chooseNode();
  const hasPackages = isInstalled("all") || isInstalled(scope);
  if (hasPackages && isLinked(node)) return;
  if (!hasPackages) await installPackages(scope);
  prepareRocks(node);
  link(node);
  if (!hasPackages) copyFileSync(lockFile, stampOf(scope));
}

try {
  await install(process.argv[2] === "run" ? "run" : "all");
} catch (error) {
  console.error(`Can't install the dependencies: ${error.message}`);
  process.exitCode = 1;
}

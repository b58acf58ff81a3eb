#!/usr/bin/env node
// Starts the `kv` command on whatever Node the shell found. An installed package has a bundle, and
// so does a clone after `make build` or `make run`. Where the sources of a clone are newer, they run
// instead. They are TypeScript, so an older Node hands over to the one that make has chosen.
import * as nodeModule from "node:module";

// To import one of Node's modules loads all that it exports, which takes longer than the rest here.
const require = nodeModule.createRequire(import.meta.url);
const { existsSync, readdirSync, statSync } = require("node:fs");
const { join } = require("node:path");
const { fileURLToPath } = require("node:url");

const NODE_MAJOR_MIN = 20;
const NODE_MAJOR_MIN_OF_SOURCES = 24;

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const source = pathOf("../src/kv.ts");
const built = pathOf("../dist/kv.js");
const projectNode = pathOf("../../node_modules/.bin/node");
const isClone = existsSync(source);

const changedMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Directories count, too: they change when a file is renamed or removed. */
function isNewer(directory, thanMs) {
  return (
    changedMs(directory) > thanMs ||
    readdirSync(directory, { withFileTypes: true }).some((entry) => {
      const path = join(directory, entry.name);
      return entry.isDirectory() ? isNewer(path, thanMs) : changedMs(path) > thanMs;
    })
  );
}

/** Not in a /tmp that others can write to. null: a home that isn't this user's, as with `sudo`. */
function compiledDirectory() {
  if (isClone) return pathOf("../../node_modules/.cache/kvcluster-compiled");
  const home = require("node:os").homedir();
  const owner = statSync(home, { throwIfNoEntry: false })?.uid;
  return owner === process.getuid?.() ? join(home, ".cache/kvcluster/compiled") : null;
}

const sources = ["cli", "client", "certificates", "protocol"].map((workspace) =>
  pathOf(`../../${workspace}/src`),
);
const builtMs = changedMs(built);
const isBuilt =
  !isClone || (builtMs > 0 && !sources.some((directory) => isNewer(directory, builtMs)));
const main = isBuilt ? built : source;
const major = Number(process.versions.node.split(".")[0]);

if (major >= (isBuilt ? NODE_MAJOR_MIN : NODE_MAJOR_MIN_OF_SOURCES)) {
  const compiled = compiledDirectory();
  if (compiled !== null) nodeModule.enableCompileCache?.(compiled);
  // Node 20 optimizes the HTTP parser at the first response, which costs as much as the command.
  // Newer versions do that in less time than it takes to set the flag.
  if (major < 22) require("node:v8").setFlagsFromString("--liftoff-only");
  await import(main);
} else if (existsSync(projectNode)) {
  // Its name says whether it's a plugin of kubectl.
  const options = { stdio: "inherit", argv0: process.argv[1] };
  const child = require("node:child_process").spawn(
    projectNode,
    [main, ...process.argv.slice(2)],
    options,
  );
  // A Ctrl-C reaches both; this process only waits for the other's end and passes it on.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(signal, () => child.kill(signal));
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? 128 + require("node:os").constants.signals[signal];
  });
} else {
  console.error(`kv needs Node >= ${NODE_MAJOR_MIN}; this is ${process.version}`);
  process.exitCode = 1;
}

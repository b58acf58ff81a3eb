#!/usr/bin/env node
// Starts `kv` on whichever Node.js the shell found. It runs the prebuilt bundle, unless this is a
// Git clone whose TypeScript sources are newer. Those run directly. If this Node.js is too old to
// run them, it starts the Node.js version that make has chosen.
import * as nodeModule from "node:module";

// Uses `require`, because importing a built-in module loads all its exports, which is slow.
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

/** Reports whether a source tree has changed. Directory times reveal renames and removals. */
function isNewer(directory, thanMs) {
  return (
    changedMs(directory) > thanMs ||
    readdirSync(directory, { withFileTypes: true }).some((entry) => {
      const path = join(directory, entry.name);
      return entry.isDirectory() ? isNewer(path, thanMs) : changedMs(path) > thanMs;
    })
  );
}

/** Returns V8's compile cache directory, or null if another user owns the home directory. */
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
  // Before Node 22, turns off V8's optimization of the WebAssembly HTTP parser, which would take as
  // long as the command itself. Newer versions optimize it quickly.
  if (major < 22) require("node:v8").setFlagsFromString("--liftoff-only");
  await import(main);
} else if (existsSync(projectNode)) {
  // Passes the program's name to the child, which acts as a kubectl plugin if it's `kubectl-kv`.
  const options = { stdio: "inherit", argv0: process.argv[1] };
  const child = require("node:child_process").spawn(
    projectNode,
    [main, ...process.argv.slice(2)],
    options,
  );
  // Ctrl-C also reaches the child, so this process just waits for it and exits the same way.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(signal, () => child.kill(signal));
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? 128 + require("node:os").constants.signals[signal];
  });
} else {
  console.error(`kv needs Node >= ${NODE_MAJOR_MIN}; this is ${process.version}`);
  process.exitCode = 1;
}

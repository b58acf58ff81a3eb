/**
 * The process behind `kv` and, started by the name `kubectl-kv`, behind `kubectl kv`. Only this
 * file touches it, and commands that start others.
 */
import { fstatSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { Writable } from "node:stream";
import { exitCodes } from "./exit-codes.ts";
import { runCli } from "./program.ts";
import type { CliStreams } from "./streams.ts";

function failOutput(error: NodeJS.ErrnoException): never {
  // `kv list | head` closes the pipe early, which isn't an error.
  if (error.code === "EPIPE") process.exit(exitCodes.ok);
  process.stderr.write(`kv: the output can't be written: ${error.message}\n`);
  process.exit(exitCodes.error);
}

/** Node's own stream doesn't notice when a full disk takes only a part of a write. */
function writeWhole(bytes: Buffer, _encoding: string, done: () => void): void {
  try {
    writeFileSync(1, bytes);
  } catch (error) {
    failOutput(error instanceof Error ? error : new Error(String(error)));
  }
  done();
}

const stdout = fstatSync(1).isFile()
  ? new Writable({ write: writeWhole })
  : process.stdout.on("error", failOutput);

const { env, argv, argv0 } = process;
/** Each when it's used: Node has much to load for one. */
const streams: CliStreams = {
  get stdin() {
    return process.stdin;
  },
  stdout,
  get stderr() {
    return process.stderr;
  },
  env,
};
// An executable has its name in the first, a script in the second.
const isPlugin = [argv0, argv[1] ?? ""].some((path) => basename(path).startsWith("kubectl-kv"));
const run = isPlugin ? (await import("./kubectl/plugin.ts")).runPlugin : runCli;
process.exitCode = await run(argv.slice(2), streams);

/**
 * The entry point of `kv`, and of `kubectl kv` when it's started as `kubectl-kv`. Only this file
 * and the commands that start other programs use the `process` object.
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

/** Writes all bytes. Node's own stream misses a partial write to a full disk. */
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
/** The standard streams. Getters create them on first use, because each is slow to load. */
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
// An executable has its name in `argv0`, and a script in `argv[1]`.
const isPlugin = [argv0, argv[1] ?? ""].some((path) => basename(path).startsWith("kubectl-kv"));
const run = isPlugin ? (await import("./kubectl/plugin.ts")).runPlugin : runCli;
process.exitCode = await run(argv.slice(2), streams);

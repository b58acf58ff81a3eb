/** Runs the node's backup tool, and shows its progress. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { withStops } from "../commands/lock.ts";
import { exitCodes, ToolError, UsageError } from "../exit-codes.ts";
import { toolCommand } from "../installed.ts";
import type { Session } from "../session.ts";
import { assertNamed, parseMs } from "../settings.ts";
import { linesOf } from "../streams.ts";
import { StageProgress, warn } from "./display.ts";
import type { ToolFlags } from "./source.ts";

const ERROR_CHARS_MAX = 16_384;

export interface ToolCall {
  /** The backup tool's subcommand and its arguments. A file named `-` is standard input. */
  readonly words: readonly string[];
  readonly flags: ToolFlags;
}

/** Runs a task with a signal that fires at Ctrl-C, and after `--timeout`. */
export function withSignal<T>(
  session: Session,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { timeout } = session.flags;
  const signals = [
    session.streams.shell?.stopped,
    timeout === undefined ? undefined : AbortSignal.timeout(parseMs(timeout, "--timeout")),
  ].filter((signal) => signal !== undefined);
  return withStops(({ interrupt }) => task(AbortSignal.any([interrupt.signal, ...signals])));
}

/**
 * Runs the backup tool.
 * @returns the JSON document that it prints
 */
export function runTool<T>(
  session: Session,
  words: readonly string[],
  flags: ToolFlags = {},
): Promise<T> {
  return withSignal(session, async (signal) => {
    let text = "";
    for await (const line of toolOutput(session, { words, flags }, signal)) text += line;
    return JSON.parse(text);
  });
}

/** Runs the backup tool and yields its output lines. Throws if the tool fails. */
export async function* toolOutput(
  session: Session,
  { words, flags }: ToolCall,
  signal: AbortSignal,
): AsyncGenerator<string, void, void> {
  const { scratch: parent = tmpdir(), ...others } = flags;
  assertNamed("--scratch", String(parent));
  const args = [...toolCommand(), ...words, ...toArguments(others), "--progress"];
  // `kv` creates the scratch directory, so that it can remove it even if the tool is killed.
  const scratch =
    "scratch" in flags ? await mkdtemp(join(String(parent), "kv-backup-")) : undefined;
  const child = spawn(process.execPath, [...args, ...toArguments({ scratch })], {
    env: session.streams.env,
  });
  // Pipe stdin to the backup tool. Ignore a broken pipe, as the tool reports its own error.
  if (words.includes("-")) pipeline(session.streams.stdin, child.stdin).catch(() => {});
  const stop = (): boolean => child.kill();
  signal.addEventListener("abort", stop);
  const ended = Promise.allSettled([readErrors(session, child.stderr), once(child, "close")]);
  try {
    signal.throwIfAborted();
    yield* linesOf(child.stdout);
    const [errors] = await ended;
    signal.throwIfAborted();
    if (errors.status === "rejected") throw errors.reason;
    if (child.exitCode === exitCodes.ok) return;
    if (child.exitCode === exitCodes.usage) throw new UsageError(errors.value);
    throw new ToolError(
      errors.value || `the backup tool ended with ${child.signalCode ?? child.exitCode}`,
    );
  } finally {
    signal.removeEventListener("abort", stop);
    child.kill("SIGKILL");
    await ended;
    if (scratch !== undefined) await rm(scratch, { recursive: true, force: true });
  }
}

function toArguments(flags: ToolFlags): readonly string[] {
  return Object.entries(flags).flatMap(([name, value]) => {
    if (typeof value !== "string") return value === true ? [`--${name}`] : [];
    assertNamed(`--${name}`, value);
    return [`--${name}=${value}`];
  });
}

/** Reads the tool's standard error. Shows the progress lines, and returns the other lines. */
async function readErrors(session: Session, stderr: Readable): Promise<string> {
  const progress = new StageProgress(session);
  let text = "";
  for await (const line of linesOf(stderr)) {
    if (/^\{.*"stage":.*\}$/.test(line)) await progress.show(JSON.parse(line));
    else if (line.startsWith("warning: ")) {
      await progress.clear();
      await warn(session, line.slice("warning: ".length));
    } else text = `${text}\n${line}`.slice(-ERROR_CHARS_MAX);
  }
  await progress.clear();
  return text.trim();
}

/** `kv lock` and `kv elect`: run a command of which only one copy may run at a time. */
import { hostname } from "node:os";
import type { ElectionOptions, Entry, KVStoreClient, Lock } from "@kvcluster/client";
import { pause } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { CommandFailedError, UsageError } from "../exit-codes.ts";
import { actionOf, jsonBytes, type Session, show } from "../session.ts";
import { parseMs } from "../settings.ts";
import type { CliStreams } from "../streams.ts";

interface LockFlags {
  readonly ttl: string;
}

interface ElectFlags extends LockFlags {
  readonly value: string;
  readonly observe?: boolean;
}

/** After a signal has ended the command, the processes that it started have this long to end. */
const CLEANUP_MS = 10_000;

const EXPLAIN_AFTER_MS = 2_000;

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/**
 * Runs a task that handles the termination signals. However often they arrive, the process doesn't
 * exit before the task has cleaned up.
 */
export async function withStops<T>(task: (stops: Stops) => Promise<T>): Promise<T> {
  const stops: Stops = { interrupt: new AbortController(), pass: () => undefined };
  const stop = (signal: NodeJS.Signals): void => {
    stops.interrupt.abort(new Error(`stopped by ${signal}`));
    stops.pass(signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  try {
    return await task(stops);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
  }
}

export interface Stops {
  /** Aborted when the first termination signal arrives. */
  readonly interrupt: AbortController;
  /** Called with each termination signal. */
  pass: (signal: NodeJS.Signals) => void;
}

/**
 * Runs a command while a lock is held.
 * @throws CommandFailedError with its exit code
 */
async function runWith(
  lock: Lock,
  command: readonly string[],
  { env, stops }: { readonly env: Readonly<NodeJS.ProcessEnv>; readonly stops: Stops },
): Promise<void> {
  const [program] = command;
  // Imported on demand, so that other commands start faster.
  const { Job } = await import("./process-tree.ts");
  // Don't start the command if Ctrl-C arrived, or the lock was lost, just after acquiring it.
  stops.interrupt.signal.throwIfAborted();
  lock.signal.throwIfAborted();
  using job = new Job(command, { ...env, KV_LOCK_TOKEN: String(lock.token) });
  stops.pass = (signal) => job.forward(signal);
  // If the lock is lost, the next holder may start at once, so the command gets no grace period.
  const kill = (): void => job.kill();
  lock.signal.addEventListener("abort", kill, { once: true });
  try {
    const [code, signal] = await job.exit;
    if (lock.signal.aborted || stops.interrupt.signal.aborted) await job.drain(CLEANUP_MS);
    if (lock.signal.aborted) throw new Error(`the lock was lost, and ${program} was stopped`);
    if (code !== 0) throw new CommandFailedError(`${program} ended with ${code ?? signal}`, code);
  } finally {
    lock.signal.removeEventListener("abort", kill);
  }
}

type Take = (client: KVStoreClient, options: ElectionOptions) => Promise<Lock>;

/** Prints which key holds a lock, once the wait for it has become noticeable. */
async function explainWait(
  session: Session,
  client: KVStoreClient,
  { name, signal }: { readonly name: string; readonly signal: AbortSignal },
): Promise<void> {
  await pause(EXPLAIN_AFTER_MS, signal);
  signal.throwIfAborted();
  let holder: Entry | null = null;
  let keys = 0;
  for await (const entry of client.list({ prefix: `${name}/`, keysOnly: true, signal })) {
    if (holder === null || entry.createRevision < holder.createRevision) holder = entry;
    keys += 1;
  }
  if (holder === null || keys === 1) return;
  const lease =
    holder.lease === null
      ? `which has no lease and won't expire; every key under ${name}/ counts as a holder`
      : `lease ${holder.lease}`;
  await session.note(`waiting for ${show(holder.key)}, ${lease}`);
}

async function takeAndRun(
  session: Session,
  [name = "", ...command]: readonly string[],
  { ttl, take }: LockFlags & { readonly take: Take },
): Promise<void> {
  if (command.length === 0) throw new UsageError("the command is missing (NAME -- COMMAND …)");
  const ttlMs = parseMs(ttl, "--ttl");
  await withStops(async (stops) => {
    await session.withClient(async (client) => {
      const waited = new AbortController();
      // This only prints a hint, so its errors are ignored. The wait reports its own errors.
      explainWait(session, client, { name, signal: waited.signal }).catch(() => undefined);
      const taking = take(client, { ttlMs, signal: stops.interrupt.signal });
      await using lock = await taking.finally(() => waited.abort());
      await runWith(lock, command, { env: session.streams.env, stops });
    });
  });
}

async function lockAndRun(
  session: Session,
  [name = "", ...command]: readonly string[],
  { ttl }: LockFlags,
): Promise<void> {
  const take: Take = (client, options) => client.lock(name, options);
  await takeAndRun(session, [name, ...command], { ttl, take });
}

async function electAndRun(
  session: Session,
  [name = "", ...command]: readonly string[],
  { ttl, value, observe = false }: ElectFlags,
): Promise<void> {
  if (observe) return await showLeaders(session, name);
  const take: Take = (client, options) => client.elect(name, { ...options, value });
  await takeAndRun(session, [name, ...command], { ttl, take });
}

async function showLeaders(session: Session, name: string): Promise<void> {
  await session.withClient(async (client) => {
    for await (const leader of client.leaders(name)) {
      const token = leader?.createRevision ?? null;
      const value = leader === null ? {} : jsonBytes("value", leader.value);
      const text = leader === null ? "no leader" : `${show(leader.value)} (token ${token})`;
      await session.print({ token, ...value }, text);
    }
  });
}

/**
 * Requires `--` before a command with options. Otherwise `kv` would consume them, and `kubectl
 * delete pod a -n test` would run in the wrong namespace.
 * @param args the unparsed arguments
 */
export function assertSeparated(command: Command, args: readonly string[]): void {
  const [name = "", program] = command.args;
  const runsCommand = command.name() === "lock" || command.name() === "elect";
  if (!runsCommand || program === undefined || args.includes("--")) return;
  const at = args.indexOf(program, args.indexOf(name) + 1);
  if (!args.slice(at + 1).some((arg) => /^-./.test(arg))) return;
  throw new UsageError(`put -- before the command: ${name} -- ${program} …`);
}

export function addLockCommands(program: Command, streams: CliStreams): void {
  const ttl = [
    "--ttl <time>",
    "how long it stays held if this process is killed",
    "10000",
  ] as const;
  program
    .command("lock <name> <command...>")
    .description("run a command while holding a lock: kv lock NAME -- COMMAND …")
    .option(...ttl)
    .action(actionOf(streams, lockAndRun));
  program
    .command("elect <name> [command...]")
    .description("run a command while this process is the leader: kv elect NAME -- COMMAND …")
    .option(...ttl)
    .option("--value <text>", "value to publish as the leader", hostname())
    .option("--observe", "print the leader and each change of it instead of running a command")
    .action(actionOf(streams, electAndRun));
}

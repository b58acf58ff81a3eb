/**
 * Keeps a value that is built from files up to date by polling their content. Unlike inotify,
 * polling survives the symlink swap with which Kubernetes updates a mounted volume, and works on
 * every file system. Invalid new content never replaces a valid old value.
 */
import { setTimeout as wait } from "node:timers/promises";
import type { Service } from "../service/index.ts";
import type { AuthLog } from "./failures.ts";

/** A source's current content: a digest of it, and a function that builds the value. */
export interface SourceReading<T> {
  readonly digest: string;
  /**
   * Builds the value. Called only when the digest has changed.
   * @throws on invalid content
   */
  readonly make: () => T;
}

export interface WatchedSource<T> {
  /** The source's name in logs and metrics, such as "keys" or "policies". */
  readonly name: string;
  /**
   * Reads the files.
   * @throws if they can't be read, or other users could change them
   */
  readonly read: () => Promise<SourceReading<T>>;
  /** The value to use until the content is valid. Without it, an invalid first load throws. */
  readonly absent?: T;
}

export interface WatchOptions {
  /** How often the files are checked. */
  readonly intervalMs: number;
  readonly every: Service["every"];
  /**
   * How long new content must stay unchanged before it's used. A half-written policy file may end
   * in the middle of a key prefix, and so grant more than intended.
   */
  readonly settleMs: number;
  readonly log: AuthLog;
}

export interface WatchCounters {
  readonly reloads: number;
  readonly failures: number;
  /** Whether the files' current content was rejected, so that an older value is in use. */
  readonly stale: boolean;
}

export interface WatchedFiles<T> {
  current(): T;
  /** Calls `onChange` after each change until `close`. Several listeners may be added. */
  start(onChange: () => void): void;
  /** Checks the files now. Never rejects: a failure is logged and counted. */
  poll(): Promise<void>;
  counters(): WatchCounters;
  close(): void;
}

interface WatchState<T> {
  value: T;
  digest: string;
  reloads: number;
  failures: number;
  /** The last logged failure, so that a persistent one isn't logged at each poll. */
  problem: string | null;
}

/** Returns the new content, or null if it's unchanged or still being written. */
async function readSettled<T>(
  source: WatchedSource<T>,
  digestInUse: string,
  settleMs: number,
): Promise<SourceReading<T> | null> {
  const before = await source.read();
  if (before.digest === digestInUse) return null;
  await wait(settleMs);
  const after = await source.read();
  return after.digest === before.digest ? after : null;
}

async function reloadOnce<T>(
  source: WatchedSource<T>,
  state: WatchState<T>,
  options: WatchOptions,
): Promise<boolean> {
  try {
    const next = await readSettled(source, state.digest, options.settleMs);
    if (next !== null) {
      state.value = next.make();
      state.digest = next.digest;
      state.reloads += 1;
      options.log.info({ source: source.name }, "auth files reloaded");
    }
    if (next === null && state.problem !== null) {
      options.log.info({ source: source.name }, "auth files match the loaded configuration again");
    }
    state.problem = null;
    return next !== null;
  } catch (error) {
    const problem = error instanceof Error ? error.message : String(error);
    state.failures += 1;
    if (problem !== state.problem) {
      options.log.error(
        { source: source.name, error: problem },
        "changed auth files are rejected; keeping the previous configuration",
      );
    }
    state.problem = problem;
    return false;
  }
}

async function loadFirst<T>(source: WatchedSource<T>, log: AuthLog): Promise<WatchState<T>> {
  const good = { reloads: 0, failures: 0, problem: null };
  try {
    const first = await source.read();
    return { value: first.make(), digest: first.digest, ...good };
  } catch (error) {
    if (source.absent === undefined) throw error;
    const problem = error instanceof Error ? error.message : String(error);
    log.error(
      { source: source.name, error: problem },
      "auth files are rejected; starting without them",
    );
    return { value: source.absent, digest: "", reloads: 0, failures: 1, problem };
  }
}

/**
 * Loads the source; nothing is watched before `start`.
 * @throws what the first load throws, unless the source may be absent: a node must not start on
 * bad files
 */
export async function loadWatched<T>(
  source: WatchedSource<T>,
  options: WatchOptions,
): Promise<WatchedFiles<T>> {
  const state = await loadFirst(source, options.log);
  const listeners: (() => void)[] = [];
  let stopPolls: (() => void) | undefined;
  let underway: Promise<void> | null = null;

  async function reload(): Promise<void> {
    const changed = await reloadOnce(source, state, options);
    underway = null;
    if (changed) for (const notify of listeners) notify();
  }
  // Polls never overlap: a call during a poll returns the running poll.
  function poll(): Promise<void> {
    underway ??= reload();
    return underway;
  }

  return {
    current: () => state.value,
    start: (onChange) => {
      listeners.push(onChange);
      stopPolls ??= options.every(options.intervalMs, () => void poll());
    },
    poll,
    counters: () => ({
      reloads: state.reloads,
      failures: state.failures,
      stale: state.problem !== null,
    }),
    close: () => stopPolls?.(),
  };
}

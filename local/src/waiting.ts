/**
 * How the launcher waits for its nodes. On a busy machine any request can time out, so a timeout is
 * never fatal: the launcher repeats the request, and reports what it's waiting for.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { KVClientError } from "@kvcluster/client";
import { LaunchError } from "./launch-error.ts";
import { RECOVERY_ADVICE } from "./lost-quorum.ts";

interface PollOptions {
  readonly everyMs: number;
  readonly withinMs: number;
  /** Aborts the polling at once. */
  readonly signal: AbortSignal;
}

/** The result of polling for a value: it was found, time ran out, or the wait was aborted. */
type PollOutcome<T> =
  | { readonly type: "found"; readonly value: T }
  | { readonly type: "timedOut" }
  | { readonly type: "aborted" };

/** Calls `check` until it returns a value other than null, or throws. */
export async function poll<T>(
  check: () => Promise<T | null>,
  options: PollOptions,
): Promise<PollOutcome<T>> {
  const deadlineMs = performance.now() + options.withinMs;
  for (;;) {
    if (options.signal.aborted) return { type: "aborted" };
    const value = await check();
    if (value !== null) return { type: "found", value };
    if (performance.now() >= deadlineMs) return { type: "timedOut" };
    await sleep(options.everyMs, undefined, { signal: options.signal }).catch(() => undefined);
  }
}

export interface WaitLimits {
  /** Time limit for one stage of the start, such as forming a shard. */
  readonly stageMs: number;
  /** How often the reason for a long wait is printed. */
  readonly hintMs: number;
  readonly pollMs: number;
  /** Time limit for one admin request. */
  readonly requestMs: number;
}

export const defaultWaitLimits: WaitLimits = {
  stageMs: 600_000,
  hintMs: 15_000,
  pollMs: 50,
  requestMs: 10_000,
};

export interface WaitOptions {
  readonly limits: WaitLimits;
  readonly print: (line: string) => void;
  readonly signal: AbortSignal;
}

/** The result of an attempt that has to be repeated. */
export class Pending {
  readonly why: string;

  constructor(why: string) {
    this.why = why;
  }
}

/**
 * Repeats `attempt` while it returns `Pending` or fails with a transient error.
 * @throws LaunchError if time runs out, the launcher stops, or a node permanently rejects a request
 */
export async function keepTrying<T>(
  attempt: () => Promise<T | Pending>,
  { limits, print, signal }: WaitOptions,
): Promise<T> {
  let why = "";
  let hintAtMs = performance.now() + limits.hintMs;
  const tolerate = (error: unknown): Pending => {
    if (!(error instanceof KVClientError)) throw error;
    if (signal.aborted || isTransient(error)) return new Pending(error.message);
    const advice = error.code === "ROLLED_BACK" ? `\n${RECOVERY_ADVICE}` : "";
    throw new LaunchError(error.message + advice, { cause: error });
  };
  const check = async (): Promise<T | null> => {
    const result = await attempt().catch(tolerate);
    if (!(result instanceof Pending)) return result;
    why = result.why;
    if (performance.now() < hintAtMs || signal.aborted) return null;
    print(`Still waiting: ${why}`);
    hintAtMs = performance.now() + limits.hintMs;
    return null;
  };
  const outcome = await poll(check, { everyMs: limits.pollMs, withinMs: limits.stageMs, signal });
  if (outcome.type === "found") return outcome.value;
  if (outcome.type === "aborted") throw new LaunchError("interrupted");
  throw new LaunchError(`the cluster isn't ready after ${limits.stageMs / 1_000} s: ${why}`);
}

/** Reasons for a rejected membership change that go away by themselves, such as an election. */
const transientReasons: ReadonlySet<string> = new Set([
  "changePending",
  "leaderNotReady",
  "notLeader",
  "learnerLagging",
  "quorumAtRisk",
  "transferFailed",
]);

/** Codes that mean that an earlier attempt timed out, but took effect. */
const repeatedCodes: ReadonlySet<string> = new Set(["ALREADY_BOOTSTRAPPED", "MEMBER_NOT_FOUND"]);

function isTransient(error: KVClientError): boolean {
  if (error.code === "ROLLED_BACK") return false;
  if (error.code === "CHANGE_REJECTED") return transientReasons.has(error.problem?.reason ?? "");
  // Retry an unknown outcome too: the next status check shows whether the change was made.
  return error.retryable || error.code === "OUTCOME_UNKNOWN" || repeatedCodes.has(error.code);
}

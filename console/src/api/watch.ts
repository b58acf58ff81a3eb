/**
 * Watches keys for changes. After a failure, a watch resumes after the last revision that it
 * received, at whichever node responds next. No change is missed or repeated.
 */
import {
  backoffMs,
  KVClientError,
  pause,
  readServerEvents,
  type ServerEvent,
} from "@kvcluster/client/browser";
import type { Problem, WatchedRevision } from "@kvcluster/protocol";
import { decodeJson } from "./decode-response.ts";
import { authorization, rejectionOf } from "./request.ts";

export interface WatchOptions {
  /** Revision at which the watch starts. Defaults to the next one. */
  readonly revision?: number;
  /** Ends the watch. */
  readonly signal: AbortSignal;
  /** Called when the connection is lost (false) or restored (true). */
  readonly onConnection?: (isLive: boolean) => void;
}

const EVENT_CHARS_MAX = 64 * 2 ** 20;
/** A node sends an event every 5 s. After this much silence, it counts as unreachable. */
const SILENCE_MS = 15_000;
const backoff = { backoffBaseMs: 250, backoffMaxMs: 5_000, retryAfterMaxMs: 5_000 };

/** Yields the chunks of a response body, because not every browser can iterate over one. */
async function* piecesOf(
  body: ReadableStream<Uint8Array>,
  silence: { readonly restart: () => void },
): AsyncGenerator<Uint8Array, void, void> {
  const reader = body.getReader();
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      silence.restart();
      yield part.value;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

function toRevision({ name, data }: ServerEvent): WatchedRevision {
  if (name !== "error") return decodeJson<WatchedRevision>(data);
  const problem = decodeJson<Problem>(data);
  const { code, detail, retryable } = problem;
  throw new KVClientError(code, { message: `GET /v1/watch: ${detail}`, problem, retryable });
}

/** Yields a watch's changes from one connection, until it ends. */
async function* connect(
  path: string,
  signal: AbortSignal,
): AsyncGenerator<WatchedRevision, void, void> {
  const silent = new AbortController();
  let timer = setTimeout(() => silent.abort(), SILENCE_MS);
  const restart = (): void => {
    clearTimeout(timer);
    timer = setTimeout(() => silent.abort(), SILENCE_MS);
  };
  try {
    const response = await fetch(path, {
      headers: authorization(),
      signal: AbortSignal.any([signal, silent.signal]),
      cache: "no-store",
      credentials: "omit",
    });
    if (!response.ok || response.body === null) throw await rejectionOf(response, "GET /v1/watch");
    const events = readServerEvents(piecesOf(response.body, { restart }), EVENT_CHARS_MAX);
    for await (const event of events) yield toRevision(event);
  } finally {
    clearTimeout(timer);
  }
}

function isFinal(error: unknown): boolean {
  return error instanceof KVClientError && error.problem !== null && !error.retryable;
}

/**
 * Yields a range's changes, one revision at a time. The first item only marks the start.
 * @param range as a query string, such as `prefix=app%2F`
 * @throws KVClientError if the watch can't resume, for example after a compaction
 */
export async function* watch(
  range: string,
  { revision, signal, onConnection }: WatchOptions,
): AsyncGenerator<WatchedRevision, void, void> {
  let next = revision ?? null;
  for (let failures = 0; !signal.aborted; failures += 1) {
    try {
      const from = next === null ? "" : `&revision=${next}`;
      for await (const delivered of connect(`/v1/watch?${range}${from}`, signal)) {
        if (next === null || failures > 0) onConnection?.(true);
        failures = 0;
        next = delivered.revision + 1;
        yield delivered;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (isFinal(error)) throw error;
    }
    onConnection?.(false);
    await pause(backoffMs({ number: failures, retryAfterMs: null }, backoff, Math.random), signal);
  }
}

/**
 * A watch that survives node failures. It tracks the last delivered revision and resumes after it
 * on another endpoint, so no change is lost or duplicated.
 */

import {
  concernsNode,
  encodeKeyQuery,
  headers,
  type Problem,
  type WatchedRevision,
} from "@kvcluster/protocol";
import {
  bytesRule,
  type Check,
  type Checks,
  callOptionsOf,
  flagRule,
  functionRule,
  invalidArgument,
  revisionRule,
  textRule,
} from "./argument-checks.ts";
import { describeError } from "./attempt.ts";
import type { TokenSource } from "./credentials.ts";
import { fromBase64 } from "./encoding.ts";
import { type Bytes, type Entry, toBytes, toKey } from "./entries.ts";
import { KVClientError, ResponseTooLargeError } from "./errors.ts";
import { decodeWatchedRevision, type EntryPage, entryOf } from "./http/decode-documents.ts";
import { rejectionOf } from "./http/rejection.ts";
import { readServerEvents, type ServerEvent } from "./http/server-events.ts";
import type { StreamResponse, Transport } from "./http/transport.ts";
import type { ClientLimits } from "./options.ts";
import type { OwnWrites } from "./own-writes.ts";
import { pause, unlessAborted } from "./pause.ts";
import type { Picker } from "./picking/picker.ts";
import { backoffMs } from "./picking/retry-policy.ts";
import type { KeyRange } from "./requests.ts";
import { compareBytes } from "./tasks/compare-bytes.ts";
import { traceHeaders } from "./trace-context.ts";

/** Options of `watch`: a key or a range. Without either, all keys are watched. */
export interface WatchOptions extends KeyRange {
  /** Watches this key only. */
  readonly key?: Bytes;
  /** The revision at which the watch starts. Defaults to the next one. */
  readonly revision?: number;
  /**
   * Ends the watch once all changes up to this revision are delivered. If that revision has no
   * matching change, the watch ends at the node's next progress report, within about 5 s.
   */
  readonly untilRevision?: number;
  /** The ID of the cluster that `revision` came from. Defaults to the first one that responds. */
  readonly clusterId?: string;
  /** Called with the error when a connection fails, and with null when the watch has resumed. */
  readonly onStatus?: (interruption: KVClientError | null) => void;
  /** Delivers only this type of change. */
  readonly only?: "put" | "delete";
  /** Includes each key's previous entry. */
  readonly previous?: boolean;
  /** Ends the watch. */
  readonly signal?: AbortSignal;
}

const onlyRule: Check = (value) =>
  value === "put" || value === "delete" ? null : '"put" or "delete"';
const watchChecks: Checks<WatchOptions> = {
  key: bytesRule,
  prefix: bytesRule,
  start: bytesRule,
  end: bytesRule,
  revision: revisionRule,
  untilRevision: revisionRule,
  clusterId: textRule,
  onStatus: functionRule,
  only: onlyRule,
  previous: flagRule,
};

/** Returns the options for a watch that continues where a list ends. */
export function resumeAfter({
  revision,
  clusterId,
}: Pick<EntryPage, "revision" | "clusterId">): Pick<WatchOptions, "revision" | "clusterId"> {
  return {
    revision: revision + 1,
    ...(clusterId === null ? {} : { clusterId }),
  };
}

/** A put or a delete of one key. */
export type KeyChange = (
  | { readonly type: "put"; readonly entry: Entry }
  | { readonly type: "delete"; readonly entry: null }
) & {
  readonly key: Uint8Array;
  /** Whether the put created the key. */
  readonly created: boolean;
  /** The previous entry. null if it wasn't requested, didn't exist or is compacted. */
  readonly previous: Entry | null;
};

/** The matching changes of one revision. */
export interface RevisionChanges {
  readonly revision: number;
  readonly changes: readonly KeyChange[];
}

export interface WatchControl {
  /** Ends the watch, and closes its connection. */
  readonly stop: AbortController;
  /** Called when a connection fails. */
  readonly onError: (error: KVClientError) => void;
}

export interface WatchParts extends WatchControl {
  readonly transport: Transport;
  readonly writes: OwnWrites;
  readonly picker: Picker;
  readonly tokens: TokenSource;
  readonly limits: ClientLimits;
  /** Fires when the client is closed. */
  readonly closing: AbortSignal;
}

/** A node sends an event at least every 5 s. After this much silence it's considered dead. */
const SILENCE_MS = 15_000;

/**
 * Returns the request path of a watch.
 * @throws KVClientError INVALID_ARGUMENT
 */
function pathOf(options: WatchOptions): string {
  const { key, prefix, start, end } = options;
  const ranges = Object.entries({ prefix, start, end }).filter(([, bytes]) => bytes !== undefined);
  if (key !== undefined && ranges.length > 0) {
    throw invalidArgument("a key and a range exclude each other");
  }
  const parts = ranges.map(([name, bytes = ""]) => `${name}=${encodeKeyQuery(toBytes(bytes))}`);
  if (key !== undefined) parts.push(`key=${encodeKeyQuery(toKey(key))}`);
  else if (ranges.length === 0) parts.push("prefix=");
  if (options.only !== undefined) parts.push(`only=${options.only}`);
  if (options.previous === true) parts.push("previous=true");
  return `/v1/watch?${parts.join("&")}`;
}

function isWatched(
  { key: only, prefix = "", start = "", end = "" }: WatchOptions,
  key: Uint8Array,
): boolean {
  if (only !== undefined) return compareBytes(key, toBytes(only)) === 0;
  const head = toBytes(prefix);
  if (compareBytes(key.subarray(0, head.length), head) !== 0) return false;
  return (
    compareBytes(key, toBytes(start)) >= 0 &&
    (end.length === 0 || compareBytes(key, toBytes(end)) < 0)
  );
}

/** Yields one item without changes once the watch exists, and then its changes. */
export async function* watchChanges(
  parts: WatchParts,
  options: WatchOptions,
): AsyncGenerator<RevisionChanges, void, void> {
  callOptionsOf(options, watchChecks);
  const {
    revision,
    untilRevision: until = Number.POSITIVE_INFINITY,
    clusterId = null,
    onStatus = () => undefined,
    signal: callerSignal,
    ...rest
  } = options;
  const path = pathOf(rest);
  const signals = [
    parts.closing,
    parts.stop.signal,
    ...(callerSignal === undefined ? [] : [callerSignal]),
  ];
  const signal = AbortSignal.any(signals);
  const firstOwn =
    revision === undefined ? parts.writes.record((key) => isWatched(rest, key)) : null;
  const position = { from: revision ?? null, until, clusterId, failures: 0, isCreated: false };
  try {
    yield* resume({ ...parts, signal, onStatus, firstOwn }, path, position);
  } finally {
    parts.stop.abort();
    void firstOwn?.();
  }
}

interface FollowParts extends WatchParts, Required<Pick<WatchOptions, "signal" | "onStatus">> {
  /** The result of `OwnWrites.record`, or null if the watch has a start revision. */
  readonly firstOwn: (() => Promise<number>) | null;
}

/** Follows one connection after another. */
async function* resume(
  parts: FollowParts,
  path: string,
  position: Position,
): AsyncGenerator<RevisionChanges, void, void> {
  const { signal } = parts;
  while (!signal.aborted) {
    try {
      yield* follow(parts, path, position);
      if ((position.from ?? 0) > position.until) return;
    } catch (error) {
      if (signal.aborted) break;
      if (!(error instanceof KVClientError)) throw error;
      parts.onError(error);
      parts.onStatus(error);
      if (!canResume(error, parts.tokens)) throw error;
    }
    const pauseMs = backoffMs(
      { number: position.failures, retryAfterMs: null },
      parts.limits,
      Math.random,
    );
    position.failures += 1;
    // Reconnect immediately after the first failure, since another endpoint may work.
    if (position.failures > 1) await pause(pauseMs, signal);
  }
  if (parts.closing.aborted) throw new KVClientError("CLOSED", { message: "the client is closed" });
}

interface Position {
  /** The first revision that wasn't delivered yet; null until a node reports where it starts. */
  from: number | null;
  /** The last revision to deliver. */
  readonly until: number;
  /** The ID of the cluster being watched, or null before the first response. */
  clusterId: string | null;
  /** The number of consecutive connections that delivered nothing. */
  failures: number;
  /** Whether a node has accepted the watch. */
  isCreated: boolean;
}

/** Reports whether a watch can resume after an error, such as with a rotated token. */
function canResume(error: KVClientError, tokens: TokenSource): boolean {
  // A 5xx without a problem document comes from a proxy, which may soon reach a node again.
  if (error.problem === null && (error.status ?? 0) >= 500) return true;
  return error.retryable || (error.code.startsWith("TOKEN_") && tokens.renew());
}

/**
 * Yields the changes from one connection until it ends.
 * @throws KVClientError
 */
async function* follow(
  parts: FollowParts,
  path: string,
  position: Position,
): AsyncGenerator<RevisionChanges, void, void> {
  const from = position.from === null ? "" : `&revision=${position.from}`;
  const connection = await connect(parts, `${path}${from}`);
  checkCluster(connection, position);
  const { url, body } = connection;
  let isFirst = true;
  try {
    for await (const event of readServerEvents(body, parts.limits.responseBytesMax)) {
      if (parts.signal.aborted) return;
      const delivered = toRevision(event, url);
      // Reset the failure count, unless this is just the empty event that opens every stream.
      if (!isFirst || delivered.changes.length > 0) position.failures = 0;
      if (isFirst) parts.onStatus(null);
      isFirst = false;
      if (!position.isCreated && (yield* announce(parts, position, delivered.revision))) return;
      position.from = delivered.revision + 1;
      if (delivered.changes.length > 0 && delivered.revision <= position.until) yield delivered;
      if (position.from > position.until) return;
    }
  } catch (error) {
    throw toClientError(error, url);
  }
}

/**
 * Yields that the watch exists.
 * @param revision the revision after which the node has started the watch
 * @returns whether the watch must start again, earlier, because an own write has overtaken it
 */
async function* announce(
  { firstOwn, signal }: FollowParts,
  position: Position,
  revision: number,
): AsyncGenerator<RevisionChanges, boolean, void> {
  position.isCreated = true;
  const pending = firstOwn?.();
  yield { revision, changes: [] };
  if (pending === undefined) return false;
  const first = await unlessAborted(pending, signal, () => signal.reason);
  position.from = Math.min(first, revision + 1);
  return first <= revision;
}

/**
 * Checks that a connection leads to the cluster that is being watched.
 * @throws KVClientError REVISION_COMPACTED, so that the caller lists again
 */
function checkCluster({ url, clusterId }: Connection, position: Position): void {
  position.clusterId ??= clusterId;
  if (clusterId === null || clusterId === position.clusterId) return;
  const message = `GET /v1/watch at ${url}: cluster ${clusterId} has replaced ${position.clusterId}`;
  throw new KVClientError("REVISION_COMPACTED", { message, endpoint: url });
}

interface Connection {
  readonly url: string;
  readonly clusterId: string | null;
  readonly body: StreamResponse["body"];
}

/**
 * Opens a watch's event stream at one endpoint.
 * @throws KVClientError
 */
async function connect(
  { transport, picker, tokens, signal, limits }: WatchParts & { readonly signal: AbortSignal },
  path: string,
): Promise<Connection> {
  const token = await tokens.token(signal);
  const { url, settle } = picker.pick({ preferLeader: false });
  const startedMs = performance.now();
  try {
    const response = await transport.open({
      origin: url,
      path,
      headers: { ...traceHeaders(), ...(token !== null && { authorization: `Bearer ${token}` }) },
      headersTimeoutMs: limits.timeoutMs,
      silenceMs: SILENCE_MS,
      signal,
    });
    const isStream = String(response.headers["content-type"]).startsWith("text/event-stream");
    if (!isStream) throw await rejectionOf(url, "GET /v1/watch", response);
    settle({ type: "responded", latencyMs: performance.now() - startedMs });
    const clusterId = response.headers[headers.clusterId];
    return {
      url,
      body: response.body,
      clusterId: typeof clusterId === "string" ? clusterId : null,
    };
  } catch (cause) {
    const error = toClientError(cause, url);
    const isOfNode = error.problem === null || concernsNode(error.problem.code);
    const isFailure = isOfNode && !signal.aborted;
    settle(isFailure ? { type: "failed", reason: error.message } : { type: "abandoned" });
    throw error;
  }
}

function toClientError(cause: unknown, endpoint: string): KVClientError {
  if (cause instanceof KVClientError) return cause;
  const why = cause instanceof Error ? describeError(cause) : String(cause);
  const details = { message: `GET /v1/watch at ${endpoint}: ${why}`, endpoint, cause };
  // An oversized event can't be retried, because it would be sent again.
  if (cause instanceof ResponseTooLargeError)
    return new KVClientError("RESPONSE_TOO_LARGE", details);
  return new KVClientError("CONNECTION_BROKEN", { ...details, retryable: true });
}

function toRevision({ name, data }: ServerEvent, endpoint: string): RevisionChanges {
  if (name === "error") {
    const problem: Problem = JSON.parse(data);
    const { code, detail, retryable } = problem;
    const message = `GET /v1/watch at ${endpoint}: ${code}: ${detail}`;
    throw new KVClientError(code, { message, problem, endpoint, retryable });
  }
  const { revision, changes }: WatchedRevision = decodeWatchedRevision(data);
  return { revision, changes: changes.map(toChange) };
}

function toChange(change: WatchedRevision["changes"][number]): KeyChange {
  const { type, key, keyBase64, created = false, previous } = change;
  return {
    ...(type === "put" ? { type, entry: entryOf(change) } : { type, entry: null }),
    key: keyBase64 === undefined ? toBytes(key ?? "") : fromBase64(keyBase64),
    created,
    previous: previous === undefined ? null : entryOf(previous),
  };
}

/** Streams a backup. Other endpoints are tried until the stream begins, but never after that. */
import { Readable } from "node:stream";
import { crc32 } from "node:zlib";
import { BACKUP_END_BYTES, concernsNode, headers, isBackupEnd } from "@kvcluster/protocol";
import { describeError } from "./attempt.ts";
import { KVClientError } from "./errors.ts";
import { decodeCluster } from "./http/decode-documents.ts";
import { rejectionOf } from "./http/rejection.ts";
import type { Transport } from "./http/transport.ts";
import type { CallOptions, ClientLimits } from "./options.ts";
import type { Picked, Picker } from "./picking/picker.ts";
import { nodeTimeoutMs } from "./requester.ts";

/** Returns the error for a backup that is incomplete or damaged. */
function incomplete(why: string, cause?: unknown): KVClientError {
  const message = `the backup is incomplete or damaged and can't be used: ${why}`;
  return new KVClientError("CONNECTION_BROKEN", { message, retryable: true, cause });
}

/**
 * Passes a backup's bytes through, and verifies that it's complete and undamaged.
 * @throws KVClientError CONNECTION_BROKEN, possibly only after the last byte
 */
export async function* checkBackup(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  let bytes = 0;
  let crc = 0;
  /** The last bytes received, not yet counted because they may be the backup's trailer. */
  let latest: Uint8Array = new Uint8Array(0);
  try {
    for await (const chunk of chunks) {
      const joined = Buffer.concat([latest, chunk]);
      const counted = joined.subarray(0, Math.max(0, joined.length - BACKUP_END_BYTES));
      crc = crc32(counted, crc);
      bytes += counted.length;
      latest = joined.subarray(counted.length);
      yield chunk;
    }
  } catch (cause) {
    throw incomplete(cause instanceof Error ? cause.message : String(cause), cause);
  }
  if (isBackupEnd(latest, { bytes, crc })) return;
  throw incomplete(`its end doesn't match the ${bytes + latest.length} bytes received`);
}

/** A backup, with its position in the log and the name of the node that sends it. */
export interface SnapshotStream {
  /** The backup's bytes. The stream ends only if the backup is complete, and otherwise fails. */
  readonly body: Readable;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly clusterId: string;
  readonly node: string;
}

/** Options of `snapshot`. */
export interface SnapshotOptions extends CallOptions {
  /** With "stale", the backup needs no leader and comes from the node with the newest log. */
  readonly consistency?: "linearizable" | "stale";
}

interface SnapshotRequest extends SnapshotOptions {
  readonly picker: Picker;
  readonly token: string | null;
  readonly limits: ClientLimits;
}

const PATH = "/v1/maintenance/snapshot";

/**
 * Tries each endpoint at most once. `timeoutMs` limits the time until the stream begins, and the
 * signal aborts all of it.
 * @throws KVClientError of the last endpoint that was tried
 */
export async function openSnapshot(
  transport: Transport,
  request: SnapshotRequest,
): Promise<SnapshotStream> {
  const { picker, limits, signal } = request;
  const deadlineMs = performance.now() + (request.timeoutMs ?? limits.timeoutMs);
  const isStale = request.consistency === "stale";
  const ranked = isStale ? await rankByLog(transport, request) : [];
  const order = ranked.length > 0 ? ranked : picker.urls;
  const tried = new Set<string>();
  for (;;) {
    const best = ranked[tried.size];
    const avoid = best === undefined ? tried : new Set(picker.urls.filter((url) => url !== best));
    const picked = picker.pick({ preferLeader: false, avoid });
    tried.add(picked.url);
    const endpointsLeft = order.length - tried.size;
    // An endpoint gets half the remaining time: a silent one can't use it all up, and the many nodes
    // of a sharded store each have enough to pause it. For a stale backup, the most advanced member
    // gets all of it, as the others may lack writes.
    const shares = isStale || endpointsLeft === 0 ? 1 : 2;
    const attemptMs = Math.max(1, Math.floor((deadlineMs - performance.now()) / shares));
    try {
      return await openAt(transport, picked, { ...request, attemptMs });
    } catch (error) {
      const isOver = endpointsLeft === 0 || performance.now() >= deadlineMs || signal?.aborted;
      if (isOver === true || !isWorthAnotherEndpoint(error)) throw error;
    }
  }
}

function isWorthAnotherEndpoint(error: unknown): boolean {
  if (!(error instanceof KVClientError)) return false;
  // If the most up-to-date member is too stale for a backup, don't try one further behind.
  if (error.code === "STALENESS_EXCEEDED") return false;
  return error.retryable || concernsNode(error.code) || (error.status ?? 0) >= 500;
}

/** Returns the endpoints that are cluster members, most up-to-date log first (Raft §5.4.1). */
async function rankByLog(
  transport: Transport,
  request: SnapshotRequest,
): Promise<readonly string[]> {
  const { picker, token, limits, signal } = request;
  if (picker.urls.length === 1) return [];
  const timeoutMs = Math.floor((request.timeoutMs ?? limits.timeoutMs) / 2);
  const signals = [AbortSignal.timeout(timeoutMs), ...(signal === undefined ? [] : [signal])];
  const ask = async (origin: string) => {
    const outcome = await transport.exchange({
      ...{ origin, method: "GET", path: "/v1/cluster", body: null },
      headers: authorizationOf(token),
      responseBytesMax: limits.responseBytesMax,
      signal: AbortSignal.any(signals),
    });
    if (outcome.type !== "response" || outcome.response.status !== 200) return [];
    return [{ origin, ...decodeCluster(outcome.response).node }];
  };
  const members = (await Promise.all(picker.urls.map(ask))).flat();
  return members
    .filter(({ lastIndex }) => lastIndex > 0)
    .sort(
      (one, other) =>
        other.lastTerm - one.lastTerm ||
        other.lastIndex - one.lastIndex ||
        other.appliedIndex - one.appliedIndex,
    )
    .map(({ origin }) => origin);
}

function authorizationOf(token: string | null): Record<string, string> {
  return token === null ? {} : { authorization: `Bearer ${token}` };
}

async function openAt(
  transport: Transport,
  picked: Picked,
  request: SnapshotRequest & { readonly attemptMs: number },
): Promise<SnapshotStream> {
  const { token, attemptMs, signal } = request;
  const startedMs = performance.now();
  const response = await transport
    .open({
      origin: picked.url,
      path: `${PATH}?consistency=${request.consistency ?? "linearizable"}`,
      headers: { ...authorizationOf(token), [headers.timeoutMs]: String(nodeTimeoutMs(attemptMs)) },
      headersTimeoutMs: attemptMs,
      signal,
    })
    .catch((cause: unknown) => {
      const why = cause instanceof Error ? describeError(cause) : String(cause);
      picked.settle({ type: "failed", reason: why });
      const message = `GET ${PATH} at ${picked.url}: ${why}`;
      throw new KVClientError("UNREACHABLE", {
        message,
        endpoint: picked.url,
        cause,
        retryable: true,
      });
    });
  picked.settle({ type: "responded", latencyMs: performance.now() - startedMs });
  const text = (name: string): string => String(response.headers[name] ?? "");
  if (response.status === 200) {
    return {
      body: Readable.from(checkBackup(response.body), { objectMode: false }),
      index: Number(text(headers.snapshotIndex)),
      term: Number(text(headers.snapshotTerm)),
      revision: Number(text(headers.revision)),
      clusterId: text(headers.clusterId),
      node: text(headers.node),
    };
  }
  throw await rejectionOf(picked.url, `GET ${PATH}`, response);
}

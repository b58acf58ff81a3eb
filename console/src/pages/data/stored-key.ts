/** Reads and writes single keys. Every write names the revision that it replaces. */
import { KVClientError } from "@kvcluster/client/browser";
import { headers } from "@kvcluster/protocol";
import { send } from "../../api/request.ts";
import { type ByteString, fromBytes, inPath, showBytes, toBytes } from "./byte-string.ts";

export interface StoredValue {
  readonly value: ByteString;
  /** The ETag, which identifies this version of the key in this cluster. */
  readonly etag: string;
  readonly modRevision: number;
  readonly createRevision: number;
  readonly version: number;
}

function isAbsent(error: unknown): boolean {
  return error instanceof KVClientError && error.code === "KEY_NOT_FOUND";
}

/**
 * Reads a key, or returns null if it doesn't exist at the revision.
 * @throws KVClientError
 */
export async function readKey(
  key: ByteString,
  at: number | null,
  signal?: AbortSignal,
): Promise<StoredValue | null> {
  const query = at === null ? "" : `?revision=${at}`;
  try {
    const response = await send(
      `/v1/kv/${inPath(key)}${query}`,
      signal === undefined ? {} : { signal },
    );
    const etag = response.headers.get("etag") ?? "";
    return {
      value: fromBytes(new Uint8Array(await response.arrayBuffer())),
      etag,
      modRevision: Number(/(\d+)"$/.exec(etag)?.[1] ?? 0),
      createRevision: Number(response.headers.get(headers.createRevision)),
      version: Number(response.headers.get(headers.version)),
    };
  } catch (error) {
    if (isAbsent(error)) return null;
    throw error;
  }
}

/** Returns the error for a key that another client has changed, for display in a dialog. */
export function changedMeanwhile(key: ByteString): Error {
  return new Error(
    `Another client has just changed ${showBytes(key)}. Nothing was written. Review it first.`,
  );
}

function condition(replaced: StoredValue | null): Readonly<Record<string, string>> {
  return replaced === null ? { "if-none-match": "*" } : { "if-match": replaced.etag };
}

/**
 * Writes a key only if it hasn't changed since it was read.
 * @param replaced the version that was read, or null if the key must not exist
 * @returns false if the key has changed, so nothing was written.
 * @throws KVClientError
 */
export async function writeKey(
  key: ByteString,
  value: ByteString,
  replaced: StoredValue | null,
): Promise<boolean> {
  // Without `lease=kept`, a write would detach the key from its lease.
  const path = `/v1/kv/${inPath(key)}${replaced === null ? "" : "?lease=kept"}`;
  return await isDone(
    send(path, { method: "PUT", body: toBytes(value), headers: condition(replaced) }),
  );
}

/** Deletes a key only if it hasn't changed since it was read. Returns false otherwise. */
export function deleteKey(key: ByteString, replaced: StoredValue): Promise<boolean> {
  return isDone(send(`/v1/kv/${inPath(key)}`, { method: "DELETE", headers: condition(replaced) }));
}

async function isDone(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    const isOther = error instanceof KVClientError && error.code === "CONDITION_FAILED";
    if (isOther || isAbsent(error)) return false;
    throw error;
  }
}

/** Passes the bytes of a backup on and fails unless it is complete and undamaged. */
import { crc32 } from "node:zlib";
import { BACKUP_END_BYTES, isBackupEnd } from "@kvcluster/protocol";
import { KVClientError } from "./errors.ts";

function incomplete(why: string, cause?: unknown): KVClientError {
  const message = `the backup is incomplete or damaged and can't be used: ${why}`;
  return new KVClientError("CONNECTION_BROKEN", { message, retryable: true, cause });
}

/** @throws KVClientError CONNECTION_BROKEN, possibly only after the last byte */
export async function* checkBackup(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  let bytes = 0;
  let crc = 0;
  /** The latest bytes. They may be the file's end, which the totals don't include. */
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

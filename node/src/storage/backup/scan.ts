/** Reads a whole backup without changing anything: every checksum, the order and the totals. */
import { DecodeError, NewerVersionError } from "../../codec/index.ts";
import { decodeRecord, TAG_KEY, TAG_VALUE, valueOwner } from "../../kv/index.ts";
import { type EngineRow, SnapshotDecoder } from "../../mvcc/index.ts";
import { BackupError, readBackup } from "./reader.ts";

/** What a backup is. */
export interface BackupSummary {
  /** The cluster and the node that it came from. */
  readonly clusterId: string;
  readonly node: string;
  /** ISO 8601. */
  readonly createdAt: string;
  readonly revision: number;
  readonly keys: number;
}

/**
 * @param onValue called with each key and its sealed value, and for large values also with those
 *   that were superseded; what it throws ends the scan
 * @throws BackupError for a foreign, damaged or incomplete file
 */
export async function scanBackup(
  source: AsyncIterable<Uint8Array>,
  onValue: (key: Uint8Array, sealed: Uint8Array) => void,
): Promise<BackupSummary> {
  const decoder = new SnapshotDecoder();
  let fields: Readonly<Record<string, unknown>> = {};
  let keys = 0;
  for await (const part of readBackup(source)) {
    if (part.type === "header") {
      fields = part.fields;
      continue;
    }
    for (const row of decoding(() => decoder.push(part.chunk))) {
      if (row.key[0] === TAG_KEY) keys += 1;
      const found = decoding(() => sealedValueOf(row));
      if (found !== null) onValue(found.key, found.sealed);
    }
  }
  const { header, isComplete } = decoder;
  if (header === null || !isComplete || header.keys !== keys) {
    throw new BackupError("the backup's snapshot is incomplete");
  }
  const text = (name: string): string => String(fields[name] ?? "");
  const about = { clusterId: text("clusterId"), node: text("node"), createdAt: text("createdAt") };
  return { ...about, revision: header.revision, keys };
}

interface SealedValue {
  readonly key: Uint8Array;
  readonly sealed: Uint8Array;
}

/** null for a row without a value. @throws DecodeError */
export function sealedValueOf({ key, value }: EngineRow): SealedValue | null {
  if (key[0] === TAG_VALUE) return { key: valueOwner(key), sealed: value };
  if (key[0] !== TAG_KEY) return null;
  const record = decodeRecord(value);
  return record.value === null ? null : { key: key.subarray(1), sealed: record.value };
}

function decoding<T>(decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    if (cause instanceof NewerVersionError) {
      throw new BackupError(`the backup ${cause.message}`, { cause });
    }
    if (!(cause instanceof DecodeError)) throw cause;
    throw new BackupError(`the backup is damaged: ${cause.message}`, { cause });
  }
}

/** Parses the operations of `kv batch` from arguments or JSON lines. Pure. */

import type { BatchItem } from "@kvcluster/client";
import { fromBase64, textOf, toBase64 } from "@kvcluster/client/internal";
import { UsageError } from "../exit-codes.ts";

/**
 * Parses a sequence of `put KEY VALUE` and `delete KEY` arguments.
 * @param prefix prepended to all keys
 */
export function parseBatchWords(words: readonly string[], prefix = ""): BatchItem[] {
  const items: BatchItem[] = [];
  for (let i = 0; i < words.length; ) {
    const [verb, key, value] = words.slice(i, i + 3);
    if (verb === "put" && key !== undefined && value !== undefined) {
      items.push({ type: "put", key: prefix + key, value });
      i += 3;
    } else if (verb === "delete" && key !== undefined) {
      items.push({ type: "delete", key: prefix + key });
      i += 2;
    } else {
      throw new UsageError(`expected "put KEY VALUE" or "delete KEY" at ${JSON.stringify(verb)}`);
    }
  }
  return items;
}

/**
 * Parses lines like `{"type":"put","key":"a","value":"1"}` and `{"type":"delete","key":"b"}`.
 * `keyBase64` and `valueBase64` hold bytes that aren't UTF-8, as in the output of `kv list --json`.
 */
export function parseBatchLines(bytes: Uint8Array): BatchItem[] {
  const text = textOf(bytes);
  if (text === null) {
    throw new UsageError(
      "the batch isn't UTF-8; write such keys and values as keyBase64, valueBase64",
    );
  }
  return text
    .split("\n")
    .flatMap((line, i) => (line.trim() === "" ? [] : [parseBatchLine(line, i + 1)]));
}

/**
 * Parses one JSON line of a batch.
 * @param number the line number, for error messages
 */
export function parseBatchLine(line: string, number: number): BatchItem {
  const item = toItem(parseFields(line, number));
  if (item !== null) return item;
  throw new UsageError(
    `line ${number}: expected type "put" with key and value, or "delete" with key, and no more`,
  );
}

type Fields = Readonly<Record<string, unknown>>;

function parseFields(line: string, number: number): Fields {
  try {
    const document: unknown = JSON.parse(line);
    return typeof document === "object" && document !== null ? { ...document } : {};
  } catch (cause) {
    throw new UsageError(`line ${number} is not JSON`, { cause });
  }
}

/** Converts JSON fields to a put or delete. Null if a field is missing, malformed or unknown. */
function toItem({ type, key, keyBase64, value, valueBase64, ...others }: Fields): BatchItem | null {
  const keyBytes = readBytes(key, keyBase64);
  if (keyBytes === null || Object.keys(others).length > 0) return null;
  if (type === "delete" && value === undefined && valueBase64 === undefined) {
    return { type, key: keyBytes };
  }
  const valueBytes = readBytes(value, valueBase64);
  return type === "put" && valueBytes !== null ? { type, key: keyBytes, value: valueBytes } : null;
}

/** Reads a field given as text or as base64. Returns null unless exactly one form is given. */
function readBytes(text: unknown, base64: unknown): string | Uint8Array | null {
  if (typeof text === "string" && base64 === undefined) return text;
  if (typeof base64 !== "string" || text !== undefined) return null;
  const bytes = fromBase64(base64);
  return toBase64(bytes) === base64 ? bytes : null;
}

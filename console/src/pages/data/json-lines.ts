/** The format of `kv export` and `kv import`: one JSON object per line for each key and value. */
import type { BatchOperation, JsonKey, ListItem } from "@kvcluster/protocol";
import { type ByteString, fromJson, fromText, toText } from "./byte-string.ts";

function fieldOf(name: "key" | "value", bytes: ByteString): Record<string, string> {
  const text = toText(bytes);
  return text === null ? { [`${name}Base64`]: btoa(bytes) } : { [name]: text };
}

export function toLine(item: ListItem): string {
  return `${JSON.stringify({
    type: "put",
    ...fieldOf("key", fromJson(item)),
    ...fieldOf("value", atob(item.value ?? "")),
  })}\n`;
}

const known: ReadonlySet<string> = new Set(["type", "key", "keyBase64", "value", "valueBase64"]);

function parseFields(line: string): Readonly<Record<string, unknown>> {
  try {
    const document: unknown = JSON.parse(line);
    return typeof document === "object" && document !== null ? { ...document } : {};
  } catch {
    // Invalid JSON is reported later by its line number, like any other invalid line.
    return {};
  }
}

/** Reads a field given as text or as base64. Returns null unless exactly one form is given. */
function readBytes(text: unknown, base64: unknown): ByteString | null {
  if (typeof text === "string" && base64 === undefined) {
    // Rejects lone surrogates, which UTF-8 encoding would replace with another character.
    return text.isWellFormed() ? fromText(text) : null;
  }
  if (typeof base64 !== "string" || text !== undefined) return null;
  try {
    return atob(base64);
  } catch {
    return null;
  }
}

function toJsonKey(key: ByteString): JsonKey {
  const text = toText(key);
  return text === null ? { keyBase64: btoa(key) } : { key: text };
}

function toOperation(line: string): BatchOperation | null {
  const fields = parseFields(line);
  const { type, key, keyBase64, value, valueBase64 } = fields;
  const name = readBytes(key, keyBase64);
  // Reject a line with an unknown field, which could be a condition that must not be ignored.
  if (name === null || name === "" || Object.keys(fields).some((it) => !known.has(it))) return null;
  if (type === "delete" && value === undefined && valueBase64 === undefined) {
    return { type, ...toJsonKey(name) };
  }
  const bytes = readBytes(value, valueBase64);
  if (type !== "put" || bytes === null) return null;
  return { type, ...toJsonKey(name), value: btoa(bytes) };
}

/**
 * Decodes a file.
 * @throws Error for invalid UTF-8, which would make distinct keys collide
 */
export function decodeFile(bytes: ArrayBuffer): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new Error("The file isn't UTF-8, as kv export writes it. Nothing was imported.");
  }
}

/**
 * Parses JSON lines into operations.
 * @throws Error that names the first invalid line
 */
export function parseLines(text: string): readonly BatchOperation[] {
  return text.split("\n").flatMap((line, at) => {
    if (line.trim() === "") return [];
    const operation = toOperation(line);
    if (operation !== null) return [operation];
    throw new Error(`Line ${at + 1} isn't in the format of kv export. Nothing was imported.`);
  });
}

const BATCH_OPERATIONS_MAX = 128;
const BATCH_CHARS_MAX = 1_048_576;

/** Splits operations into batches that each fit one request and have no key twice. */
export function toBatches(
  operations: readonly BatchOperation[],
): readonly (readonly BatchOperation[])[] {
  const batches: BatchOperation[][] = [];
  let chars = 0;
  let keys = new Set<ByteString>();
  for (const operation of operations) {
    const length = operation.type === "put" ? operation.value.length : 0;
    const last = batches.at(-1);
    const key = fromJson(operation);
    const fits = last !== undefined && last.length < BATCH_OPERATIONS_MAX && !keys.has(key);
    if (fits && chars + length <= BATCH_CHARS_MAX) {
      last.push(operation);
      chars += length;
    } else {
      batches.push([operation]);
      chars = length;
      keys = new Set();
    }
    keys.add(key);
  }
  return batches;
}

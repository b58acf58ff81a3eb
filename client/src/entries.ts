/** Keys and values, and their conversion between bytes, text and JSON. */
import type { JsonKey } from "@kvcluster/protocol";
import { bytesRule, check } from "./argument-checks.ts";
import { textOf, toBase64 } from "./encoding.ts";
import { KVClientError } from "./errors.ts";

/** A key or a value. A string is encoded as UTF-8, and must be well-formed. */
export type Bytes = Uint8Array | string;

const encoder = new TextEncoder();

/**
 * Converts text or bytes to bytes.
 * @throws INVALID_ARGUMENT for other or malformed data
 */
export function toBytes(data: Bytes, name = "the value"): Uint8Array {
  check(name, data, bytesRule);
  return typeof data === "string" ? encoder.encode(data) : data;
}

/**
 * Converts a key to bytes. The node checks its length.
 * @throws INVALID_KEY if it's empty.
 */
export function toKey(key: Bytes): Uint8Array {
  const bytes = toBytes(key, "the key");
  if (bytes.byteLength > 0) return bytes;
  throw new KVClientError("INVALID_KEY", { message: "an empty key" });
}

/** Converts a key to the form that the protocol's JSON documents use. */
export function toJsonKey(key: Bytes): JsonKey {
  const bytes = toKey(key);
  const text = textOf(bytes);
  return text === null ? { keyBase64: toBase64(bytes) } : { key: text };
}

/** A key with its value and revisions. The fields mean the same as in etcd's `KeyValue`. */
export class Entry {
  /** The key's bytes. */
  readonly key: Uint8Array;
  /** The value's bytes. Empty with `keysOnly`. */
  readonly value: Uint8Array;
  /** The revision of the key's last change, which `compareAndSet` and `ifRevision` expect. */
  readonly modRevision: number;
  /** The revision at which the key was last created. */
  readonly createRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** The ID of the lease that the key is attached to, or null. */
  readonly lease: string | null;

  constructor(fields: Omit<Entry, "keyText" | "text" | "json">) {
    this.key = fields.key;
    this.value = fields.value;
    this.modRevision = fields.modRevision;
    this.createRevision = fields.createRevision;
    this.version = fields.version;
    this.lease = fields.lease;
  }

  /** Decodes the key as UTF-8. Invalid bytes become U+FFFD. */
  keyText(): string {
    return new TextDecoder().decode(this.key);
  }

  /** Decodes the value as UTF-8. Invalid bytes become U+FFFD. */
  text(): string {
    return new TextDecoder().decode(this.value);
  }

  /**
   * Parses the value as JSON.
   *
   * @throws SyntaxError if it isn't JSON.
   */
  json(): unknown {
    return JSON.parse(this.text());
  }
}

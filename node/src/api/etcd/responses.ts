/**
 * Encodes the most frequent responses straight from the service's results, without message objects
 * or bigints. responses-fuzz.test.ts checks that the bytes are those of the general codec.
 */
import { ResponseHeader } from "@kvcluster/protocol/etcd";
import type { KeyOfRange, Position, StoredKey } from "../../service/index.ts";
import { allocateMessage } from "../rpc/index.ts";
import { toClusterId } from "./keys.ts";

/** Field numbers from etcd's rpc.proto and kv.proto. All are below 16, so a tag is one byte. */
const HEADER = 1;
const header = { memberId: 2, revision: 3, raftTerm: 4 } as const;
const range = { kvs: 2, count: 4 } as const;
const txn = { succeeded: 2, responses: 3, responsePut: 2 } as const;
const kv = { key: 1, createRevision: 2, modRevision: 3, version: 4, value: 5, lease: 6 } as const;

const LENGTH_DELIMITED = 2;
/** Maximum size of an integer field: a tag and a varint. */
const FIELD_BYTES_MAX = 11;
const BUFFER_BYTES = 64 * 1024;
/** Size of the largest buffer that is kept for reuse. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
const NO_BYTES = new Uint8Array(0);

/** The size of an integer field. Protobuf leaves out zeros. */
function numberSize(value: number): number {
  let size = value === 0 ? 0 : 2;
  for (let limit = 128; value >= limit; limit *= 128) size += 1;
  return size;
}

function bigintSize(value: bigint): number {
  return value === 0n ? 0 : 1 + Math.ceil(value.toString(2).length / 7);
}

function bytesSize({ length }: Uint8Array): number {
  return numberSize(length) + length;
}

/** Writes fields into a buffer that is used again for each message. */
class FieldWriter {
  #buffer = new Uint8Array(BUFFER_BYTES);
  #at = 0;

  reset(): void {
    this.#at = 0;
  }

  /** Writes an integer field. @param value a safe integer of at least 0 */
  number(field: number, value: number): void {
    if (value !== 0) this.#varint(field * 8, value);
  }

  /** Writes a 64-bit field. @param value unsigned */
  bigint(field: number, value: bigint): void {
    if (value === 0n) return;
    const buffer = this.#reserve(FIELD_BYTES_MAX);
    buffer[this.#at++] = field * 8;
    let rest = value;
    for (; rest >= 128n; rest >>= 7n) buffer[this.#at++] = Number(rest & 127n) | 128;
    buffer[this.#at++] = Number(rest);
  }

  bytes(field: number, value: Uint8Array): void {
    if (value.length === 0) return;
    this.begin(field, value.length);
    this.raw(value);
  }

  /** Writes the tag and length of a field. The caller then writes its `size` bytes. */
  begin(field: number, size: number): void {
    this.#varint(field * 8 + LENGTH_DELIMITED, size);
  }

  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length).set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Returns a copy of the message. */
  finish(allocate: (bytes: number) => Uint8Array): Uint8Array {
    const message = allocate(this.#at);
    message.set(this.#buffer.subarray(0, this.#at));
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = new Uint8Array(BUFFER_BYTES);
    return message;
  }

  #varint(tag: number, value: number): void {
    const buffer = this.#reserve(FIELD_BYTES_MAX);
    buffer[this.#at++] = tag;
    let rest = value;
    for (; rest >= 128; rest = Math.floor(rest / 128)) buffer[this.#at++] = (rest & 127) | 128;
    buffer[this.#at++] = rest;
  }

  #reserve(bytes: number): Uint8Array {
    if (this.#at + bytes > this.#buffer.length) {
      const grown = new Uint8Array(2 * this.#at + bytes);
      grown.set(this.#buffer);
      this.#buffer = grown;
    }
    return this.#buffer;
  }
}

const out = new FieldWriter();
/** A shared buffer into which each value is decrypted. It's copied out before the next value. */
const plaintext = new ArrayBuffer(BUFFER_BYTES);
let cluster: { readonly id: string; readonly field: Uint8Array } | null = null;

/** The fields of a `ResponseHeader` that describe the responding node. */
type Responder = Pick<Position, "clusterId" | "memberId" | "term">;

function beginResponse({ clusterId, memberId, term }: Responder, revision: number): void {
  if (cluster?.id !== clusterId) {
    const only = { clusterId: toClusterId(clusterId), memberId: 0n, revision: 0n, raftTerm: 0n };
    cluster = { id: clusterId, field: ResponseHeader.encode(only) };
  }
  const numbers = numberSize(memberId) + numberSize(revision) + numberSize(term);
  out.reset();
  out.begin(HEADER, cluster.field.length + numbers);
  out.raw(cluster.field);
  out.number(header.memberId, memberId);
  out.number(header.revision, revision);
  out.number(header.raftTerm, term);
}

function writeKeyValue(key: Uint8Array, stored: StoredKey, keysOnly: boolean): void {
  const { createRevision, modRevision, version, lease } = stored.metadata;
  const value = keysOnly ? NO_BYTES : stored.value(plaintext);
  const numbers = numberSize(createRevision) + numberSize(modRevision) + numberSize(version);
  out.begin(range.kvs, bytesSize(key) + numbers + bytesSize(value) + bigintSize(lease));
  out.bytes(kv.key, key);
  out.number(kv.createRevision, createRevision);
  out.number(kv.modRevision, modRevision);
  out.number(kv.version, version);
  out.bytes(kv.value, value);
  out.bigint(kv.lease, lease);
}

/** Encodes a `PutResponse` without a previous value. */
export function encodePut(responder: Responder, revision: number): Uint8Array {
  beginResponse(responder, revision);
  return out.finish(allocateMessage);
}

/** Encodes the `TxnResponse` of a branch that has only puts without previous values. */
export function encodePuts(
  responder: Responder,
  revision: number,
  { succeeded, puts }: { readonly succeeded: boolean; readonly puts: number },
): Uint8Array {
  beginResponse(responder, revision);
  out.number(txn.succeeded, Number(succeeded));
  const size = numberSize(revision);
  for (let put = 0; put < puts; put += 1) {
    out.begin(txn.responses, size + 4);
    out.begin(txn.responsePut, size + 2);
    out.begin(HEADER, size);
    out.number(header.revision, revision);
  }
  return out.finish(allocateMessage);
}

/** Encodes a `RangeResponse` with one key. @throws ApiError VALUE_UNREADABLE */
export function encodeGet(
  responder: Responder,
  revision: number,
  get: { readonly key: Uint8Array; readonly found: StoredKey; readonly keysOnly: boolean },
): Uint8Array {
  beginResponse(responder, revision);
  writeKeyValue(get.key, get.found, get.keysOnly);
  out.number(range.count, 1);
  return out.finish(allocateMessage);
}

/** Encodes a part of `RangeResponse.kvs`. @throws ApiError VALUE_UNREADABLE */
export function encodeKeyValues(keys: readonly KeyOfRange[], keysOnly: boolean): Uint8Array {
  out.reset();
  for (const one of keys) writeKeyValue(one.key, one, keysOnly);
  // Copy into an exact-size buffer. Thousands of pooled ones would keep too much memory alive.
  return out.finish(Buffer.allocUnsafeSlow);
}

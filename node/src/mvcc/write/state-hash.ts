/**
 * The state hash: a rolling CRC-32 of every effect since the cluster was created. Each function
 * returns the hash after one more effect. A put or delete is hashed as its stored event, followed
 * for a put by its record.
 */
import { crc32 } from "node:zlib";
import { encodeLease, leaseKey, type StoredLease } from "../../kv/index.ts";
import { ScratchBuffer } from "./buffers.ts";

/** The byte that identifies each kind of change, other than a key event, in the state hash. */
const MARKS = {
  compaction: 0x43,
  decision: 0x44,
  settings: 0x46,
  configuration: 0x47,
  idempotency: 0x49,
  leaseClock: 0x4b,
  lease: 0x4c,
  loaded: 0x4f,
  reencrypted: 0x52,
  users: 0x55,
} as const;

export type EffectKind = keyof typeof MARKS;

const scratch = new ScratchBuffer();

export function hashBytes(hash: number, kind: EffectKind, data: Uint8Array): number {
  const { bytes } = scratch.reserve(1 + data.length);
  bytes[0] = MARKS[kind];
  bytes.set(data, 1);
  return crc32(bytes.subarray(0, 1 + data.length), hash);
}

export function hashNumber(hash: number, kind: EffectKind, value: number): number {
  const { bytes, view } = scratch.reserve(9);
  bytes[0] = MARKS[kind];
  view.setBigUint64(1, BigInt(value));
  return crc32(bytes.subarray(0, 9), hash);
}

/** Hashes a lease as it is after a grant or an update. */
export function hashLease(hash: number, id: bigint, lease: StoredLease): number {
  return hashBytes(hash, "lease", Buffer.concat([leaseKey(id), encodeLease(lease)]));
}

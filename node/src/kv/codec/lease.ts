/** The binary format of a lease's row. */
import {
  addedLast,
  decode,
  encode,
  flag,
  or,
  struct,
  text,
  u32,
  u64,
  versioned,
} from "../../codec/index.ts";
import type { StoredLease } from "../types.ts";
import { leaseHostsFormat } from "./ledger.ts";

const lease = struct<StoredLease>({
  ttlMs: u64,
  keyBytes: u32,
  grantedAt: u64,
  idleSinceMs: or(u64, null),
  owner: text,
  grantRevision: or(u64, undefined),
  hosts: or(leaseHostsFormat, undefined),
  isConfined: addedLast(flag),
});
const rowFormat = versioned(1, lease);

export function encodeLease(stored: StoredLease): Uint8Array {
  return encode(rowFormat, stored);
}

/**
 * Decodes a lease's row.
 * @throws DecodeError if the bytes aren't a lease
 */
export function decodeLease(row: Uint8Array): StoredLease {
  return decode(rowFormat, row);
}

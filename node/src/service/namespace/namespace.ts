/**
 * A namespace: a key prefix that a client sees as the whole store. `Keys`, `Transactions`, `Leases`
 * and `Watches` translate each request on entry, and each key on its way out. So the APIs see
 * only the client's keys, and the gate, the audit log, quotas and encryption only full keys.
 *
 * Isolation doesn't depend on the translation. The client's grants end at its prefix
 * (auth/policies/namespaces.ts), so the gate rejects a key that wasn't translated.
 */
import { hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { LimitsConfig } from "../../config/index.ts";
import { NO_LEASE, nextKey, prefixEnd, type RecordMetadata } from "../../kv/index.ts";
import type { Identity, KeyRange } from "../authorization.ts";
import { checkKey, checkKeyLength } from "../kv/sizes.ts";

/** A client in a namespace may choose the lease IDs below this. Generated IDs are never below. */
export const CHOSEN_LEASES_END: bigint = 2n ** 32n;

const NAMESPACES_CACHED_MAX = 1024;
const namespaces = new LRUCache<string, Namespace>({ max: NAMESPACES_CACHED_MAX });

/** Returns a client's namespace, or null if it sees the whole store. */
export function namespaceOf(identity: Identity | null): Namespace | null {
  const name = identity?.namespace;
  if (name === undefined) return null;
  const known = namespaces.get(name);
  if (known !== undefined) return known;
  const namespace = new Namespace(name);
  namespaces.set(name, namespace);
  return namespace;
}

/** Returns the start of a namespace's lease IDs. It isn't unique: see `LeaseBlocks`. */
export function leaseBlockOf(name: string): bigint {
  const number = hash("sha256", name, "buffer").readUInt32BE() >>> 2;
  // The block is above all generated IDs, and below 2^63, as comparisons of leases are signed.
  return (BigInt(number) | (1n << 30n)) * CHOSEN_LEASES_END;
}

/** Translates between a client's view and the store. The `to` methods lead to the store. */
export class Namespace {
  readonly prefix: Uint8Array;
  /** Identifies the namespace in the leases that its clients create. */
  readonly id: string;
  /** The lease IDs that its clients choose are stored in a block that begins after this one. */
  readonly leaseBlock: bigint;
  /** The first possible key. The prefix itself would be the empty key, which no store has. */
  readonly #first: Uint8Array;
  readonly #end: Uint8Array;

  constructor(name: string) {
    this.prefix = new TextEncoder().encode(name);
    this.#first = nextKey(this.prefix);
    this.#end = prefixEnd(this.prefix);
    this.id = hash("sha256", name, "buffer").toString("base64url", 0, 18);
    this.leaseBlock = leaseBlockOf(name);
  }

  /** Prepends the prefix to any bytes. */
  prefixed(bytes: Uint8Array): Uint8Array {
    return Buffer.concat([this.prefix, bytes]);
  }

  /** @throws ApiError INVALID_KEY, KEY_TOO_LARGE */
  toKey(key: Uint8Array, limits: LimitsConfig): Uint8Array {
    checkKey(key, limits, this.prefix.length);
    return this.prefixed(key);
  }

  /** @throws ApiError KEY_TOO_LARGE */
  toStart(start: Uint8Array, limits: LimitsConfig): Uint8Array {
    checkKeyLength(start, limits, this.prefix.length);
    return start.length === 0 ? this.#first : this.prefixed(start);
  }

  /**
   * Translates the end of a range, which is empty if it's open.
   * @throws ApiError KEY_TOO_LARGE
   */
  toEnd(end: Uint8Array, limits: LimitsConfig): Uint8Array {
    checkKeyLength(end, limits, this.prefix.length);
    return end.length === 0 ? this.#end : this.prefixed(end);
  }

  /** @throws ApiError INVALID_KEY, KEY_TOO_LARGE */
  toRange({ start, end }: KeyRange, limits: LimitsConfig): KeyRange {
    if (end === null && start.length === 0) checkKey(start, limits);
    return { start: this.toStart(start, limits), end: end && this.toEnd(end, limits) };
  }

  /**
   * Translates a lease ID in either direction. It swaps the IDs that a client may choose with the
   * namespace's block, so that clients in different namespaces can choose the same ID.
   */
  swapLease(id: bigint): bigint {
    if (isChosen(id)) return id + this.leaseBlock;
    const chosen = id - this.leaseBlock;
    return isChosen(chosen) ? chosen : id;
  }

  /** Removes the prefix from a full key in the namespace. */
  fromKey(key: Uint8Array): Uint8Array {
    return key.subarray(this.prefix.length);
  }

  fromMetadata(metadata: RecordMetadata): RecordMetadata {
    if (metadata.lease === NO_LEASE) return metadata;
    const { createRevision, modRevision, version } = metadata;
    return { createRevision, modRevision, version, lease: this.swapLease(metadata.lease) };
  }

  /** Translates a row. Its value is still decrypted with its full key. */
  fromRow<Row extends { key: Uint8Array; metadata: RecordMetadata }>(row: Row): Row {
    return { ...row, key: this.fromKey(row.key), metadata: this.fromMetadata(row.metadata) };
  }
}

function isChosen(lease: bigint): boolean {
  return lease > 0n && lease < CHOSEN_LEASES_END;
}

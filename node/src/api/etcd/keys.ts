/** Converts keys, ranges, revisions and headers between etcd's messages and the service. */

import type { KeyValue, ResponseHeader } from "@kvcluster/protocol/etcd";
import { type Revision, toRevision } from "../../kv/index.ts";
import type { KeyOfRange, KeyRange, Position } from "../../service/index.ts";
import { etcdError, etcdErrors } from "../rpc/index.ts";

const noBytes = new Uint8Array(0);

/** Reports whether a range end is one zero byte, which is etcd's way to say "no upper bound". */
function isOpen(end: Uint8Array): boolean {
  return end.length === 1 && end[0] === 0;
}

/**
 * Converts etcd's key and range end to a key range.
 * @throws GrpcError for an empty key
 */
export function toRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (key.length === 0) throw etcdError(etcdErrors.emptyKey);
  if (rangeEnd.length === 0) return { start: key, end: null };
  return { start: key, end: isOpen(rangeEnd) ? noBytes : rangeEnd };
}

/** Whether a key range is empty (start ≥ end). etcd allows that, but the service layer doesn't. */
export function isEmpty({ start, end }: KeyRange): boolean {
  return end !== null && end.length > 0 && Buffer.compare(start, end) >= 0;
}

/** Clamps a revision to the safe integers. A larger one is in the future either way. */
export function fromRevision(revision: bigint): Revision {
  return toRevision(Math.min(Math.max(Number(revision), 0), Number.MAX_SAFE_INTEGER));
}

/** Converts a lease ID from signed, as in etcd's messages, to unsigned, as in the service. */
export function fromInt64(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

export function toInt64(value: bigint): bigint {
  return BigInt.asIntN(64, value);
}

/**
 * Converts a key to etcd's `KeyValue`.
 * @throws ApiError VALUE_UNREADABLE
 */
export function toKeyValue({ key, metadata, value }: KeyOfRange, keysOnly = false): KeyValue {
  return {
    key,
    createRevision: BigInt(metadata.createRevision),
    modRevision: BigInt(metadata.modRevision),
    version: BigInt(metadata.version),
    value: keysOnly ? noBytes : value(),
    lease: toInt64(metadata.lease),
  };
}

let lastCluster = { id: "", number: 0n };

/** Converts the cluster's UUID to the 64-bit ID that etcd puts in every response. */
export function toClusterId(id: string): bigint {
  if (id !== lastCluster.id) {
    lastCluster = { id, number: BigInt(`0x${id.replaceAll("-", "").slice(0, 16)}`) };
  }
  return lastCluster.number;
}

/**
 * Builds a header.
 * @param atLeast a write's revision, which this node may not have yet
 */
export function toHeader(
  {
    clusterId,
    memberId,
    revision,
    term,
  }: Pick<Position, "clusterId" | "memberId" | "revision" | "term">,
  atLeast = 0,
): ResponseHeader {
  return {
    clusterId: toClusterId(clusterId),
    memberId: BigInt(memberId),
    revision: BigInt(Math.max(revision, atLeast)),
    raftTerm: BigInt(term),
  };
}

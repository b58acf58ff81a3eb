/**
 * The binary formats of leases: their rows, and the commands about them behind the header.
 *
 *   row  version (1), ttlMs u64, keyBytes u32, grantedAt u64, idleSinceMs + 1 (u64; 0 if the
 *        lease isn't idle), owner as text. Version 2 adds the span
 */

import { ByteReader, ByteWriter, DecodeError } from "../../codec/index.ts";
import type { Command, LeaseRef, StoredLease } from "../types.ts";
import { intervalFormat } from "./shard.ts";

const FORMAT_VERSION = 1;
const FORMAT_WITH_SPAN = 2;

export function encodeLease({
  ttlMs,
  keyBytes,
  grantedAt,
  idleSinceMs,
  owner,
  span,
}: StoredLease): Uint8Array {
  const writer = new ByteWriter(64)
    .u8(span === undefined ? FORMAT_VERSION : FORMAT_WITH_SPAN)
    .u64(ttlMs)
    .u32(keyBytes)
    .u64(grantedAt)
    .u64(idleSinceMs === null ? 0 : idleSinceMs + 1)
    .text(owner);
  if (span !== undefined) intervalFormat.write(writer, span);
  return writer.finish();
}

/** Decodes a lease's row. @throws DecodeError if the bytes aren't a lease */
export function decodeLease(bytes: Uint8Array): StoredLease {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  const hasSpan = version === FORMAT_WITH_SPAN;
  if (version !== FORMAT_VERSION && !hasSpan) throw new DecodeError(`lease of format ${version}`);
  const lease = {
    ttlMs: reader.u64(),
    keyBytes: reader.u32(),
    grantedAt: reader.u64(),
    idleSinceMs: readIdleSince(reader),
    owner: reader.text(),
    ...(hasSpan && { span: intervalFormat.read(reader) }),
  };
  reader.end();
  return lease;
}

function readIdleSince(reader: ByteReader): number | null {
  const stored = reader.u64();
  return stored === 0 ? null : stored - 1;
}

type Checkpoint = Extract<Command, { readonly type: "checkpointLeases" }>;
type Grant = Extract<Command, { readonly type: "grantLease" }>;
type Revocation = Extract<Command, { readonly type: "revokeLease" }>;
type Expiry = Extract<Command, { readonly type: "expireLease" }>;

export function writeLeaseCommand(writer: ByteWriter, command: Grant | Revocation | Expiry): void {
  writer.big64(command.lease);
  if (command.type === "grantLease") {
    writer.u64(command.ttlMs).text(command.owner).u32(command.leasesMax);
  } else if (command.type === "expireLease") {
    writer.u64(command.term).u64(command.grantedAt);
  } else {
    const { prefixes = [] } = command;
    writer.u32(prefixes.length);
    for (const prefix of prefixes) writer.bytes(prefix);
  }
}

/** Decodes a command that revokes a lease. @throws DecodeError */
export function readRevocation(reader: ByteReader): Revocation {
  const lease = reader.big64();
  const prefixes: Uint8Array[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) prefixes.push(reader.bytes());
  return { type: "revokeLease", lease, ...(prefixes.length === 0 ? {} : { prefixes }) };
}

/** Decodes a command that grants a lease. @throws DecodeError */
export function readGrant(reader: ByteReader): Grant {
  const lease = reader.big64();
  const ttlMs = reader.u64();
  return { type: "grantLease", lease, ttlMs, owner: reader.text(), leasesMax: reader.u32() };
}

/** Decodes a command that expires a lease. @throws DecodeError */
export function readExpiry(reader: ByteReader): Expiry {
  const lease = reader.big64();
  return { type: "expireLease", lease, term: reader.u64(), grantedAt: reader.u64() };
}

export function checkpointBytes({ idle, renewed }: Checkpoint): number {
  return 24 + 16 * (idle.length + renewed.length);
}

export function writeCheckpoint(writer: ByteWriter, command: Checkpoint): void {
  writer.u64(command.term).u64(command.clockMs);
  for (const leases of [command.idle, command.renewed]) {
    writer.u32(leases.length);
    for (const { lease, grantedAt } of leases) writer.big64(lease).u64(grantedAt);
  }
}

/** Decodes a lease checkpoint command. @throws DecodeError */
export function readCheckpoint(reader: ByteReader): Checkpoint {
  return {
    type: "checkpointLeases",
    term: reader.u64(),
    clockMs: reader.u64(),
    idle: readLeaseRefs(reader),
    renewed: readLeaseRefs(reader),
  };
}

function readLeaseRefs(reader: ByteReader): readonly LeaseRef[] {
  const leases: LeaseRef[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) {
    leases.push({ lease: reader.big64(), grantedAt: reader.u64() });
  }
  return leases;
}

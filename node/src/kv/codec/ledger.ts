/** The binary formats of the state and the commands that order shards (shard/ledger.ts). */
import {
  big64,
  bytes,
  convert,
  decode,
  encode,
  type Format,
  flag,
  list,
  oneOf,
  or,
  struct,
  text,
  u8,
  u32,
  u64,
  union,
  versioned,
} from "../../codec/index.ts";
import type {
  Decision,
  Growth,
  Guard,
  HostedLease,
  LeaseHost,
  LeaseUse,
  Ledger,
  OrderedWrite,
  Part,
  Participant,
  PartSummary,
  PreparedPart,
  Progress,
  PutOperation,
  QueuedDecision,
  Reservation,
  ShardStep,
  Stamp,
  Vote,
} from "../types.ts";
import { key, leaseOfPut } from "./fields.ts";
import { markFormat } from "./idempotency.ts";
import { resultFormat } from "./result.ts";
import { intervalFormat, moveFormat, ownStepFields, sizeFormat } from "./shard.ts";
import { comparisonFormat, spanFormat, transactionPutFields } from "./transaction.ts";

const signed = convert<number, bigint>(
  big64,
  (value) => BigInt.asUintN(64, BigInt(value)),
  (bits) => Number(BigInt.asIntN(64, bits)),
);
const growth = list(struct<Growth>({ prefix: bytes, keys: signed, bytes: signed }));
const hosted = { lease: big64, grantRevision: u64 };
const host = { shard: u8, prefix: text, revision: u64 };
const hostPrefixes = { leases: list(struct<HostedLease & LeaseHost>({ ...hosted, ...host })) };
const leaseUses = list(struct<LeaseUse>({ ...hosted, deletes: u32, isRequired: flag }));
const deletion = { range: spanFormat };
const mark = or(markFormat, undefined);
const vote = { changes: u64, rangeBytes: u32, leases: leaseUses, growth };
const progress = struct<Progress>({ clusterId: text, applied: u64 });
const reservation = {
  shard: u8,
  term: u64,
  count: u64,
  applied: u64,
  watermark: u64,
  replacesTerm: u64,
};

export const stampFormat: Format<Stamp> = struct({ term: u64, revision: u64, after: u64 });
export const voteFormat: Format<Vote> = struct(vote);
export const reservationFormat: Format<Reservation> = struct(reservation);
export const leaseHostsFormat: Format<readonly LeaseHost[]> = list(struct<LeaseHost>(host));

export const ledgerFormat: Format<Ledger> = struct({
  participants: list(struct<Participant>({ term: u64, watermark: u64, latest: u64, progress })),
  handedOver: u64,
  parts: list(struct<PartSummary>({ id: u64, snapshot: u64, holdMs: u32, bytes: u32, index: u64 })),
});

const part = struct<Part>({
  keysMax: u32,
  bytesMax: u32,
  guards: list(struct<Guard>({ comparison: comparisonFormat, holds: flag })),
  writes: list(
    struct<OrderedWrite>({
      sub: u32,
      write: union<OrderedWrite["write"]>({ put: transactionPutFields, delete: deletion }),
    }),
  ),
  growthMax: or(growth, undefined),
  mark,
});

const decisions = {
  finish: { id: u64, result: resultFormat },
  host: { leases: list(struct<HostedLease>(hosted)) },
  endGuest: { ...hosted, why: oneOf(["expired", "revoked"]) },
  release: { move: moveFormat, size: sizeFormat },
  adopt: { move: u64 },
};

export const shardStepFormat: Format<ShardStep> = union({
  ...ownStepFields,
  ...decisions,
  reserve: reservation,
  confirm: { shard: u8, revisions: list(u64), progress },
  attach: {
    shard: u8,
    leases: list(struct<{ lease: bigint; prefix: string }>({ lease: big64, prefix: text })),
  },
  commit: {
    id: u64,
    snapshot: u64,
    shards: list(u8),
    leases: leaseUses,
    part,
    result: resultFormat,
  },
  handover: { move: moveFormat, frozenAt: u64, size: sizeFormat },
  prepare: { id: u64, snapshot: u64, holdMs: u32, part },
  abort: { id: u64 },
  expire: { watermark: u64 },
  absent: { shard: u8 },
  lockLease: { ...hosted, intervals: list(intervalFormat), id: u64, snapshot: u64, holdMs: u32 },
  revoke: {
    lease: big64,
    intervals: list(intervalFormat),
    snapshot: u64,
    shards: list(u8),
    grantRevision: u64,
  },
  hostPrefixes,
});

export const queuedDecisionFormat: Format<QueuedDecision> = struct({
  revision: u64,
  after: u64,
  decision: union<Decision>({ ...decisions, hostPrefixes }),
});

type Written = OrderedWrite<PutOperation>;
const decisionRow = versioned(1, queuedDecisionFormat);
const partRow = versioned(
  1,
  struct<PreparedPart>({
    ...vote,
    id: u64,
    writes: list(
      struct<Written>({
        sub: u32,
        write: union<Written["write"]>({
          put: { key, value: bytes, lease: leaseOfPut },
          delete: deletion,
        }),
      }),
    ),
    mark,
    written: list(intervalFormat),
    read: list(intervalFormat),
  }),
);

export function encodeDecision(queued: QueuedDecision): Uint8Array {
  return encode(decisionRow, queued);
}

/**
 * Decodes a queued decision's row.
 * @throws DecodeError
 */
export function decodeDecision(row: Uint8Array): QueuedDecision {
  return decode(decisionRow, row);
}

export function encodePart(prepared: PreparedPart): Uint8Array {
  return encode(partRow, prepared);
}

/**
 * Decodes a prepared part's row. Its keys and values are views of it.
 * @throws DecodeError
 */
export function decodePart(row: Uint8Array): PreparedPart {
  return decode(partRow, row);
}

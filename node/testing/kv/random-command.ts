/** Seeded random commands over a few keys that often collide and are tricky to sort. */
import { isRetryableCommand } from "../../src/kv/codec/command.ts";
import { ATTACHED_VALUE_BYTES_MAX } from "../../src/kv/codec/record.ts";
import type {
  Command,
  Comparison,
  Condition,
  DeleteOperation,
  KeySpan,
  PutOperation,
  Transaction,
  TransactionOperation,
} from "../../src/kv/types.ts";
import { toRevision } from "../../src/kv/types.ts";

/** Returns a random integer in [0, below). */
export type Draw = (below: number) => number;

export function drawFrom(random: () => number): Draw {
  return (below) => Math.floor(random() * below);
}

function bytes(...values: number[]): Uint8Array {
  return Uint8Array.from(values);
}

/** Tricky keys: prefixes of each other, and keys with zero bytes, escape bytes or 0xff. */
export const HARD_KEYS: readonly Uint8Array[] = [
  bytes(0),
  bytes(0, 0),
  bytes(0, 1),
  bytes(0, 0xff),
  bytes(1),
  bytes(0x61),
  bytes(0x61, 0),
  bytes(0x61, 0, 0),
  bytes(0x61, 0, 1),
  bytes(0x61, 0, 0xff),
  bytes(0x61, 1),
  bytes(0x61, 0x62),
  bytes(0x62),
  bytes(0xff),
  bytes(0xff, 0),
  bytes(0xff, 0xff),
];

const HARD_BYTES = [0, 1, 0x61, 0x62, 0xff];

/** Returns a random key: usually one of a few, so that commands conflict, sometimes a new one. */
export function drawKey(draw: Draw): Uint8Array {
  const key = HARD_KEYS[draw(HARD_KEYS.length + 4)];
  if (key !== undefined) return key;
  return Uint8Array.from({ length: 1 + draw(3) }, () => HARD_BYTES[draw(HARD_BYTES.length)] ?? 0);
}

/** Returns a random range end: often empty (unbounded), sometimes before the start. */
export function drawEnd(draw: Draw): Uint8Array {
  return draw(3) === 0 ? bytes() : drawKey(draw);
}

/** Returns a random value. Some are too large to be stored in their key's database row. */
export function drawValue(draw: Draw): Uint8Array {
  return draw(8) === 0
    ? new Uint8Array(ATTACHED_VALUE_BYTES_MAX - 10 + draw(20)).fill(draw(256))
    : Uint8Array.from({ length: draw(20) }, () => draw(256));
}

function drawCondition(draw: Draw, revision: number): Condition {
  switch (draw(8)) {
    case 0:
      return { type: "absent" };
    case 1:
      return { type: "exists" };
    case 2:
      return { type: "modRevision", revision: toRevision(Math.max(0, revision - draw(6))) };
    default:
      return { type: "none" };
  }
}

const LEASES = [1n, 2n, 2n ** 64n - 1n];

export function drawLease(draw: Draw): bigint {
  return LEASES[draw(LEASES.length)] ?? 1n;
}

/** Returns a random lease option for a put. Most puts get no lease. */
function drawLeaseOfPut(draw: Draw): Pick<PutOperation, "lease"> {
  const kind = draw(8);
  if (kind === 0) return { lease: "kept" };
  return kind < 3 ? { lease: drawLease(draw) } : {};
}

function drawLeaseCommand(draw: Draw, revision: number): Command {
  const lease = drawLease(draw);
  const kind = draw(7);
  if (kind < 4) {
    // For half of the lease grants, set the limit on leases too high to be reached.
    const leasesMax = draw(2) === 0 ? LEASES.length : draw(LEASES.length + 1);
    return { type: "grantLease", lease, ttlMs: draw(2 ** 40), owner: `o${draw(9)}`, leasesMax };
  }
  if (kind === 4) {
    const limited =
      revision % 2 === 0
        ? {}
        : {
            intervals: [
              { start: "\0", end: "\x01" },
              { start: "a", end: "b" },
            ],
          };
    return { type: "revokeLease", lease, ...limited };
  }
  const term = 1 + Math.floor(revision / 100) + draw(2);
  if (kind === 6) {
    const refs = [{ lease, grantedAt: draw(2 ** 40) }];
    const [idle, renewed] = [refs.slice(draw(2)), refs.slice(draw(2))];
    return { type: "checkpointLeases", term, clockMs: draw(2 ** 40), idle, renewed };
  }
  return { type: "expireLease", lease, term, grantedAt: draw(2) * draw(2 ** 40) };
}

function drawPut(draw: Draw): PutOperation {
  return {
    type: "put",
    key: drawKey(draw),
    value: drawValue(draw),
    ...drawLeaseOfPut(draw),
  };
}

function drawOperation(draw: Draw): PutOperation | DeleteOperation {
  return draw(3) === 0 ? { type: "delete", key: drawKey(draw) } : drawPut(draw);
}

function pick<T>(draw: Draw, choices: readonly [T, ...T[]]): T {
  return choices[draw(choices.length)] ?? choices[0];
}

/** The generators of a random transaction's keys and operations. */
export interface TransactionSource {
  readonly draw: Draw;
  /** The store's current revision, so that random comparisons often succeed. */
  readonly revision: number;
  key(): Uint8Array;
  put(): PutOperation;
}

function drawSpan({ draw, key }: TransactionSource): KeySpan {
  if (draw(3) > 0) return { start: key(), end: null };
  return { start: key(), end: draw(3) === 0 ? bytes() : key() };
}

function drawComparison(source: TransactionSource): Comparison {
  const { draw, revision } = source;
  const range = drawSpan(source);
  const recent = toRevision(Math.max(0, revision - draw(6)));
  const target = pick(draw, [
    "version",
    "createRevision",
    "modRevision",
    "lease",
    "value",
  ] as const);
  if (target === "value") {
    return { range, target, holds: draw(2) === 0, keys: draw(2), revision: recent };
  }
  const operand = target === "lease" ? pick(draw, [0n, ...LEASES]) : pick(draw, [-1, 0, 1, recent]);
  return { range, target, operator: pick(draw, ["=", "!=", "<", ">"] as const), operand };
}

function drawStep(source: TransactionSource, depth: number): TransactionOperation {
  const { draw, revision } = source;
  const kind = draw(40);
  const flag = draw(2) === 0;
  if (kind < 16) return { ...source.put(), returnsPrevious: flag };
  if (kind < 20) {
    const valueRevision = toRevision(Math.max(0, revision - draw(4)));
    const keeps = kind < 19 ? { keepsValue: true, valueRevision } : {};
    return { ...source.put(), returnsPrevious: flag, mustExist: true, ...keeps };
  }
  if (kind < 26) return { type: "delete", range: drawSpan(source), returnsPrevious: flag };
  if (kind === 26) return { type: "reject", code: "LEASE_NOT_FOUND" };
  if (kind < 31 && depth < 3) return { type: "transaction", ...drawBranches(source, depth + 1) };
  return { type: "range", revision: toRevision(Math.max(0, revision + 1 - draw(8))) };
}

function drawBranches(source: TransactionSource, depth: number): Transaction {
  const { draw } = source;
  const branch = () => Array.from({ length: draw(4) }, () => drawStep(source, depth));
  const comparisons = Array.from({ length: draw(3) }, () => drawComparison(source));
  return { comparisons, success: branch(), failure: branch() };
}

/** Returns a random transaction, sometimes with key and byte limits that it may exceed. */
export function drawTransaction(source: TransactionSource): Command {
  return {
    type: "transaction",
    keysMax: source.draw(4) === 0 ? source.draw(8) : 10_000,
    bytesMax: source.draw(4) === 0 ? source.draw(200) : 2 ** 20,
    ...drawBranches(source, 1),
  };
}

const CHANGES = 94;

/**
 * Returns a random command.
 * @param revision the current one, so that conditions often hold
 */
export function drawCommand(draw: Draw, revision: number): Command {
  const kind = draw(100);
  if (kind < CHANGES) return drawChangeOf(kind, draw, revision);
  if (kind < 98) {
    return { type: "compact", revision: toRevision(Math.max(0, revision + 2 - draw(12))) };
  }
  if (draw(2) === 0) return drawReencryption(draw, revision);
  return { type: "verifyHash", index: draw(4096), hash: draw(2 ** 32) };
}

function drawReencryption(draw: Draw, revision: number): Command {
  if (draw(4) === 0) return { type: "beginReencryption" };
  const modRevision = toRevision(Math.max(0, revision - draw(6)));
  const values = Array.from({ length: draw(4) }, () => ({
    key: drawKey(draw),
    modRevision,
    value: drawValue(draw),
  }));
  const next = draw(3) === 0 ? null : drawKey(draw);
  return { type: "reencrypt", startedAt: draw(99), from: drawKey(draw), next, keys: 4, values };
}

/** Returns a random command that changes keys if its condition holds. Some are retries. */
export function drawChange(draw: Draw, revision: number): Command {
  const command = drawChangeOf(draw(CHANGES), draw, revision);
  if (draw(4) > 0 || !isRetryableCommand(command)) return command;
  const id = new Uint8Array(16).fill(draw(24));
  return { type: "idempotent", mark: { id, fingerprint: new Uint8Array(16).fill(1) }, command };
}

function drawChangeOf(kind: number, draw: Draw, revision: number): Command {
  if (kind < 50) {
    const condition = drawCondition(draw, revision);
    const operation = { key: drawKey(draw), value: drawValue(draw), ...drawLeaseOfPut(draw) };
    return { type: "put", ...operation, condition };
  }
  if (kind < 70) {
    return { type: "delete", key: drawKey(draw), condition: drawCondition(draw, revision) };
  }
  if (kind < 78) {
    const [start, end] = [draw(4) === 0 ? bytes() : drawKey(draw), drawEnd(draw)];
    return {
      type: "deleteRange",
      start,
      end,
      keysMax: draw(8),
      bytesMax: pick(draw, [120, 2 ** 20]),
    };
  }
  if (kind < 83) return drawLeaseCommand(draw, revision);
  if (kind < 87) {
    return {
      type: "batch",
      operations: Array.from({ length: draw(6) }, () => drawOperation(draw)),
    };
  }
  if (draw(20) === 0) {
    return {
      type: "readOnlyTransaction",
      revision: toRevision(revision),
      succeeded: draw(2) === 0,
    };
  }
  return drawTransaction({ draw, revision, key: () => drawKey(draw), put: () => drawPut(draw) });
}

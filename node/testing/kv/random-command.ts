/** Commands drawn from a seed, over few keys that are chosen to collide and to be hard to order. */
import { isOnceCommand } from "../../src/kv/command-numbers.ts";
import { ATTACHED_VALUE_BYTES_MAX } from "../../src/kv/record-codec.ts";
import type {
  Command,
  Condition,
  DeleteOperation,
  Guard,
  PutOperation,
} from "../../src/kv/types.ts";
import { toRevision } from "../../src/kv/types.ts";

/** A whole number in [0, below). */
export type Draw = (below: number) => number;

export const drawFrom =
  (random: () => number): Draw =>
  (below) =>
    Math.floor(random() * below);

const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values);

/** Prefixes of each other, zero bytes, the escape's own bytes, and the highest byte. */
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

/** Mostly one of a few keys, so that commands meet; sometimes one that may well be new. */
export const drawKey = (draw: Draw): Uint8Array => {
  const key = HARD_KEYS[draw(HARD_KEYS.length + 4)];
  if (key !== undefined) return key;
  return Uint8Array.from({ length: 1 + draw(3) }, () => HARD_BYTES[draw(HARD_BYTES.length)] ?? 0);
};

/** The end of a range: often empty (to the last key), sometimes before the start. */
export const drawEnd = (draw: Draw): Uint8Array => (draw(3) === 0 ? bytes() : drawKey(draw));

/** Some are too large for their record's row. */
const drawValue = (draw: Draw): Uint8Array =>
  draw(8) === 0
    ? new Uint8Array(ATTACHED_VALUE_BYTES_MAX - 10 + draw(20)).fill(draw(256))
    : Uint8Array.from({ length: draw(20) }, () => draw(256));

const drawCondition = (draw: Draw, revision: number): Condition => {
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
};

const LEASES = [1n, 2n, 2n ** 64n - 1n];

export const drawLease = (draw: Draw): bigint => LEASES[draw(LEASES.length)] ?? 1n;

/** Mostly none. */
const drawLeaseOfPut = (draw: Draw): Pick<PutOperation, "lease"> => {
  const kind = draw(8);
  if (kind === 0) return { lease: "kept" };
  return kind < 3 ? { lease: drawLease(draw) } : {};
};

const drawLeaseCommand = (draw: Draw, revision: number): Command => {
  const lease = drawLease(draw);
  const kind = draw(6);
  if (kind < 4) {
    // Every other grant has room, however many leases there are.
    const leasesMax = draw(2) === 0 ? LEASES.length : draw(LEASES.length + 1);
    return { type: "grantLease", lease, ttlMs: draw(2 ** 40), owner: `o${draw(9)}`, leasesMax };
  }
  if (kind === 4) return { type: "revokeLease", lease };
  const term = 1 + Math.floor(revision / 100) + draw(2);
  return { type: "expireLease", lease, term, grantedAt: draw(2) * draw(2 ** 40) };
};

const drawOperation = (draw: Draw): PutOperation | DeleteOperation =>
  draw(3) === 0
    ? { type: "delete", key: drawKey(draw) }
    : { type: "put", key: drawKey(draw), value: drawValue(draw), ...drawLeaseOfPut(draw) };

/** Often one that holds: a key that doesn't exist, or a range with few keys. */
const drawGuard = (draw: Draw, revision: number): Guard => {
  const recent = toRevision(Math.max(0, revision - draw(6)));
  if (draw(2) === 0) {
    return { type: "key", key: drawKey(draw), modRevision: draw(2) === 0 ? toRevision(0) : recent };
  }
  const [start, end] = [drawKey(draw), drawEnd(draw)];
  return { type: "range", start, end, keys: draw(4), revision: recent };
};

const CHANGES = 94;

/** @param revision the state's, so that conditions and compactions often fit */
export const drawCommand = (draw: Draw, revision: number): Command => {
  const kind = draw(100);
  if (kind < CHANGES) return drawChangeOf(kind, draw, revision);
  if (kind < 98) {
    return { type: "compact", revision: toRevision(Math.max(0, revision + 2 - draw(12))) };
  }
  if (draw(2) === 0) return drawReencryption(draw, revision);
  return { type: "verifyHash", index: draw(4096), hash: draw(2 ** 32) };
};

const drawReencryption = (draw: Draw, revision: number): Command => {
  if (draw(4) === 0) return { type: "beginReencryption" };
  const modRevision = toRevision(Math.max(0, revision - draw(6)));
  const values = Array.from({ length: draw(4) }, () => ({
    key: drawKey(draw),
    modRevision,
    value: drawValue(draw),
  }));
  const next = draw(3) === 0 ? null : drawKey(draw);
  return { type: "reencrypt", startedAt: draw(99), from: drawKey(draw), next, keys: 4, values };
};

/** A command that changes keys, when its condition is met. Some are repeated. */
export const drawChange = (draw: Draw, revision: number): Command => {
  const command = drawChangeOf(draw(CHANGES), draw, revision);
  if (draw(4) > 0 || !isOnceCommand(command)) return command;
  const id = new Uint8Array(16).fill(draw(24));
  return { type: "once", mark: { id, fingerprint: new Uint8Array(16).fill(1) }, command };
};

const drawChangeOf = (kind: number, draw: Draw, revision: number): Command => {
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
    return { type: "deleteRange", start, end, keysMax: draw(8) };
  }
  if (kind < 83) return drawLeaseCommand(draw, revision);
  const operations = Array.from({ length: draw(6) }, () => drawOperation(draw));
  const guards = Array.from({ length: draw(3) }, () => drawGuard(draw, revision));
  return { type: "batch", operations, guards };
};

/**
 * Generates random frames from an authenticated peer: messages of every type, with terms and
 * indexes near the cluster's, and damaged in the body or anywhere in the frame.
 */
import { type NodeId, toLogIndex } from "../../../node/src/raft/index.ts";
import type { PeerMessage } from "../../../node/src/replica/index.ts";
import { writePeerMessage } from "../../../node/src/transport/codec/peer-message.ts";
import { SegmentWriter } from "../../../node/src/transport/codec/segment-writer.ts";
import {
  encodeFrame,
  type FrameType,
  type Route,
} from "../../../node/src/transport/connection/frame.ts";
import type { Purpose } from "../../../node/src/transport/connection/handshake.ts";
import { writeCount, writeSnapshotBegin } from "../../../node/src/transport/snapshot/frames.ts";
import {
  randomMessages,
  randomSnapshotBegin,
} from "../../../node/testing/transport/codec/random-message.ts";
import type { Random } from "../../simulation/random.test-kit.ts";
import { SELF } from "./peer-port.test-kit.ts";

/** The cluster's current term and index. Nodes quickly discard messages far from these. */
export interface LogPosition {
  readonly random: Random;
  readonly term: number;
  readonly index: number;
  /** Whether to include lineages. A forged one makes a node stop serving (ADR 20). */
  readonly hasLineages: boolean;
}

function aimField(value: unknown, name: string, at: LogPosition): unknown {
  const { random } = at;
  if (typeof value === "number") {
    if (random.chance(0.2)) return value;
    if (/term$/i.test(name)) return at.term + random.integer(0, 2);
    if (/(index|commit)$/i.test(name)) return Math.max(0, at.index + random.integer(-3, 3));
    return value;
  }
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map((item) => aimField(item, name, at));
  const fields = Object.entries(value);
  return Object.fromEntries(fields.map(([key, field]) => [key, aimField(field, key, at)]));
}

/** Sets a fuzzed value's Raft terms and indexes to numbers near the cluster's current ones. */
function aim<T>(value: T, at: LogPosition): T {
  return aimField(value, "", at) as T;
}

/** Adjusts a message's terms and indexes, keeping entries consecutive as the decoder requires. */
function aimMessage(message: PeerMessage, at: LogPosition): PeerMessage {
  const aimed = aim(message, at);
  if (aimed.type !== "raft" || aimed.message.type !== "appendEntries") return aimed;
  const { prevLogIndex, entries } = aimed.message;
  const inOrder = entries.map((entry, n) => ({
    ...entry,
    index: toLogIndex(prevLogIndex + 1 + n),
  }));
  return { type: "raft", message: { ...aimed.message, entries: inOrder } };
}

interface Body {
  readonly type: FrameType;
  readonly name: string;
  readonly write: (out: SegmentWriter) => void;
}

function snapshotBody(at: LogPosition): Body {
  const { random } = at;
  const type = random.pick(["snapshotBegin", "snapshotChunk", "snapshotEnd"] as const);
  const begin = aim(randomSnapshotBegin(), at);
  return {
    type,
    name: type,
    write: (out) => {
      if (type === "snapshotBegin") writeSnapshotBegin(out, begin);
      else if (type === "snapshotEnd") writeCount(out, random.integer(0, 3));
      else out.rest(Buffer.alloc(random.integer(0, 300_000), random.integer(0, 255)));
    },
  };
}

function messageBody(from: NodeId, at: LogPosition): Body {
  const all = randomMessages({ from, to: SELF });
  const allowed = all.filter(({ type }) => at.hasLineages || type !== "lineage");
  const message = aimMessage(at.random.pick(allowed), at);
  const name = message.type === "raft" ? message.message.type : message.type;
  return { type: message.type, name, write: (out) => writePeerMessage(out, message) };
}

function damageBytes(bytes: Buffer, random: Random): Buffer {
  if (bytes.length === 0) return bytes;
  const at = random.integer(0, bytes.length - 1);
  if (random.chance(0.3)) return bytes.subarray(0, at);
  bytes[at] = random.integer(0, 255);
  return bytes;
}

export interface RandomFrame {
  /** A description of the frame, for failure reports. */
  readonly name: string;
  readonly bytes: Buffer;
}

export function randomFrame(
  at: LogPosition,
  { from, purpose, way }: { from: NodeId; purpose: Purpose; way: Route },
): RandomFrame {
  const { random } = at;
  const isSnapshot = purpose === "snapshot" && random.chance(0.9);
  const { type, name, write } = isSnapshot ? snapshotBody(at) : messageBody(from, at);
  const out = new SegmentWriter();
  write(out);
  const body = Buffer.concat(out.finish());
  const isDamaged = random.chance(0.2);
  const sent = isDamaged ? damageBytes(body, random) : body;
  const frame = encodeFrame(type, way, (writer) => writer.rest(sent));
  const bytes = Buffer.concat(frame.segments);
  return { name, bytes: random.chance(0.05) ? damageBytes(bytes, random) : bytes };
}

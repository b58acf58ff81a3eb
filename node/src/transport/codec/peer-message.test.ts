import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { direction, messages, snapshot } from "../../../testing/transport/codec/messages.ts";
import { DecodeError } from "../../codec/index.ts";
import { type Entry, toLogIndex, toTerm } from "../../raft/index.ts";
import type { PeerMessage } from "../../replica/index.ts";
import {
  readCount,
  readResult,
  readSnapshotBegin,
  writeSnapshotBegin,
} from "../snapshot/frames.ts";
import { queuedBytes, readPeerMessage, writePeerMessage } from "./peer-message.ts";
import { SegmentWriter } from "./segment-writer.ts";

const base = { ...direction, term: toTerm(7) };
const index = toLogIndex;

function encode(message: PeerMessage): Uint8Array {
  const out = new SegmentWriter();
  writePeerMessage(out, message);
  return new Uint8Array(Buffer.concat(out.finish()));
}

const types: readonly PeerMessage["type"][] = [
  "raft",
  "forward",
  "forwardRejected",
  "adminRequest",
  "adminResponse",
  "leaderClock",
  "hashRequest",
  "hashReport",
  "announcement",
  "lineage",
];

test("every peer message survives encoding and decoding", () => {
  for (const message of messages) {
    const bytes = encode(message);
    assert.deepEqual(readPeerMessage(message.type, bytes, direction), message);
    assert.ok(queuedBytes(message) >= bytes.length || bytes.length < 256, "queue accounts for it");
  }
});

test("a truncated peer message, or one with an extra byte, is rejected", () => {
  for (const message of messages) {
    const bytes = encode(message);
    for (let length = 0; length < Math.min(bytes.length, 300); length += 1) {
      assert.throws(
        () => readPeerMessage(message.type, bytes.subarray(0, length), direction),
        DecodeError,
      );
    }
    const longer = Buffer.concat([bytes, Buffer.of(0)]);
    assert.throws(() => readPeerMessage(message.type, longer, direction), DecodeError);
  }
});

test("unknown trailing fields in a peer's announcement of its version and encryption keys are ignored", () => {
  const placement = { zone: "", preferredZones: [], isFit: true };
  const announcement = { featureVersion: 9, activeKey: null, olderKeys: ["k1"], placement };
  const bytes = encode({ type: "announcement", announcement });
  const added = Buffer.concat([bytes, Buffer.of(7, 7)]);
  // The last field has 9 bytes, after the 4 of its length.
  added.writeUInt32BE(9 + 2, bytes.length - 9 - 4);
  assert.deepEqual(readPeerMessage("announcement", added, direction), {
    type: "announcement",
    announcement,
  });
});

test("a message with log entries that no valid log could hold is rejected", () => {
  const entry = {
    index: index(5),
    term: toTerm(5),
    type: "noop",
    data: new Uint8Array(0),
  } as const;
  const impossible: Readonly<Record<string, Entry>> = {
    "a gap": { ...entry, index: index(6) },
    "a falling term": { ...entry, term: toTerm(3) },
    "members that can't be read": { ...entry, type: "configuration", data: Uint8Array.of(9) },
  };
  const decode = (one: Entry): PeerMessage => {
    const log = { prevLogIndex: index(4), prevLogTerm: toTerm(4), leaderCommit: index(3) };
    const message = { ...base, ...log, type: "appendEntries", entries: [one] } as const;
    return readPeerMessage("raft", encode({ type: "raft", message }), direction);
  };
  assert.equal(decode(entry).type, "raft");
  for (const [what, one] of Object.entries(impossible)) {
    assert.throws(() => decode(one), DecodeError, what);
  }
});

function generator(seed: number): () => number {
  const random = seededRandom(seed);
  return () => Math.floor(random() * 2 ** 32);
}

function onlyDecodeError(decode: () => unknown, what: string): void {
  try {
    decode();
  } catch (error) {
    assert.ok(error instanceof DecodeError, `${what}: ${String(error)}`);
  }
}

test("decoding random bytes throws no error other than DecodeError", () => {
  const next = generator(0x9e37_79b9);
  for (let round = 0; round < 5_000; round += 1) {
    const bytes = Uint8Array.from({ length: next() % 80 }, () => next() & 0xff);
    // In half of the rounds, use a valid type byte, so that the later fields are reached.
    if (round % 2 === 0 && bytes.length > 0) bytes[0] = next() % 12;
    for (const type of types) {
      onlyDecodeError(() => readPeerMessage(type, bytes, direction), `round ${round} ${type}`);
    }
    onlyDecodeError(() => readSnapshotBegin(bytes), `round ${round} begin`);
    onlyDecodeError(() => readCount(bytes), `round ${round} count`);
    onlyDecodeError(() => readResult(bytes), `round ${round} result`);
  }
});

test("decoding mutated messages throws no error other than DecodeError", () => {
  const next = generator(0x2545_f491);
  const out = new SegmentWriter();
  writeSnapshotBegin(out, { term: toTerm(7), metadata: snapshot });
  const begin = Buffer.concat(out.finish());
  assert.deepEqual(readSnapshotBegin(begin), { term: 7, metadata: snapshot });
  for (let round = 0; round < 100; round += 1) {
    for (const message of messages) {
      const bytes = Uint8Array.from(encode(message).subarray(0, 400));
      mutate(bytes, next);
      onlyDecodeError(
        () => readPeerMessage(message.type, bytes, direction),
        `round ${round} ${message.type}`,
      );
    }
    const damaged = Uint8Array.from(begin);
    mutate(damaged, next);
    onlyDecodeError(() => readSnapshotBegin(damaged), `round ${round} begin`);
  }
});

function mutate(bytes: Uint8Array, next: () => number): void {
  for (let count = 1 + (next() % 4); count > 0 && bytes.length > 0; count -= 1) {
    bytes[next() % bytes.length] = next() & 0xff;
  }
}

/** Fuzzes the decoders: on damaged or random bytes, each either decodes or throws DecodeError. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { encodeEventBlock } from "../../../testing/kv/event-block.ts";
import { type Draw, drawCommand, drawFrom, drawKey } from "../../../testing/kv/random-command.ts";
import { SAMPLE_COMMANDS } from "../../../testing/kv/sample-variants.ts";
import { DecodeError } from "../../codec/index.ts";
import { decodeEventKey, decodeHistoryKey, eventKey, historyKey } from "../engine-layout.ts";
import { toRevision } from "../types.ts";
import { decodeCommand, encodeCommand, readHeader } from "./command.ts";
import { decodeEvent, decodeEventBlock } from "./event.ts";
import { decodeRecordBlock } from "./idempotency.ts";
import { findPackedRecord, packedRecordBytes, writePackedRecord } from "./packed-history.ts";
import { decodeRecord, decodeVersion, encodeRecord, TOMBSTONE } from "./record.ts";

const ROUNDS = isLong ? 20_000 : 2000;
const PACKED_KEY = Uint8Array.of(7, 8);
const PACKED_BY = toRevision(9);

const decoders: readonly ((bytes: Uint8Array) => unknown)[] = [
  decodeCommand,
  readHeader,
  decodeRecord,
  decodeVersion,
  decodeEvent,
  decodeEventBlock,
  decodeHistoryKey,
  decodeEventKey,
  decodeRecordBlock,
  (bytes) => findPackedRecord(bytes, PACKED_BY, PACKED_KEY),
];

const header = { origin: 1, sequence: 2, timestampMs: 3 };

/** Returns a packed history row whose second record is that of `PACKED_KEY`. */
function packedRow(): Uint8Array {
  const revision = toRevision(1);
  const numbers = { createRevision: revision, modRevision: revision, version: 1, lease: 0n };
  const record = { ...numbers, value: Uint8Array.of(1, 2, 3) };
  const parts = [Uint8Array.of(1), PACKED_KEY].map((key) => {
    const packed = { supersededBy: PACKED_BY, key, record };
    const bytes = new Uint8Array(4 + packedRecordBytes(key, record));
    const view = new DataView(bytes.buffer);
    view.setUint32(0, bytes.length - 4);
    writePackedRecord({ bytes, view }, 4, packed);
    return bytes;
  });
  return Buffer.concat([Uint8Array.of(1), ...parts]);
}

function drawValid(draw: Draw): Uint8Array {
  const revision = toRevision(1 + draw(1000));
  switch (draw(8)) {
    case 0:
      return historyKey({ segment: revision, key: drawKey(draw), revision });
    case 1:
      return eventKey({ revision, sub: draw(5) });
    case 2:
      return TOMBSTONE;
    case 3: {
      const value = Uint8Array.of(1, 2, 3);
      const record = { createRevision: revision, modRevision: revision, version: 1, lease: 0n };
      return encodeRecord({ ...record, value });
    }
    case 4: {
      const event = { type: "put", key: drawKey(draw), previousRevision: revision } as const;
      return encodeEventBlock([
        { revision, sub: 0, ...event },
        { revision, sub: 1, ...event },
      ]);
    }
    case 5:
      return packedRow();
    case 6:
      return encodeCommand(header, SAMPLE_COMMANDS[draw(SAMPLE_COMMANDS.length)] ?? assert.fail());
    default:
      return encodeCommand(header, drawCommand(draw, revision));
  }
}

function mutate(draw: Draw, valid: Uint8Array): Uint8Array {
  const bytes = Uint8Array.from(valid);
  const changes = 1 + draw(3);
  for (let n = 0; n < changes; n += 1) bytes[draw(bytes.length)] = draw(256);
  if (draw(3) === 0) return bytes.subarray(0, draw(bytes.length + 1));
  return draw(5) === 0 ? Uint8Array.of(...bytes, draw(256)) : bytes;
}

function rejectsOrDecodes(decode: (bytes: Uint8Array) => unknown, bytes: Uint8Array): boolean {
  try {
    decode(bytes);
    return true;
  } catch (error) {
    const input = Buffer.from(bytes).toString("hex");
    assert.ok(error instanceof DecodeError, `${decode.name}(${input}) threw ${error}`);
    return false;
  }
}

test("random bytes are rejected with DecodeError", () => {
  const draw = drawFrom(seededRandom(2));
  for (let round = 0; round < ROUNDS; round += 1) {
    const bytes = Uint8Array.from({ length: draw(60) }, () => draw(256));
    // Most formats begin with a version or tag of 1 to 4, so give some inputs a valid start.
    if (draw(2) === 0 && bytes.length > 1) bytes.set([1 + draw(4), draw(7)]);
    for (const decode of decoders) rejectsOrDecodes(decode, bytes);
  }
});

test("mutated bytes either decode or are rejected with DecodeError", () => {
  const draw = drawFrom(seededRandom(3));
  let rejected = 0;
  let decoded = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const bytes = mutate(draw, drawValid(draw));
    for (const decode of decoders) {
      if (rejectsOrDecodes(decode, bytes)) decoded += 1;
      else rejected += 1;
    }
  }
  // Check that the fuzzer produced both outcomes. Otherwise it tested only one branch.
  assert.ok(rejected > ROUNDS && decoded > ROUNDS / 10, `${rejected} rejected, ${decoded} decoded`);
});

// Tests that any value of a message type survives encoding and decoding.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  randomMessages,
  randomSnapshotBegin,
} from "../../../testing/transport/codec/random-message.ts";
import { toNodeId } from "../../raft/index.ts";
import { readSnapshotBegin, writeSnapshotBegin } from "../snapshot/frames.ts";
import { readPeerMessage, writePeerMessage } from "./peer-message.ts";
import { SegmentWriter } from "./segment-writer.ts";

const ROUNDS = 300;
const direction = { from: toNodeId(3), to: toNodeId(7) };

function encode(write: (out: SegmentWriter) => void): Uint8Array {
  const out = new SegmentWriter();
  write(out);
  return Uint8Array.from(Buffer.concat(out.finish()));
}

test("random messages of every type survive encoding and decoding", () => {
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const message of randomMessages(direction)) {
      const body = encode((out) => writePeerMessage(out, message));
      assert.deepEqual(readPeerMessage(message.type, body, direction), message);
    }
  }
});

test("a random snapshot announcement survives encoding and decoding", () => {
  for (let round = 0; round < ROUNDS; round += 1) {
    const begin = randomSnapshotBegin();
    assert.deepEqual(readSnapshotBegin(encode((out) => writeSnapshotBegin(out, begin))), begin);
  }
});

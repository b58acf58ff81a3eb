import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { frame } from "../../../testing/api/grpc/etcd.ts";
import { MessageReader } from "./framing.ts";

function* push(reader: MessageReader, piece: Buffer): Generator<Buffer> {
  reader.append(piece);
  for (let one = reader.take(); one !== null; one = reader.take()) yield one;
}

const texts = ["", "a", "a longer message", "b".repeat(300)];
const sent = Buffer.concat(texts.map((text) => frame(Buffer.from(text))));

test("messages arrive whole, however the body is split into pieces", () => {
  for (let size = 1; size <= sent.length; size += 1) {
    const reader = new MessageReader(1000);
    const got: string[] = [];
    for (let at = 0; at < sent.length; at += size) {
      for (const message of push(reader, sent.subarray(at, at + size))) got.push(`${message}`);
    }
    assert.deepEqual(got, texts, `pieces of ${size} bytes`);
  }
});

test("a message that is too long is rejected before its body arrives", () => {
  const reader = new MessageReader(10);
  const prefix = frame(Buffer.alloc(11)).subarray(0, 5);
  assert.throws(() => [...push(reader, prefix)], /request is too large/);
});

test("a compressed message without an encoding is rejected", () => {
  const compressed = frame(Buffer.from("a"));
  compressed[0] = 1;
  assert.throws(() => [...push(new MessageReader(10), compressed)], /unsupported compression/);
});

test("a message that arrives byte by byte takes no extra memory", () => {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const reader = new MessageReader(1_000_000);
  const framed = frame(Buffer.alloc(300_000));
  collect();
  const before = process.memoryUsage();
  for (let at = 0; at < framed.length - 1; at += 1) {
    for (const _ of push(reader, Buffer.from(framed.subarray(at, at + 1)))) assert.fail();
  }
  collect();
  assert.equal(reader.pendingBytes, framed.length - 1);
  const grown = process.memoryUsage().heapUsed - before.heapUsed;
  assert.ok(grown < 20_000_000, `${grown} bytes`);
});

test("one buffered byte after a long message doesn't keep that message in memory", () => {
  const reader = new MessageReader(1_000_000);
  const next = frame(Buffer.alloc(0));
  reader.append(Buffer.concat([frame(Buffer.alloc(300_000)), next]));
  reader.take();
  assert.equal(reader.take()?.buffer.byteLength, next.length);
});

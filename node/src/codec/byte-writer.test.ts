import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";

test("every written field is preserved when the writer's buffer grows", () => {
  for (let capacity = 0; capacity < 40; capacity += 1) {
    const bytes = new ByteWriter(capacity)
      .u8(1)
      .u16(0x0203)
      .u32(0x0405_0607)
      .u64(Number.MAX_SAFE_INTEGER)
      .bytes(Uint8Array.of(8, 9))
      .text("é")
      .raw(Uint8Array.of(10))
      .finish();
    const reader = new ByteReader(bytes);
    assert.equal(reader.u8(), 1);
    assert.equal(reader.u16(), 0x0203);
    assert.equal(reader.u32(), 0x0405_0607);
    assert.equal(reader.u64(), Number.MAX_SAFE_INTEGER);
    assert.deepEqual(reader.bytes(), Uint8Array.of(8, 9));
    assert.equal(reader.text(), "é");
    assert.deepEqual(reader.raw(1), Uint8Array.of(10));
    reader.end();
  }
});

test("pooled writers share a buffer without overwriting each other's bytes", () => {
  const first = new ByteWriter(8, "pooled").u32(1);
  const second = new ByteWriter(8, "pooled").u32(2).u32(3);
  first.u32(4);
  // The first writer outgrows its part of the buffer, which borders the second's.
  first.u32(5);
  const third = new ByteWriter(4, "pooled").u32(6);
  const results = [first, second, third].map((writer) => [...writer.finish()]);
  assert.deepEqual(results, [
    [0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 5],
    [0, 0, 0, 2, 0, 0, 0, 3],
    [0, 0, 0, 6],
  ]);
  assert.equal(second.finish().buffer, third.finish().buffer);
});

test("bytes that a writer returned from the shared buffer pool aren't overwritten by later writers", () => {
  const kept = Array.from({ length: 500 }, (_, n) => new ByteWriter(300, "pooled").u32(n).finish());
  assert.deepEqual(
    kept.map((bytes) => new ByteReader(bytes).u32()),
    kept.map((_, n) => n),
  );
});

test("a ByteWriter for a large message allocates its own buffer, even if it was asked to use the shared pool", () => {
  const bytes = new ByteWriter(100_000, "pooled").raw(new Uint8Array(100_000)).finish();
  assert.equal(bytes.buffer.byteLength, bytes.length);
});

test("a number that doesn't fit its field is rejected, never truncated", () => {
  const writer = new ByteWriter();
  for (const value of [-1, 0.5, Number.NaN]) {
    for (const field of ["u8", "u16", "u32", "u64"] as const) {
      assert.throws(() => writer[field](value), RangeError, `${field} ${value}`);
    }
  }
  assert.throws(() => writer.u8(2 ** 8), RangeError);
  assert.throws(() => writer.u16(2 ** 16), RangeError);
  assert.throws(() => writer.u32(2 ** 32), RangeError);
  assert.throws(() => writer.u64(2 ** 53), RangeError);
  assert.equal(writer.length, 0);
});

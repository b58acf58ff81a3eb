import assert from "node:assert/strict";
import { test } from "node:test";
import { Compare, RangeRequest, TxnRequest, WatchCreateRequest } from "./etcd-messages.ts";

function bytes(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(" ", ""), "hex");
}

const none = new Uint8Array(0);

test("messages are encoded and decoded byte for byte as etcd does it", () => {
  // Encodes result = 3, key = "a", mod_revision = 300, and range_end = "b" (field 64).
  const wire = bytes("08 03  1a 01 61  30 ac 02  82 04 01 62");
  const compare = Compare.decode(wire);
  assert.deepEqual(
    { ...compare, key: `${compare.key}`, rangeEnd: `${compare.rangeEnd}` },
    {
      ...{ result: 3, target: 0, key: "a", rangeEnd: "b" },
      targetUnion: { $case: "modRevision", value: 300n },
    },
  );
  assert.deepEqual(Buffer.from(Compare.encode(compare)), wire);
  assert.deepEqual(Buffer.from(RangeRequest.encode(RangeRequest.decode(none))), bytes(""));
});

test("the decoder accepts packed numbers and skips unknown fields", () => {
  for (const filters of ["28 00 28 01", "2a 02 00 01"]) {
    const request = WatchCreateRequest.decode(bytes(`${filters}  f8 3f 01  20 01`));
    assert.deepEqual([request.filters, request.progressNotify], [[0, 1], true]);
  }
  assert.deepEqual(WatchCreateRequest.decode(none).filters, []);
});

test("a message that is truncated, corrupt or nested too deeply is rejected", () => {
  assert.throws(() => Compare.decode(bytes("1a 05 61")));
  assert.throws(() => Compare.decode(bytes("0f")));
  assert.throws(() => TxnRequest.decode(bytes("0a 01 1a 01 61")), /longer than its message/);
  const nest = (inner: TxnRequest): TxnRequest => ({
    ...{ compare: [], failure: [] },
    success: [{ request: { $case: "requestTxn", value: inner } }],
  });
  let deep: TxnRequest = { compare: [], success: [], failure: [] };
  for (let depth = 0; depth < 140; depth += 1) deep = nest(deep);
  const wire = TxnRequest.encode(deep);
  assert.throws(() => TxnRequest.decode(wire), /more than 264 deep/);
});

test("a message with more parts than its reader allows is rejected", () => {
  const wire = bytes("12 02 22 00".repeat(4));
  assert.equal(TxnRequest.decode(wire, 9).success.length, 4);
  assert.throws(() => TxnRequest.decode(wire, 8), /too many parts/);
  assert.throws(() => WatchCreateRequest.decode(bytes("2a 02 00 01"), 2), /too many parts/);
});

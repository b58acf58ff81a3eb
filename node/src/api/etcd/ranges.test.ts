import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeResponse } from "@kvcluster/protocol/etcd";
import { bytes } from "../../../testing/api/grpc/requests.ts";
import { Scheduler } from "../../service/limits/scheduler.ts";
import { encodeRange } from "./ranges.ts";

test("a long list is encoded piece by piece, and is one message", async (t) => {
  const numbers = { createRevision: 1n, modRevision: 2n, version: 3n, lease: 0n };
  const kvs = Array.from({ length: 5_000 }, (_, i) => ({
    key: bytes(`${i}`),
    value: bytes("1"),
    ...numbers,
  }));
  const header = { clusterId: 1n, memberId: 2n, revision: 3n, raftTerm: 4n };
  const response = { header, kvs, more: true, count: 9_000n };
  const queue = new Scheduler().reads;
  const pieces = t.mock.method(queue, "run").mock;
  const encoded = await encodeRange(response, queue);
  assert.equal(pieces.callCount(), 3);
  const read = RangeResponse.encode(RangeResponse.decode(encoded));
  assert.ok(Buffer.compare(read, RangeResponse.encode(response)) === 0);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryNode } from "../../../testing/service/memory-node.ts";
import { toLogIndex } from "../../raft/index.ts";
import type { WriterRequest, WriterResponse } from "./messages.ts";
import { decodeRequest, encodeRequest, ResponseCodec } from "./wire.ts";

test("requests to the writer thread are unchanged by encoding and decoding", () => {
  const requests: readonly WriterRequest[] = [
    { type: "apply", index: toLogIndex(2 ** 40) },
    {
      type: "append",
      hardState: null,
      block: { firstIndex: 7, count: 1, bytes: Uint8Array.of(1) },
    },
    { type: "close" },
  ];
  assert.deepEqual(structuredClone(requests.map(encodeRequest)).map(decodeRequest), requests);
});

test("the writer thread's responses survive encoding, and those for ordinary writes are packed into arrays", () => {
  const [sender, receiver] = [new ResponseCodec(), new ResponseCodec()];
  const isPacked = (response: WriterResponse): boolean => {
    const wire = structuredClone(sender.encode(response));
    assert.deepEqual(receiver.decode(wire), structuredClone(response));
    return Array.isArray(wire);
  };
  const counts = { requests: 1, entries: 2, ms: 3 };
  const rest = { proposalResults: [4], leases: [], divergence: null, usage: Float64Array.of(5) };
  const applied = { type: "applied", ...counts, ...rest } as const;
  let summary = new MemoryNode().memory.status().state;
  assert.ok(isPacked({ type: "appended", ...counts, bytes: 6 }));
  assert.ok(!isPacked({ ...applied, summary }));
  const packed = Object.keys(summary).filter((name, at) => {
    summary = { ...summary, [name]: 100 + at };
    return isPacked({ ...applied, summary });
  });
  assert.deepEqual(packed.sort(), ["appliedIndex", "hash", "keys", "revision"]);
  const divergence = { index: toLogIndex(1), expected: 2, actual: 3 };
  assert.ok(!isPacked({ ...applied, summary, divergence }));
});

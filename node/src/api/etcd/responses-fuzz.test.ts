/** The hand-written encoders produce the same bytes as the general codec. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PutResponse, RangeResponse, TxnResponse, WatchResponse } from "@kvcluster/protocol/etcd";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { toRevision } from "../../kv/index.ts";
import type { AppliedEvent, Row } from "../../service/index.ts";
import { toHeader, toKeyValue } from "./keys.ts";
import { encodeEvents, encodeGet, encodeKeyValues, encodePut, encodePuts } from "./responses.ts";

const random = seededRandom(1);
const noWatchFields = WatchResponse.decode(new Uint8Array(0));

/** Picks a random power of two, or one less, since a varint's length can change there. */
function drawNumber(bitsMax = 54): number {
  const number = 2 ** Math.floor(random() * bitsMax) - Number(random() < 0.5);
  return Math.min(number, Number.MAX_SAFE_INTEGER);
}

function drawKey(): Row {
  const value = Buffer.alloc(drawNumber(19), `${random()}`);
  const metadata = {
    createRevision: toRevision(drawNumber()),
    modRevision: toRevision(drawNumber()),
    version: drawNumber(),
    lease: BigInt.asUintN(64, BigInt(drawNumber()) * BigInt(1 - drawNumber(12))),
  };
  const decrypts = random() < 0.7;
  return {
    key: Buffer.alloc(1 + drawNumber(12), "key"),
    metadata,
    valueBytes: random() < 0.9 ? value.length + 40 : 0,
    value: (allocate) => {
      const target = (decrypts && allocate?.(value.length)) || new Uint8Array(value.length);
      target.set(value);
      return target;
    },
  };
}

function drawEvent(): AppliedEvent {
  const row = drawKey();
  const { key } = row;
  const current = random() < 0.7 ? row : null;
  const previous = random() < 0.5 ? { ...drawKey(), key } : null;
  const type = current === null ? "delete" : "put";
  return { type, key, revision: row.metadata.modRevision, created: false, current, previous };
}

function toEvent({ key, revision, current, previous }: AppliedEvent): WatchResponse["events"][0] {
  const deleted = { key, value: new Uint8Array(0), modRevision: BigInt(revision) };
  return {
    type: current === null ? 1 : 0,
    kv: current ? toKeyValue(current) : { ...deleted, createRevision: 0n, version: 0n, lease: 0n },
    prevKv: previous ? toKeyValue(previous) : undefined,
  };
}

test("the specialized response encoders produce the same bytes as the generic protobuf codec, even after an error", () => {
  for (let round = 0; round < (isLong ? 2000 : 300); round += 1) {
    const revision = drawNumber();
    const clusterId = drawNumber().toString(16).padEnd(32, "0");
    const position = { clusterId, memberId: drawNumber(), term: drawNumber(), revision };
    const header = toHeader(position);
    const [keysOnly, succeeded, puts] = [random() < 0.2, random() < 0.5, drawNumber(8)];
    const [found, keys] = [drawKey(), Array.from({ length: drawNumber(4) }, drawKey)];
    assert.throws(() => encodeKeyValues([found, { ...found, value: () => assert.fail() }], false));
    const inner = { clusterId: 0n, memberId: 0n, revision: BigInt(revision), raftTerm: 0n };
    const response = { $case: "responsePut", value: { header: inner, prevKv: undefined } } as const;
    const kvs = keys.map((key) => toKeyValue(key, keysOnly));
    const watchId = BigInt(drawNumber()) - 2n;
    const events = Array.from({ length: drawNumber(3) }, drawEvent);
    const actual = [
      encodePut(position, revision),
      encodePuts(position, revision, { succeeded, puts }),
      encodeGet(position, revision, { found, keysOnly }),
      encodeKeyValues(keys, keysOnly),
      encodeEvents(position, revision, { watchId, events }),
    ];
    const expected = [
      PutResponse.encode({ header, prevKv: undefined }),
      TxnResponse.encode({ header, succeeded, responses: Array(puts).fill({ response }) }),
      RangeResponse.encode({ header, kvs: [toKeyValue(found, keysOnly)], more: false, count: 1n }),
      RangeResponse.encode({ header: undefined, kvs, more: false, count: 0n }),
      WatchResponse.encode({ ...noWatchFields, header, watchId, events: events.map(toEvent) }),
    ];
    assert.deepEqual(
      actual.map((bytes) => new Uint8Array(bytes)),
      expected,
      `round ${round}`,
    );
  }
});

/** Tests that the fixed limits of storage and transport fit the largest allowed settings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testConfig } from "../../testing/api/http/api.ts";
import { settings } from "../config/index.ts";
import { ROW_BYTES_MAX } from "../mvcc/snapshot/decoder.ts";
import { defaultTransportLimits } from "../transport/index.ts";

/** An upper bound on the bytes that a record, a command and encryption add to a key and value. */
const ADDED_BYTES = 256;

function largest(path: string): number {
  const schema = settings.find((setting) => setting.path === path)?.schema;
  return Number(Reflect.get(Object(schema), "maximum"));
}

test("the largest value under the longest key fits a row of a snapshot or backup", () => {
  const bytes = largest("limits.keyBytesMax") + largest("limits.valueBytesMax") + ADDED_BYTES;
  assert.ok(bytes <= ROW_BYTES_MAX, `${bytes} bytes`);
});

test("a prepared part of the largest write fits a row of a snapshot or backup", () => {
  // Leave as much again for the part's locks.
  assert.ok(2 * largest("limits.bodyBytesMax") <= ROW_BYTES_MAX);
});

test("the peer message size limit has room for a full Raft append plus the largest allowed write batch", () => {
  const batchBytes =
    largest("limits.bodyBytesMax") + largest("limits.batchOperationsMax") * ADDED_BYTES;
  const bytes = 2 * testConfig("/nowhere", []).raft.appendBytesMax + batchBytes;
  assert.ok(bytes <= defaultTransportLimits.frameBytesMax, `${bytes} bytes`);
});

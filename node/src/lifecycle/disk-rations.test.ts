import assert from "node:assert/strict";
import { test } from "node:test";
import type { Command } from "../kv/index.ts";
import { DiskRations } from "./disk-rations.ts";

const key = Uint8Array.of(1);
const condition = { type: "none" } as const;
const put: Command = { type: "put", key, value: new Uint8Array(600), condition };
const RATION_BYTES = 1_000;

const someone = (subject: string): { readonly issuer: string; readonly subject: string } => ({
  issuer: "i",
  subject,
});

/** Whether each of the commands is taken from this writer. */
const take = (rations: DiskRations, subject: string, ...commands: readonly Command[]): boolean[] =>
  commands.map((command) => rations.rejection(someone(subject), command, RATION_BYTES) === null);

test("who has stored their ration can still delete, and others can write", () => {
  const rations = new DiskRations({ monotonicMs: () => 0 });
  assert.deepEqual(take(rations, "greedy", put, put, put), [true, true, false]);
  const batch: Command = {
    type: "batch",
    operations: [{ type: "put", key, value: key }],
  };
  const lease: Command = { type: "grantLease", lease: 1n, ttlMs: 1, owner: "o", leasesMax: 9 };
  assert.deepEqual(take(rations, "greedy", batch, lease), [false, false]);
  const remove: Command = { type: "delete", key, condition };
  const clear: Command = { type: "batch", operations: [{ type: "delete", key }] };
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16) };
  const repeatable: Command = { type: "once", mark, command: { type: "delete", key, condition } };
  assert.deepEqual(take(rations, "greedy", remove, clear, repeatable), [true, true, true]);
  assert.deepEqual(take(rations, "modest", put, batch), [true, true]);
});

test("a ration is new after half an hour", () => {
  const clock = { nowMs: 5 };
  const rations = new DiskRations({ monotonicMs: () => clock.nowMs });
  assert.deepEqual(take(rations, "greedy", put, put, put), [true, true, false]);
  clock.nowMs += 30 * 60_000 - 1;
  assert.deepEqual(take(rations, "greedy", put), [false]);
  clock.nowMs += 1;
  assert.deepEqual(take(rations, "greedy", put), [true]);
});

test("more writers than can be counted share a ration", () => {
  const rations = new DiskRations({ monotonicMs: () => 0 });
  for (let i = 0; i < 10_000; i += 1) assert.deepEqual(take(rations, `${i}`, put), [true]);
  assert.deepEqual(take(rations, "late", put, put), [true, true]);
  assert.deepEqual(take(rations, "later", put), [false]);
  assert.deepEqual(take(rations, "0", put), [true]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Command } from "../kv/index.ts";
import { DiskAllowances } from "./disk-allowances.ts";

const key = Uint8Array.of(1);
const condition = { type: "none" } as const;
const put: Command = { type: "put", key, value: new Uint8Array(600), condition };
const ALLOWANCE_BYTES = 1_000;

function someone(subject: string): { readonly issuer: string; readonly subject: string } {
  return {
    issuer: "i",
    subject,
  };
}

/** Returns, for each command, whether it's accepted from this client. */
function take(
  allowances: DiskAllowances,
  subject: string,
  ...commands: readonly Command[]
): boolean[] {
  return commands.map(
    (command) => allowances.rejection(someone(subject), command, ALLOWANCE_BYTES) === null,
  );
}

test("a client that has used its disk allowance can still delete, and others can write", () => {
  const allowances = new DiskAllowances({ monotonicMs: () => 0 });
  assert.deepEqual(take(allowances, "greedy", put, put, put), [true, true, false]);
  const batch: Command = {
    type: "batch",
    operations: [{ type: "put", key, value: key }],
  };
  const lease: Command = { type: "grantLease", lease: 1n, ttlMs: 1, owner: "o", leasesMax: 9 };
  assert.deepEqual(take(allowances, "greedy", batch, lease), [false, false]);
  const remove: Command = { type: "delete", key, condition };
  const clear: Command = { type: "batch", operations: [{ type: "delete", key }] };
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16) };
  const repeatable: Command = {
    type: "idempotent",
    mark,
    command: { type: "delete", key, condition },
  };
  assert.deepEqual(take(allowances, "greedy", remove, clear, repeatable), [true, true, true]);
  assert.deepEqual(take(allowances, "modest", put, batch), [true, true]);
});

test("a client that has used up its allowance of disk space may write again after half an hour", () => {
  const clock = { nowMs: 5 };
  const allowances = new DiskAllowances({ monotonicMs: () => clock.nowMs });
  assert.deepEqual(take(allowances, "greedy", put, put, put), [true, true, false]);
  clock.nowMs += 30 * 60_000 - 1;
  assert.deepEqual(take(allowances, "greedy", put), [false]);
  clock.nowMs += 1;
  assert.deepEqual(take(allowances, "greedy", put), [true]);
});

test("clients beyond the tracking limit share one disk allowance", () => {
  const allowances = new DiskAllowances({ monotonicMs: () => 0 });
  for (let i = 0; i < 10_000; i += 1) assert.deepEqual(take(allowances, `${i}`, put), [true]);
  assert.deepEqual(take(allowances, "late", put, put), [true, true]);
  assert.deepEqual(take(allowances, "later", put), [false]);
  assert.deepEqual(take(allowances, "0", put), [true]);
});

test("a namespace can't use up the allowance of another one with the same subject", () => {
  const allowances = new DiskAllowances({ monotonicMs: () => 0 });
  const takes = (namespace: string): boolean =>
    allowances.rejection({ ...someone("a"), namespace }, put, ALLOWANCE_BYTES) === null;
  assert.deepEqual(["red/", "red/", "red/", "blue/"].map(takes), [true, true, false, true]);
  assert.deepEqual(take(allowances, "a", put), [true]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { type CommandResult, toRevision } from "../../kv/index.ts";
import type { ProposalResult } from "../../replica/index.ts";
import { packResults, unpackResults } from "./messages.ts";

const revision = toRevision(2 ** 40 + 7);
const results: readonly CommandResult[] = [
  { type: "put", revision, created: true },
  { type: "put", revision, created: false },
  { type: "put", revision, created: true, lease: 2n ** 64n - 1n },
  { type: "put", revision, created: false, lease: 2n ** 53n },
  { type: "put", revision, created: false, lease: 1n },
  { type: "granted", revision, lease: 2n ** 64n - 2n },
  { type: "deleted", revision, count: 12 },
  { type: "batch", revision, puts: 3, deletes: 128 },
  { type: "compacted", revision, compactRevision: toRevision(5) },
  { type: "verified", revision },
  { type: "settings", revision },
  { type: "repeated", revision, record: 2 ** 40 },
  { type: "failed", revision, code: "CONDITION_FAILED", current: toRevision(9) },
  { type: "failed", revision, code: "REVISION_IN_FUTURE", current: toRevision(0) },
];

test("every kind of command result survives packing and unpacking, in order", () => {
  const proposalResults: readonly ProposalResult[] = results.map((result, at) => ({
    sequence: 2 ** 32 - 1 - at,
    result,
  }));
  assert.deepEqual(unpackResults(packResults(proposalResults)), proposalResults);
  assert.deepEqual(unpackResults(packResults([])), []);
});

test("unpacking rejects unknown result and failure codes", () => {
  assert.throws(() => unpackResults([1, 99, 1, 0, 0]), /no command result.* 99/);
  assert.throws(() => unpackResults([1, 6, 1, 99, 0]), /no failure.* 99/);
});

/** Tests the watch and lock checkers with a wrong and a correct history for each kind of bug. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Entry, type KeyChange, type WatchOptions } from "@kvcluster/client";
import { findLockFaults } from "./lock-contest.test-kit.ts";
import type { RevisionChanges, Rule } from "./operation.test-kit.ts";
import { packValue } from "./padded-value.test-kit.ts";
import { Watcher } from "./watcher.test-kit.ts";

function encode(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function recordAt(revision: number) {
  return { value: `v${revision}`, modRevision: revision, createRevision: 1, version: revision };
}

/** A revision history: puts at revisions 1 to 3, a change to other keys, and a delete. */
const account: readonly RevisionChanges[] = [
  ...[1, 2, 3].map((revision) => ({
    revision,
    changes: [{ key: "r/a", record: recordAt(revision) }],
  })),
  { revision: 4, changes: [], isElsewhere: true },
  { revision: 5, changes: [{ key: "r/a", record: null }] },
];

function putAt(revision: number): KeyChange {
  const record = recordAt(revision);
  const key = encode("r/a");
  const entry = new Entry({ ...record, key, lease: null, value: encode(packValue(record.value)) });
  return { type: "put", key, entry, created: revision === 1, previous: null };
}

const deletion: KeyChange = {
  type: "delete",
  key: encode("r/a"),
  entry: null,
  created: false,
  previous: null,
};

/** Returns the rules that a watch violates if it reports these revisions. */
async function rulesOf(...revisions: readonly number[]): Promise<readonly Rule[]> {
  async function* watch({ signal }: WatchOptions = {}) {
    for (const revision of revisions) {
      yield { revision, changes: [revision === 5 ? deletion : putAt(revision)] };
    }
    await new Promise((resolve) => signal?.addEventListener("abort", resolve));
  }
  const violations = await new Watcher({ watch }, 1).compare(account);
  return violations.map(({ rule }) => rule);
}

test("the checker detects a watch that misses, repeats, reorders or invents changes", async () => {
  const rule = "a watch reports each change once";
  assert.deepEqual(await rulesOf(1, 2, 3, 5), []);
  assert.deepEqual(await rulesOf(1, 3, 5), [rule]);
  assert.deepEqual(await rulesOf(1, 2, 2, 3, 5), [rule]);
  assert.deepEqual(await rulesOf(2, 1, 3, 5), [rule]);
  assert.deepEqual(await rulesOf(1, 2, 3, 4, 5), [rule]);
  assert.deepEqual(await rulesOf(2, 3, 5), [rule]);
});

test("the checker detects two simultaneous lock holders and a fencing token that doesn't grow", () => {
  const held = (token: number, fromMs: number, untilMs: number) => ({ token, fromMs, untilMs });
  const rules = (...all: Parameters<typeof findLockFaults>[0]) =>
    findLockFaults(all).map(({ rule }) => rule);
  assert.deepEqual(rules(held(3, 0, 10), held(5, 10, 20), held(9, 25, 30)), []);
  assert.deepEqual(rules(held(3, 0, 10), held(5, 9, 20)), ["one holder at a time"]);
  assert.deepEqual(rules(held(3, 0, 10), held(3, 10, 20)), ["tokens grow"]);
});

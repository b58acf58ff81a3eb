import assert from "node:assert/strict";
import { test } from "node:test";
import { at, entry, inTerm } from "../../../testing/raft/test-entries.ts";
import { InvariantViolation } from "../index.ts";
import { PendingWrites, RaftLog } from "./log.ts";

test("a completed write marks its last entry and all earlier writes as durable", () => {
  const writes = new PendingWrites();
  writes.add(at(5), inTerm(1));
  writes.add(at(7), inTerm(1));
  assert.equal(writes.complete(at(7), inTerm(1)), 7);
  assert.equal(writes.length, 0);
});

test("a completed write marks only its entries that weren't truncated as durable", () => {
  const writes = new PendingWrites();
  writes.add(at(9), inTerm(2));
  writes.truncateTo(at(6));
  assert.equal(writes.complete(at(9), inTerm(2)), 6);
});

test("if an entry is written twice, completing the first write doesn't make it durable", () => {
  const writes = new PendingWrites();
  writes.add(at(9), inTerm(2));
  writes.truncateTo(at(8));
  writes.add(at(9), inTerm(3));
  writes.truncateTo(at(8));
  writes.add(at(9), inTerm(2));
  assert.equal(writes.complete(at(9), inTerm(2)), 8);
  assert.equal(writes.complete(at(9), inTerm(3)), 8);
  assert.equal(writes.complete(at(9), inTerm(2)), 9);
});

test("completing a write that isn't in flight marks nothing as durable", () => {
  const writes = new PendingWrites();
  writes.add(at(9), inTerm(2));
  assert.equal(writes.complete(at(9), inTerm(3)), null);
  assert.equal(writes.complete(at(8), inTerm(2)), null);
  assert.equal(writes.length, 1);
});

test("the list of pending log writes drops completed ones, so it doesn't grow over time", () => {
  const writes = new PendingWrites();
  for (let index = 1; index <= 10_000; index += 1) {
    writes.add(at(index), inTerm(1));
    if (index > 3) assert.equal(writes.complete(at(index - 3), inTerm(1)), index - 3);
  }
  assert.equal(writes.length, 3);
});

function logOf(...terms: number[]): RaftLog {
  const log = new RaftLog({
    compactedIndex: at(0),
    compactedTerm: inTerm(0),
    termRuns: [],
    lastIndex: at(0),
  });
  for (const [n, term] of terms.entries()) log.append(entry(n + 1, term));
  return log;
}

test("the log knows the term of every uncompacted index, even if the entry isn't cached", () => {
  const log = new RaftLog({
    compactedIndex: at(100),
    compactedTerm: inTerm(3),
    termRuns: [
      { index: at(101), term: inTerm(3) },
      { index: at(150), term: inTerm(5) },
    ],
    lastIndex: at(200),
  });
  assert.equal(log.term(at(99)), null);
  assert.equal(log.term(at(100)), 3);
  assert.equal(log.term(at(149)), 3);
  assert.equal(log.term(at(200)), 5);
  assert.equal(log.term(at(201)), null);
  assert.ok(!log.holds(at(200)));
  assert.equal(log.persistedIndex, 200);
});

test("a restored log with a gap after its compacted prefix is rejected", () => {
  const termRuns = [{ index: at(12), term: inTerm(3) }];
  const restore = { compactedIndex: at(10), compactedTerm: inTerm(1), termRuns, lastIndex: at(20) };
  assert.throws(() => new RaftLog(restore), InvariantViolation);
});

test("the log still knows its last index and term after all of its entries are compacted", () => {
  const log = logOf(1, 1, 2);
  log.compact(at(3), inTerm(2));
  assert.equal(log.lastTerm, 2);
  assert.equal(log.lastIndex, 3);
  assert.equal(log.firstIndex, 4);
  log.append(entry(4, 2));
  assert.equal(log.term(at(4)), 2);
  log.compact(at(2), inTerm(1));
  assert.equal(log.compactedIndex, 3);
});

test("compacting with a term that doesn't match the log fails an assertion", () => {
  assert.throws(() => logOf(1, 1, 2).compact(at(3), inTerm(1)), InvariantViolation);
});

test("entries are durable only after their write completes, and truncation undoes that", () => {
  const log = logOf(1, 1);
  log.writeIssued();
  log.append(entry(3, 1));
  log.writeIssued();
  assert.equal(log.persistedIndex, 0);
  log.writePersisted(at(2), inTerm(1));
  assert.equal(log.persistedIndex, 2);
  log.writePersisted(at(3), inTerm(1));
  log.truncateFrom(at(2));
  assert.equal(log.persistedIndex, 1);
});

test("after a snapshot replaces the log, in-flight writes mark nothing beyond it as durable", () => {
  const log = logOf(1, 1, 1);
  log.writeIssued();
  log.reset(at(50), inTerm(7));
  log.append(entry(51, 7));
  log.writePersisted(at(3), inTerm(1));
  assert.equal(log.persistedIndex, 50);
  assert.equal(log.lastTerm, 7);
});

test("reading the same log range twice returns the same array, until an entry is appended", () => {
  const log = logOf(1, 1, 1);
  assert.equal(log.slice(at(2), 100), log.slice(at(2), 100));
  log.append(entry(4, 1));
  assert.equal(log.slice(at(2), 100).length, 3);
});

test("conflict hints skip whole terms, at both the leader and the follower", () => {
  const log = logOf(1, 1, 2, 2, 2, 5);
  assert.deepEqual(log.lastAtMost(at(6), inTerm(4)), { index: 5, term: 2 });
  assert.deepEqual(log.lastAtMost(at(6), inTerm(1)), { index: 2, term: 1 });
});

test("the conflict hint is the compacted index if all remaining entries have later terms", () => {
  const log = logOf(1, 1, 4, 4);
  log.compact(at(2), inTerm(1));
  assert.deepEqual(log.lastAtMost(at(4), inTerm(3)), { index: 2, term: 1 });
});

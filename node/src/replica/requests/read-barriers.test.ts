import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import { appliedUpTo, at, endOf, granted, statusWith } from "../../../testing/replica/replica.ts";
import { toTerm } from "../../raft/index.ts";
import { requestKind } from "./pending-requests.ts";
import { ReadBarriers } from "./read-barriers.ts";

const STATUS = statusWith();
const term = appliedUpTo(1).summary.appliedTerm;

function query(reads: ReadBarriers, nowMs: number = 0): number {
  const [input] = reads.route(STATUS, nowMs);
  assert.ok(input?.type === "readIndex");
  assert.equal(requestKind(input.id), "read");
  return input.id;
}

test("reads that arrive together share one ReadIndex request, and wait until the returned index is applied", async () => {
  const reads = new ReadBarriers(10);
  const two = [reads.wait(deadlineAt(1000)), reads.wait(deadlineAt(1000))];
  const id = query(reads);
  assert.deepEqual(reads.route(STATUS, 0), []);
  reads.accepted(granted({ id, index: at(5), term }), appliedUpTo(4).summary);
  assert.equal(await endOf(Promise.race(two)), "pending");
  reads.applied(appliedUpTo(5));
  assert.deepEqual(await endOf(Promise.all(two)), [5, 5]);
  assert.equal(reads.pending, 0);
});

test("a read that arrives after a ReadIndex request was sent waits for the next ReadIndex request", async () => {
  const reads = new ReadBarriers(10);
  const first = reads.wait(deadlineAt(1000));
  const id = query(reads);
  const second = reads.wait(deadlineAt(1000));
  reads.accepted(granted({ id, index: at(1), term }), appliedUpTo(1).summary);
  assert.equal(await endOf(first), 1);
  assert.equal(await endOf(second), "pending");
  assert.notEqual(query(reads), id);
});

test("a dropped read barrier is requested again at the next tick, not before", async () => {
  const reads = new ReadBarriers(10);
  const read = reads.wait(deadlineAt(1000));
  reads.rejected([{ id: query(reads), reason: "readDropped", detail: "test" }]);
  assert.deepEqual(reads.route(STATUS, 0), []);
  reads.tick(STATUS, 1);
  reads.accepted(granted({ id: query(reads), index: at(3), term }), appliedUpTo(3).summary);
  assert.equal(await endOf(read), 3);
});

test("reads are rejected at their deadline, at the limit and at shutdown", async () => {
  const reads = new ReadBarriers(2);
  const short = reads.wait(deadlineAt(10));
  const long = reads.wait(deadlineAt(100));
  assert.equal(await endOf(reads.wait(deadlineAt(100))), "OVERLOADED");
  const id = query(reads);
  reads.tick(STATUS, 10);
  assert.equal(await endOf(short), "DEADLINE_EXCEEDED");
  reads.abandon("CORRUPT", "test");
  assert.equal(await endOf(long), "CORRUPT");
  reads.accepted(granted({ id, index: at(1), term }), appliedUpTo(1).summary);
  assert.equal(reads.pending, 0);
});

test("a read that times out reports whether it waited for the quorum or for this node", async () => {
  const reads = new ReadBarriers(10);
  const confirmed = reads.wait(deadlineAt(10));
  reads.accepted(granted({ id: query(reads), index: at(5), term }), appliedUpTo(4).summary);
  const unconfirmed = reads.wait(deadlineAt(10));
  query(reads);
  reads.tick(STATUS, 10);
  await Promise.all([
    assert.rejects(confirmed, /this node lags behind: it hadn't applied entry 5/),
    assert.rejects(unconfirmed, /no quorum confirmed/),
  ]);
});

test("the staleness of a node's data is measured from when it sent a ReadIndex request, not from the response", async () => {
  const reads = new ReadBarriers(10);
  const read = reads.wait(deadlineAt(1000));
  assert.equal(reads.ageMs(100), null);
  const id = query(reads, 100);
  reads.accepted(granted({ id, index: at(5), term }), appliedUpTo(4).summary);
  assert.equal(reads.ageMs(900), null, "this node still lacks an entry");
  reads.tick(STATUS, 1000);
  assert.equal(await endOf(read), "DEADLINE_EXCEEDED");
  reads.applied(appliedUpTo(5));
  assert.equal(reads.ageMs(1100), 1000, "no read waits, but the barrier still counts");
});

test("a read doesn't wait for an index that the next leader's log doesn't reach", async () => {
  const reads = new ReadBarriers(10);
  const read = reads.wait(deadlineAt(1000));
  reads.accepted(granted({ id: query(reads), index: at(9), term }), appliedUpTo(4).summary);
  reads.replaced({ ...appliedUpTo(5).summary, appliedTerm: toTerm(term + 1) });
  assert.deepEqual([await endOf(read), reads.ageMs(7)], [5, 7]);
});

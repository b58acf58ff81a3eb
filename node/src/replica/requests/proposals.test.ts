import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import { endOf } from "../../../testing/replica/replica.ts";
import {
  type Command,
  type CommandResult,
  encodeCommand,
  type Revision,
  readHeader,
  toRevision,
} from "../../kv/index.ts";
import { toTerm } from "../../raft/index.ts";
import { lateOutcomeOf } from "../api.ts";
import { Cancellation } from "../deadline.ts";
import { ProposalTable } from "./proposals.ts";

const term = toTerm(1);
const limits = { proposalsMax: 3, proposalBytesMax: 100 };

function encode(sequence: number): Uint8Array {
  return Uint8Array.of(sequence);
}

const result: CommandResult = { type: "put", revision: 7 as Revision, created: true };

test("a proposal is sent once, and matched to its result by sequence number", async () => {
  const table = new ProposalTable(limits, 0);
  const promise = table.add(deadlineAt(1000), encode);
  const [routed, ...others] = table.takeParked(term, 0);
  assert.equal(others.length, 0);
  assert.deepEqual(table.takeParked(term, 0), []);
  assert.equal(await endOf(promise), "pending");
  table.settle([{ sequence: routed?.sequence ?? -1, result }]);
  assert.deepEqual(await endOf(promise), result);
  assert.equal(table.pending, 0);
  assert.equal(table.settled, 1);
});

test("proposals above the count or byte limit are rejected, unless they're exempt", async () => {
  const counted = new ProposalTable({ ...limits, proposalsMax: 1 }, 0);
  counted.add(deadlineAt(1000), encode).catch(assert.fail);
  assert.equal(await endOf(counted.add(deadlineAt(1000), encode)), "OVERLOADED");
  assert.equal(await endOf(counted.add(deadlineAt(1000), encode, true)), "pending");
  const weighed = new ProposalTable({ ...limits, proposalBytesMax: 5 }, 0);
  weighed.add(deadlineAt(1000), () => new Uint8Array(5)).catch(assert.fail);
  assert.equal(await endOf(weighed.add(deadlineAt(1000), encode)), "OVERLOADED");
  weighed.settle([{ sequence: 0, result }]);
  assert.equal(await endOf(weighed.add(deadlineAt(1000), encode)), "pending");
});

test("a timeout gives NO_LEADER before a proposal is sent, and OUTCOME_UNKNOWN after", async () => {
  const table = new ProposalTable(limits, 0);
  const left = table.add(deadlineAt(10), encode);
  table.takeParked(term, 0);
  const parked = table.add(deadlineAt(10), encode);
  const later = table.add(deadlineAt(11), encode);
  table.expire(10);
  assert.equal(await endOf(left), "OUTCOME_UNKNOWN");
  assert.equal(await endOf(parked), "NO_LEADER");
  assert.equal(await endOf(later), "pending");
  assert.equal(table.failed, 2);
});

test("an expired proposal is never sent, even if no tick has run since its deadline", async () => {
  const table = new ProposalTable(limits, 0);
  const expired = table.add(deadlineAt(10), encode);
  const timely = table.add(deadlineAt(11), encode);
  const routed = table.takeParked(term, 10);
  assert.deepEqual(
    routed.map(({ sequence }) => sequence),
    [1],
  );
  assert.equal(await endOf(expired), "DEADLINE_EXCEEDED");
  assert.equal(await endOf(timely), "pending");
});

test("a proposal that a leader rejected is requeued, and fails with a definite error at shutdown", async () => {
  const table = new ProposalTable(limits, 0);
  const promise = table.add(deadlineAt(10), encode);
  table.takeParked(term, 0);
  table.park(0);
  assert.equal(table.hasParked, true);
  table.abandon("SHUTTING_DOWN", "test");
  assert.equal(await endOf(promise), "SHUTTING_DOWN");
  assert.deepEqual(table.takeParked(term, 0), []);
});

test("a proposal that timed out is neither resolved nor requeued later", async () => {
  const table = new ProposalTable(limits, 0);
  const promise = table.add(deadlineAt(10), encode);
  table.takeParked(term, 0);
  table.expire(10);
  table.settle([{ sequence: 0, result }]);
  table.park(0);
  assert.equal(await endOf(promise), "OUTCOME_UNKNOWN");
  assert.equal(table.hasParked, false);
});

test("sequence numbers beyond 32 bits still identify their proposals", async () => {
  const table = new ProposalTable(limits, 2 ** 32 - 1);
  const sequences: number[] = [];
  const note = (sequence: number): Uint8Array => {
    sequences.push(sequence);
    const command: Command = { type: "compact", revision: toRevision(1) };
    return encodeCommand({ origin: 1, sequence, timestampMs: 0 }, command);
  };
  const promises = [table.add(deadlineAt(10), note), table.add(deadlineAt(10), note)];
  assert.deepEqual(sequences, [2 ** 32 - 1, 2 ** 32]);
  const [last, next] = table.takeParked(term, 0).map(({ data }) => readHeader(data).sequence);
  table.settle([{ sequence: next ?? -1, result }]);
  assert.deepEqual(await Promise.all(promises.map(endOf)), ["pending", result]);
  table.settle([{ sequence: last ?? -1, result }]);
  assert.equal(table.pending, 0);
});

test("the eventual outcome of a timed-out proposal is still reported, but only for a limited number of recent ones", async () => {
  const table = new ProposalTable(limits, 0);
  const lates = [];
  for (let i = 0; i <= limits.proposalsMax; i += 1) {
    lates.push(table.add(deadlineAt(10), encode).catch(lateOutcomeOf));
    table.takeParked(term, 0);
    table.expire(10);
  }
  table.settle([0, 1].map((sequence) => ({ sequence, result })));
  table.dismiss(2, term);
  // Simulate a snapshot install: the last proposal may be in it, so its outcome is unknown.
  table.doubt();
  table.revive(toTerm(2));
  assert.deepEqual(await Promise.all(lates.map(endOf)), ["pending", result, null, "pending"]);
});

test("a cancellation drops a proposal only if it hasn't been sent", async () => {
  const table = new ProposalTable({ proposalsMax: 2, proposalBytesMax: 100 });
  const cancellation = new Cancellation();
  const add = () => table.add(deadlineAt(100, cancellation), () => Uint8Array.of(1));
  const sent = assert.rejects(add(), { code: "OUTCOME_UNKNOWN" });
  table.takeParked(toTerm(1), 0);
  const unsent = assert.rejects(add(), { code: "DEADLINE_EXCEEDED" });
  cancellation.cancel();
  table.expire(1, true);
  assert.equal(table.pending, 1);
  table.expire(100, true);
  await Promise.all([sent, unsent]);
});

test("without a leader, proposals that have failed aren't kept in memory", async () => {
  const table = new ProposalTable(limits, 0);
  const [first, second] = [table.add(deadlineAt(10), encode), table.add(deadlineAt(20), encode)];
  table.expire(10);
  assert.equal(await endOf(first), "NO_LEADER");
  assert.equal(table.hasParked, true);
  table.expire(20);
  assert.equal(await endOf(second), "NO_LEADER");
  assert.equal(table.hasParked, false);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { at, inTerm } from "../../testing/raft/test-entries.ts";
import {
  acknowledgement,
  loneLeader,
  loneMember,
  persist,
  proposals,
  received,
} from "../../testing/raft/test-member.ts";
import type { Effects, Input, Raft } from "./index.ts";

test("a thousand proposals in one step are one write and one message per follower", () => {
  const raft = loneLeader();
  raft.step([received(acknowledgement(2, 2, 4)), received(acknowledgement(3, 2, 4))]);
  const effects = raft.step(proposals(1_000, 256));
  assert.equal(effects.write?.entries.length, 1_000);
  assert.equal(effects.accepted.length, 1_000);
  assert.deepEqual(
    effects.messages.map((m) => [m.type, m.to]),
    [
      ["appendEntries", 2],
      ["appendEntries", 3],
    ],
  );
  const [one, two] = effects.messages;
  assert.ok(one?.type === "appendEntries" && two?.type === "appendEntries");
  // Both messages share one array, so that a transport encodes it only once.
  assert.equal(one.entries, two.entries);
});

test("an append is bounded in bytes, but never empty when there is something to send", () => {
  const raft = loneLeader({ appendBytesMax: 1000 });
  raft.step([received(acknowledgement(2, 2, 4))]);
  const { messages } = raft.step([...proposals(5, 400), ...proposals(1, 5000, 6)]);
  const sizes = messages.flatMap((m) =>
    m.type === "appendEntries" && m.to === 2 ? [m.entries.length] : [],
  );
  assert.deepEqual(sizes, [2, 2, 1, 1]);
});

/** Returns the number of entries in each append to the member `to`. */
function entriesTo(to: number, { messages }: Effects): number[] {
  return messages.flatMap((m) =>
    m.type === "appendEntries" && m.to === to ? [m.entries.length] : [],
  );
}

/** Returns a leader whose followers have acknowledged its initial no-op entry, at index 4. */
function replicatingLeader(): Raft {
  const raft = loneLeader({ appendBytesMax: 1000, appendsAheadMax: 2 });
  raft.step([received(acknowledgement(2, 2, 4)), received(acknowledgement(3, 2, 4))]);
  return raft;
}

test("with two appends in flight, new entries are batched until a response arrives", () => {
  const raft = replicatingLeader();
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), [1]);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), [1]);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), []);
  assert.deepEqual(entriesTo(2, raft.step(proposals(2, 10))), []);
  const responded = raft.step([received(acknowledgement(2, 2, 5))]);
  assert.deepEqual(entriesTo(2, responded), [3]);
  assert.deepEqual(entriesTo(3, responded), [], "its own two have no response");
});

test("the leader sends queued entries once the first is on its own disk, without waiting for the follower's reply", () => {
  const raft = replicatingLeader();
  raft.step(proposals(1, 10));
  raft.step(proposals(1, 10));
  raft.step(proposals(1, 10));
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), []);
  const own = (index: number): Input => ({ type: "persisted", index: at(index), term: inTerm(2) });
  assert.deepEqual(entriesTo(2, raft.step([own(6)])), [], "those that left");
  assert.deepEqual(entriesTo(2, raft.step([own(7)])), [2]);
});

test("new entries are also batched while one large append is in flight", () => {
  const raft = loneLeader({ appendBytesMax: 100_000, appendsAheadMax: 2 });
  raft.step([received(acknowledgement(2, 2, 4))]);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 8192))), [1]);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), []);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), []);
  assert.deepEqual(entriesTo(2, raft.step([received(acknowledgement(2, 2, 5))])), [2]);
});

test("the leader sends queued entries as soon as they fill an append message, without waiting for a response", () => {
  const raft = replicatingLeader();
  raft.step(proposals(1, 10));
  raft.step(proposals(1, 10));
  assert.deepEqual(entriesTo(2, raft.step(proposals(3, 400))), [2]);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 600))), [2], "400 and 600 bytes fill it");
});

test("the leader sends a new commit index at once, unless it can go with entries that are waiting to be sent", () => {
  const raft = replicatingLeader();
  raft.step(proposals(1, 10));
  raft.step(proposals(1, 10));
  persist(raft);
  const committed = raft.step([received(acknowledgement(3, 2, 6))]);
  assert.deepEqual([entriesTo(2, committed), entriesTo(3, committed)], [[0], [0]]);
  raft.step(proposals(1, 10));
  persist(raft);
  assert.deepEqual(entriesTo(2, raft.step(proposals(1, 10))), []);
  const again = raft.step([received(acknowledgement(3, 2, 7))]);
  assert.equal(raft.status().commitIndex, 7);
  assert.deepEqual(entriesTo(2, again), []);
  assert.deepEqual(entriesTo(2, raft.step([received(acknowledgement(2, 2, 6))])), [1]);
});

test("uncommitted proposals are limited in bytes, but a single one of any size is accepted", () => {
  const raft = loneLeader({ uncommittedBytesMax: 100 });
  const first = raft.step([...proposals(1, 500), ...proposals(1, 1, 2)]);
  assert.deepEqual(
    first.accepted.map(({ id }) => id),
    [1],
  );
  assert.deepEqual(
    first.rejected.map(({ id, reason }) => [id, reason]),
    [[2, "overloaded"]],
  );
  persist(raft);
  raft.step([received(acknowledgement(2, 2, 5))]);
  const again = raft.step([...proposals(2, 50, 3), ...proposals(1, 1, 5)]);
  assert.deepEqual(
    again.accepted.map(({ id }) => id),
    [3, 4],
  );
  assert.deepEqual(
    again.rejected.map(({ id, reason }) => [id, reason]),
    [[5, "overloaded"]],
  );
});

test("a follower rejects a proposal with notLeader", () => {
  const { rejected, write } = loneMember().step(proposals(1, 1));
  assert.equal(rejected[0]?.reason, "notLeader");
  assert.equal(write, null);
});

test("a proposal meant for one term is appended in that term or rejected", () => {
  const raft = loneLeader();
  const proposal = (id: number, term: number): Input => ({
    type: "propose",
    id,
    data: new Uint8Array(1),
    term: inTerm(term),
  });
  const { accepted, rejected } = raft.step([proposal(1, 1), proposal(2, 2), proposal(3, 3)]);
  assert.deepEqual(accepted, [{ id: 2, index: 5, term: 2 }]);
  assert.deepEqual(
    rejected.map(({ id, reason }) => [id, reason]),
    [
      [1, "notLeader"],
      [3, "notLeader"],
    ],
  );
});

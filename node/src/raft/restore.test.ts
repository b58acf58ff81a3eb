import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultOptions, testMember } from "../../testing/raft/test-cluster.ts";
import { at, inTerm } from "../../testing/raft/test-entries.ts";
import { ticks } from "../../testing/raft/test-member.ts";
import {
  createRaft,
  encodeConfiguration,
  InvariantViolation,
  type RaftRestore,
  toNodeId,
} from "./index.ts";

const restore: RaftRestore = {
  id: toNodeId(1),
  hardState: { currentTerm: inTerm(4), votedFor: toNodeId(2) },
  compactedIndex: at(10),
  compactedTerm: inTerm(2),
  termRuns: [{ index: at(11), term: inTerm(3) }],
  lastIndex: at(20),
  appliedIndex: at(15),
  configuration: { members: [testMember(1)] },
  configurationIndex: at(1),
  configurationEntries: [],
};

function restored(change: Partial<RaftRestore>): ReturnType<typeof createRaft> {
  return createRaft(defaultOptions, { ...restore, ...change }, () => 0);
}

test("a restored member is a follower that kept its term and vote", () => {
  const { role, term, votedFor, commitIndex, persistedIndex } = restored({}).status();
  assert.deepEqual(
    { role, term, votedFor, commitIndex, persistedIndex },
    {
      role: "follower",
      term: 4,
      votedFor: 2,
      commitIndex: 15,
      persistedIndex: 20,
    },
  );
});

test("after a restart, the latest membership in the log takes effect even if it hasn't been applied yet", () => {
  const data = encodeConfiguration({ members: [testMember(1), testMember(16)] });
  const entry = { index: at(16), term: inTerm(3), type: "configuration", data } as const;
  const { configuration, configurationIndex } = restored({
    configurationEntries: [entry],
  }).status();
  assert.equal(configuration.members.length, 2);
  assert.equal(configurationIndex, 16);
});

test("an inconsistent state on disk is rejected", () => {
  assert.throws(() => restored({ appliedIndex: at(21) }), InvariantViolation);
  assert.throws(() => restored({ appliedIndex: at(9) }), InvariantViolation);
  const old = { currentTerm: inTerm(2), votedFor: null };
  assert.throws(() => restored({ hardState: old }), InvariantViolation);
  const options = { ...defaultOptions, electionTimeoutTicks: 1 };
  assert.throws(() => createRaft(options, restore, () => 0), InvariantViolation);
});

test("a restarted node whose log has its promotion and its removal, both unapplied, still starts an election", () => {
  const configurationAt = (index: number, ids: readonly number[]) => {
    const data = encodeConfiguration({ members: ids.map((id) => testMember(id)) });
    return { index: at(index), term: inTerm(3), type: "configuration", data } as const;
  };
  const raft = restored({
    configuration: { members: [testMember(1, "learner"), testMember(2)] },
    configurationEntries: [configurationAt(16, [1, 2]), configurationAt(20, [2])],
  });
  const { messages } = raft.step(ticks(defaultOptions.electionTimeoutTicks));
  assert.deepEqual(
    messages.map(({ type, to }) => [type, to]),
    [["requestPreVote", 2]],
  );
});

test("a member that isn't a voter in its own configuration never campaigns", () => {
  for (const members of [[], [testMember(1, "learner"), testMember(2)], [testMember(2)]]) {
    const raft = restored({ configuration: { members } });
    const effects = raft.step(Array.from({ length: 50 }, () => ({ type: "tick" as const })));
    assert.deepEqual(effects.messages, []);
    assert.equal(raft.status().role, "learner");
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { requestVote } from "../../../testing/raft/paper.ts";
import { testMember } from "../../../testing/raft/test-cluster.ts";
import { at, inTerm } from "../../../testing/raft/test-entries.ts";
import { loneMember, received } from "../../../testing/raft/test-member.ts";
import { encodeConfiguration, type RaftRestore } from "../index.ts";

/** Reports whether a node votes for a candidate whose log is shorter and has an older term. */
function votes(restore: Partial<RaftRestore>): boolean {
  const raft = loneMember(
    {},
    {
      termRuns: [
        { index: at(4), term: inTerm(1) },
        { index: at(5), term: inTerm(2) },
      ],
      ...restore,
      lastIndex: at(6),
      hardState: { currentTerm: inTerm(2), votedFor: null },
    },
  );
  const { messagesAfterWrite } = raft.step([received(requestVote(3, [4, 1]))]);
  const [response] = messagesAfterWrite;
  return response?.type === "requestVoteResponse" && response.voteGranted;
}

const others = [testMember(2), testMember(3), testMember(4)];

function removalAt(index: number): Partial<RaftRestore> {
  const data = encodeConfiguration({ members: others });
  const entry = { index: at(index), term: inTerm(2), type: "configuration", data } as const;
  return { configurationEntries: [entry] };
}

test("a voter rejects a candidate whose log is behind its own", () => {
  assert.equal(votes({}), false);
});

test("a voter with an uncommitted removal ignores its log from that entry on when it checks if a candidate is up to date", () => {
  assert.equal(votes(removalAt(5)), true);
  assert.equal(votes(removalAt(6)), false);
});

test("a learner considers only its committed log entries when it checks whether a candidate is up to date", () => {
  const configuration = { members: [testMember(1, "learner"), ...others] };
  assert.equal(votes({ configuration }), true);
  assert.equal(votes({ configuration, appliedIndex: at(5) }), false);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { testMember } from "../../../testing/raft/test-cluster.ts";
import { at } from "../../../testing/raft/test-entries.ts";
import { InvariantViolation, toNodeId } from "../index.ts";
import { ConfigurationHistory } from "./history.ts";

function voters(...ids: number[]): { members: ReturnType<typeof testMember>[] } {
  return {
    members: ids.map((id) => testMember(id)),
  };
}

test("the newest configuration is in force, and truncating it restores the previous one", () => {
  const history = new ConfigurationHistory(at(1), voters(1, 2, 3));
  history.append(at(5), voters(1, 2));
  history.append(at(9), voters(1));
  assert.deepEqual(history.voters, [1]);
  history.truncateFrom(at(9));
  assert.deepEqual(history.voters, [1, 2]);
  assert.equal(history.index, 5);
  history.truncateFrom(at(2));
  assert.deepEqual(history.voters, [1, 2, 3]);
});

test("truncating the log doesn't undo a membership change that has already been applied", () => {
  const history = new ConfigurationHistory(at(1), voters(1, 2, 3));
  history.append(at(5), voters(1, 2));
  history.forgetBefore(at(7));
  history.truncateFrom(at(2));
  assert.deepEqual(history.voters, [1, 2]);
});

test("the membership history tells whether a log range has a change, and which members were removed after an index", () => {
  const history = new ConfigurationHistory(at(1), voters(1, 2, 3));
  history.append(at(5), voters(1, 2));
  assert.ok(history.hasChangeIn(at(4), at(5)));
  assert.ok(!history.hasChangeIn(at(5), at(9)));
  assert.deepEqual(history.membersRemovedAfter(at(4)), [3]);
  assert.deepEqual(history.membersRemovedAfter(at(5)), []);
});

test("a voter's removal is reported as pending from when it's appended to the log until it's committed", () => {
  const history = new ConfigurationHistory(at(1), voters(1, 2, 3));
  history.append(at(5), voters(1, 2));
  assert.ok(history.losesVote(toNodeId(3), at(4)));
  assert.ok(!history.losesVote(toNodeId(3), at(5)));
  assert.ok(!history.losesVote(toNodeId(2), at(4)));
  assert.ok(!history.losesVote(toNodeId(4), at(4)));
});

test("a snapshot inside the log replaces earlier configurations and keeps later ones", () => {
  const history = new ConfigurationHistory(at(1), voters(1));
  history.append(at(5), voters(1, 2));
  history.append(at(9), voters(1, 2, 3));
  history.rebase(at(7), at(5), voters(1, 2));
  assert.deepEqual(history.voters, [1, 2, 3]);
  history.truncateFrom(at(8));
  assert.deepEqual(history.voters, [1, 2]);
});

test("appending a configuration out of log order fails an assertion", () => {
  const history = new ConfigurationHistory(at(4), voters(1));
  assert.throws(() => history.append(at(4), voters(1, 2)), InvariantViolation);
});

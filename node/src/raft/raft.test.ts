import assert from "node:assert/strict";
import { test } from "node:test";
import { requestVote } from "../../testing/raft/paper.ts";
import { defaultOptions, testMember } from "../../testing/raft/test-cluster.ts";
import { at, entry, inTerm } from "../../testing/raft/test-entries.ts";
import {
  acknowledgement,
  append,
  loneLeader,
  loneMember,
  persist,
  proposals,
  received,
  ticks,
} from "../../testing/raft/test-member.ts";
import {
  type Effects,
  encodeConfiguration,
  type Input,
  InvariantViolation,
  type SnapshotMetadata,
  toNodeId,
} from "./index.ts";

test("the leader limits the number of pending reads", () => {
  const raft = loneLeader({ pendingReadsMax: 2 });
  const reads = [1, 2, 3].map((id): Input => ({ type: "readIndex", id }));
  const { rejected } = raft.step(reads);
  assert.deepEqual(
    rejected.map(({ id, reason }) => [id, reason]),
    [[3, "overloaded"]],
  );
  const request = {
    type: "readIndexRequest",
    from: toNodeId(3),
    to: toNodeId(1),
    batch: 9,
  } as const;
  const { messages } = raft.step([received({ ...request, term: inTerm(2) })]);
  const responses = messages.filter((message) => message.type === "readIndexResponse");
  assert.deepEqual(
    responses.map((m) => [m.batch, m.readIndex]),
    [[9, null]],
  );
});

test("a follower limits its pending reads, and drops them when it has no leader", () => {
  const raft = loneMember({ pendingReadsMax: 2 });
  const reads = (from: number): Input[] =>
    [0, 1, 2].map((n): Input => ({ type: "readIndex", id: from + n }));
  assert.deepEqual(
    raft.step(reads(1)).rejected.map(({ reason }) => reason),
    ["readDropped", "readDropped", "readDropped"],
  );
  raft.step([received(append(1, [3, 1]))]);
  const { rejected } = raft.step(reads(4));
  assert.deepEqual(
    rejected.map(({ id, reason }) => [id, reason]),
    [[6, "overloaded"]],
  );
  const lost = raft.step(ticks(defaultOptions.electionTimeoutTicks));
  assert.deepEqual(
    lost.rejected.map(({ id, reason }) => [id, reason]),
    [
      [4, "readDropped"],
      [5, "readDropped"],
    ],
  );
});

test("a late response to an earlier batch of reads doesn't confirm a later batch", () => {
  const raft = loneMember();
  raft.step([received(append(1, [3, 1]))]);
  raft.step([{ type: "readIndex", id: 1 }]);
  const respond = (batch: number, readIndex: number): Input =>
    received({
      type: "readIndexResponse",
      from: toNodeId(2),
      to: toNodeId(1),
      term: inTerm(1),
      batch,
      readIndex: at(readIndex),
    });
  assert.deepEqual(raft.step([respond(1, 3)]).reads, [{ id: 1, index: 3, term: 1 }]);
  raft.step([{ type: "readIndex", id: 2 }]);
  assert.deepEqual(raft.step([respond(1, 3)]).reads, []);
  assert.deepEqual(raft.step([respond(2, 3)]).reads, [{ id: 2, index: 3, term: 1 }]);
});

test("a delayed append doesn't truncate the entries after it", () => {
  const raft = loneMember();
  const entries = [4, 5, 6].map((index) => entry(index, 1));
  raft.step([received(append(1, [3, 1], { entries }))]);
  const late = raft.step([received(append(1, [3, 1], { entries: entries.slice(0, 1) }))]);
  assert.equal(raft.status().lastIndex, 6);
  assert.equal(late.write, null);
});

test("a conflicting append never replaces a committed entry", () => {
  const raft = loneMember();
  const entries = [4, 5].map((index) => entry(index, 1));
  raft.step([received(append(1, [3, 1], { entries, commit: 4 }))]);
  // Entries up to the commit index are known to match, so they aren't compared.
  raft.step([received(append(2, [3, 1], { entries: [entry(4, 2)] }))]);
  assert.equal(raft.term(at(4)), 1);
  // A new leader may overwrite an entry that isn't committed.
  const effects = raft.step([received(append(2, [4, 1], { entries: [entry(5, 2)] }))]);
  assert.deepEqual(
    effects.write?.entries.map((one) => [one.index, one.term]),
    [[5, 2]],
  );
});

test("a follower that lacks entries which it has acknowledged reports that to its leader", () => {
  const heartbeat = {
    type: "heartbeat",
    from: toNodeId(2),
    to: toNodeId(1),
    readSequence: 0,
  } as const;
  const beyond = { ...heartbeat, term: inTerm(1), leaderCommit: at(9) };
  const { messages, commitIndex } = loneMember().step([received(beyond)]);
  assert.partialDeepStrictEqual(messages[0], { success: false, matchIndex: 9, conflictIndex: 3 });
  assert.equal(commitIndex, loneMember().status().commitIndex);
});

test("inputs that only data loss or a bug can cause fail an assertion", () => {
  const gap = append(1, [3, 1], { entries: [entry(4, 1), entry(6, 1)] });
  assert.throws(() => loneMember().step([received(gap)]), InvariantViolation);
  const leader = loneLeader();
  assert.throws(() => leader.step([received(append(2, [3, 1]))]), /both lead term 2/);
  assert.throws(() => leader.step([received(acknowledgement(2, 2, 99))]), InvariantViolation);
  assert.throws(() => leader.step([{ type: "applied", index: at(99) }]), InvariantViolation);
});

test("a message addressed to another node ID, as after a wipe, is ignored", () => {
  const raft = loneMember();
  const before = raft.status();
  const effects = raft.step([received(append(9, [3, 1], { to: 7 }))]);
  assert.deepEqual(raft.status(), before);
  assert.deepEqual([effects.messages, effects.messagesAfterWrite, effects.write], [[], [], null]);
});

test("heartbeats never carry a commit index beyond what the follower holds", () => {
  const raft = loneLeader();
  raft.step([received(acknowledgement(2, 2, 4))]);
  const { messages } = raft.step(ticks(1));
  const sent = messages.flatMap((m) => (m.type === "heartbeat" ? [[m.to, m.leaderCommit]] : []));
  assert.deepEqual(sent, [
    [2, 4],
    [3, 0],
  ]);
});

test("entries read from storage for a follower are sent only if it still needs them", () => {
  const raft = loneLeader({ cacheBytesMax: 1 });
  raft.step(proposals(3, 100));
  const asked = raft.step([received(acknowledgement(2, 2, 4))]).entriesToRead;
  assert.deepEqual(
    asked.map(({ to, from, toIndex }) => [to, from, toIndex]),
    [[2, 5, 7]],
  );
  const respond = (entries: ReturnType<typeof entry>[]): Input => ({
    type: "entriesRead",
    to: toNodeId(2),
    entries,
  });
  const wrong = raft.step([respond([entry(5, 1)])]);
  assert.deepEqual(wrong.messages, []);
  assert.equal(wrong.entriesToRead.length, 1);
  const right = raft.step([respond([entry(5, 2), entry(6, 2)])]);
  assert.deepEqual(
    right.messages.map((m) =>
      m.type === "appendEntries" ? m.entries.map(({ index }) => index) : [],
    ),
    // The remaining entries come from the cache.
    [[5, 6], [7]],
  );
  const unasked = raft.step([respond([entry(8, 2)])]);
  assert.deepEqual(unasked.messages, []);
});

test("if storage returns no entries for a lagging follower, the leader rereads only after that follower responds", () => {
  const raft = loneLeader({ cacheBytesMax: 1 });
  raft.step(proposals(3, 100));
  raft.step([received(acknowledgement(2, 2, 4))]);
  const empty: Input = { type: "entriesRead", to: toNodeId(2), entries: [] };
  assert.deepEqual(raft.step([empty]).entriesToRead, []);
  const alive = {
    type: "heartbeatResponse",
    from: toNodeId(2),
    to: toNodeId(1),
    readSequence: 0,
  } as const;
  assert.equal(raft.step([received({ ...alive, term: inTerm(2) })]).entriesToRead.length, 1);
});

function snapshotAt(index: number, term: number): SnapshotMetadata {
  return {
    index: at(index),
    term: inTerm(term),
    configuration: { members: [testMember(1), testMember(2), testMember(9, "learner")] },
    configurationIndex: at(9),
  };
}

test("a snapshot replaces a log that lacks its last entry, and installs its voters and learners", () => {
  const raft = loneMember();
  raft.step([received(append(2, [3, 1], { entries: [entry(4, 1), entry(5, 1)] }))]);
  const effects = raft.step([{ type: "snapshotInstalled", snapshot: snapshotAt(20, 2) }]);
  const { lastIndex, firstIndex, commitIndex, persistedIndex, configuration } = raft.status();
  assert.deepEqual([lastIndex, firstIndex, commitIndex, persistedIndex], [20, 21, 20, 20]);
  assert.deepEqual(
    configuration.members.map(({ id, role }) => [id, role]),
    [
      [1, "voter"],
      [2, "voter"],
      [9, "learner"],
    ],
  );
  const [response] = effects.messagesAfterWrite;
  assert.ok(response?.type === "appendEntriesResponse" && response.matchIndex === 20);
});

test("installing a snapshot whose last entry is in the log keeps the later entries", () => {
  const raft = loneMember();
  const entries = [4, 5, 6, 7].map((index) => entry(index, 1));
  raft.step([received(append(1, [3, 1], { entries }))]);
  raft.step([
    { type: "snapshotInstalled", snapshot: { ...snapshotAt(5, 1), configurationIndex: at(5) } },
  ]);
  const { lastIndex, firstIndex, commitIndex } = raft.status();
  assert.deepEqual([lastIndex, firstIndex, commitIndex], [7, 6, 5]);
});

test("a snapshot at or below the commit index is ignored and acknowledged with that index", () => {
  const raft = loneMember();
  const entries = [4, 5, 6].map((index) => entry(index, 1));
  raft.step([received(append(1, [3, 1], { entries, commit: 6 }))]);
  const message = {
    type: "installSnapshot",
    from: toNodeId(2),
    to: toNodeId(1),
    term: inTerm(1),
    snapshot: snapshotAt(5, 1),
  } as const;
  for (const input of [
    received(message),
    { type: "snapshotInstalled", snapshot: snapshotAt(5, 1) } as const,
  ]) {
    const [response] = raft.step([input]).messagesAfterWrite;
    assert.ok(response?.type === "appendEntriesResponse" && response.success);
    assert.equal(response.matchIndex, 6);
    assert.equal(raft.status().configuration.members.length, 3);
  }
});

test("a node doesn't campaign until it has applied a committed membership change", () => {
  const raft = loneMember();
  const data = encodeConfiguration({ members: [testMember(1), testMember(2)] });
  const change = { ...entry(4, 1), type: "configuration", data } as const;
  raft.step([received(append(1, [3, 1], { entries: [change], commit: 4 }))]);
  assert.deepEqual(raft.step(ticks(30)).messages, []);
  raft.step([{ type: "applied", index: at(4) }]);
  const { messages } = raft.step(ticks(10));
  assert.deepEqual(
    messages.map((m) => m.type),
    ["requestPreVote"],
  );
});

test("a TimeoutNow that arrives together with a committed membership change waits until the change is applied", () => {
  const raft = loneMember();
  const data = encodeConfiguration({ members: [testMember(1), testMember(3)] });
  const change = { ...entry(4, 1), type: "configuration", data } as const;
  const timeoutNow = {
    type: "timeoutNow",
    from: toNodeId(2),
    to: toNodeId(1),
    term: inTerm(1),
  } as const;
  const early = raft.step([
    received(append(1, [3, 1], { entries: [change], commit: 4 })),
    received(timeoutNow),
  ]);
  assert.deepEqual(
    early.messagesAfterWrite.map((m) => m.type),
    ["appendEntriesResponse"],
  );
  const later = raft.step([{ type: "applied", index: at(4) }]);
  const [vote] = later.messagesAfterWrite;
  assert.ok(vote?.type === "requestVote" && vote.leadershipTransfer);
});

test("a follower that receives TimeoutNow campaigns only after it has applied all committed membership changes", () => {
  const raft = loneMember();
  const changes = [2, 1].map((learners, n) => {
    const others = [testMember(1), testMember(2), testMember(3)].slice(0, 1 + learners);
    const data = encodeConfiguration({ members: others });
    return { ...entry(4 + n, 1), type: "configuration", data } as const;
  });
  raft.step([
    received(append(1, [3, 1], { entries: changes, commit: 5 })),
    received({ type: "timeoutNow", from: toNodeId(2), to: toNodeId(1), term: inTerm(1) }),
  ]);
  assert.deepEqual(raft.step([{ type: "applied", index: at(4) }]).messagesAfterWrite, []);
  const [vote] = raft.step([{ type: "applied", index: at(5) }]).messagesAfterWrite;
  assert.equal(vote?.type, "requestVote");
});

test("a leader that is barred from leading steps down and asks another voter to take over", () => {
  const raft = loneLeader();
  const { term, lastIndex } = raft.status();
  raft.step([received(acknowledgement(3, term, lastIndex))]);
  const { messages } = raft.step([{ type: "barFromLeading" }]);
  assert.deepEqual(
    messages.map(({ type, to }) => [type, to]),
    [["timeoutNow", 3]],
  );
  assert.equal(raft.status().role, "follower");
  raft.step(ticks(5 * defaultOptions.electionTimeoutTicks));
  assert.deepEqual([raft.status().role, raft.status().term], ["follower", term]);
});

test("a node that is barred from leading ends its campaign, but still votes and acknowledges", () => {
  const raft = loneMember();
  raft.step(ticks(2 * defaultOptions.electionTimeoutTicks));
  assert.equal(raft.status().role, "candidate");
  raft.step([{ type: "barFromLeading" }]);
  assert.equal(raft.status().role, "follower");
  const request = requestVote(5, [3, 1]);
  const [vote] = raft.step([received(request)]).messagesAfterWrite;
  assert.ok(vote?.type === "requestVoteResponse" && vote.voteGranted);
  const effects = raft.step([received(append(5, [3, 1], { entries: [entry(4, 5)] }))]);
  assert.equal(effects.messagesAfterWrite[0]?.type, "appendEntriesResponse");
});

test("a TimeoutNow from anyone but the leader is ignored", () => {
  const raft = loneMember();
  raft.step([received(append(1, [3, 1]))]);
  const timeoutNow = {
    type: "timeoutNow",
    from: toNodeId(3),
    to: toNodeId(1),
    term: inTerm(1),
  } as const;
  raft.step([received(timeoutNow)]);
  assert.equal(raft.status().role, "follower");
});

test("the cost of a step doesn't grow with the length of the log", () => {
  const raft = loneLeader({ cacheBytesMax: 64 * 1024 });
  for (let round = 0; round < 500; round += 1) {
    raft.step(proposals(100, 64));
    persist(raft);
    const last = raft.status().lastIndex;
    raft.step([received(acknowledgement(2, 2, last)), received(acknowledgement(3, 2, last))]);
  }
  assert.equal(raft.status().commitIndex, 50_004);
  assert.equal(raft.termRuns().length, 1);
});

test("a large entry is sent once, however many heartbeat responses arrive while it's in flight", () => {
  const raft = loneLeader();
  const dataSentTo2 = ({ messages }: Effects): number[] =>
    messages.flatMap((message) =>
      message.type === "appendEntries" && message.to === 2
        ? message.entries.map(({ data }) => data.length)
        : [],
    );
  const response = { type: "heartbeatResponse", from: toNodeId(2), to: toNodeId(1) } as const;
  const heard = received({ ...response, term: inTerm(2), readSequence: 0 });
  // Entries 5 and 6 were read from storage, and entry 7 comes from the in-memory cache.
  const probes = [raft.step(proposals(1, 100_000)), raft.step([heard]), raft.step([heard])];
  assert.deepEqual(probes.flatMap(dataSentTo2), [0, 0]);
  const sent = [raft.step([received(acknowledgement(2, 2, 4))]), raft.step([heard])];
  assert.deepEqual(sent.flatMap(dataSentTo2), [100_000]);
  // After the connection breaks, the large entry is resent only once a probe has succeeded.
  raft.step([{ type: "unreachable", nodeId: toNodeId(2) }]);
  const again = [raft.step([heard]), raft.step([received(acknowledgement(2, 2, 4))])];
  assert.deepEqual(again.map(dataSentTo2), [[], [100_000]]);
});

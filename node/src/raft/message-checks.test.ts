import assert from "node:assert/strict";
import { test } from "node:test";
import { requestVote, T } from "../../testing/raft/paper.ts";
import { at, entry, inTerm } from "../../testing/raft/test-entries.ts";
import {
  acknowledgement,
  append,
  loneLeader,
  loneMember,
  received,
  ticks,
} from "../../testing/raft/test-member.ts";
import { type Message, toNodeId, whyImpossible } from "./index.ts";

const STRANGER = toNodeId(77);
const LAST_TERM = Number.MAX_SAFE_INTEGER;

function from(message: Message): Message {
  return { ...message, from: STRANGER };
}

test("a non-member's messages are accepted only while no leader is known", () => {
  const raft = loneMember();
  raft.step([received(append(7, [3, 1]))]);
  const { leader: known } = raft.status();
  raft.step([received(from(append(8, [3, 1])))]);
  assert.deepEqual([raft.status().term, raft.status().leader], [7, known]);
  raft.step(ticks(T));
  // The unknown sender may have joined after the end of this log, and become the leader.
  raft.step([received(from(append(9, [3, 1])))]);
  assert.deepEqual([raft.status().term, raft.status().leader], [9, STRANGER]);
});

test("a leader isn't deposed by a node that isn't a member", () => {
  const raft = loneLeader();
  const { term } = raft.status();
  raft.step([received(from(append(term + 1, [3, 1])))]);
  raft.step([received(from(requestVote(term + 1, [9, 9])))]);
  assert.deepEqual([raft.status().role, raft.status().term], ["leader", term]);
});

test("an implausibly high term is never stored", () => {
  const raft = loneMember();
  const { term } = raft.status();
  const { write } = raft.step([received(append(LAST_TERM, [3, 1]))]);
  assert.equal(write?.hardState ?? null, null);
  assert.equal(raft.status().term, term);
});

test("an entry with a later term than its leader's is never stored", () => {
  const raft = loneMember();
  const { write } = raft.step([received(append(7, [3, 1], { entries: [entry(4, 8)] }))]);
  assert.equal(write, null);
  assert.equal(raft.status().lastIndex, 3);
});

test("a member at the highest possible term keeps running, and never campaigns", () => {
  const hardState = { currentTerm: inTerm(LAST_TERM), votedFor: null };
  const raft = loneMember({}, { hardState });
  assert.deepEqual(raft.step(ticks(10 * T)).messages, []);
  assert.deepEqual([raft.status().role, raft.status().lastIndex], ["follower", at(3)]);
});

test("a candidate doesn't crash on forged messages for the new term that arrive together with its winning vote", () => {
  const raft = loneMember();
  raft.step(ticks(T));
  const term = inTerm(raft.status().term + 1);
  const vote = { from: toNodeId(2), to: raft.status().id, term, voteGranted: true };
  raft.step([received({ type: "requestPreVoteResponse", ...vote })]);
  const lies = [append(term, [3, 1]), acknowledgement(2, term, 99)];
  raft.step([
    received({ type: "requestVoteResponse", ...vote }),
    ...lies.map((message) => ({ type: "message", message, isUntrusted: true }) as const),
  ]);
  assert.deepEqual([raft.status().role, raft.status().term], ["leader", term]);
});

test("messages that no correct member could send are detected before they reach the core", () => {
  const raft = loneLeader();
  const status = raft.status();
  const { term, lastIndex } = status;
  const about = { from: STRANGER, to: status.id, term };
  const beyond = at(lastIndex + 1);
  const rejection = { rejectedIndex: at(0), conflictIndex: at(0), conflictTerm: inTerm(0) };
  const response = {
    ...about,
    ...rejection,
    type: "appendEntriesResponse",
    success: true,
  } as const;
  const beat = { ...about, type: "heartbeat", readSequence: 0 } as const;
  const later = inTerm(term + 1);
  const lies: readonly Message[] = [
    { ...response, matchIndex: beyond },
    { ...beat, leaderCommit: at(0) },
    { ...beat, term: inTerm(LAST_TERM), leaderCommit: at(0) },
  ];
  for (const lie of lies) assert.notEqual(whyImpossible(status, lie), null, JSON.stringify(lie));
  const possible: readonly Message[] = [
    { ...response, matchIndex: lastIndex },
    { ...response, success: false, matchIndex: at(0) },
    { ...beat, term: later, leaderCommit: lastIndex },
    // The receiver may have lost acknowledged entries with its disk.
    { ...beat, term: later, leaderCommit: beyond },
    { ...beat, term: inTerm(term - 1), leaderCommit: beyond },
  ];
  for (const message of possible) assert.equal(whyImpossible(status, message), null);
});

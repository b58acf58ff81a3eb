import assert from "node:assert/strict";
import { test } from "node:test";
import { node } from "../../../testing/replica/replica.ts";
import type { RaftStatus } from "../../raft/index.ts";
import { MemberState } from "../member-state.ts";
import { Health } from "./health.ts";

const limits = { healthCheckMs: 100, healthTimeoutMs: 300, learnerGapMax: 5 };

function raft(facts: Record<string, unknown> = {}): RaftStatus {
  return { role: "follower", leader: 2, commitIndex: 10, ...facts } as never as RaftStatus;
}

function reason(health: Health, nowMs: number, facts: Record<string, unknown> = {}): string {
  const appliedIndex = Number(facts["appliedIndex"] ?? 10);
  return health.notReadyReason({ nowMs, raft: raft(facts), appliedIndex });
}

test("a node is ready while its last linearizable read is recent", () => {
  const health = new Health(limits);
  assert.match(reason(health, 0), /no linearizable read has succeeded yet/);
  health.succeeded(1000);
  assert.equal(reason(health, 1300), "");
  assert.match(reason(health, 1301), /succeeded 301 ms ago/);
});

test("a node without a leader and a learner that lags are not ready", () => {
  const health = new Health(limits);
  health.succeeded(0);
  assert.match(reason(health, 1, { leader: null }), /no leader/);
  assert.equal(reason(health, 1, { role: "learner", appliedIndex: 5 }), "");
  assert.match(reason(health, 1, { role: "learner", appliedIndex: 4 }), /6 entries behind/);
});

test("readiness checks run at their interval, and at once after a leader change", () => {
  const health = new Health(limits);
  assert.ok(health.due(0));
  assert.ok(!health.due(99));
  assert.ok(health.due(100));
  health.hasten();
  assert.ok(health.due(101));
});

test("each leader change is reported once", () => {
  const health = new Health(limits);
  assert.deepEqual(
    [null, node(1), node(1), node(2), null].map((leader) => health.noteLeader(leader)),
    [false, true, false, true, true],
  );
});

function members(...ids: number[]): RaftStatus["configuration"] {
  return { members: ids.map((id) => ({ id })) } as never as RaftStatus["configuration"];
}

test("a node considers itself removed only once a committed member list, newer than its own addition, omits it", () => {
  const memberState = new MemberState(node(7), new Health(limits));
  const note = (configurationIndex: number, commitIndex: number, ...ids: number[]): boolean =>
    memberState.noteConfiguration(
      raft({ configuration: members(...ids), configurationIndex, commitIndex }),
    );
  assert.ok(!note(5, 5, 1), "before it was admitted");
  assert.ok(!note(7, 7, 1, 7));
  assert.ok(!note(9, 8, 1), "not committed: it may be rolled back");
  assert.equal(memberState.rejection(), null);
  assert.ok(note(9, 9, 1));
  assert.equal(memberState.rejection()?.code, "REMOVED");
  assert.ok(!note(9, 9, 1), "reported once");
});

test("a corrupt or stopping node rejects requests with CORRUPT or SHUTTING_DOWN, but a draining one is only unready", () => {
  const health = new Health(limits);
  health.succeeded(0);
  const memberState = new MemberState(node(1), health);
  const facts = { nowMs: 1, raft: raft(), appliedIndex: 10 as never };
  assert.equal(memberState.notReadyReason(facts), "");
  memberState.drain(2);
  memberState.drain(1);
  assert.equal(memberState.rejection(), null);
  assert.match(memberState.notReadyReason(facts), /draining/);
  assert.equal(memberState.notReadyReason({ ...facts, nowMs: 2 }), "");
  memberState.diverge({ index: 8 as never, expected: 1, actual: 2 });
  assert.equal(memberState.rejection()?.code, "CORRUPT");
  memberState.stop();
  assert.equal(memberState.rejection()?.code, "SHUTTING_DOWN");
});

test("during a long apply, a node stays ready for up to a minute while a quorum confirms it", () => {
  const health = new Health(limits);
  assert.ok(!health.extend(0, 0), "it has never been ready");
  health.succeeded(0);
  for (let nowMs = 100; nowMs <= 61_000; nowMs += 100) {
    health.extend(nowMs, nowMs);
    assert.equal(reason(health, nowMs) === "", nowMs <= 60_300);
  }
});

test("during a long apply, a node is unready only while it has no quorum", () => {
  const health = new Health(limits);
  health.succeeded(0);
  assert.ok(health.extend(200, 200) && health.extend(400, 200));
  assert.ok(!health.extend(600, 200));
  assert.ok(health.extend(700, 700));
});

test("a long apply doesn't make a node ready that is catching up", () => {
  const health = new Health(limits);
  health.succeeded(0);
  health.extend(100, 100);
  assert.ok(!health.extend(5000, 5000) && !health.extend(5100, 5100));
});

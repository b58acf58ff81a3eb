import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node } from "../../../testing/replica/replica.ts";
import type { Progress, RaftStatus } from "../../raft/index.ts";
import { trimTarget } from "./log-trimming.ts";

const limits = { logEntriesKept: 10, logEntriesKeptMax: 100, logTrimEntries: 20 };

function follower(matchIndex: number, recentActive = true): Progress {
  return {
    id: node(2),
    matchIndex: at(matchIndex),
    nextIndex: at(matchIndex + 1),
    state: "replicate",
    recentActive,
  };
}

function target(
  appliedIndex: number,
  facts: {
    first?: number;
    progress?: Progress[];
    snapshot?: number;
    isCatchingUp?: boolean;
    excess?: number;
    catchUp?: number;
  } = {},
): number | null {
  return trimTarget(limits, {
    status: {
      firstIndex: at(facts.first ?? 1),
      progress: facts.progress ?? [],
    } as never as RaftStatus,
    appliedIndex: at(appliedIndex),
    excessIndex: facts.excess ?? 0,
    catchUpIndex: facts.catchUp ?? 0,
    snapshotInFlight: facts.snapshot === undefined ? null : at(facts.snapshot),
    catchingUp: new Set(facts.isCatchingUp === true ? [node(2)] : []),
  });
}

test("applied entries are trimmed, except for the configured number to keep", () => {
  assert.equal(target(200), 190);
});

test("the log isn't trimmed if only a few entries could be removed", () => {
  assert.equal(target(29), null);
  assert.equal(target(30), 20);
  assert.equal(target(200, { first: 180 }), null);
});

test("log trimming keeps fewer entries if they are large, and runs even if it removes only a few large entries", () => {
  assert.equal(target(200, { catchUp: 195 }), 195);
  assert.equal(target(200, { first: 194, catchUp: 195 }), 195);
  assert.equal(target(200, { first: 196, catchUp: 195 }), null);
  assert.equal(target(200, { catchUp: 205 }), 200, "but no entry that isn't applied");
});

test("large entries aren't trimmed while a follower needs them", () => {
  assert.equal(target(200, { catchUp: 195, progress: [follower(150)] }), 150);
  assert.equal(target(200, { catchUp: 195, first: 151, progress: [follower(150)] }), null);
  assert.equal(target(200, { catchUp: 195, snapshot: 120 }), 120);
});

test("the log keeps the configured number of entries for a follower that is down, even if they are large", () => {
  assert.equal(target(200, { catchUp: 198, progress: [follower(192, false)] }), 192);
  assert.equal(target(200, { catchUp: 198, progress: [follower(100, false)] }), 190);
  assert.equal(target(200, { catchUp: 198, first: 150, progress: [follower(100, false)] }), 198);
});

test("entries that a live follower still needs aren't trimmed", () => {
  assert.equal(target(200, { progress: [follower(150), follower(180)] }), 150);
});

test("a follower that is down or too far behind doesn't prevent log trimming", () => {
  assert.equal(target(200, { progress: [follower(0, false)] }), 190);
  assert.equal(target(200, { progress: [follower(20)] }), 100);
});

test("the leader keeps all log entries after a snapshot that it sent, until that follower has caught up", () => {
  assert.equal(target(200, { snapshot: 120 }), 120);
  assert.equal(target(3000, { snapshot: 120, progress: [follower(0)] }), 120);
  assert.equal(target(3000, { isCatchingUp: true, progress: [follower(120)] }), 120);
  assert.equal(target(3000, { isCatchingUp: true, progress: [follower(120, false)] }), 120);
});

test("an oversized log's applied entries are trimmed even if a follower needs them", () => {
  assert.equal(target(9, { excess: 5 }), 5);
  assert.equal(target(9, { excess: 5, progress: [follower(0)], snapshot: 1 }), 5);
  assert.equal(target(9, { excess: 5, progress: [follower(1)], isCatchingUp: true }), 5);
  assert.equal(target(9, { excess: 50 }), 9);
  assert.equal(target(9, { excess: 5, first: 6 }), null);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node } from "../../../testing/replica/replica.ts";
import type { Progress, RaftStatus } from "../../raft/index.ts";
import { CatchingUp, SILENCE_MS_MAX } from "./log-trimming.ts";

const GAP_MAX = 10;

function statusWith(matchIndex: number, recentActive = true): RaftStatus {
  const follower: Progress = {
    id: node(2),
    matchIndex: at(matchIndex),
    nextIndex: at(matchIndex + 1),
    state: "replicate",
    recentActive,
  };
  return { lastIndex: at(100), progress: [follower] } as never as RaftStatus;
}

function begin(): CatchingUp {
  const catchingUp = new CatchingUp(GAP_MAX);
  catchingUp.begin(node(2), 0);
  return catchingUp;
}

test("after a snapshot, a follower counts as catching up until it's only a few log entries behind", () => {
  const catchingUp = begin();
  assert.deepEqual([...catchingUp.followers(statusWith(0), 1)], [2]);
  assert.deepEqual([...catchingUp.followers(statusWith(89), 2)], [2]);
  assert.deepEqual([...catchingUp.followers(statusWith(90), 3)], []);
  assert.deepEqual([...catchingUp.followers(statusWith(50), 4)], [], "now it's only slow");
});

test("an unresponsive follower counts as catching up only for a limited time", () => {
  const catchingUp = begin();
  catchingUp.followers(statusWith(50), 1000);
  const lastMs = 1000 + SILENCE_MS_MAX;
  assert.deepEqual([...catchingUp.followers(statusWith(95, false), lastMs)], [2]);
  assert.deepEqual([...catchingUp.followers(statusWith(95, false), lastMs + 1)], []);
});

test("no follower counts as catching up on a non-leader, or after its removal", () => {
  const catchingUp = begin();
  assert.deepEqual([...catchingUp.followers({ ...statusWith(0), progress: [] }, 1)], []);
  assert.deepEqual([...catchingUp.followers(statusWith(0), 2)], []);
});

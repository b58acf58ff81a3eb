import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultOptions } from "../../testing/raft/test-cluster.ts";
import { at } from "../../testing/raft/test-entries.ts";
import { toNodeId } from "./index.ts";
import {
  acknowledge,
  becomeReplicate,
  becomeSnapshot,
  delaySnapshot,
  forgetSnapshotFailures,
  InflightWindow,
  newProgress,
  type PeerProgress,
  reject,
  SNAPSHOT_PAUSE_ELECTION_TIMEOUTS_MAX,
} from "./tracker.ts";

test("the window of in-flight appends is full at its count limit, and an acknowledgement frees all up to its index", () => {
  const window = new InflightWindow(3, 1000);
  for (const index of [1, 2, 3]) window.add(at(index), 10);
  assert.ok(window.isFull);
  window.freeThrough(at(2));
  assert.equal(window.count, 1);
  assert.equal(window.bytes, 10);
  assert.ok(!window.isFull);
});

test("the in-flight window fills by bytes, even with few messages", () => {
  const window = new InflightWindow(100, 50);
  window.add(at(1), 49);
  assert.ok(!window.isFull);
  window.add(at(2), 1);
  assert.ok(window.isFull);
  window.clear();
  assert.equal(window.bytes, 0);
});

test("an acknowledgement of an older index doesn't remove a newer append from the in-flight window", () => {
  const window = new InflightWindow(2, 50);
  window.add(at(5), 1);
  window.freeThrough(at(4));
  assert.equal(window.count, 1);
});

function probing(nextIndex: number): PeerProgress {
  return newProgress(toNodeId(2), at(nextIndex), defaultOptions);
}

test("a rejection while probing moves the next index to the hint, but not below the match index", () => {
  const peer = probing(10);
  assert.ok(reject(peer, at(9), at(4)));
  assert.equal(peer.nextIndex, 5);
  peer.matchIndex = at(3);
  assert.ok(reject(peer, at(4), at(1)));
  assert.equal(peer.nextIndex, 4);
});

test("a conflict hint beyond the rejected index is capped at that index", () => {
  const peer = probing(10);
  assert.ok(reject(peer, at(9), at(20)));
  assert.equal(peer.nextIndex, 9);
});

test("a late rejection of an earlier append doesn't change a follower's progress", () => {
  const peer = probing(10);
  assert.ok(!reject(peer, at(7), at(3)));
  assert.equal(peer.nextIndex, 10);
});

test("a rejection while replicating rewinds to the match index, unless the rejection is stale", () => {
  const peer = probing(10);
  acknowledge(peer, at(5));
  becomeReplicate(peer);
  peer.nextIndex = at(20);
  assert.ok(!reject(peer, at(5), at(1)));
  assert.equal(peer.state, "replicate");
  assert.ok(reject(peer, at(12), at(1)));
  assert.equal(peer.state, "probe");
  assert.equal(peer.nextIndex, 6);
});

test("a rejected append doesn't take a follower out of the snapshot state", () => {
  const peer = probing(10);
  becomeSnapshot(peer);
  assert.ok(!reject(peer, at(9), at(3)));
  assert.equal(peer.state, "snapshot");
});

test("a late acknowledgement never lowers the match index", () => {
  const peer = probing(10);
  assert.ok(acknowledge(peer, at(12)));
  assert.ok(!acknowledge(peer, at(8)));
  assert.equal(peer.matchIndex, 12);
  assert.equal(peer.nextIndex, 13);
});

test("the pause after each rejected snapshot doubles up to a maximum, and can be reset", () => {
  const peer = probing(10);
  const options = { ...defaultOptions, heartbeatTicks: 1, electionTimeoutTicks: 10 };
  const pauseAfterRejection = (): number => {
    delaySnapshot(peer, 1_000, options);
    return peer.snapshotDueTick - 1_000;
  };
  const pauses = Array.from({ length: 9 }, pauseAfterRejection);
  const pauseMax = 10 * SNAPSHOT_PAUSE_ELECTION_TIMEOUTS_MAX;
  assert.deepEqual(pauses, [1, 2, 4, 8, 16, 32, 64, 128, pauseMax]);
  for (let rejections = 0; rejections < 2_000; rejections += 1) pauseAfterRejection();
  assert.equal(pauseAfterRejection(), pauseMax);
  forgetSnapshotFailures(peer);
  assert.equal(peer.snapshotDueTick, 0);
  assert.equal(pauseAfterRejection(), 1);
});

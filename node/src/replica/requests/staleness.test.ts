/** Tests the age of a follower's data, which differs from the age of its leader's last message. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "../../../testing/replica/follower.ts";

/** Creates a follower that has applied up to index 5, and has uncommitted entries up to 9. */
function laggingFollower(): Follower {
  const follower = new Follower();
  follower.append(6, 9);
  follower.settle();
  return follower;
}

test("heartbeats don't make a lagging follower's data count as fresh", async () => {
  const follower = laggingFollower();
  follower.nowMs = 1_000;
  const read = follower.readBarrier();
  follower.run();
  follower.grantRead(9);
  for (follower.nowMs = 1_000; follower.nowMs < 30_000; follower.nowMs += 1_000) {
    follower.heartbeat(8);
    follower.settle();
    assert.equal(follower.stalenessMs(), null, "entry 9 was committed before 1000 ms");
  }
  follower.heartbeat(9);
  follower.settle();
  assert.equal(await read, 9);
  assert.equal(follower.stalenessMs(), 29_000);
});

test("a follower measures its staleness from when it sent a ReadIndex request, not from when the response arrived", async () => {
  const follower = laggingFollower();
  follower.nowMs = 1_000;
  const read = follower.readBarrier();
  follower.run();
  follower.nowMs = 4_000;
  follower.grantRead(5);
  follower.settle();
  assert.equal(await read, 5);
  assert.equal(follower.stalenessMs(), 3_000);
});

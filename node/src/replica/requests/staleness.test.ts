/** The age of a follower's data, which is not the age of the last message from its leader. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "../../../testing/replica/follower.ts";

/** A follower that has applied up to 5 and holds up to 9, which its leader commits later. */
function laggingFollower(): Follower {
  const follower = new Follower();
  follower.append(6, 9);
  follower.settle();
  return follower;
}

test("a follower that catches up is as old as what it lacks, however often it hears", async () => {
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

test("a response that was delayed on its way proves only when it was asked for", async () => {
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

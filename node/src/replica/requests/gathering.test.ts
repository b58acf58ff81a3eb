/** Tests that proposals arriving during a log write are sent together when it completes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "../../../testing/replica/follower.ts";
import { FIRST_SEQUENCE } from "./proposals.ts";

/** Creates a follower that knows its leader and is writing one of the leader's entries. */
function writingFollower(): Follower {
  const follower = new Follower();
  follower.append(6, 6);
  follower.settle();
  follower.append(7, 7);
  follower.run();
  return follower;
}

test("during a log write, the first two proposals are forwarded at once, and later ones in one message", () => {
  const follower = writingFollower();
  for (let count = 0; count < 4; count += 1) {
    follower.propose().catch(assert.fail);
    follower.run();
  }
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE], [FIRST_SEQUENCE + 1]]);
  follower.settle();
  assert.deepEqual(follower.forwarded.slice(2), [[FIRST_SEQUENCE + 2, FIRST_SEQUENCE + 3]]);
});

test("a follower that isn't writing to its log forwards a proposal at once, even if earlier ones are unfinished", () => {
  const follower = writingFollower();
  follower.settle();
  follower.propose().catch(assert.fail);
  follower.run();
  follower.propose().catch(assert.fail);
  follower.run();
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE], [FIRST_SEQUENCE + 1]]);
});

test("proposals that are being batched during a stalled disk write are forwarded to the leader after one tick", () => {
  const follower = writingFollower();
  for (let count = 0; count < 3; count += 1) {
    follower.propose().catch(assert.fail);
    follower.run();
  }
  follower.tick();
  follower.run();
  assert.deepEqual(follower.forwarded.at(-1), [FIRST_SEQUENCE + 2]);
});

test("a follower whose log hangs rejects proposals without forwarding them, until the write ends", async () => {
  const follower = writingFollower();
  follower.nowMs += 1000;
  follower.tick();
  await assert.rejects(follower.propose(), { code: "OVERLOADED", message: /disk is stalled/ });
  follower.settle();
  assert.deepEqual(follower.forwarded, []);
  follower.tick();
  follower.propose().catch(assert.fail);
  follower.run();
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE]]);
});

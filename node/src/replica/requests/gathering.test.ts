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

test("proposals are batched during a log write, and then sent in one message", () => {
  const follower = writingFollower();
  follower.propose().catch(assert.fail);
  follower.run();
  follower.propose().catch(assert.fail);
  follower.run();
  assert.deepEqual(follower.forwarded, []);
  follower.settle();
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE, FIRST_SEQUENCE + 1]]);
});

test("without a log write in flight, a proposal is sent at once, even if others are pending", () => {
  const follower = writingFollower();
  follower.settle();
  follower.propose().catch(assert.fail);
  follower.run();
  follower.propose().catch(assert.fail);
  follower.run();
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE], [FIRST_SEQUENCE + 1]]);
});

test("a stalled disk delays proposals by at most one tick", () => {
  const follower = writingFollower();
  follower.propose().catch(assert.fail);
  follower.tick();
  follower.run();
  assert.deepEqual(follower.forwarded, [[FIRST_SEQUENCE]]);
});

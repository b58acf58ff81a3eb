/**
 * Tests a snapshot install while a new leader's entries arrive (etcd #18055). Nothing may be
 * written after storage has switched to the snapshot and before the core has learned of it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Follower } from "../../../testing/replica/follower.ts";
import { endOf } from "../../../testing/replica/replica.ts";

test("log entries that arrive during a snapshot install aren't written to disk before the install finishes", () => {
  const follower = new Follower();
  follower.offerSnapshot();
  follower.append(6, 12);
  follower.settle();
  assert.deepEqual(follower.events, ["switch"]);
  follower.endInstall();
  follower.settle();
  assert.deepEqual(follower.events, ["switch", "accept"]);
});

test("appends that arrive during a snapshot install are processed afterwards, and only newer entries are written", () => {
  const follower = new Follower();
  follower.offerSnapshot();
  follower.append(6, 12);
  follower.endInstall();
  follower.append(11, 12);
  follower.settle();
  assert.deepEqual(follower.events, ["switch", "accept", "write 11 12"]);
  const acknowledged = follower.sent.flatMap((message) =>
    message.type === "appendEntriesResponse" && message.success ? [message.matchIndex] : [],
  );
  assert.equal(acknowledged.at(-1), 12);
});

test("a linearizable read that needs a snapshot's data waits until the snapshot install has finished", async () => {
  const follower = new Follower();
  follower.hasSlowApplies = true;
  follower.append(6, 9);
  follower.settle();
  const read = follower.readBarrier();
  follower.run();
  follower.grantRead(10);
  // Commit more entries than the applier may request at once.
  for (const commitIndex of [6, 7, 8, 9]) {
    follower.heartbeat(commitIndex);
    follower.run();
  }
  follower.offerSnapshot();
  follower.respondToApplies();
  follower.respondToApplies();
  assert.equal(await endOf(read), "pending", "the node still reads from the state before");
  follower.endInstall();
  assert.equal(await endOf(read), 10);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { at, endOf, node } from "../../../testing/replica/replica.ts";
import type { Command } from "../../kv/index.ts";
import type { RaftStatus } from "../../raft/index.ts";
import { HashCheck } from "./hash-check.ts";

const members = [1, 2, 3].map((id) => ({ id: node(id), name: `n${id}`, role: "voter" }));

function createBench() {
  const world = {
    nowMs: 0,
    role: "leader",
    asked: [] as number[],
    own: 9,
    proposed: [] as Command[],
    differences: 0,
  };
  const check = new HashCheck({
    self: node(1),
    storage: {
      hashAt: (index, done) => done(index === 1024 ? { hash: world.own, isCopy: false } : null),
    },
    send: (to, message) => {
      if (message.type === "hashRequest") world.asked.push(to);
      else world.asked.push(-to);
    },
    monotonicMs: () => world.nowMs,
    status: () => ({ role: world.role, configuration: { members } }) as never as RaftStatus,
    propose: (command) => {
      world.proposed.push(command);
      return Promise.resolve();
    },
    differ: () => {
      world.differences += 1;
    },
  });
  const report = (from: number, hash: number, index = 1024): void => {
    const message = {
      type: "hashReport",
      index: at(index),
      report: { hash, isCopy: false },
    } as const;
    check.receive(node(from), message);
  };
  return { world, check, report };
}

const CHECKPOINT = at(1024);

test("the leader proposes the majority's hash, not its own", async () => {
  const { world, check, report } = createBench();
  const ended = check.begin(CHECKPOINT);
  assert.deepEqual(world.asked, [2, 3]);
  report(2, 7);
  report(3, 9, 2048);
  assert.deepEqual(world.proposed, [], "a report of another checkpoint doesn't count");
  report(3, 7);
  assert.deepEqual(world.proposed, [{ type: "verifyHash", index: 1024, hash: 7 }]);
  assert.equal(world.differences, 1);
  assert.notEqual(await endOf(ended), "pending");
});

test("once a majority reports the same state hash, the leader asks the others again and waits one second for them", async () => {
  const { world, check, report } = createBench();
  const ended = check.begin(CHECKPOINT);
  report(2, 9);
  world.nowMs = 500;
  check.tick();
  assert.deepEqual([world.asked, world.proposed], [[2, 3, 3], []]);
  world.nowMs = 1000;
  check.tick();
  assert.deepEqual(world.proposed, [{ type: "verifyHash", index: 1024, hash: 9 }]);
  assert.equal(world.differences, 0);
  assert.notEqual(await endOf(ended), "pending");
});

test("if too few members report their state hash, the comparison ends after 5 s without a corruption alarm", async () => {
  const { world, check } = createBench();
  const ended = check.begin(CHECKPOINT);
  world.nowMs = 4999;
  check.tick();
  assert.equal(await endOf(ended), "pending");
  world.nowMs = 5000;
  check.tick();
  assert.notEqual(await endOf(ended), "pending");
  assert.deepEqual([world.proposed, world.differences, check.undecided], [[], 0, 0]);
  assert.equal(check.decidedIndex, 0, "the checkpoint is checked again");
});

test("if hashes differ and none has a majority, the check warns and counts as undecided", async () => {
  const { world, check, report } = createBench();
  const ended = check.begin(CHECKPOINT);
  report(2, 7);
  report(3, 8);
  assert.deepEqual([world.proposed, world.differences, check.undecided], [[], 1, 1]);
  assert.notEqual(await endOf(ended), "pending");
});

test("a hash check ends when the node loses its leadership", async () => {
  const { world, check, report } = createBench();
  const ended = check.begin(CHECKPOINT);
  world.role = "follower";
  report(2, 7);
  assert.notEqual(await endOf(ended), "pending");
  assert.deepEqual([world.proposed, check.undecided], [[], 0]);
});

test("a replica responds to a hash request only if it still has that checkpoint's hash", () => {
  const { world, check } = createBench();
  check.receive(node(2), { type: "hashRequest", index: at(1024) });
  check.receive(node(3), { type: "hashRequest", index: at(2048) });
  assert.deepEqual(world.asked, [-2]);
});

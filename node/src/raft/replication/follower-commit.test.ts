import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultOptions, TestCluster } from "../../../testing/raft/test-cluster.ts";
import { at, inTerm } from "../../../testing/raft/test-entries.ts";
import {
  append,
  loneMember,
  persist,
  proposals,
  received,
  ticks,
} from "../../../testing/raft/test-member.ts";
import { type Entry, toNodeId } from "../index.ts";

/** Starts a cluster that node 1 leads. */
function start(voters = 3, learners = 0): TestCluster {
  const cluster = new TestCluster();
  cluster.options = { ...defaultOptions, readRoundsMax: 4 };
  cluster.allowsFollowerCommit = true;
  cluster.addNodes(voters, learners);
  cluster.step(1, ticks(defaultOptions.electionTimeoutTicks));
  cluster.stabilize();
  return cluster;
}

/** Returns the members that have committed the leader's whole log. */
function committers(cluster: TestCluster): readonly number[] {
  cluster.stabilize();
  const { lastIndex } = cluster.status(1);
  return [...cluster.nodes.keys()].filter((id) => cluster.status(id).commitIndex === lastIndex);
}

function propose(cluster: TestCluster): readonly number[] {
  cluster.step(1, proposals(1, 1));
  return committers(cluster);
}

function withoutResponses(cluster: TestCluster): TestCluster {
  for (const id of cluster.nodes.keys()) cluster.held.add(`${id}->1`);
  return cluster;
}

function read(cluster: TestCluster, node: number): string | undefined {
  const id = 100 + cluster.nextRequest();
  cluster.step(node, [{ type: "readIndex", id }]);
  cluster.stabilize();
  return cluster.outcomes.find((one) => one.id === id)?.text;
}

function pass(cluster: TestCluster, count: number): void {
  for (const tick of ticks(count)) {
    cluster.step(1, [tick]);
    cluster.stabilize();
  }
}

function noop(index: number, term: number): Entry {
  return { index: at(index), term: inTerm(term), type: "noop", data: new Uint8Array(0) };
}

test("only a voter that is a majority with the leader commits by itself", () => {
  assert.deepEqual(propose(withoutResponses(start(3, 1))), [2, 3]);
  assert.deepEqual(propose(withoutResponses(start(4))), []);
  assert.deepEqual(propose(withoutResponses(start(5))), []);
});

test("a follower commits only what is durable on both the leader and itself", () => {
  const cluster = withoutResponses(start());
  cluster.node(1).holdsWrites = true;
  cluster.node(3).holdsWrites = true;
  assert.deepEqual(propose(cluster), []);
  cluster.node(1).holdsWrites = false;
  assert.deepEqual(committers(cluster), [2]);
});

test("a follower doesn't commit by itself during a membership change", () => {
  const cluster = withoutResponses(start(4));
  const change = { type: "remove", nodeId: toNodeId(4) } as const;
  cluster.step(1, [{ type: "changeMembership", id: 9, change }]);
  assert.deepEqual(propose(cluster), []);
});

test("a follower doesn't commit an earlier term's entry by counting", () => {
  const raft = loneMember();
  raft.step([received({ ...append(4, [3, 1], { entries: [noop(4, 2)] }), durableIndex: at(5) })]);
  assert.equal(persist(raft).commitIndex, 3);
  raft.step([received({ ...append(4, [4, 2], { entries: [noop(5, 4)] }), durableIndex: at(5) })]);
  assert.equal(persist(raft).commitIndex, 5);
});

test("a leader with a slow disk commits through both followers", () => {
  const cluster = start();
  cluster.node(1).holdsWrites = true;
  assert.deepEqual(propose(cluster), [1, 2, 3]);
});

test("a follower with a slow disk still gets the commit index", () => {
  const cluster = start();
  cluster.node(3).holdsWrites = true;
  propose(cluster);
  assert.equal(cluster.step(1, []).isCommitDeferred, true);
  assert.equal(cluster.step(1, [{ type: "sendCommit" }]).isCommitDeferred, false);
  assert.deepEqual(committers(cluster), [1, 2, 3]);
});

test("a read covers an entry that only a follower knows to be committed", () => {
  const cluster = start();
  cluster.held.add("2->1");
  cluster.node(3).holdsWrites = true;
  assert.deepEqual(propose(cluster), [2]);
  const covered = `may read at ${cluster.status(2).commitIndex}`;
  assert.deepEqual([read(cluster, 1), read(cluster, 3)], [covered, covered]);
  pass(cluster, 6);
  assert.equal(read(cluster, 1), undefined, "it waits for the follower's durable index");
  pass(cluster, 6);
  assert.equal(cluster.outcomes.at(-1)?.text, covered);
});

test("reads go on while no follower can store an announced entry", () => {
  const cluster = start();
  for (const id of [2, 3]) cluster.node(id).holdsWrites = true;
  propose(cluster);
  pass(cluster, 5);
  const committed = `may read at ${cluster.status(1).commitIndex}`;
  assert.deepEqual([read(cluster, 1), read(cluster, 2)], [committed, committed]);
});

test("a follower's request confirms its leader only in the leader's term", () => {
  const cluster = start();
  const [from, { term, commitIndex }] = [toNodeId(2), cluster.status(1)];
  assert.equal(cluster.raft(1).readIndexFor({ from, term }), commitIndex);
  assert.equal(cluster.raft(1).readIndexFor({ from, term: inTerm(term + 1) }), null);
  assert.equal(start(5).raft(1).readIndexFor({ from, term }), null);
});

test("a member has a bounded number of read rounds in flight, and confirms none early", () => {
  for (const node of [1, 2]) {
    const cluster = start();
    cluster.cut.add("1->3");
    for (let id = 101; id <= 106; id += 1) cluster.step(node, [{ type: "readIndex", id }]);
    assert.equal(cluster.packets.length, 4);
    cluster.deliver(1);
    cluster.deliver(cluster.packets.length - 1);
    assert.deepEqual(
      cluster.outcomes.map(({ id }) => id),
      [101, 102],
    );
    cluster.stabilize();
    assert.equal(cluster.outcomes.length, 6);
  }
});

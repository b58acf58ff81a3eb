import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import { appliedUpTo, endOf, node, statusWith, term } from "../../../testing/replica/replica.ts";
import type { PeerMessage } from "../ports.ts";
import { Lessor } from "./lessor.ts";
import { LeaseRequests } from "./requests.ts";

const status = statusWith({ leader: node(2), role: "follower" });

function requestsOf(own: "leader" | "follower"): {
  readonly requests: LeaseRequests;
  readonly sent: PeerMessage[];
} {
  const sent: PeerMessage[] = [];
  const lessor = new Lessor({
    reader: { lease: () => undefined, leases: () => [] },
    pauseMs: 1000,
    monotonicMs: () => 0,
    status: () => ({ role: own, term: term(1) }),
    confirm: () => Promise.resolve(),
    propose: () => assert.fail("not used"),
    stalledMs: () => 0,
    takesExpiry: () => true,
  });
  const requests = new LeaseRequests({
    sendsTerm: () => false,
    requestsMax: 3,
    origin: 100,
    lessor,
    send: (_to, message) => sent.push(message),
    reaches: () => true,
  });
  return { requests, sent };
}

test("a follower sends all of its queued lease requests to the leader in one message", async () => {
  const { requests, sent } = requestsOf("follower");
  const one = requests.add({ lease: 1n, renews: true }, deadlineAt(1000));
  const other = requests.add({ lease: 2n, renews: false }, deadlineAt(1000));
  requests.route(status);
  const queries = [
    { lease: 1n, renews: true },
    { lease: 2n, renews: false },
  ];
  assert.deepEqual(sent, [{ type: "leaseRequest", requestId: 100, queries }]);
  requests.responded({ requestId: 100, remainingMs: [5000, 0] });
  assert.deepEqual(await Promise.all([one, other]), [5000, 0]);
});

test("a lease request is retried at the next tick if its receiver no longer leads", async () => {
  const { requests, sent } = requestsOf("follower");
  const renewal = requests.add({ lease: 1n, renews: true }, deadlineAt(1000));
  requests.route(status);
  requests.responded({ requestId: 100, remainingMs: null });
  requests.route(status);
  assert.equal(sent.length, 1);
  requests.tick(status, 20);
  requests.route(status);
  assert.equal(sent.length, 2);
  requests.responded({ requestId: 101, remainingMs: [7] });
  assert.equal(await renewal, 7);
});

test("lease requests without a response are resent to a new leader until their deadline", async () => {
  const { requests, sent } = requestsOf("follower");
  const renewal = requests.add({ lease: 1n, renews: true }, deadlineAt(1000));
  requests.route(status);
  requests.route({ ...status, leader: node(3), term: term(4) });
  assert.equal(sent.length, 2);
  // This response is late and from the former leader, so it's ignored.
  requests.responded({ requestId: 100, remainingMs: [7] });
  assert.equal(await endOf(renewal), "pending");
  requests.tick(status, 1000);
  assert.equal(await endOf(renewal), "DEADLINE_EXCEEDED");
});

test("the leader responds to its own lease requests and to those of other nodes", async () => {
  const { requests, sent } = requestsOf("leader");
  const granted = { type: "granted", lease: 1n, ttlMs: 9000, grantedAt: 1, owner: "" } as const;
  requests.applied(appliedUpTo(1));
  requests.applied({ ...appliedUpTo(2), leases: [granted] });
  const renewal = requests.add({ lease: 1n, renews: true }, deadlineAt(1000));
  requests.route(statusWith({ role: "leader", leader: node(1), term: term(1) }));
  assert.equal(await endOf(renewal), 9000);
  requests.receive(node(3), {
    type: "leaseRequest",
    requestId: 5,
    queries: [{ lease: 1n, renews: false }],
  });
  await endOf(Promise.resolve());
  assert.deepEqual(sent, [{ type: "leaseResponse", requestId: 5, remainingMs: [9000] }]);
});

test("a node rejects lease requests above its limit", async () => {
  const { requests } = requestsOf("follower");
  const query = { lease: 1n, renews: true };
  const waiting = [1, 2, 3, 4].map(() => requests.add(query, deadlineAt(1000)));
  assert.equal(await endOf(waiting[3] ?? Promise.resolve()), "OVERLOADED");
  const ends = waiting.slice(0, 3).map(endOf);
  requests.abandon("SHUTTING_DOWN", "the node is shutting down");
  assert.deepEqual(await Promise.all(ends), Array(3).fill("SHUTTING_DOWN"));
});

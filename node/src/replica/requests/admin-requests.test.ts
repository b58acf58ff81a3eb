import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import {
  appended,
  appliedUpTo,
  at,
  endOf,
  node,
  statusWith,
  term,
  transferred,
} from "../../../testing/replica/replica.ts";
import type { Acceptance } from "../../raft/index.ts";
import type { AdminRequest, PeerMessage } from "../ports.ts";
import { AdminRequests } from "./admin-requests.ts";

const remove: AdminRequest = {
  type: "changeMembership",
  change: { type: "remove", nodeId: node(9) },
};
const transfer: AdminRequest = { type: "transferLeadership", target: null };
const LEADERLESS = statusWith();
const LEADING = statusWith({ role: "leader", leader: node(1) });
const FOLLOWING = statusWith({ leader: node(2) });

function createRequests(options: { origin?: number; isReached?: boolean } = {}) {
  const sent: { to: number; message: PeerMessage }[] = [];
  const requests = new AdminRequests({
    requestsMax: 2,
    origin: options.origin ?? 0,
    send: (to, message) => sent.push({ to, message }),
    reaches: () => options.isReached ?? true,
  });
  return { requests, sent };
}

/** Adds a request on the leader and has the core append it at `index`. */
function appendOnLeader(requests: AdminRequests, index: number): Promise<unknown> {
  const promise = requests.add(remove, deadlineAt(1000));
  const [input] = requests.route(LEADING, 0);
  assert.equal(input?.type, "changeMembership");
  const id = input.type === "changeMembership" ? input.id : -1;
  requests.accepted(appended({ id, index: at(index), term: term(3) }), { appliedIndex: at(0) });
  return promise;
}

test("a membership change on the leader resolves when its entry is applied", async () => {
  const { requests } = createRequests();
  const promise = appendOnLeader(requests, 7);
  requests.applied(appliedUpTo(6), () => true);
  assert.equal(await endOf(promise), "pending");
  requests.applied(appliedUpTo(7), () => true);
  assert.equal(await endOf(promise), 7);
});

test("a membership change is retried if another leader overwrote its entry", async () => {
  const { requests } = createRequests();
  const promise = appendOnLeader(requests, 7);
  requests.applied(appliedUpTo(8), () => false);
  assert.equal(await endOf(promise), "pending");
  assert.equal(requests.route(LEADING, 0).length, 1);
});

test("a membership change whose entry a snapshot replaced has an unknown outcome, with no retry", async () => {
  const { requests } = createRequests();
  const promise = appendOnLeader(requests, 7);
  requests.applied(appliedUpTo(50), () => null);
  assert.equal(await endOf(promise), "OUTCOME_UNKNOWN");
  assert.deepEqual(requests.route(LEADING, 0), []);
});

test("a response to another request doesn't resolve a pending membership change", async () => {
  const { requests } = createRequests();
  const promise = appendOnLeader(requests, 7);
  requests.responded(12345, { type: "done", index: at(50) }, at(50));
  assert.equal(await endOf(promise), "pending");
});

test("an admin request is sent to the leader once, and resolves when it is applied locally", async () => {
  const { requests, sent } = createRequests();
  const promise = requests.add(remove, deadlineAt(1000));
  assert.deepEqual(requests.route(LEADERLESS, 0), []);
  assert.deepEqual(requests.route(FOLLOWING, 0), []);
  requests.route(FOLLOWING, 0);
  assert.equal(sent.length, 1);
  const message = sent[0]?.message;
  assert.ok(message?.type === "adminRequest");
  requests.responded(message.requestId, { type: "done", index: at(5) }, at(4));
  assert.equal(await endOf(promise), "pending");
  requests.applied(appliedUpTo(5), () => true);
  assert.equal(await endOf(promise), 5);
});

test("admin requests aren't sent to an unreachable leader", () => {
  const { requests, sent } = createRequests({ isReached: false });
  requests.add(remove, deadlineAt(1000)).catch(assert.fail);
  requests.route(FOLLOWING, 0);
  assert.deepEqual(sent, []);
});

test("a rejected admin request fails, unless another leader might accept it", async () => {
  const { requests, sent } = createRequests();
  const promise = requests.add(remove, deadlineAt(1000));
  const reject = (reason: "notLeader" | "changePending"): void => {
    requests.route(FOLLOWING, 0);
    const message = sent.at(-1)?.message;
    assert.ok(message?.type === "adminRequest");
    requests.responded(message.requestId, { type: "rejected", reason, detail: "test" }, at(0));
  };
  reject("notLeader");
  assert.equal(await endOf(promise), "pending");
  reject("changePending");
  assert.equal(await endOf(promise), "CHANGE_REJECTED");
  assert.equal(sent.length, 2);
});

test("a forwarded admin request gets its response once its entry is applied", () => {
  const { requests, sent } = createRequests();
  const input = requests.receive(node(3), 77, remove);
  assert.ok(input.type === "changeMembership");
  const acceptance: Acceptance = { id: input.id, index: at(4), term: term(1) };
  requests.accepted(appended(acceptance), { appliedIndex: at(0) });
  assert.deepEqual(sent, []);
  requests.applied(appliedUpTo(4), () => true);
  const outcome = { type: "done", index: at(4) };
  assert.deepEqual(sent, [{ to: 3, message: { type: "adminResponse", requestId: 77, outcome } }]);
});

test("a leadership transfer completes when another leader is known", async () => {
  const { requests } = createRequests();
  const promise = requests.add(transfer, deadlineAt(1000));
  const [input] = requests.route(LEADING, 0);
  assert.ok(input?.type === "transferLeadership");
  requests.accepted(transferred(input.id), { appliedIndex: at(3) });
  assert.equal(await endOf(promise), 3);
});

test("a response to a request from before a restart is ignored", async () => {
  const before = createRequests({ origin: 1000 });
  before.requests.add(remove, deadlineAt(1000)).catch(assert.fail);
  before.requests.route(FOLLOWING, 0);
  const old = before.sent[0]?.message;
  assert.ok(old?.type === "adminRequest");
  const { requests } = createRequests({ origin: 2000 });
  const promise = requests.add(transfer, deadlineAt(1000));
  requests.route(FOLLOWING, 0);
  requests.responded(old.requestId, { type: "done", index: at(1) }, at(1));
  assert.equal(await endOf(promise), "pending");
});

test("admin requests are rejected at the limit, at their deadline and at shutdown", async () => {
  const { requests } = createRequests();
  const waiting = requests.add(remove, deadlineAt(10));
  const sentOne = requests.add(remove, deadlineAt(10));
  assert.equal(await endOf(requests.add(remove, deadlineAt(10))), "OVERLOADED");
  requests.tick(FOLLOWING, 9);
  assert.equal(await endOf(waiting), "pending");
  requests.route(FOLLOWING, 0);
  requests.tick(FOLLOWING, 10);
  assert.equal(await endOf(sentOne), "OUTCOME_UNKNOWN");
  const last = requests.add(remove, deadlineAt(20));
  requests.tick(FOLLOWING, 20);
  assert.equal(await endOf(last), "NO_LEADER");
  const ended = requests.add(remove, deadlineAt(30));
  requests.abandon("SHUTTING_DOWN", "test");
  assert.equal(await endOf(ended), "SHUTTING_DOWN");
});

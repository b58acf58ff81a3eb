import assert from "node:assert/strict";
import { test } from "node:test";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import { appended, at, statusWith } from "../../../testing/replica/replica.ts";
import { DecodeError } from "../../codec/index.ts";
import {
  type Command,
  type CommandResult,
  encodeCommand,
  FEATURE_VERSION,
  readHeader,
  toRevision,
} from "../../kv/index.ts";
import { type NodeId, type Term, toNodeId, toTerm } from "../../raft/index.ts";
import type { PeerMessage } from "../ports.ts";
import { Forwarding } from "./forwarding.ts";
import { ProposalTable } from "./proposals.ts";

const ORIGIN = 77;
const SELF = toNodeId(1);
const LEADER = toNodeId(2);
const LATE = 1000;
const FORWARD_BYTES_MAX = 200;
const PROPOSALS_MAX = 3;
const done: CommandResult = { type: "put", revision: toRevision(1), created: true };

const command = {
  type: "put",
  key: Uint8Array.of(1),
  value: Uint8Array.of(2),
  condition: { type: "none" },
} as const satisfies Command;

/** A test harness for a follower's proposal forwarding, which records the messages sent. */
class Bench {
  readonly table = new ProposalTable({ proposalsMax: PROPOSALS_MAX, proposalBytesMax: 10_000 }, 0);
  readonly sent: PeerMessage[] = [];
  isReachable = true;
  /** The number of further messages that the connection to the leader accepts. */
  capacity = Number.POSITIVE_INFINITY;
  nowMs = 0;
  readonly forwarding = new Forwarding(this.table, {
    origin: ORIGIN,
    forwardedMax: 2,
    forwardBytesMax: FORWARD_BYTES_MAX,
    send: (_to, message) => this.sent.push(message),
    reaches: () => this.isReachable && this.sent.length < this.capacity,
    clock: { wallMs: () => 5, monotonicMs: () => this.nowMs },
    stalenessMs: () => 100,
  });

  propose(valueBytes: number = 1, endsAtMs: number = LATE): Promise<CommandResult> {
    const large = { ...command, value: new Uint8Array(valueBytes) };
    return this.table.add(deadlineAt(endsAtMs), (sequence) =>
      encodeCommand({ origin: ORIGIN, sequence, timestampMs: 0 }, large),
    );
  }

  /**
   * Routes the waiting proposals.
   * @param leaderMs the leader's clock, or null if not sent
   */
  route(
    leader: NodeId | null,
    term: Term,
    leaderMs: number | null = 0,
  ): ReturnType<Forwarding["route"]> {
    if (leaderMs !== null) {
      this.forwarding.heardClock({ type: "leaderClock", term, leaderMs });
    }
    return this.forwarding.route(statusWith({ leader, term }), this.nowMs);
  }

  tick(): void {
    this.forwarding.tick(statusWith(), this.nowMs);
  }

  forwards(): number[][] {
    return this.sent.flatMap((message) =>
      message.type === "forward" ? [message.proposals.map(({ sequence }) => sequence)] : [],
    );
  }
}

test("proposals that are made together are forwarded to the leader in one message, and only once", async () => {
  const bench = new Bench();
  const results = [bench.propose(), bench.propose()];
  bench.route(LEADER, toTerm(3));
  bench.route(LEADER, toTerm(3));
  assert.deepEqual(bench.forwards(), [[0, 1]]);
  bench.table.settle([0, 1].map((sequence) => ({ sequence, result: done })));
  await Promise.all(results);
});

test("proposals that exceed a message's byte limit are sent in the next message, in order", async () => {
  for (const { sizes, messages } of [
    { sizes: [10, 500, 20], messages: [[0], [1], [2]] },
    { sizes: [10, 20, 150], messages: [[0, 1], [2]] },
  ]) {
    const bench = new Bench();
    const results = sizes.map((valueBytes) => bench.propose(valueBytes));
    bench.route(LEADER, toTerm(3));
    assert.deepEqual(bench.forwards(), messages);
    bench.table.settle(sizes.map((_, sequence) => ({ sequence, result: done })));
    await Promise.all(results);
  }
});

test("proposals wait while the connection to the leader is full, and aren't lost", async () => {
  const bench = new Bench();
  const results = [10, 500, 20].map((valueBytes) => bench.propose(valueBytes));
  bench.capacity = 1;
  bench.route(LEADER, toTerm(3));
  assert.deepEqual(bench.forwards(), [[0]]);
  bench.capacity = 3;
  bench.route(LEADER, toTerm(3));
  assert.deepEqual(bench.forwards(), [[0], [1], [2]]);
  bench.table.settle([0, 1, 2].map((sequence) => ({ sequence, result: done })));
  await Promise.all(results);
});

/** Returns an encoded command after `change` has modified its bytes. */
function altered(change: (bytes: Uint8Array) => void): Uint8Array {
  // Copy the bytes, so that the underlying buffer holds only the command.
  const bytes = Uint8Array.from(encodeCommand({ origin: 9, sequence: 4, timestampMs: 0 }, command));
  change(bytes);
  return bytes;
}

test("a leader rejects a whole forwarded message if it can't decode one of its commands", () => {
  const good = {
    sequence: 3,
    expiresAtMs: LATE,
    data: altered((bytes) => new DataView(bytes.buffer).setUint32(13, 3)),
  };
  const bad: Readonly<Record<string, Uint8Array>> = {
    "a newer format": altered((bytes) => bytes.set([FEATURE_VERSION + 1], 0)),
    "a newer command": altered((bytes) => bytes.set([99], 25)),
    "damaged inside": altered((bytes) => bytes.fill(0xff, 26)),
    "cut off": altered(() => undefined).subarray(0, 27),
    "with bytes too many": Buffer.concat([altered(() => undefined), Uint8Array.of(0)]),
    "of another node": altered((bytes) => bytes.set([8], 8)),
    "of another sequence": altered((bytes) => bytes.set([5], 16)),
    empty: new Uint8Array(0),
  };
  for (const [what, data] of Object.entries(bad)) {
    const bench = new Bench();
    const proposals = [good, { sequence: 4, expiresAtMs: LATE, data }];
    const message = { type: "forward", origin: 9, term: toTerm(3), proposals } as const;
    assert.throws(() => bench.forwarding.receive(LEADER, message), DecodeError, what);
    const alone = { ...message, proposals: [good] };
    // Two more proposals fit (forwardedMax is 2), because the rejected message uses no capacity.
    assert.equal(bench.forwarding.receive(LEADER, alone).length, 1, what);
    assert.equal(bench.forwarding.receive(LEADER, alone).length, 1, what);
  }
});

test("proposals aren't forwarded without a reachable leader", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.route(null, toTerm(3));
  bench.isReachable = false;
  bench.route(LEADER, toTerm(3));
  assert.deepEqual(bench.forwards(), []);
  bench.table.expire(LATE);
  await assert.rejects(result, { code: "NO_LEADER" });
});

test("a forwarded proposal is resent once an entry of a later term is applied, which proves that it was lost", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.route(LEADER, toTerm(3));
  bench.table.revive(toTerm(3));
  bench.route(LEADER, toTerm(3));
  assert.equal(bench.forwards().length, 1, "an entry of the same term proves nothing");
  bench.table.revive(toTerm(4));
  bench.route(LEADER, toTerm(4));
  assert.deepEqual(bench.forwards(), [[0], [0]]);
  bench.table.settle([{ sequence: 0, result: done }]);
  assert.deepEqual(await result, done);
});

test("a late rejection of an earlier attempt doesn't send a proposal twice", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.route(LEADER, toTerm(3));
  bench.table.revive(toTerm(4));
  bench.route(LEADER, toTerm(4));
  const rejection = { type: "forwardRejected", origin: ORIGIN, sequences: [0] } as const;
  bench.forwarding.rejectedByLeader(LEADER, { ...rejection, term: toTerm(3), reason: "notLeader" });
  bench.tick();
  bench.route(LEADER, toTerm(4));
  assert.equal(bench.forwards().length, 2);
  bench.table.settle([{ sequence: 0, result: done }]);
  await result;
});

test("a rejected proposal is resent at the next tick, not at once", async () => {
  const bench = new Bench();
  const result = bench.propose();
  const [input] = bench.route(SELF, toTerm(3));
  assert.equal(input?.type, "propose");
  const id = input?.type === "propose" ? input.id : -1;
  bench.forwarding.rejected([{ id, reason: "leaderNotReady", detail: "handing over" }]);
  assert.deepEqual(bench.route(SELF, toTerm(3)), []);
  bench.tick();
  assert.equal(bench.route(SELF, toTerm(3)).length, 1);
  bench.table.settle([{ sequence: 0, result: done }]);
  await result;
});

test("a sent proposal that passes its deadline has an unknown outcome", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.route(LEADER, toTerm(3));
  bench.table.expire(LATE);
  await assert.rejects(result, { code: "OUTCOME_UNKNOWN" });
});

test("a snapshot install makes the outcome of sent proposals unknown, and keeps unsent ones queued", async () => {
  const bench = new Bench();
  const routed = bench.propose();
  bench.route(LEADER, toTerm(3));
  const parked = bench.propose();
  bench.table.doubt();
  await assert.rejects(routed, { code: "OUTCOME_UNKNOWN" });
  bench.route(LEADER, toTerm(4));
  assert.deepEqual(bench.forwards(), [[0], [1]]);
  bench.table.settle([{ sequence: 1, result: done }]);
  await parked;
});

test("a proposal is rejected with OVERLOADED if the maximum number of proposals is already pending", async () => {
  const bench = new Bench();
  const results = [bench.propose(), bench.propose(), bench.propose()];
  await assert.rejects(bench.propose(), { code: "OVERLOADED" });
  bench.table.abandon("SHUTTING_DOWN", "the end");
  for (const result of results) await assert.rejects(result, { code: "SHUTTING_DOWN" });
});

test("the leader rejects too many forwarded proposals as overloaded, and its reply names their term", () => {
  const bench = new Bench();
  const proposals = [0, 1, 2].map((sequence) => ({
    sequence,
    expiresAtMs: LATE,
    data: new Uint8Array(64),
  }));
  const message = { type: "forward", origin: 9, term: toTerm(3), proposals } as const;
  assert.deepEqual(bench.forwarding.receive(LEADER, message), []);
  assert.deepEqual(bench.sent, [
    {
      type: "forwardRejected",
      origin: 9,
      term: toTerm(3),
      sequences: [0, 1, 2],
      reason: "overloaded",
    },
  ]);
});

test("a node that is the leader timestamps its own proposals and passes them to Raft without forwarding them", async () => {
  const bench = new Bench();
  const result = bench.propose();
  const [input] = bench.route(SELF, toTerm(3));
  assert.ok(input?.type === "propose" && input.term === 3);
  assert.deepEqual(readHeader(input.data), { origin: ORIGIN, sequence: 0, timestampMs: 5 });
  assert.deepEqual(bench.sent, []);
  bench.table.settle([{ sequence: 0, result: done }]);
  await result;
});

test("a proposal that an overloaded leader rejects isn't sent again", async () => {
  const bench = new Bench();
  const result = bench.propose();
  const [input] = bench.route(SELF, toTerm(3));
  const id = input?.type === "propose" ? input.id : -1;
  bench.forwarding.rejected([{ id, reason: "overloaded", detail: "test" }]);
  await assert.rejects(result, { code: "OVERLOADED" });
});

test("when the leader rejects forwarded proposals, its reply names the sending process and the proposals' term", () => {
  const bench = new Bench();
  const proposals = [0, 1].map((sequence) => ({
    sequence,
    expiresAtMs: LATE,
    data: encodeCommand({ origin: 9, sequence, timestampMs: 0 }, command),
  }));
  const message = { type: "forward", origin: 9, term: toTerm(3), proposals } as const;
  const inputs = bench.forwarding.receive(LEADER, message);
  const ids = inputs.map((input) => (input.type === "propose" ? input.id : -1));
  bench.forwarding.accepted(appended({ id: ids[0] ?? -1, index: at(1), term: toTerm(3) }));
  bench.forwarding.rejected(ids.map((id) => ({ id, reason: "notLeader", detail: "test" })));
  const rejection = { type: "forwardRejected", origin: 9, term: toTerm(3), sequences: [1] };
  assert.deepEqual(bench.sent, [{ ...rejection, reason: "notLeader" }]);
});

test("a follower forwards a write only once it knows the leader's clock, and converts the deadline to that clock", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.nowMs = 400;
  bench.route(LEADER, toTerm(3), null);
  assert.deepEqual(bench.forwards(), [], "the leader has not sent its time");
  bench.route(LEADER, toTerm(3), 70_000);
  const [message] = bench.sent;
  assert.ok(message?.type === "forward");
  assert.equal(message.proposals[0]?.expiresAtMs, 70_000 + LATE - 400);
  bench.table.settle([{ sequence: 0, result: done }]);
  await result;
});

test("a leader rejects a forwarded proposal that expired in transit", () => {
  const bench = new Bench();
  const proposals = [0, 1].map((sequence) => ({
    sequence,
    expiresAtMs: LATE + sequence,
    data: encodeCommand({ origin: 9, sequence, timestampMs: 0 }, command),
  }));
  const message = { type: "forward", origin: 9, term: toTerm(3), proposals } as const;
  bench.nowMs = LATE;
  assert.equal(bench.forwarding.receive(LEADER, message).length, 1);
  const rejection = { type: "forwardRejected", origin: 9, term: toTerm(3), sequences: [0] };
  assert.deepEqual(bench.sent, [{ ...rejection, reason: "expired" }]);
});

test("a proposal is resent if the leader rejects it as expired before its real deadline", async () => {
  const bench = new Bench();
  const result = bench.propose();
  bench.route(LEADER, toTerm(3));
  const rejection = { origin: ORIGIN, term: toTerm(3), sequences: [0], reason: "expired" } as const;
  bench.forwarding.rejectedByLeader(LEADER, { type: "forwardRejected", ...rejection });
  bench.tick();
  bench.route(LEADER, toTerm(3));
  assert.deepEqual(bench.forwards(), [[0], [0]]);
  bench.table.settle([{ sequence: 0, result: done }]);
  await result;
});

test("a proposal that was lost with its connection ends soon after the same leader is back", async () => {
  const bench = new Bench();
  const pendingAt = (nowMs: number, isReachable: boolean): number => {
    Object.assign(bench, { nowMs, isReachable });
    bench.forwarding.tick(statusWith({ leader: LEADER }), nowMs);
    bench.route(LEADER, toTerm(1));
    return bench.table.pending;
  };
  const lost = bench.propose(1, 60_000);
  pendingAt(0, true);
  bench.forwarding.unreachable(LEADER);
  void bench.propose(1, 60_000);
  assert.deepEqual(
    [pendingAt(5000, false), pendingAt(7000, true), pendingAt(7100, true)],
    [2, 2, 1],
  );
  await assert.rejects(lost, { code: "OUTCOME_UNKNOWN" });
});

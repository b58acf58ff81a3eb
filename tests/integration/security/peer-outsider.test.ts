/**
 * An attacker with the peer secret and a certificate of the cluster's CA can connect, and so can a
 * node that was removed. These tests check what they can do then.
 */
import assert from "node:assert/strict";
import { before, type TestContext, test } from "node:test";
import type { ClusterStatus } from "@kvcluster/protocol";
import { type Command, encodeCommand } from "../../../node/src/kv/index.ts";
import { type Message, type NodeId, toLogIndex, toTerm } from "../../../node/src/raft/index.ts";
import type { PeerMessage } from "../../../node/src/replica/index.ts";
import { PeerPort, SELF, STRANGER } from "./peer-port.test-kit.ts";
import { DEADLINE, startTarget, type Target } from "./target.test-kit.ts";

const LAST_TERM = Number.MAX_SAFE_INTEGER;

let target: Target;
let port: PeerPort;
let member: NodeId;

before(async () => {
  // Uses the default timeouts, because no test in this file is about slow clients.
  target = await startTarget({});
  port = await PeerPort.of(target);
  member = await port.admit("attacker");
});

async function statusOf(): Promise<ClusterStatus> {
  return (await (await target.send("/v1/cluster")).json()) as ClusterStatus;
}

function forward(command: Command): PeerMessage {
  return {
    type: "forward",
    origin: 7,
    term: toTerm(port.term),
    proposals: [
      {
        sequence: 0,
        expiresAtMs: Number.MAX_SAFE_INTEGER,
        data: encodeCommand({ origin: 7, sequence: 0, timestampMs: 0 }, command),
      },
    ],
  };
}

function respondIn(from: NodeId, term: number): PeerMessage {
  return {
    type: "raft",
    message: { type: "heartbeatResponse", from, to: SELF, term: toTerm(term), readSequence: 0 },
  };
}

/**
 * Sends a peer message and waits until it's handled.
 * @returns why the node rejected it
 */
async function say(t: TestContext, from: NodeId, message: PeerMessage): Promise<readonly string[]> {
  const peer = await port.proved(t, { self: from });
  peer.say(message);
  await peer.isHeard();
  await target.isUnharmed();
  return peer.rejections;
}

test("a non-member can't forward writes, so it can't replay an old value", DEADLINE, async (t) => {
  const path = "/v1/kv/password";
  assert.ok((await target.send(path, { method: "PUT", body: "new" })).ok);
  const value = Buffer.from("the old value, as a backup has it");
  const key = Buffer.from("password");
  const put = forward({ type: "put", key, value, condition: { type: "none" } });
  assert.deepEqual(await say(t, STRANGER, put), ["notLeader"]);
  assert.equal(await (await target.send(path)).text(), "new");
});

test("a non-member can't change the membership", DEADLINE, async (t) => {
  const ids = async () => (await statusOf()).members.map(({ id }) => id);
  const before = await ids();
  const request = { type: "changeMembership", change: { type: "remove", nodeId: member } } as const;
  await say(t, STRANGER, { type: "adminRequest", requestId: 1, request });
  assert.deepEqual(await ids(), before);
});

test("a non-member can't raise the term", DEADLINE, async (t) => {
  const { term } = (await statusOf()).node;
  await say(t, STRANGER, respondIn(STRANGER, term + 1_000));
  assert.equal((await statusOf()).node.term, term);
});

test(
  "a member can't raise the term so far that elections become impossible",
  DEADLINE,
  async (t) => {
    const { term } = (await statusOf()).node;
    const { connection, say: send } = await port.proved(t, { self: member });
    send(respondIn(member, LAST_TERM));
    await connection.closed();
    await target.isUnharmed();
    assert.equal((await statusOf()).node.term, term);
  },
);

test("a member can't crash a node with false Raft messages", DEADLINE, async (t) => {
  const { term } = (await statusOf()).node;
  const about = { from: member, to: SELF, term: toTerm(term) };
  const far = toLogIndex(2 ** 40);
  const none = toLogIndex(0);
  const rejection = { rejectedIndex: none, conflictIndex: none, conflictTerm: toTerm(0) };
  const lie: Message = {
    ...about,
    ...rejection,
    type: "appendEntriesResponse",
    success: true,
    matchIndex: far,
  };
  const { connection, say: send } = await port.proved(t, { self: member });
  send({ type: "raft", message: lie });
  await connection.closed();
  await target.isUnharmed();
  // A rolled-back member could send these, so the node asks for its lineage and ignores them.
  const claims: readonly Message[] = [
    { ...about, type: "heartbeat", leaderCommit: none, readSequence: 0 },
    { ...about, type: "heartbeat", term: toTerm(term + 1), leaderCommit: far, readSequence: 0 },
  ];
  for (const message of claims) await say(t, member, { type: "raft", message });
  assert.partialDeepStrictEqual((await statusOf()).node, { role: "leader", term });
});

test("no member can have others declared corrupt or change their settings", DEADLINE, async (t) => {
  const settings = { featureVersion: 1, sealingKey: null };
  const { appliedIndex } = (await statusOf()).node;
  const commands: readonly Command[] = [
    { type: "verifyHash", index: appliedIndex, hash: 0xdeadbeef },
    { type: "changeSettings", settings, configurationIndex: appliedIndex },
  ];
  for (const command of commands) {
    assert.deepEqual(await say(t, member, forward(command)), ["overloaded"], command.type);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, encodeCommand } from "../kv/index.ts";
import { type Entry, toLogIndex, toNodeId, toTerm } from "../raft/index.ts";
import { type PeerMessage, ReplicaError, type TransportHandlers } from "../replica/index.ts";
import { GuardedTransport } from "./guarded-transport.ts";

const PEER = toNodeId(2);
const term = toTerm(3);
const index = toLogIndex(1);
const key = Uint8Array.of(1);
const condition = { type: "none" } as const;

/** A node whose disk rejects puts, with what it gets and sends. */
function guarded(takesEntries: boolean) {
  const received: PeerMessage[] = [];
  const sent: PeerMessage[] = [];
  const inner: { handlers: TransportHandlers | null } = { handlers: null };
  const transport = new GuardedTransport(
    {
      start: (handlers) => {
        inner.handlers = handlers;
      },
      setPeers: () => undefined,
      send: (_to, message) => sent.push(message),
      reaches: () => true,
      sendSnapshot: () => undefined,
    },
    {
      isLow: true,
      rejection: ({ type }) => (type === "put" ? new ReplicaError("OVERLOADED", "full") : null),
      takesEntries: () => takesEntries,
    },
  );
  transport.start({
    onMessage: (_from, message) => received.push(message),
    onSnapshot: () => undefined,
    onUnreachable: () => undefined,
  });
  const get = (message: PeerMessage): void => inner.handlers?.onMessage(PEER, message);
  return { received, sent, get };
}

function append(entries: readonly Entry[]): PeerMessage {
  return {
    type: "raft",
    message: {
      type: "appendEntries",
      from: PEER,
      to: toNodeId(1),
      term,
      prevLogIndex: toLogIndex(0),
      prevLogTerm: toTerm(0),
      entries,
      leaderCommit: index,
    },
  };
}

test("a leader with a full disk rejects forwarded puts, not forwarded deletes", () => {
  const node = guarded(true);
  const commands: readonly Command[] = [
    { type: "put", key, value: key, condition },
    { type: "delete", key, condition },
  ];
  const proposals = commands.map((command, sequence) => {
    const data = encodeCommand({ origin: 9, sequence, timestampMs: 0 }, command);
    return { sequence, data, expiresAtMs: 1 };
  });
  node.get({ type: "forward", origin: 9, term, proposals });
  assert.deepEqual(node.received, [
    { type: "forward", origin: 9, term, proposals: proposals.slice(1) },
  ]);
  assert.deepEqual(node.sent, [
    { type: "forwardRejected", origin: 9, term, sequences: [0], reason: "overloaded" },
  ]);
});

test("a follower takes entries until half of its reserve is used, and heartbeats always", () => {
  const entry: Entry = { index, term, type: "command", data: key };
  for (const takesEntries of [true, false]) {
    const node = guarded(takesEntries);
    node.get(append([entry]));
    node.get(append([]));
    assert.equal(node.received.length, takesEntries ? 2 : 1);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, encodeCommand, toRevision } from "../kv/index.ts";
import { type Entry, toLogIndex, toNodeId, toTerm } from "../raft/index.ts";
import { type PeerMessage, ReplicaError, type TransportHandlers } from "../replica/index.ts";
import { diskShares, freeBytesFor, GuardedTransport, reserveBytes } from "./disk-monitor.ts";

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

function shares(volumeBytes: number, logBytes = 0, historyBytes = 0): readonly number[] {
  const log = { segmentBytes: 16 * MIB, bytesMax: logBytes };
  const compaction = { historyBytesMax: historyBytes };
  const settings = { log, compaction } as never;
  const { logBytesMax, historyBytesMax } = diskShares(settings, volumeBytes);
  return [logBytesMax, historyBytesMax];
}

test("the size limits of the Raft log and the MVCC history each default to a tenth of the volume, within bounds", () => {
  assert.deepEqual(shares(10 * GIB), [GIB, GIB]);
  assert.deepEqual(shares(1000 * GIB), [4 * GIB, 100 * GIB]);
  assert.deepEqual(shares(100 * MIB), [32 * MIB, 16 * MIB]);
  assert.deepEqual(shares(10 * GIB, 5 * MIB, 7 * MIB), [5 * MIB, 7 * MIB]);
});

const PEER = toNodeId(2);
const term = toTerm(3);
const index = toLogIndex(1);
const key = Uint8Array.of(1);
const condition = { type: "none" } as const;

/** Returns a transport on a nearly full disk, and the messages that it receives and sends. */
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

test("a follower that is nearly out of disk space ignores appends that carry entries, but handles empty ones", () => {
  const entry: Entry = { index, term, type: "command", data: key };
  for (const takesEntries of [true, false]) {
    const node = guarded(takesEntries);
    node.get(append([entry]));
    node.get(append([]));
    assert.equal(node.received.length, takesEntries ? 2 : 1);
  }
});

test("the disk reserve grows with the volume up to 1 GiB, unless it's disabled", () => {
  assert.equal(reserveBytes(64 * MIB, GIB), 64 * MIB);
  assert.equal(reserveBytes(64 * MIB, 10 * GIB), GIB / 2);
  assert.equal(reserveBytes(64 * MIB, 1000 * GIB), GIB);
  assert.equal(reserveBytes(5 * GIB, 1000 * GIB), 5 * GIB);
  assert.equal(reserveBytes(0, 1000 * GIB), 0);
});

test("as a disk fills up, puts are rejected first, then deletes, but never a compaction", () => {
  const put = { type: "put", key, value: key } as const;
  const remove = { type: "delete", key } as const;
  const commands: readonly [Command, number][] = [
    [{ ...put, condition }, 100],
    [{ type: "batch", operations: [remove, put] }, 100],
    [{ type: "batch", operations: [remove] }, 25],
    [{ ...remove, condition }, 25],
    [{ type: "deleteRange", start: key, end: key, keysMax: 1, bytesMax: 2 ** 24 }, 25],
    [{ type: "compact", revision: toRevision(1) }, 0],
  ];
  for (const [command, bytes] of commands) assert.equal(freeBytesFor(command, 100), bytes);
});

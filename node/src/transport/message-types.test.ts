import assert from "node:assert/strict";
import { test } from "node:test";
import { heartbeat, startPair, until } from "../../testing/transport/transport.ts";
import { toLogIndex, toNodeId, toTerm } from "../raft/index.ts";
import type { PeerMessage } from "../replica/index.ts";

type OneOfEach = {
  readonly [Type in PeerMessage["type"]]: Extract<PeerMessage, { readonly type: Type }>;
};

const term = toTerm(3);
const index = toLogIndex(1024);
const REASON = "overloaded";

const messages: Omit<OneOfEach, "raft"> = {
  forward: { type: "forward", origin: 1, term, proposals: [] },
  forwardRejected: { type: "forwardRejected", origin: 1, term, sequences: [7], reason: REASON },
  leaderClock: { type: "leaderClock", term, leaderMs: 5 },
  hashRequest: { type: "hashRequest", index },
  lineage: {
    type: "lineage",
    kind: "periodic",
    report: { commitIndex: 1, commitTerm: 1, epochs: [], rollback: null },
  },
  hashReport: { type: "hashReport", index, report: { hash: 9, isCopy: false } },
  announcement: {
    type: "announcement",
    announcement: { featureVersion: 1, activeKey: null, olderKeys: [] },
  },
  leaseRequest: { type: "leaseRequest", requestId: 1, queries: [{ lease: 7n, renews: true }] },
  leaseResponse: { type: "leaseResponse", requestId: 1, remainingMs: [5000] },
  adminRequest: {
    type: "adminRequest",
    requestId: 1,
    request: { type: "transferLeadership", target: toNodeId(2) },
  },
  adminResponse: { type: "adminResponse", requestId: 1, outcome: { type: "done", index } },
};

test("a connection between peers carries messages of every type", async (t) => {
  const [a, b] = await startPair(t);
  const sent = [...Object.values(messages), heartbeat(1, 2, 1)];
  for (const message of sent) a.transport.send(b.id, message);
  await until(() => b.received.length === sent.length, "all messages arrive");
  assert.deepEqual(
    b.received.map(({ message }) => message),
    sent,
  );
});

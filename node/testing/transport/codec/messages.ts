/** A message of each kind, with the smallest and the largest numbers that it can have. */
import {
  type MembershipChange,
  type Message,
  type NodeId,
  type RejectionReason,
  type SnapshotMetadata,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../../src/raft/index.ts";
import type { PeerMessage } from "../../../src/replica/index.ts";

export const direction: { readonly from: NodeId; readonly to: NodeId } = {
  from: toNodeId(1),
  to: toNodeId(2),
};
const base = { ...direction, term: toTerm(7) };
const index = toLogIndex;
const MAX = Number.MAX_SAFE_INTEGER;

const incarnation = toIncarnation("0123456789abcdef".repeat(2));

export const snapshot: SnapshotMetadata = {
  index: index(90),
  term: toTerm(6),
  configurationIndex: index(80),
  configuration: {
    members: [
      {
        id: toNodeId(1),
        incarnation,
        name: "n1",
        peerAddress: "h:1",
        clientAddress: "http://h:2",
        role: "voter",
      },
      {
        id: toNodeId(80),
        incarnation,
        name: "ü",
        peerAddress: "[::1]:1",
        clientAddress: "",
        role: "learner",
        demoted: true,
      },
    ],
  },
};

const raftMessages: readonly Message[] = [
  { ...base, type: "requestPreVote", lastLogIndex: index(MAX), lastLogTerm: toTerm(0) },
  { ...base, type: "requestPreVoteResponse", voteGranted: true },
  {
    ...base,
    type: "requestVote",
    lastLogIndex: index(5),
    lastLogTerm: toTerm(4),
    leadershipTransfer: true,
  },
  { ...base, type: "requestVoteResponse", voteGranted: false },
  {
    ...base,
    type: "appendEntries",
    prevLogIndex: index(2 ** 40),
    prevLogTerm: toTerm(4),
    leaderCommit: index(3),
    entries: [
      { index: index(2 ** 40 + 1), term: toTerm(5), type: "noop", data: new Uint8Array(0) },
      { index: index(2 ** 40 + 2), term: toTerm(7), type: "command", data: Uint8Array.of(1, 2) },
      {
        index: index(2 ** 40 + 3),
        term: toTerm(7),
        type: "command",
        data: new Uint8Array(5_000).fill(3),
      },
    ],
  },
  {
    ...base,
    type: "appendEntriesResponse",
    success: true,
    matchIndex: index(1),
    rejectedIndex: index(2),
    conflictIndex: index(3),
    conflictTerm: toTerm(4),
  },
  { ...base, type: "heartbeat", leaderCommit: index(8), readSequence: 2 ** 33 },
  { ...base, type: "heartbeatResponse", readSequence: 0 },
  { ...base, type: "installSnapshot", snapshot },
  { ...base, type: "timeoutNow" },
  { ...base, type: "readIndexRequest", batch: 12 },
  { ...base, type: "readIndexResponse", batch: 12, readIndex: null },
  { ...base, type: "readIndexResponse", batch: 12, readIndex: index(0) },
];

const changes: readonly MembershipChange[] = [
  { type: "addLearner", incarnation, name: "n4", peerAddress: "p:4", clientAddress: "c:4" },
  { type: "promote", nodeId: toNodeId(4) },
  { type: "demote", nodeId: toNodeId(4) },
  { type: "remove", nodeId: toNodeId(4) },
  { type: "updateAddresses", nodeId: toNodeId(4), peerAddress: "p", clientAddress: "c" },
];

const reasons: readonly RejectionReason[] = [
  "notLeader",
  "leaderNotReady",
  "overloaded",
  "changePending",
  "changeInvalid",
  "quorumAtRisk",
  "learnerLagging",
  "transferFailed",
  "readDropped",
];

export const messages: readonly PeerMessage[] = [
  ...raftMessages.map((message): PeerMessage => ({ type: "raft", message })),
  { type: "forward", origin: 2 ** 48 - 1, term: toTerm(0), proposals: [] },
  {
    type: "forward",
    origin: 5,
    term: toTerm(MAX),
    proposals: [
      { sequence: MAX, expiresAtMs: MAX, data: Uint8Array.of(1) },
      { sequence: 0, expiresAtMs: 0, data: new Uint8Array(10_000).fill(2) },
    ],
  },
  { type: "leaderClock", term: toTerm(4), leaderMs: MAX },
  { type: "hashRequest", index: index(MAX) },
  {
    type: "lineage",
    kind: "request",
    report: {
      commitIndex: 7,
      commitTerm: 3,
      epochs: [{ term: 3, id: 2 ** 52, firstIndex: 5, startedAtMs: 9, previousTerm: 1 }],
      rollback: { reason: "r", epochId: 2 ** 52 },
    },
  },
  { type: "hashReport", index: index(1024), report: { hash: 2 ** 32 - 1, isCopy: true } },
  ...([...reasons, "expired"] as const).map(
    (reason): PeerMessage => ({
      type: "forwardRejected",
      origin: 5,
      term: toTerm(3),
      sequences: [1, MAX],
      reason,
    }),
  ),
  ...changes.map(
    (change): PeerMessage => ({
      type: "adminRequest",
      requestId: 3,
      request: { type: "changeMembership", change },
    }),
  ),
  {
    type: "adminRequest",
    requestId: 3,
    request: { type: "transferLeadership", target: null },
  },
  {
    type: "adminRequest",
    requestId: 3,
    request: { type: "transferLeadership", target: toNodeId(9) },
  },
  { type: "leaseRequest", requestId: MAX, queries: [{ lease: 2n ** 64n - 1n, renews: true }] },
  { type: "leaseRequest", requestId: 0, queries: [{ lease: 1n, renews: false }] },
  { type: "leaseResponse", requestId: MAX, remainingMs: [0, MAX] },
  { type: "leaseResponse", requestId: 0, remainingMs: null },
  { type: "adminResponse", requestId: 4, outcome: { type: "done", index: index(6) } },
  {
    type: "announcement",
    announcement: { featureVersion: 2 ** 32 - 1, activeKey: null, olderKeys: [] },
  },
  {
    type: "announcement",
    announcement: {
      featureVersion: 1,
      activeKey: { id: "k1", fingerprint: "0a".repeat(16) },
      olderKeys: [],
    },
  },
  {
    type: "announcement",
    announcement: { featureVersion: 1, activeKey: null, olderKeys: ["k0", "k1"] },
  },
  {
    type: "adminResponse",
    requestId: 4,
    outcome: { type: "rejected", reason: "quorumAtRisk", detail: "2 of 3 are down" },
  },
];

/**
 * Encodes a PeerMessage as the body of one frame. The
 * type is the frame's type byte; a decoder reads its body to the last byte or rejects it.
 */
import {
  addedBefore,
  addedLast,
  ByteReader,
  big64,
  bytes,
  checked,
  decode,
  encode,
  type Format,
  flag,
  list,
  oneOf,
  or,
  struct,
  text,
  u32,
  u64,
  union,
  variants,
} from "../../codec/index.ts";
import { sealingKeyFormat } from "../../kv/index.ts";
import {
  incarnationFormat,
  indexFormat as index,
  type MembershipChange,
  type NodeId,
  nodeIdFormat as nodeId,
  termFormat as term,
} from "../../raft/index.ts";
import {
  type AdminOutcome,
  type AdminRequest,
  type Announcement,
  EPOCHS_MAX,
  type LineageReport,
  type LinkedEpoch,
  type PeerMessage,
  type Placement,
  type Rollback,
} from "../../replica/index.ts";
import { ENTRY_HEADER_BYTES, readRaftMessage, writeRaftMessage } from "./raft-message.ts";
import type { SegmentWriter } from "./segment-writer.ts";

const REJECTIONS = [
  "notLeader",
  "leaderNotReady",
  "overloaded",
  "changePending",
  "changeInvalid",
  "quorumAtRisk",
  "learnerLagging",
  "transferFailed",
  "readDropped",
] as const;

const addresses = { peerAddress: text, clientAddress: text };
const change = union<MembershipChange>({
  addLearner: { incarnation: incarnationFormat, name: text, ...addresses },
  promote: { nodeId },
  demote: { nodeId },
  remove: { nodeId },
  updateAddresses: { nodeId, ...addresses },
});
const request = union<AdminRequest>({
  changeMembership: { change },
  transferLeadership: { target: or(nodeId, null) },
});
const outcome = union<AdminOutcome>({
  done: { index },
  rejected: { reason: oneOf(REJECTIONS), detail: text },
});

const placement = addedLast(
  struct<Placement>({ zone: text, preferredZones: list(text), isFit: flag }),
);

/**
 * The format in which a node announces its version and encryption keys. Its fields never change, as
 * any version must read it. Newer versions extend its last field, whose rest older ones skip.
 */
const announcement: Format<Announcement> = struct<Announcement>({
  featureVersion: u32,
  activeKey: sealingKeyFormat,
  olderKeys: list(text),
  placement: {
    write: (to, value) => to.bytes(encode(placement, value)),
    read: (from) => placement.read(new ByteReader(from.bytes())),
  },
});

const EPOCH_BYTES = 40;
const epochs = list(
  struct<LinkedEpoch>({ term: u64, id: u64, firstIndex: u64, startedAtMs: u64, previousTerm: u64 }),
);
const lineageReport = struct<LineageReport>({
  commitIndex: u64,
  commitTerm: u64,
  epochs: checked(epochs, ({ length }) => length <= EPOCHS_MAX, "a lineage has too many epochs"),
  rollback: or(struct<Rollback>({ reason: text, epochId: or(u64, null) }), null),
});

const bodies = variants<Exclude<PeerMessage, { readonly type: "raft" }>, "type">("type", {
  forward: {
    origin: u64,
    term,
    proposals: list(struct({ sequence: u64, expiresAtMs: u64, data: bytes })),
  },
  forwardRejected: {
    origin: u64,
    term,
    reason: oneOf(["expired", ...REJECTIONS]),
    sequences: list(u64),
  },
  announcement: { announcement },
  leaseRequest: {
    requestId: u64,
    queries: list(struct({ lease: big64, grantedAt: addedBefore(u64), renews: flag })),
    term: addedLast(term),
  },
  leaseResponse: { requestId: u64, remainingMs: or(list(u64), null) },
  adminRequest: { requestId: u64, request },
  adminResponse: { requestId: u64, outcome },
  leaderClock: { term, leaderMs: u64 },
  hashRequest: { index },
  hashReport: { index, report: struct({ hash: u32, isCopy: flag }) },
  lineage: { kind: oneOf(["periodic", "request", "response"]), report: lineageReport },
});

/** The encoded size of a forwarded proposal's sequence, expiry and data length. */
const PROPOSAL_HEADER_BYTES = 20;
/** The encoded size of a lease query: the lease ID, a guard and the kind of query. */
const LEASE_QUERY_BYTES = 18;

/** Estimates the bytes that a message takes in a queue, without encoding it. */
export function queuedBytes(message: PeerMessage): number {
  let sum = 128;
  if (message.type === "raft" && message.message.type === "appendEntries") {
    for (const entry of message.message.entries) sum += ENTRY_HEADER_BYTES + entry.data.length;
  }
  if (message.type === "forward") {
    for (const proposal of message.proposals) sum += PROPOSAL_HEADER_BYTES + proposal.data.length;
  }
  if (message.type === "leaseRequest") sum += LEASE_QUERY_BYTES * message.queries.length;
  if (message.type === "leaseResponse") sum += 8 * (message.remainingMs?.length ?? 0);
  if (message.type === "forwardRejected") sum += 8 * message.sequences.length;
  if (message.type === "lineage") sum += EPOCH_BYTES * message.report.epochs.length;
  return sum;
}

/** Appends the body of a message. */
export function writePeerMessage(out: SegmentWriter, message: PeerMessage): void {
  switch (message.type) {
    case "raft":
      writeRaftMessage(out, message.message);
      return;
    case "forward":
      // Write the fields of `bodies.forward` by hand, so that large proposals aren't copied.
      out.fields.u64(message.origin).u64(message.term).u32(message.proposals.length);
      out.expect(message.proposals, PROPOSAL_HEADER_BYTES);
      for (const proposal of message.proposals) {
        out.fields.u64(proposal.sequence).u64(proposal.expiresAtMs);
        out.data(proposal.data);
      }
      return;
    default:
      bodies[message.type].write(out.fields, message);
  }
}

/** A frame's sender and receiver, as authenticated by the handshake and repeated in its header. */
export interface Direction {
  readonly from: NodeId;
  readonly to: NodeId;
}

/**
 * Decodes the body of a frame. The message's data is a view of `body`.
 * @throws DecodeError and nothing else, whatever the bytes are.
 */
export function readPeerMessage(
  type: PeerMessage["type"],
  body: Uint8Array,
  direction: Direction,
): PeerMessage {
  if (type !== "raft") return decode(bodies[type], body);
  const reader = new ByteReader(body);
  const message = readRaftMessage(reader, direction.from, direction.to);
  reader.end();
  return { type, message };
}

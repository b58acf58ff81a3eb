/**
 * Encodes a PeerMessage as the body of one frame. The
 * type is the frame's type byte; a decoder reads its body to the last byte or rejects it.
 */
import { ByteReader, type ByteWriter } from "../../codec/index.ts";
import { readSealingKey, writeSealingKey } from "../../kv/index.ts";
import {
  type MembershipChange,
  type NodeId,
  type RejectionReason,
  readIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../raft/index.ts";
import type {
  AdminOutcome,
  AdminRequest,
  Announcement,
  ForwardedProposal,
  ForwardRejection,
  LeaseQuery,
  PeerMessage,
} from "../../replica/index.ts";
import { codeTable } from "./code-table.ts";
import {
  ENTRY_HEADER_BYTES,
  readBoolean,
  readRaftMessage,
  writeBoolean,
  writeRaftMessage,
} from "./raft-message.ts";
import type { SegmentWriter } from "./segment-writer.ts";
import { readNodeId } from "./snapshot-metadata.ts";

const rejections = {
  notLeader: 1,
  leaderNotReady: 2,
  overloaded: 3,
  changePending: 4,
  changeInvalid: 5,
  quorumAtRisk: 6,
  learnerLagging: 7,
  transferFailed: 8,
  readDropped: 9,
} as const;
const reasons = codeTable<RejectionReason>("rejection reason", rejections);
const denials = codeTable<ForwardRejection>("reason of a rejected forward", {
  ...rejections,
  expired: 10,
});
const requests = codeTable<AdminRequest["type"]>("admin request", {
  changeMembership: 1,
  transferLeadership: 2,
});
const outcomes = codeTable<AdminOutcome["type"]>("admin outcome", { done: 1, rejected: 2 });
const changes = codeTable<MembershipChange["type"]>("membership change", {
  addLearner: 1,
  promote: 2,
  demote: 3,
  remove: 4,
  updateAddresses: 5,
});

/** The encoded size of a forwarded proposal's sequence, expiry and data length. */
const PROPOSAL_HEADER_BYTES = 20;
/** The encoded size of a lease query: the lease ID and the kind of query. */
const LEASE_QUERY_BYTES = 9;

/** Estimates the bytes that a message takes in a queue, without encoding it. */
export function queuedBytes(message: PeerMessage): number {
  let bytes = 128;
  if (message.type === "raft" && message.message.type === "appendEntries") {
    for (const entry of message.message.entries) bytes += ENTRY_HEADER_BYTES + entry.data.length;
  }
  if (message.type === "forward") {
    for (const proposal of message.proposals) bytes += PROPOSAL_HEADER_BYTES + proposal.data.length;
  }
  if (message.type === "leaseRequest") bytes += LEASE_QUERY_BYTES * message.queries.length;
  if (message.type === "leaseResponse") bytes += 8 * (message.remainingMs?.length ?? 0);
  if (message.type === "forwardRejected") bytes += 8 * message.sequences.length;
  return bytes;
}

/** Appends the body of a message. */
export function writePeerMessage(out: SegmentWriter, message: PeerMessage): void {
  switch (message.type) {
    case "raft":
      writeRaftMessage(out, message.message);
      return;
    case "forward":
      out.fields.u64(message.origin).u64(message.term).u32(message.proposals.length);
      out.expect(message.proposals, PROPOSAL_HEADER_BYTES);
      for (const proposal of message.proposals) {
        out.fields.u64(proposal.sequence).u64(proposal.expiresAtMs);
        out.data(proposal.data);
      }
      return;
    case "forwardRejected":
      out.fields.u64(message.origin).u64(message.term).u8(denials.encode(message.reason));
      out.fields.u32(message.sequences.length);
      for (const sequence of message.sequences) out.fields.u64(sequence);
      return;
    case "announcement":
      writeAnnouncement(out.fields, message.announcement);
      return;
    case "leaseRequest":
      out.fields.u64(message.requestId).u32(message.queries.length);
      for (const { lease, renews } of message.queries) {
        out.fields.big64(lease);
        writeBoolean(out.fields, renews);
      }
      return;
    case "leaseResponse":
      out.fields.u64(message.requestId);
      writeBoolean(out.fields, message.remainingMs !== null);
      if (message.remainingMs === null) return;
      out.fields.u32(message.remainingMs.length);
      for (const remainingMs of message.remainingMs) out.fields.u64(remainingMs);
      return;
    case "adminRequest":
      out.fields.u64(message.requestId).u8(requests.encode(message.request.type));
      writeRequest(out.fields, message.request);
      return;
    case "adminResponse":
      out.fields.u64(message.requestId).u8(outcomes.encode(message.outcome.type));
      writeOutcome(out.fields, message.outcome);
      return;
    case "leaderClock":
      out.fields.u64(message.term).u64(message.leaderMs);
      return;
    case "hashRequest":
      out.fields.u64(message.index);
      return;
    case "hashReport":
      out.fields.u64(message.index).u32(message.report.hash);
      writeBoolean(out.fields, message.report.isCopy);
      return;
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
  const reader = new ByteReader(body);
  const message = readBody(type, reader, direction);
  reader.end();
  return message;
}

function readBody(
  type: PeerMessage["type"],
  reader: ByteReader,
  direction: Direction,
): PeerMessage {
  switch (type) {
    case "raft":
      return { type, message: readRaftMessage(reader, direction.from, direction.to) };
    case "forward": {
      const origin = reader.u64();
      const term = toTerm(reader.u64());
      return { type, origin, term, proposals: readProposals(reader) };
    }
    case "forwardRejected": {
      const origin = reader.u64();
      const term = toTerm(reader.u64());
      const reason = denials.decode(reader.u8());
      return { type, origin, term, reason, sequences: readSequences(reader) };
    }
    case "announcement":
      return { type, announcement: readAnnouncement(reader) };
    case "leaseRequest":
      return { type, requestId: reader.u64(), queries: readLeaseQueries(reader) };
    case "leaseResponse": {
      const requestId = reader.u64();
      const isLeader = readBoolean(reader);
      return { type, requestId, remainingMs: isLeader ? readSequences(reader) : null };
    }
    case "adminRequest":
      return { type, requestId: reader.u64(), request: readRequest(reader) };
    case "adminResponse":
      return { type, requestId: reader.u64(), outcome: readOutcome(reader) };
    case "leaderClock":
      return { type, term: toTerm(reader.u64()), leaderMs: reader.u64() };
    case "hashRequest":
      return { type, index: toLogIndex(reader.u64()) };
    case "hashReport":
      return {
        type,
        index: toLogIndex(reader.u64()),
        report: { hash: reader.u32(), isCopy: readBoolean(reader) },
      };
  }
}

/**
 * Encodes an announcement. Nodes exchange it before they know each other's version, so its fields
 * never change. A newer version adds to the bytes at the end, which older ones ignore.
 */
function writeAnnouncement(writer: ByteWriter, announcement: Announcement): void {
  writer.u32(announcement.featureVersion);
  writeSealingKey(writer, announcement.activeKey);
  writer.u32(announcement.olderKeys.length);
  for (const id of announcement.olderKeys) writer.text(id);
  writer.bytes(new Uint8Array(0));
}

function readAnnouncement(reader: ByteReader): Announcement {
  const featureVersion = reader.u32();
  const activeKey = readSealingKey(reader);
  const olderKeys: string[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) olderKeys.push(reader.text());
  // Skip any fields that a later release has added.
  reader.bytes();
  return { featureVersion, activeKey, olderKeys };
}

function readProposals(reader: ByteReader): ForwardedProposal[] {
  const count = reader.u32();
  const proposals: ForwardedProposal[] = [];
  for (let at = 0; at < count; at += 1) {
    const sequence = reader.u64();
    const expiresAtMs = reader.u64();
    proposals.push({ sequence, expiresAtMs, data: reader.bytes() });
  }
  return proposals;
}

function readLeaseQueries(reader: ByteReader): LeaseQuery[] {
  const count = reader.u32();
  const queries: LeaseQuery[] = [];
  for (let at = 0; at < count; at += 1) {
    queries.push({ lease: reader.big64(), renews: readBoolean(reader) });
  }
  return queries;
}

function readSequences(reader: ByteReader): number[] {
  const count = reader.u32();
  const sequences: number[] = [];
  for (let at = 0; at < count; at += 1) sequences.push(reader.u64());
  return sequences;
}

function writeRequest(writer: ByteWriter, request: AdminRequest): void {
  switch (request.type) {
    case "changeMembership":
      writeChange(writer, request.change);
      return;
    case "transferLeadership":
      // 0 isn't a valid node ID, so it stands for the most caught-up voter.
      writer.u64(request.target ?? 0);
      return;
  }
}

function readRequest(reader: ByteReader): AdminRequest {
  const type = requests.decode(reader.u8());
  switch (type) {
    case "changeMembership":
      return { type, change: readChange(reader) };
    case "transferLeadership": {
      const target = reader.u64();
      return { type, target: target === 0 ? null : toNodeId(target) };
    }
  }
}

function writeChange(writer: ByteWriter, change: MembershipChange): void {
  writer.u8(changes.encode(change.type));
  switch (change.type) {
    case "addLearner":
      writer.text(change.incarnation).text(change.name);
      writer.text(change.peerAddress).text(change.clientAddress);
      return;
    case "updateAddresses":
      writer.u64(change.nodeId).text(change.peerAddress).text(change.clientAddress);
      return;
    case "promote":
    case "demote":
    case "remove":
      writer.u64(change.nodeId);
      return;
  }
}

function readChange(reader: ByteReader): MembershipChange {
  const type = changes.decode(reader.u8());
  switch (type) {
    case "addLearner":
      return {
        type,
        incarnation: readIncarnation(reader),
        name: reader.text(),
        peerAddress: reader.text(),
        clientAddress: reader.text(),
      };
    case "updateAddresses":
      return {
        type,
        nodeId: readNodeId(reader),
        peerAddress: reader.text(),
        clientAddress: reader.text(),
      };
    case "promote":
    case "demote":
    case "remove":
      return { type, nodeId: readNodeId(reader) };
  }
}

function writeOutcome(writer: ByteWriter, outcome: AdminOutcome): void {
  switch (outcome.type) {
    case "done":
      writer.u64(outcome.index);
      return;
    case "rejected":
      writer.u8(reasons.encode(outcome.reason)).text(outcome.detail);
      return;
  }
}

function readOutcome(reader: ByteReader): AdminOutcome {
  const type = outcomes.decode(reader.u8());
  switch (type) {
    case "done":
      return { type, index: toLogIndex(reader.u64()) };
    case "rejected":
      return { type, reason: reasons.decode(reader.u8()), detail: reader.text() };
  }
}

/**
 * The transport's counters, which the metrics read. A peer's counters exist while it's known.
 */
import type { NodeId } from "../raft/index.ts";
import type { RejectionReason } from "./connection/handshake.ts";

/** The traffic with one peer in both directions and on all connections, since it became known. */
export interface PeerStats {
  readonly peer: NodeId;
  /** Whether the connection that this node dialled is up. */
  readonly connected: boolean;
  /** Whether the second connection, for messages that must not wait behind large ones, is up. */
  readonly urgentConnected: boolean;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly messagesSent: number;
  readonly messagesReceived: number;
  /** Messages dropped because the queue was full, no connection was up, or they were too large. */
  readonly messagesDropped: number;
  readonly queueMessages: number;
  readonly queueBytes: number;
  /** The number of established connections, and of failed attempts. */
  readonly connects: number;
  readonly connectFailures: number;
  /** The number of established connections that were lost. */
  readonly breaks: number;
  /** The latest ping's round-trip time in milliseconds, or null before the first ping. */
  readonly roundTripMs: number | null;
  readonly snapshotBytesSent: number;
  readonly snapshotBytesReceived: number;
}

/** A snapshot of the counters. Totals are since the transport started. */
export interface TransportStats {
  readonly peers: readonly PeerStats[];
  /** Connections rejected before their first frame, by reason; on both sides of the handshake. */
  readonly rejected: ReadonlyMap<RejectionReason, number>;
  /** Connections closed because of a damaged or impossible frame. */
  readonly protocolErrors: number;
  /** The number of messages addressed to nodes that are neither members nor connected. */
  readonly messagesUnroutable: number;
  readonly pendingHandshakes: number;
  /** The number of authenticated inbound connections, excluding those for urgent messages. */
  readonly inboundConnections: number;
  readonly snapshotsSending: number;
  readonly snapshotsReceiving: number;
}

/** The mutable counters behind `PeerStats`, which the connections update. */
export interface PeerCounters {
  bytesSent: number;
  bytesReceived: number;
  messagesSent: number;
  messagesReceived: number;
  messagesDropped: number;
  connects: number;
  connectFailures: number;
  breaks: number;
  roundTripMs: number | null;
  snapshotBytesSent: number;
  snapshotBytesReceived: number;
}

export function newPeerCounters(): PeerCounters {
  return {
    bytesSent: 0,
    bytesReceived: 0,
    messagesSent: 0,
    messagesReceived: 0,
    messagesDropped: 0,
    connects: 0,
    connectFailures: 0,
    breaks: 0,
    roundTripMs: null,
    snapshotBytesSent: 0,
    snapshotBytesReceived: 0,
  };
}

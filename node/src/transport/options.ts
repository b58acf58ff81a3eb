/**
 * The transport's options: its identity, its limits and its dependencies. DNS, timers and
 * randomness are injected, so that tests control them.
 */
import type { AddressInfo, LookupFunction, Server } from "node:net";
import type { ClusterId, Incarnation, NodeId } from "../raft/index.ts";
import type { Runtime } from "../replica/index.ts";
import type { PeerName } from "../tls/index.ts";

/** Every maximum of the transport. Reaching one drops or closes something, and is counted. */
export interface TransportLimits {
  /**
   * Largest frame sent or accepted, header included. No setting: an entry that was written under
   * other settings must still reach every member, or nothing after it would commit.
   */
  readonly frameBytesMax: number;
  /** Messages waiting for one peer; more are dropped. */
  readonly queueMessagesMax: number;
  /** Bytes waiting for one peer; more are dropped. */
  readonly queueBytesMax: number;
  /** Bytes handed to one socket and not yet taken by the kernel; the rest waits in the queue. */
  readonly socketBytesMax: number;
  /** Time to connect and to finish the handshake, for the side that dials. */
  readonly connectMsMax: number;
  /** Time to finish the handshake, for the side that accepts. */
  readonly handshakeMsMax: number;
  /** Accepted connections that have not proved themselves; the oldest gives way to a newer one. */
  readonly pendingHandshakesMax: number;
  /**
   * Accepted connections, proved or not; the oldest that is not gives way to a newer one. Those for
   * urgent messages and queries come on top, and are limited for each peer.
   */
  readonly connectionsMax: number;
  /** Proved connections of nodes that are not members (a joining node knows none yet). */
  readonly strangersMax: number;
  /** First pause before dialling again; doubles up to the maximum; half of it is jitter. */
  readonly reconnectMsMin: number;
  readonly reconnectMsMax: number;
  /** Longest pause between attempts to make a connection for urgent messages. */
  readonly urgentRetryMsMax: number;
  /** Shortest pause between attempts to replace a connection whose certificates expire. */
  readonly renewalMsMin: number;
  /** How often each connection is pinged, which also measures the round-trip time. */
  readonly pingMs: number;
  /** A connection is closed after this long without receiving a byte. */
  readonly silenceMsMax: number;
  /**
   * When a peer dials again, it may have restarted elsewhere: the connection to it must respond
   * within this time.
   */
  readonly probeMsMax: number;
  /** How long a removed member's connections stay open, so that it learns of its removal. */
  readonly removedLingerMs: number;
  /** Largest chunk of a snapshot. */
  readonly snapshotChunkBytesMax: number;
  /** Chunks on their way and not yet consumed by the receiver. */
  readonly snapshotWindowChunks: number;
  /** Snapshots being sent at one time. */
  readonly snapshotsSentMax: number;
  /** Snapshots being received at one time; a newer leader's arrives beside the one it replaces. */
  readonly snapshotsReceivedMax: number;
  /**
   * A snapshot transfer, including its installation, is aborted after this long without progress.
   */
  readonly snapshotStallMsMax: number;
  /** Largest query, without the frame's header. */
  readonly queryBytesMax: number;
  /** Largest response to a query, without the frame's header. */
  readonly queryResponseBytesMax: number;
  /** Queries in progress to one peer. More are rejected. */
  readonly queriesPerPeerMax: number;
  /** Longest duration of a query, whatever timeout its sender asks for. */
  readonly queryMsMax: number;
}

/** The limits of a node, before its settings are applied. */
export const defaultTransportLimits: TransportLimits = {
  // Twice `raft.appendBytesMax` and the largest `limits.bodyBytesMax` fit.
  frameBytesMax: 512 * 1024 * 1024,
  queueMessagesMax: 4096,
  queueBytesMax: 64 * 1024 * 1024,
  socketBytesMax: 1024 * 1024,
  connectMsMax: 3_000,
  handshakeMsMax: 3_000,
  pendingHandshakesMax: 64,
  connectionsMax: 128,
  strangersMax: 16,
  reconnectMsMin: 50,
  reconnectMsMax: 2_000,
  urgentRetryMsMax: 60_000,
  renewalMsMin: 10_000,
  pingMs: 1_000,
  silenceMsMax: 4_000,
  probeMsMax: 500,
  removedLingerMs: 2_000,
  snapshotChunkBytesMax: 512 * 1024,
  snapshotWindowChunks: 4,
  snapshotsSentMax: 4,
  snapshotsReceivedMax: 2,
  snapshotStallMsMax: 120_000,
  queryBytesMax: 4 * 1024,
  // Several times the longest history of metrics.
  queryResponseBytesMax: 1024 * 1024,
  // The queries of six peers together stay below `pendingHandshakesMax`.
  queriesPerPeerMax: 8,
  queryMsMax: 120_000,
};

/** What the transport needs of the driver's Runtime. */
export type TransportRuntime = Pick<
  Runtime,
  "defer" | "every" | "after" | "monotonicMs" | "wallMs" | "random" | "fatal"
>;

/** Structured log; pino's logger is one. No secret and no value is ever given to it. */
export interface TransportLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

/** A TCP address. An IPv6 host has no brackets. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** This node's certificate and key, and the CAs of its peers' certificates (PEM). */
export interface PeerCertificate {
  readonly cert: string;
  readonly key: Buffer;
  readonly ca: string;
  readonly notAfter: Date;
  readonly name: PeerName;
}

/** Provides the current certificate. It returns a new object after each change. */
export interface CertificateSource {
  current(): PeerCertificate;
}

/** Responds to another member's query. If it rejects, that member gets the error's message. */
export type QueryHandler = (
  from: { readonly name: string; readonly remoteAddress: string | undefined },
  query: Uint8Array,
) => Promise<Uint8Array>;

export interface TransportOptions {
  readonly clusterId: ClusterId;
  readonly self: NodeId;
  readonly incarnation: Incarnation;
  /** With port 0, `listen` picks a free port and returns it. */
  readonly listen: HostPort;
  /**
   * The cluster's shared secrets, each at least 32 bytes, asked for at each handshake. Two during a
   * rotation; the first one is the new one.
   */
  readonly secrets: () => readonly Uint8Array[];
  readonly limits: TransportLimits;
  readonly runtime: TransportRuntime;
  readonly log: TransportLog;
  /** Proves to peers which member this node is. */
  readonly certificate: CertificateSource;
  readonly onQuery: QueryHandler;
  /** Resolves the names of peers, again at each connect: pod addresses change. */
  readonly lookup?: LookupFunction;
}

/** Parses `host:port` or `[v6]:port`. Returns null for anything else. */
export function parseAddress(address: string): HostPort | null {
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^:[\]\s]+)):(\d{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port < 1 || port > 65_535 ? null : { host, port };
}

export function boundPort(server: Server): number {
  const address: AddressInfo | string | null = server.address();
  if (address === null || typeof address === "string") throw new Error("the listener has no port");
  return address.port;
}

/**
 * The transport's options: its identity, its limits and its dependencies. DNS, timers and
 * randomness are injected, so that tests control them.
 */
import type { AddressInfo, LookupFunction, Server } from "node:net";
import type { ClusterId, Incarnation, NodeId } from "../raft/index.ts";
import type { Runtime } from "../replica/index.ts";
import type { PeerName } from "../tls/index.ts";

/** The transport's limits. Reaching one drops a message or closes a connection, and is counted. */
export interface TransportLimits {
  /**
   * Largest frame sent or accepted, header included. It isn't configurable: an entry written under
   * other settings must still reach every member, or nothing after it would commit.
   */
  readonly frameBytesMax: number;
  /** Maximum number of messages queued for one peer. Further ones are dropped. */
  readonly queueMessagesMax: number;
  /** Maximum bytes queued for one peer. Further messages are dropped. */
  readonly queueBytesMax: number;
  /** Maximum bytes buffered in one socket, outside the kernel. The rest waits in the queue. */
  readonly socketBytesMax: number;
  /** Time limit for connecting and finishing the handshake, on the side that dials. */
  readonly connectMsMax: number;
  /** Time limit for finishing the handshake, on the side that accepts. */
  readonly handshakeMsMax: number;
  /** Maximum unauthenticated inbound connections. A new one displaces the oldest. */
  readonly pendingHandshakesMax: number;
  /**
   * Maximum inbound connections. A new one displaces the oldest unauthenticated one. Connections
   * for urgent messages and queries don't count, and are limited for each peer.
   */
  readonly connectionsMax: number;
  /** Maximum authenticated connections from non-members. A joining node knows no members yet. */
  readonly strangersMax: number;
  /** The first reconnect delay. It doubles up to the maximum, and half of it is jitter. */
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
   * If a peer opens a new connection to this node, it may have restarted elsewhere. It must then
   * respond on this node's existing connection to it within this time.
   */
  readonly probeMsMax: number;
  /** How long a removed member's connections stay open, so that it learns of its removal. */
  readonly removedLingerMs: number;
  /** Largest chunk of a snapshot. */
  readonly snapshotChunkBytesMax: number;
  /** Maximum snapshot chunks that are sent but not yet consumed by the receiver. */
  readonly snapshotWindowChunks: number;
  /** Maximum number of snapshots that are sent at the same time. */
  readonly snapshotsSentMax: number;
  /** Maximum snapshots received at once. A new leader's can overlap with the one it replaces. */
  readonly snapshotsReceivedMax: number;
  /**
   * A snapshot transfer, including its installation, is aborted after this long without progress.
   */
  readonly snapshotStallMsMax: number;
  /** Largest query, without the frame's header. */
  readonly queryBytesMax: number;
  /** Largest response to a query, without the frame's header. */
  readonly queryResponseBytesMax: number;
  /** Maximum queries in progress to one peer. Further ones are rejected. */
  readonly queriesPerPeerMax: number;
  /** Longest duration of a query, whatever timeout its sender asks for. */
  readonly queryMsMax: number;
}

/** The default transport limits, before a node's settings are applied. */
export const defaultTransportLimits: TransportLimits = {
  // A frame must hold twice the size of the largest Raft append or request body.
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
  // A response must hold a member's longest metrics history. This allows several times that.
  queryResponseBytesMax: 1024 * 1024,
  // Each query opens a connection, so six peers' queries must fit the pending handshake limit.
  queriesPerPeerMax: 8,
  queryMsMax: 120_000,
};

/** The timers, clocks, randomness and fatal error handler that the transport uses. */
export type TransportRuntime = Pick<
  Runtime,
  "defer" | "every" | "after" | "monotonicMs" | "wallMs" | "random" | "fatal"
>;

/** A structured logger, such as pino's. The transport never logs secrets or values. */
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
  /** The address to listen on. With port 0, `listen` picks a free port and returns it. */
  readonly listen: HostPort;
  /**
   * Returns the cluster's peer secrets, each at least 32 bytes. Called for each handshake. During a
   * rotation there are two, and the first is the new one.
   */
  readonly secrets: () => readonly Uint8Array[];
  readonly limits: TransportLimits;
  readonly runtime: TransportRuntime;
  readonly log: TransportLog;
  /** The source of the certificate that proves to peers which member this node is. */
  readonly certificate: CertificateSource;
  readonly onQuery: QueryHandler;
  /** Resolves peers' DNS names. Called for each connection, because pod addresses change. */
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

/**
 * The state that the parts of one transport share: its options and counters. It dials peers, turns
 * authenticated sockets into connections, and tracks every socket so that none outlives `close`.
 */
import { once } from "node:events";
import type { Socket } from "node:net";
import { DecodeError } from "../codec/index.ts";
import type { NodeId } from "../raft/index.ts";
import type { PeerMessage, TransportHandlers } from "../replica/index.ts";
import { readPeerMessage } from "./codec/peer-message.ts";
import { Connection, type ConnectionHandlers } from "./connection/connection.ts";
import { type FrameType, route } from "./connection/frame.ts";
import {
  type Credentials,
  type RejectionReason,
  SECRET_BYTES_MIN,
} from "./connection/handshake.ts";
import {
  type DialRequest,
  dial,
  type HandshakeOutcome,
  type ProvedSocket,
  type RejectedSocket,
} from "./connection/handshake-socket.ts";
import { SecureSockets } from "./connection/tls.ts";
import type { TransportOptions } from "./options.ts";
import { newPeerCounters, type PeerCounters } from "./stats.ts";

/** Maximum rejected peer connections logged per ping interval. Further ones are only counted. */
const REJECTIONS_LOGGED_PER_BEAT = 8;

export class TransportContext {
  readonly options: TransportOptions;
  readonly secure: SecureSockets;
  readonly rejections: Map<RejectionReason, number> = new Map();
  protocolErrors = 0;
  handlers: TransportHandlers | null = null;
  readonly #open = new Set<Socket>();
  readonly #counters = new Map<NodeId, PeerCounters>();
  /** The number of connection attempts that each peer has rejected, for whatever reason. */
  readonly #rejectedDials = new Map<NodeId, number>();
  #rejectionsLogged = 0;

  /**
   * Checks the transport's options.
   * @throws RangeError if a peer secret is too short
   */
  constructor(options: TransportOptions) {
    const short = options.secrets().find(({ length }) => length < SECRET_BYTES_MIN);
    if (short !== undefined) {
      throw new RangeError(
        `the peer secret has ${short.length} bytes, it needs at least ${SECRET_BYTES_MIN}`,
      );
    }
    this.options = options;
    this.secure = new SecureSockets(options.certificate, options.lookup);
  }

  /** Returns the credentials with the current secrets. */
  handshake(): Credentials {
    const { secrets, clusterId, self, incarnation } = this.options;
    return { clusterId, self, incarnation, secrets: secrets() };
  }

  /** Returns a peer's counters, which are kept until `forget` is called. */
  counters(peer: NodeId): PeerCounters {
    const known = this.#counters.get(peer);
    if (known !== undefined) return known;
    const counters = newPeerCounters();
    this.#counters.set(peer, counters);
    return counters;
  }

  forget(peer: NodeId): void {
    this.#counters.delete(peer);
    this.#rejectedDials.delete(peer);
  }

  /**
   * Connects to a peer. Closing the transport destroys the socket. After a rejection it tries the
   * next shared secret, because during a rotation the peer may not have the new one yet.
   */
  dial(request: DialRequest, done: (outcome: HandshakeOutcome) => void): () => void {
    const { runtime, limits } = this.options;
    const { peer } = request;
    const { secure } = this;
    const rejections = this.#rejectedDials.get(peer) ?? 0;
    const { secrets, ...handshake } = this.handshake();
    const at = rejections % secrets.length;
    return dial(
      request,
      {
        handshake: { ...handshake, secrets: secrets.slice(at, at + 1) },
        secure,
        track: (socket) => this.track(socket),
        runtime,
        connectMsMax: limits.connectMsMax,
      },
      (outcome) => {
        if (outcome.type === "rejected") this.#rejectedDials.set(peer, rejections + 1);
        done(outcome);
      },
    );
  }

  /**
   * Wraps an authenticated socket.
   * @param frameBytesMax largest frame, including its header
   */
  connection(
    proved: ProvedSocket,
    handlers: ConnectionHandlers,
    frameBytesMax: number = this.options.limits.frameBytesMax,
  ): Connection {
    const { clusterId, self, limits, runtime, log } = this.options;
    const { peer, socket } = proved;
    this.track(socket);
    return new Connection({
      peer,
      socket,
      certifiedName: proved.secured.member,
      outgoing: route(clusterId, self, peer),
      incoming: route(clusterId, peer, self),
      limits: { ...limits, frameBytesMax },
      runtime,
      counters: this.counters(peer),
      handlers: {
        ...handlers,
        onClosed: (reason, protocolError) => {
          if (protocolError) {
            this.protocolErrors += 1;
            log.warn({ peer, reason }, "closed a connection to a peer");
          }
          handlers.onClosed(reason, protocolError);
        },
      },
    });
  }

  /**
   * Decodes a peer's message and passes it to the Raft replica.
   * @throws DecodeError
   */
  receive(peer: NodeId, type: FrameType, body: Uint8Array): void {
    const message = this.#decode(peer, type, body);
    this.counters(peer).messagesReceived += 1;
    this.handlers?.onMessage(peer, message);
  }

  /** Counts and logs a rejected peer connection. If it's `repeated`, it's only counted. */
  countRejection(rejection: RejectedSocket, fields: object, repeated: boolean = false): void {
    const { reason, detail } = rejection;
    this.rejections.set(reason, (this.rejections.get(reason) ?? 0) + 1);
    if (repeated) return;
    this.#rejectionsLogged += 1;
    if (this.#rejectionsLogged > REJECTIONS_LOGGED_PER_BEAT) return;
    this.options.log.warn({ ...fields, reason, detail }, "a peer connection was rejected");
  }

  beat(): void {
    this.#rejectionsLogged = 0;
  }

  track(socket: Socket): void {
    if (this.#open.has(socket)) return;
    this.#open.add(socket);
    socket.once("close", () => this.#open.delete(socket));
  }

  /** Destroys every socket and waits until all are closed. */
  async destroySockets(): Promise<void> {
    const closed = [...this.#open].map((socket) => {
      const end = once(socket, "close");
      socket.destroy();
      return end;
    });
    await Promise.all(closed);
  }

  #decode(peer: NodeId, type: FrameType, body: Uint8Array): PeerMessage {
    switch (type) {
      case "ping":
      case "pong":
      case "snapshotBegin":
      case "snapshotChunk":
      case "snapshotEnd":
      case "snapshotAck":
      case "snapshotResult":
      case "query":
      case "queryResponse":
      case "queryError":
      case "shardCalls":
        throw new DecodeError(`frame ${type} on a connection for messages`);
      default:
        return readPeerMessage(type, body, { from: peer, to: this.options.self });
    }
  }
}

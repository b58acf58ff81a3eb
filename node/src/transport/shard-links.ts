/**
 * The connections between routers and shards. They use the peer port, with its mutual TLS and its
 * shared secret. Their frames are opaque here (see shards/rpc/).
 */
import { DecodeError } from "../codec/index.ts";
import { type ClusterId, toClusterId, toNodeId } from "../raft/index.ts";
import type { ChannelAcceptor, ShardAddress, ShardNetwork } from "../shards/index.ts";
import { Connection } from "./connection/connection.ts";
import { route } from "./connection/frame.ts";
import type { RejectionReason } from "./connection/handshake.ts";
import { dial, type ProvedSocket } from "./connection/handshake-socket.ts";
import type { TransportContext } from "./context.ts";
import { parseAddress } from "./options.ts";
import { newPeerCounters } from "./stats.ts";

/** Maximum connections between shards: 16 shards of 9 members, both ways, twice for restarts. */
const CONNECTIONS_MAX = 576;
/**
 * Connections between shards are pinged this many times less often than those within a shard.
 * Callers detect a dead node by its missing status reports, so pings only clean up connections.
 */
const PING_FACTOR = 8;
/** A dummy node ID for connections between shards, as real IDs are unique only within a shard. */
const ANY_NODE = toNodeId(1);

export class ShardLinks implements ShardNetwork {
  readonly #context: TransportContext;
  readonly #connections = new Set<Connection>();
  readonly #counters = newPeerCounters();
  #accept: ChannelAcceptor | null = null;
  #beats = 0;

  constructor(context: TransportContext) {
    this.#context = context;
  }

  serve(accept: ChannelAcceptor): void {
    this.#accept = accept;
  }

  /** Connects, trying each secret in turn: during a rotation, the peer may have only one. */
  async connect(target: ShardAddress, accept: ChannelAcceptor): Promise<string | null> {
    let problem: string | null = null;
    for (const secret of this.#context.options.secrets()) {
      problem = await this.#dial(target, secret, accept);
      if (problem === null || this.#accept === null) break;
    }
    return problem;
  }

  /** Accepts no further connections. The transport destroys the sockets. */
  close(): void {
    this.#accept = null;
  }

  admit(): RejectionReason | null {
    if (this.#accept === null) return "notReady";
    return this.#connections.size >= CONNECTIONS_MAX ? "tooManyStrangers" : null;
  }

  adopt(proved: ProvedSocket): void {
    if (this.#accept === null) throw new Error("a shard connection was admitted without a server");
    this.#open(proved, this.#context.options.clusterId, this.#accept);
  }

  beat(nowMs: number): void {
    this.#beats += 1;
    if (this.#beats % PING_FACTOR !== 0) return;
    for (const connection of this.#connections) connection.beat(nowMs);
  }

  async #dial(
    target: ShardAddress,
    secret: Uint8Array,
    accept: ChannelAcceptor,
  ): Promise<string | null> {
    const context = this.#context;
    const { runtime, limits, incarnation } = context.options;
    const address = parseAddress(target.peerAddress);
    if (address === null) return "its peer address isn't host:port";
    const clusterId = toClusterId(target.clusterId);
    const { promise, resolve } = Promise.withResolvers<string | null>();
    dial(
      { address, name: target.name, peer: ANY_NODE, incarnation, purpose: "shard" },
      {
        handshake: { clusterId, self: ANY_NODE, incarnation, secrets: [secret] },
        secure: context.secure,
        track: (socket) => context.track(socket),
        runtime,
        connectMsMax: limits.connectMsMax,
      },
      (outcome) => {
        if (outcome.type === "proved") {
          this.#open(outcome, clusterId, accept);
          resolve(null);
        } else if (outcome.reason === "deadline") resolve("the connection timed out");
        else resolve(outcome.detail || outcome.reason);
      },
    );
    return await promise;
  }

  #open(
    { socket, secured, rest }: ProvedSocket,
    clusterId: ClusterId,
    accept: ChannelAcceptor,
  ): void {
    const { limits, runtime } = this.#context.options;
    const addresses = route(clusterId, ANY_NODE, ANY_NODE);
    this.#context.track(socket);
    const connection: Connection = new Connection({
      peer: ANY_NODE,
      socket,
      certifiedName: secured.member,
      outgoing: addresses,
      incoming: addresses,
      limits: {
        ...limits,
        pingMs: PING_FACTOR * limits.pingMs,
        silenceMsMax: PING_FACTOR * limits.silenceMsMax,
      },
      runtime,
      counters: this.#counters,
      handlers: {
        onFrame: (type, body) => {
          if (type !== "shardCalls") throw new DecodeError(`unexpected frame ${type}`);
          handlers.onFrame(body);
        },
        onBytes: () => handlers.onBytes?.(),
        onDrain: () => undefined,
        onClosed: (reason, protocolError) => {
          if (protocolError) this.#context.protocolErrors += 1;
          this.#connections.delete(connection);
          handlers.onClosed(reason);
        },
      },
    });
    this.#connections.add(connection);
    const handlers = accept({
      send: (frame) => connection.write(connection.encode("shardCalls", (out) => out.rest(frame))),
      backlogBytes: () => connection.waitingBytes,
      close: (reason) => connection.close(reason),
    });
    connection.start(rest);
  }
}

/**
 * The message connections that peers have dialled, one per peer. The newest wins, because an older
 * one can only be left over from the peer's previous process. Members are always accepted. A
 * limited number of other nodes is, too, because a joining node doesn't know the members yet.
 */
import type { NodeId } from "../../raft/index.ts";
import type { PeerMessage } from "../../replica/index.ts";
import type { TransportContext } from "../context.ts";
import { Outbox } from "../outbox.ts";
import type { Connection } from "./connection.ts";
import type { RejectionReason } from "./handshake.ts";
import type { ProvedSocket } from "./handshake-socket.ts";

interface Inbound {
  readonly connection: Connection;
  /** Queues responses to a peer that this node has no outbound link to yet. */
  readonly outbox: Outbox;
  /** The peer's second connection, for urgent messages. It closes with `connection`. */
  urgent: Connection | null;
}

export interface InboundOptions {
  readonly context: TransportContext;
  isMember(peer: NodeId): boolean;
  /** Called when a peer has just authenticated, which shows that it's up. */
  heardFrom(peer: NodeId): void;
}

export class InboundConnections {
  readonly #options: InboundOptions;
  readonly #byPeer = new Map<NodeId, Inbound>();

  constructor(options: InboundOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#byPeer.size;
  }

  has(peer: NodeId): boolean {
    return this.#byPeer.has(peer);
  }

  admit(peer: NodeId): RejectionReason | null {
    if (this.#options.isMember(peer) || this.#byPeer.has(peer)) return null;
    const { strangersMax } = this.#options.context.options.limits;
    let strangers = 0;
    for (const id of this.#byPeer.keys()) if (!this.#options.isMember(id)) strangers += 1;
    return strangers >= strangersMax ? "tooManyStrangers" : null;
  }

  adopt(proved: ProvedSocket): void {
    const { context } = this.#options;
    const { peer } = proved;
    const { limits, log } = context.options;
    const outbox = new Outbox({ peer, limits, log, counters: context.counters(peer) });
    const connection: Connection = context.connection(proved, {
      onFrame: (type, body) => context.receive(peer, type, body),
      onDrain: () => outbox.flush(),
      onClosed: () => this.#drop(peer, connection),
    });
    outbox.attach(connection);
    this.close(peer, "the peer connected again");
    this.#byPeer.set(peer, { connection, outbox, urgent: null });
    connection.start(proved.rest);
    this.#options.heardFrom(peer);
  }

  /** Adopts the urgent-message connection of a peer that already has a main connection. */
  adoptUrgent(proved: ProvedSocket): void {
    const { context } = this.#options;
    const { peer } = proved;
    const inbound = this.#byPeer.get(peer);
    const connection: Connection = context.connection(proved, {
      onFrame: (type, body) => context.receive(peer, type, body),
      onDrain: () => undefined,
      onClosed: () => {
        if (inbound?.urgent === connection) inbound.urgent = null;
      },
    });
    inbound?.urgent?.close("the peer connected again");
    if (inbound !== undefined) inbound.urgent = connection;
    connection.start(proved.rest);
  }

  /** Sends on the connection that the peer dialled. Returns false if there is none. */
  send(to: NodeId, message: PeerMessage): boolean {
    const inbound = this.#byPeer.get(to);
    inbound?.outbox.send(message);
    return inbound !== undefined;
  }

  /** Closes a peer's inbound connections if their certificates don't have its member name. */
  expect(peer: NodeId, name: string): void {
    const inbound = this.#byPeer.get(peer);
    inbound?.connection.expect(name);
    inbound?.urgent?.expect(name);
  }

  close(peer: NodeId, reason: string): void {
    const inbound = this.#byPeer.get(peer);
    if (inbound === undefined) return;
    this.#byPeer.delete(peer);
    inbound.outbox.detach();
    inbound.connection.close(reason);
    inbound.urgent?.close(reason);
  }

  beat(nowMs: number): void {
    for (const { connection, urgent } of this.#byPeer.values()) {
      connection.beat(nowMs);
      urgent?.beat(nowMs);
    }
  }

  #drop(peer: NodeId, connection: Connection): void {
    const inbound = this.#byPeer.get(peer);
    if (inbound?.connection !== connection) return;
    inbound.outbox.detach();
    inbound.urgent?.close("the connection that it accompanied is closed");
    this.#byPeer.delete(peer);
    if (!this.#options.isMember(peer)) this.#options.context.forget(peer);
  }
}

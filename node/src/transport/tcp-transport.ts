/**
 * Implements the Transport port over TCP with mutual TLS. It has a listener, one outbound link per
 * member, and a separate connection for each snapshot and query. Sending a message never blocks or
 * fails: a message that can't be sent is dropped and counted.
 */

import type { Member, NodeId } from "../raft/index.ts";
import type { PeerMessage, Transport, TransportHandlers } from "../replica/index.ts";
import type { Connection } from "./connection/connection.ts";
import type { RejectionReason } from "./connection/handshake.ts";
import type { ProvedSocket } from "./connection/handshake-socket.ts";
import { InboundConnections } from "./connection/inbound-connections.ts";
import { PeerListener } from "./connection/listener.ts";
import { TransportContext } from "./context.ts";
import type { TransportOptions } from "./options.ts";
import { PeerLink } from "./peer-link.ts";
import { Queries } from "./queries.ts";
import { ShardLinks } from "./shard-links.ts";
import { SnapshotStreams } from "./snapshot/streams.ts";
import type { PeerStats, TransportStats } from "./stats.ts";
import { isUrgent, type UrgentLink } from "./urgent-link.ts";

/** The transport between Raft members over TCP. Call `listen`, and then `start`. */
export class TcpTransport implements Transport {
  readonly shards: ShardLinks;
  readonly #options: TransportOptions;
  readonly #context: TransportContext;
  readonly #listener: PeerListener;
  readonly #inbound: InboundConnections;
  readonly #snapshots: SnapshotStreams;
  readonly #queries: Queries;
  readonly #links = new Map<NodeId, PeerLink>();
  /** The removed members whose connections will close on a timer, which `cancel` stops. */
  readonly #leaving = new Map<NodeId, { readonly link: PeerLink; readonly cancel: () => void }>();
  readonly #cancelBeat: () => void;
  #unroutable = 0;
  #closed = false;

  /**
   * Creates the transport.
   * @throws RangeError if the peer secret is shorter than 32 bytes
   */
  constructor(options: TransportOptions) {
    this.#options = options;
    this.#context = new TransportContext(options);
    this.#snapshots = new SnapshotStreams(this.#context);
    this.shards = new ShardLinks(this.#context);
    this.#queries = new Queries(this.#context);
    this.#inbound = new InboundConnections({
      context: this.#context,
      isMember: (peer) => this.#links.has(peer),
      heardFrom: (peer) => this.#links.get(peer)?.wake(),
    });
    this.#listener = new PeerListener({
      secure: this.#context.secure,
      handshake: () => this.#context.handshake(),
      limits: options.limits,
      runtime: options.runtime,
      admit: (proved) => this.#admit(proved),
      proved: () => this.#inbound.size + this.#snapshots.receiving,
      adopt: (proved) => this.#adopt(proved),
      rejected: (rejection, remoteAddress) =>
        this.#context.countRejection(rejection, { remoteAddress }),
      failed: (error) =>
        options.log.warn({ error: error.message }, "couldn't accept a peer connection"),
    });
    this.#cancelBeat = options.runtime.every(options.limits.pingMs, () => this.#beat());
  }

  /**
   * Starts listening.
   * @returns the port.
   * @throws Error naming the address if that fails
   */
  listen(): Promise<number> {
    return this.#listener.listen(this.#options.listen);
  }

  start(handlers: TransportHandlers): void {
    this.#context.handlers = handlers;
  }

  setPeers(members: readonly Member[]): void {
    if (this.#closed) return;
    const others = members.filter(({ id }) => id !== this.#options.self);
    const wanted = new Map(others.map((member) => [member.id, member]));
    for (const [peer, link] of this.#links) if (!wanted.has(peer)) this.#remove(peer, link);
    for (const member of others) this.#add(member);
  }

  send(to: NodeId, message: PeerMessage): void {
    this.#assertAddressed(to, message);
    const link = this.#links.get(to) ?? this.#leaving.get(to)?.link;
    // During a reconnect, queue messages rather than use the peer's inbound connection, which may
    // close too. Urgent messages, such as heartbeats, take that risk so that they don't wait.
    const isWaiting = link?.renewing === true && !isUrgent(message);
    // A joining node responds to its leader on the leader's own connection until it has the
    // leader's address from the log.
    if (link?.connected !== true && !isWaiting && this.#inbound.send(to, message)) return;
    if (link === undefined) this.#unroutable += 1;
    else link.send(message);
  }

  reaches(peer: NodeId): boolean {
    const link = this.#links.get(peer) ?? this.#leaving.get(peer)?.link;
    if (link === undefined) return this.#inbound.has(peer);
    return link.connected || link.renewing ? link.outbox.hasCapacity : this.#inbound.has(peer);
  }

  sendSnapshot(...[to, term, source, done]: Parameters<Transport["sendSnapshot"]>): void {
    const member = this.#links.get(to) ?? null;
    this.#snapshots.send({ to, member, term, source, done });
  }

  /**
   * Sends a query to a member's `onQuery`, on a connection of its own.
   * @param timeoutMs includes connecting; at most `limits.queryMsMax`
   * @throws Error whose message says in one line why there's no response
   */
  async query(to: NodeId, query: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (this.#closed) throw new Error("this node is shutting down");
    const member = this.#links.get(to);
    if (member === undefined) throw new Error("it's no longer a member");
    return await this.#queries.send([to, member], query, timeoutMs);
  }

  stats(): TransportStats {
    return {
      peers: [...this.#links].map(([peer, link]) => peerStats(peer, link)),
      rejected: new Map(this.#context.rejections),
      protocolErrors: this.#context.protocolErrors,
      messagesUnroutable: this.#unroutable,
      pendingHandshakes: this.#listener.pendingHandshakes,
      inboundConnections: this.#inbound.size,
      snapshotsSending: this.#snapshots.sending,
      snapshotsReceiving: this.#snapshots.receiving,
    };
  }

  /** Closes every timer and socket. Snapshots in transit are reported as not delivered. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelBeat();
    for (const { link, cancel } of this.#leaving.values()) {
      cancel();
      link.close("this node is shutting down");
    }
    for (const link of this.#links.values()) link.close("this node is shutting down");
    this.#snapshots.closeAll("this node is shutting down");
    this.#queries.close(null, "this node is shutting down");
    this.shards.close();
    const listenerClosed = this.#listener.close();
    await this.#context.destroySockets();
    await listenerClosed;
  }

  /** Checks a message's sender and receiver, because only the frame's addresses are sent. */
  #assertAddressed(to: NodeId, message: PeerMessage): void {
    if (message.type !== "raft") return;
    const { from, to: addressee, type } = message.message;
    if (from === this.#options.self && addressee === to) return;
    const way = `from ${from} to ${addressee}`;
    this.#options.runtime.fatal(new Error(`${type} ${way} sent by ${this.#options.self} to ${to}`));
  }

  #add(member: Member): void {
    const { id: peer, peerAddress } = member;
    const leaving = this.#leaving.get(peer);
    if (leaving !== undefined) {
      leaving.cancel();
      leaving.link.close("the peer is a member again");
      this.#leaving.delete(peer);
    }
    const known = this.#links.get(peer);
    if (known === undefined) this.#connect(member);
    else if (known.address !== peerAddress) known.follow(peerAddress);
  }

  #connect({ id: peer, incarnation, name, peerAddress }: Member): void {
    const { limits, runtime, log } = this.#options;
    const link = new PeerLink({
      peer,
      incarnation,
      name,
      address: peerAddress,
      limits,
      runtime,
      log,
      counters: this.#context.counters(peer),
      dial: (target, done) => this.#context.dial({ ...target, peer, incarnation, name }, done),
      adopt: (proved, owner) => this.#linkConnection(proved, owner),
      rejected: (rejection, { purpose }, repeated) =>
        this.#context.countRejection(rejection, { peer, address: link.address, purpose }, repeated),
      unreachable: () => runtime.defer(() => this.#reportUnreachable(peer)),
    });
    this.#links.set(peer, link);
    // Verify the connections that this peer opened before this node knew the member list.
    this.#inbound.expect(peer, name);
    this.#snapshots.expect(peer, name);
    link.wake();
  }

  #linkConnection(proved: ProvedSocket, owner: PeerLink | UrgentLink): Connection {
    return this.#context.connection(proved, {
      onFrame: (type, body) => this.#context.receive(proved.peer, type, body),
      onDrain: () => owner.onDrain(),
      onClosed: (reason) => owner.onClosed(reason),
    });
  }

  /** Keeps the connections open for a while, so that the member learns of its removal. */
  #remove(peer: NodeId, link: PeerLink): void {
    this.#links.delete(peer);
    link.retire();
    const cancel = this.#options.runtime.after(this.#options.limits.removedLingerMs, () => {
      this.#leaving.delete(peer);
      const reason = "the peer is no longer a member";
      link.close(reason);
      this.#inbound.close(peer, reason);
      this.#snapshots.close(peer, reason);
      this.#queries.close(peer, reason);
      this.#context.forget(peer);
    });
    this.#leaving.set(peer, { link, cancel });
  }

  #admit({ peer, incarnation, purpose, secured }: ProvedSocket): RejectionReason | null {
    if (this.#closed || this.#context.handlers === null) return "notReady";
    if (purpose === "shard") return this.shards.admit();
    const member = this.#links.get(peer) ?? this.#leaving.get(peer)?.link;
    if (member !== undefined && member.incarnation !== incarnation) return "wrongIncarnation";
    if (member !== undefined && member.name !== secured.member) return "badCertificate";
    switch (purpose) {
      case "messages":
        return this.#inbound.admit(peer);
      case "urgent":
        return this.#inbound.has(peer) ? null : "unaccompanied";
      case "snapshot":
        return this.#snapshots.admit(peer);
      case "query":
        return this.#links.has(peer) ? this.#queries.admit(peer) : "notMember";
      case "trial":
        return null;
    }
  }

  #adopt(proved: ProvedSocket): void {
    switch (proved.purpose) {
      case "messages":
        this.#inbound.adopt(proved);
        return;
      case "urgent":
        this.#inbound.adoptUrgent(proved);
        return;
      case "snapshot":
        this.#snapshots.adopt(proved);
        return;
      case "query":
        this.#queries.adopt(proved);
        return;
      case "shard":
        this.shards.adopt(proved);
        return;
      case "trial":
        proved.socket.destroySoon();
        return;
    }
  }

  #reportUnreachable(peer: NodeId): void {
    if (!this.#closed && this.#links.has(peer)) this.#context.handlers?.onUnreachable(peer);
  }

  #beat(): void {
    const nowMs = this.#options.runtime.monotonicMs();
    this.#context.beat();
    for (const link of this.#links.values()) link.beat(nowMs);
    for (const { link } of this.#leaving.values()) link.beat(nowMs);
    this.#inbound.beat(nowMs);
    this.#snapshots.beat(nowMs);
    this.#queries.beat(nowMs);
    this.shards.beat(nowMs);
  }
}

function peerStats(peer: NodeId, link: PeerLink): PeerStats {
  return {
    peer,
    connected: link.connected,
    urgentConnected: link.urgentConnected,
    queueMessages: link.outbox.queueMessages,
    queueBytes: link.outbox.queueBytes,
    ...link.counters,
  };
}

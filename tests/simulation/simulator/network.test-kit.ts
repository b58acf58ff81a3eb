/**
 * The simulated network. Raft messages may be lost, duplicated, delayed and reordered. Other frames
 * follow the transport's contract: at most once, and in order. Partitions can be one-way.
 */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Member, Message, NodeId, Term } from "../../../node/src/raft/index.ts";
import type {
  IncomingSnapshot,
  PeerMessage,
  SnapshotSource,
  Transport,
  TransportHandlers,
} from "../../../node/src/replica/index.ts";
import type { SegmentWriter } from "../../../node/src/transport/codec/segment-writer.ts";
import type { SnapshotBegin } from "../../../node/src/transport/snapshot/frames.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { PeerCodec } from "../system.test-kit.ts";

/**
 * A snapshot transfer, which sends one chunk at a time with a delay. It breaks with the network,
 * with either process, or at random, and both ends are notified as the real transport promises.
 */
export interface SnapshotTransfer {
  readonly to: { readonly host: string; readonly nodeId: NodeId };
  readonly term: Term;
  readonly source: SnapshotSource;
  readonly done: (delivered: boolean) => void;
}

const CONNECT_FAILS_AFTER_US = 100_000;
/** The time after which a stalled stream is aborted, as in the real transport. */
const STALL_US = 5_000_000;

export class SnapshotStream {
  readonly #network: Network;
  readonly #from: Endpoint;
  readonly #transfer: SnapshotTransfer;
  #to: Endpoint | null = null;
  #onChunk: ((chunk: Uint8Array | null, next: () => void) => void) | null = null;
  #onFailed: () => void = () => {};
  #ended = false;
  #movedAtUs = 0;

  constructor(network: Network, from: Endpoint, transfer: SnapshotTransfer) {
    this.#network = network;
    this.#from = from;
    this.#transfer = transfer;
    network.queue.schedule(network.delayUs(), () => this.#connect());
  }

  #connect(): void {
    const { to, term, source } = this.#transfer;
    const receiver = this.#network.find(to.host, to.nodeId);
    if (receiver === null || !this.#isConnected()) {
      this.#network.queue.schedule(CONNECT_FAILS_AFTER_US, () => this.#end(false));
      return;
    }
    this.#to = receiver;
    this.#from.station.onEnd(() => this.#break());
    receiver.station.onEnd(() => this.#break());
    this.#watchForStall();
    const incoming: IncomingSnapshot = {
      from: this.#from.station.nodeId,
      ...this.#network.carryBegin({ term, metadata: source.metadata }),
      read: (onChunk, onFailed) => {
        this.#onChunk = onChunk;
        this.#onFailed = onFailed;
        this.#pull();
      },
      reject: () => this.#respond(false),
      accept: () => this.#respond(true),
    };
    receiver.station.run(() => receiver.handlers?.onSnapshot(incoming));
  }

  /** Makes the simulated sender read the snapshot's next chunk and send it. */
  #pull(): void {
    this.#after(() => {
      this.#from.station.run(() => {
        if (this.#ended) return;
        this.#transfer.source.next(
          (chunk) => this.#carry(chunk),
          () => this.#break(),
        );
      });
    });
  }

  #carry(chunk: Uint8Array | null): void {
    const { random, conditions, coverage } = this.#network;
    if (random.chance(conditions.streamBreak)) {
      coverage.count("snapshot streams broken");
      this.#break();
      return;
    }
    let arriving = chunk;
    if (chunk !== null && chunk.length > 0 && random.chance(conditions.chunkDamage)) {
      coverage.count("snapshot chunks damaged");
      arriving = chunk.slice();
      this.#network.damagedChunks.add(arriving);
      const at = random.integer(0, chunk.length - 1);
      arriving[at] = (arriving[at] ?? 0) ^ (1 << random.integer(0, 7));
    }
    this.#after(() => {
      this.#to?.station.run(() => {
        if (this.#ended) return;
        this.#movedAtUs = this.#network.queue.nowUs;
        this.#onChunk?.(arriving, () => this.#pull());
      });
    });
  }

  #respond(delivered: boolean): void {
    this.#after(() => this.#end(delivered));
  }

  #after(task: () => void): void {
    this.#network.queue.schedule(this.#network.delayUs(), () => {
      if (this.#ended) return;
      if (this.#isConnected()) task();
      else this.#break();
    });
  }

  #isConnected(): boolean {
    const from = this.#from.station.host;
    const { host } = this.#transfer.to;
    return !this.#network.isBlocked(from, host) && !this.#network.isBlocked(host, from);
  }

  #watchForStall(): void {
    this.#movedAtUs = this.#network.queue.nowUs;
    const observe = (): void => {
      if (this.#ended) return;
      if (this.#network.queue.nowUs - this.#movedAtUs >= STALL_US) this.#break();
      else this.#network.queue.schedule(STALL_US, observe);
    };
    this.#network.queue.schedule(STALL_US, observe);
  }

  #break(): void {
    if (this.#ended) return;
    const onFailed = this.#onFailed;
    this.#to?.station.run(onFailed);
    this.#end(false);
  }

  #end(delivered: boolean): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#from.station.run(() => this.#transfer.done(delivered));
  }
}

export interface NetworkConditions {
  loss: number;
  duplication: number;
  /** The chance that a message is delayed by up to `detourUs`, so that others overtake it. */
  reorder: number;
  detourUs: number;
  latencyUs: number;
  /** Chance that a snapshot's stream breaks, per chunk. */
  streamBreak: number;
  /** Chance that a snapshot's chunk is damaged on its way. */
  chunkDamage: number;
}

/** One run of a process, from start to exit, as the network sees it. */
export interface Station {
  readonly host: string;
  readonly nodeId: NodeId;
  readonly isAlive: boolean;
  /** Runs a task in the process once it isn't paused. Does nothing after it has exited. */
  run(task: () => void): void;
  sending(message: PeerMessage): void;
  received(from: NodeId, message: PeerMessage): void;
  onEnd(task: () => void): void;
}

export interface Endpoint {
  readonly station: Station;
  handlers: TransportHandlers | null;
  /** The host of each member that has sent a message. Responses use the request's connection. */
  readonly contacts: Map<NodeId, string>;
}

interface Direction {
  readonly from: NodeId;
  readonly to: NodeId;
}

const UNREACHABLE_EVERY_US = 200_000;
/** How long messages still reach a removed member, as in the real transport. */
const LINGER_US = 2_000_000;

export class Network {
  readonly conditions: NetworkConditions;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  /** Chunks of snapshots that were damaged on their way. */
  readonly damagedChunks: WeakSet<Uint8Array> = new WeakSet();
  readonly #codec: PeerCodec;
  /** The network endpoints, by host name. */
  readonly #endpoints = new Map<string, Endpoint>();
  /** The blocked links, each as the host names `from>to`. */
  readonly #blocked = new Set<string>();
  /** The extra delay of the slow links, by `from>to`. */
  readonly #lagsUs = new Map<string, number>();
  /** For each pair of processes, the delivery time of the last frame that must stay in order. */
  readonly #lastInOrder = new Map<string, number>();
  readonly #lastUnreachable = new Map<string, number>();

  constructor(
    parts: Pick<Network, "queue" | "random" | "coverage"> & { readonly codec: PeerCodec },
    conditions: NetworkConditions,
  ) {
    this.queue = parts.queue;
    this.random = parts.random;
    this.coverage = parts.coverage;
    this.#codec = parts.codec;
    this.conditions = conditions;
  }

  /** Encodes and decodes a message with the codec of the real transport. */
  carry(message: PeerMessage, direction: Direction): PeerMessage {
    const { writePeerMessage, readPeerMessage } = this.#codec;
    const body = encoded(this.#codec, (out) => writePeerMessage(out, message));
    return readPeerMessage(message.type, body, direction);
  }

  /** Passes a snapshot transfer's first message through the real encoder and decoder. */
  carryBegin(begin: SnapshotBegin): SnapshotBegin {
    const { writeSnapshotBegin, readSnapshotBegin } = this.#codec;
    return readSnapshotBegin(encoded(this.#codec, (out) => writeSnapshotBegin(out, begin)));
  }

  /** Connects a newly started process to the network, and returns its transport. */
  plugIn(station: Station): Transport {
    const endpoint: Endpoint = { station, handlers: null, contacts: new Map() };
    this.#endpoints.set(station.host, endpoint);
    return new SimulatedTransport(this, endpoint);
  }

  block(from: string, to: string): void {
    this.#blocked.add(`${from}>${to}`);
  }

  unblock(from: string, to: string): void {
    this.#blocked.delete(`${from}>${to}`);
  }

  /** Sets the extra delay of a link in one direction. */
  slowDown(from: string, to: string, lagUs: number): void {
    this.#lagsUs.set(`${from}>${to}`, lagUs);
  }

  heal(): void {
    this.#lagsUs.clear();
    this.#blocked.clear();
  }

  isBlocked(from: string, to: string): boolean {
    return this.#blocked.size > 0 && this.#blocked.has(`${from}>${to}`);
  }

  /** Returns the endpoint of the process that currently runs as `nodeId` at `host`, or null. */
  find(host: string, nodeId: NodeId): Endpoint | null {
    const endpoint = this.#endpoints.get(host);
    if (endpoint === undefined || !endpoint.station.isAlive || endpoint.handlers === null)
      return null;
    return endpoint.station.nodeId === nodeId ? endpoint : null;
  }

  reaches(from: Endpoint, to: { host: string; nodeId: NodeId }): boolean {
    return this.find(to.host, to.nodeId) !== null && !this.isBlocked(from.station.host, to.host);
  }

  /** Draws the delay of a message on a link that may be slow. */
  delayBetweenUs(from: string, to: string): number {
    const lagUs = this.#lagsUs.size === 0 ? 0 : (this.#lagsUs.get(`${from}>${to}`) ?? 0);
    return lagUs + this.delayUs();
  }

  delayUs(): number {
    const { latencyUs, reorder, detourUs } = this.conditions;
    const detour = this.random.chance(reorder) ? this.random.next() * detourUs : 0;
    return latencyUs * 0.5 + this.random.exponential(latencyUs * 0.5) + detour;
  }

  send(from: Endpoint, to: { host: string; nodeId: NodeId }, message: PeerMessage): void {
    if (!this.reaches(from, to)) {
      this.coverage.count("messages to the unreachable");
      this.#reportUnreachable(from, to);
      return;
    }
    if (message.type === "raft") this.#sendLoosely(from, to, message.message);
    else this.#sendInOrder(from, to, message);
  }

  #sendLoosely(from: Endpoint, to: { host: string; nodeId: NodeId }, message: Message): void {
    const direction = { from: from.station.nodeId, to: to.nodeId };
    const frame = this.carry({ type: "raft", message }, direction);
    if (this.random.chance(this.conditions.loss)) {
      this.coverage.count("messages lost");
    } else {
      const delayUs = this.delayBetweenUs(from.station.host, to.host);
      this.queue.schedule(delayUs, () => this.#deliver(from, to, frame));
    }
    if (!this.random.chance(this.conditions.duplication)) return;
    this.coverage.count("messages doubled");
    const late = this.delayUs() + this.random.next() * this.conditions.detourUs;
    this.queue.schedule(late, () => this.#deliver(from, to, frame));
  }

  #sendInOrder(from: Endpoint, to: { host: string; nodeId: NodeId }, message: PeerMessage): void {
    const sender = from.station;
    const receiver = this.find(to.host, to.nodeId);
    const pair = `${sender.host}>${to.host}`;
    const earliest = this.#lastInOrder.get(pair) ?? 0;
    const at = Math.max(earliest, this.queue.nowUs + this.delayBetweenUs(sender.host, to.host));
    this.#lastInOrder.set(pair, at);
    // Drops the frame, as after a queue overflow or a broken connection.
    if (this.random.chance(this.conditions.loss * 0.2)) {
      this.coverage.count("frames lost");
      return;
    }
    const frame = this.carry(message, { from: sender.nodeId, to: to.nodeId });
    this.queue.schedule(at - this.queue.nowUs, () => {
      // The frame is lost if either process has exited, because that closes the connection.
      if (sender.isAlive && receiver?.station.isAlive === true) this.#deliver(from, to, frame);
    });
  }

  #deliver(from: Endpoint, to: { host: string; nodeId: NodeId }, message: PeerMessage): void {
    const endpoint = this.find(to.host, to.nodeId);
    if (endpoint === null || this.isBlocked(from.station.host, to.host)) return;
    endpoint.station.run(() => {
      endpoint.contacts.set(from.station.nodeId, from.station.host);
      endpoint.station.received(from.station.nodeId, message);
      endpoint.handlers?.onMessage(from.station.nodeId, message);
    });
  }

  #reportUnreachable(from: Endpoint, to: { host: string; nodeId: NodeId }): void {
    const pair = `${from.station.host}>${to.host}`;
    const last = this.#lastUnreachable.get(pair) ?? Number.NEGATIVE_INFINITY;
    if (this.queue.nowUs - last < UNREACHABLE_EVERY_US) return;
    this.#lastUnreachable.set(pair, this.queue.nowUs);
    this.queue.schedule(this.delayUs(), () => {
      from.station.run(() => from.handlers?.onUnreachable(to.nodeId));
    });
  }
}

class SimulatedTransport implements Transport {
  readonly #network: Network;
  readonly #endpoint: Endpoint;
  readonly #hosts = new Map<NodeId, string>();
  readonly #leaving = new Map<NodeId, { readonly host: string; readonly untilUs: number }>();

  constructor(network: Network, endpoint: Endpoint) {
    this.#network = network;
    this.#endpoint = endpoint;
  }

  start(handlers: TransportHandlers): void {
    this.#endpoint.handlers = handlers;
  }

  setPeers(members: readonly Member[]): void {
    const untilUs = this.#network.queue.nowUs + LINGER_US;
    for (const [id, host] of this.#hosts) this.#leaving.set(id, { host, untilUs });
    this.#hosts.clear();
    for (const { id, peerAddress } of members) {
      this.#hosts.set(id, peerAddress);
      this.#leaving.delete(id);
    }
  }

  send(to: NodeId, message: PeerMessage): void {
    this.#endpoint.station.sending(message);
    const host = this.#hostOf(to);
    if (host === null) this.#network.coverage.count("messages to the unknown");
    else this.#network.send(this.#endpoint, { host, nodeId: to }, message);
  }

  reaches(peer: NodeId): boolean {
    const host = this.#hostOf(peer);
    return host !== null && this.#network.reaches(this.#endpoint, { host, nodeId: peer });
  }

  sendSnapshot(...[to, term, source, done]: Parameters<Transport["sendSnapshot"]>): void {
    const host = this.#hostOf(to) ?? "";
    new SnapshotStream(this.#network, this.#endpoint, {
      to: { host, nodeId: to },
      term,
      source,
      done,
    });
  }

  #hostOf(id: NodeId): string | null {
    const host = this.#hosts.get(id);
    if (host !== undefined) return host;
    const leaving = this.#leaving.get(id);
    if (leaving !== undefined && leaving.untilUs > this.#network.queue.nowUs) return leaving.host;
    return this.#endpoint.contacts.get(id) ?? null;
  }
}

/** Encodes into a fresh copy of the bytes, because the sender may still modify its own. */
function encoded({ SegmentWriter }: PeerCodec, write: (out: SegmentWriter) => void): Uint8Array {
  const writer = new SegmentWriter();
  write(writer);
  return Uint8Array.from(Buffer.concat(writer.finish()));
}

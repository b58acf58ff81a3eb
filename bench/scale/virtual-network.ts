/**
 * A simulated network. A message takes half a round trip plus jitter, after its sender's earlier
 * messages, and messages between two nodes stay in order. The real transport's encoding gives their
 * size. Only messages of dead or cut-off nodes are lost. Snapshots use separate connections, and
 * take at least a second while the cluster keeps working.
 */
import type { ClusterId, Member, NodeId } from "../../node/src/raft/index.ts";
import type {
  PeerMessage,
  SnapshotSource,
  Transport,
  TransportHandlers,
} from "../../node/src/replica/index.ts";
import { writePeerMessage } from "../../node/src/transport/codec/peer-message.ts";
import { encodeFrame, route } from "../../node/src/transport/connection/frame.ts";
import type { EventQueue } from "./event-queue.ts";
import { BYTES_PER_US, JITTER } from "./model.ts";

/** The authentication tag of a TLS record, assuming one record for each frame. */
const TAG_BYTES = 16;

/** The time to transfer one chunk of a snapshot. A snapshot has at least four chunks. */
const CHUNK_US = 250_000;

export interface Traffic {
  messages: number;
  bytes: number;
}

export interface NetworkOptions {
  readonly time: EventQueue;
  readonly roundTripUs: number;
  readonly random: () => number;
  readonly clusterId: ClusterId;
}

interface Station {
  handlers: TransportHandlers | null;
  isUp: boolean;
  /** The time until which the node's link is busy with earlier messages. */
  busyUntilUs: number;
}

/** Reports whether a message is a heartbeat or its response, which traffic counts leave out. */
function isBackground(message: PeerMessage): boolean {
  return (
    message.type === "raft" &&
    (message.message.type === "heartbeat" || message.message.type === "heartbeatResponse")
  );
}

export class VirtualNetwork {
  /** The messages and bytes that all nodes have sent, without heartbeats. */
  readonly traffic: Traffic = { messages: 0, bytes: 0 };
  /** The nodes that keep running while all messages to and from them are lost. */
  readonly cutOff: Set<NodeId> = new Set();
  readonly #options: NetworkOptions;
  readonly #stations = new Map<NodeId, Station>();
  /** The arrival time of the last message between two nodes, keyed by `from>to`. */
  readonly #lastUs = new Map<string, number>();

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  /** Connects a starting node to the network, and returns its transport. */
  plugIn(id: NodeId): Transport {
    const station: Station = { handlers: null, isUp: true, busyUntilUs: 0 };
    this.#stations.set(id, station);
    return {
      start: (handlers) => {
        station.handlers = handlers;
      },
      setPeers: (_members: readonly Member[]) => undefined,
      send: (to, message) => this.#send({ id, station }, to, message),
      reaches: (peer) => this.#stations.get(peer)?.isUp === true,
      sendSnapshot: (...[to, term, source, done]) => {
        const end = (isDelivered: boolean): void => {
          this.#options.time.schedule(this.#delayUs(), () => done(isDelivered));
        };
        const receiver = this.#stations.get(to);
        if (receiver?.isUp !== true) return end(false);
        receiver.handlers?.onSnapshot({
          from: id,
          term,
          metadata: source.metadata,
          read: (onChunk) => this.#carryChunks(source, onChunk, () => end(false)),
          reject: () => end(false),
          accept: () => end(true),
        });
      },
    };
  }

  /** Disconnects a node. If `isNoticed`, its peers see the connections close, not silence. */
  end(id: NodeId, isNoticed: boolean): void {
    const station = this.#stations.get(id);
    if (station !== undefined) station.isUp = false;
    if (!isNoticed) return;
    for (const [other, { handlers, isUp }] of this.#stations) {
      if (isUp && other !== id) {
        this.#options.time.schedule(this.#delayUs(), () => handlers?.onUnreachable(id));
      }
    }
  }

  #send(from: { id: NodeId; station: Station }, to: NodeId, message: PeerMessage): void {
    const { time, clusterId } = this.#options;
    const receiver = this.#stations.get(to);
    if (!from.station.isUp || receiver === undefined) return;
    if (this.cutOff.has(from.id) || this.cutOff.has(to)) return;
    const way = route(clusterId, from.id, to);
    const frame = encodeFrame(message.type, way, (out) => writePeerMessage(out, message));
    const bytes = frame.bytes + TAG_BYTES;
    if (!isBackground(message)) {
      this.traffic.messages += 1;
      this.traffic.bytes += bytes;
    }
    const copy = copied(message);
    from.station.busyUntilUs =
      Math.max(time.nowUs, from.station.busyUntilUs) + bytes / BYTES_PER_US;
    const pair = `${from.id}>${to}`;
    const earliest = this.#lastUs.get(pair) ?? 0;
    const atUs = Math.max(earliest, from.station.busyUntilUs + this.#delayUs());
    this.#lastUs.set(pair, atUs);
    time.schedule(atUs - time.nowUs, () => {
      if (receiver.isUp) receiver.handlers?.onMessage(from.id, copy);
    });
  }

  #carryChunks(
    source: SnapshotSource,
    onChunk: (chunk: Uint8Array | null, next: () => void) => void,
    onAborted: () => void,
  ): void {
    const next = (): void => this.#carryChunks(source, onChunk, onAborted);
    source.next((chunk) => {
      this.#options.time.schedule(CHUNK_US, () => onChunk(chunk, next));
    }, onAborted);
  }

  #delayUs(): number {
    const { roundTripUs, random } = this.#options;
    return roundTripUs / 2 - Math.log(1 - random()) * roundTripUs * JITTER;
  }
}

/** Clones a message's forwarded proposals, because the sender may still modify their bytes. */
function copied(message: PeerMessage): PeerMessage {
  return message.type === "forward"
    ? {
        ...message,
        proposals: message.proposals.map((one) => ({ ...one, data: one.data.slice() })),
      }
    : message;
}

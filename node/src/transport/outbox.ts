/**
 * The outbound messages for one peer. They go straight to the connection while it's writable, and
 * otherwise into a queue that is bounded by count and bytes. If the queue is full or no connection
 * is being made, messages are dropped and counted: Raft retries, and must never block on a peer.
 */
import type { NodeId } from "../raft/index.ts";
import type { PeerMessage } from "../replica/index.ts";
import { queuedBytes, writePeerMessage } from "./codec/peer-message.ts";
import type { Connection } from "./connection/connection.ts";
import type { TransportLimits, TransportLog } from "./options.ts";
import type { PeerCounters } from "./stats.ts";

export interface OutboxOptions {
  readonly peer: NodeId;
  readonly limits: TransportLimits;
  readonly counters: PeerCounters;
  readonly log: TransportLog;
}

interface Queued {
  readonly message: PeerMessage;
  readonly bytes: number;
}

export class Outbox {
  readonly #options: OutboxOptions;
  #queue: Queued[] = [];
  /** The position in the queue of the first message that hasn't been sent. */
  #head = 0;
  #queueBytes = 0;
  #connection: Connection | null = null;
  #holding = false;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  get queueMessages(): number {
    return this.#queue.length - this.#head;
  }

  get queueBytes(): number {
    return this.#queueBytes;
  }

  /** Whether the queue is less than half full, so that the next message fits. */
  get hasCapacity(): boolean {
    const { queueMessagesMax, queueBytesMax } = this.#options.limits;
    return this.queueMessages * 2 < queueMessagesMax && this.#queueBytes * 2 < queueBytesMax;
  }

  send(message: PeerMessage): void {
    if (this.#connection !== null && this.queueMessages === 0 && this.#connection.isWritable) {
      this.#transmit(this.#connection, message);
    } else if (this.#connection !== null || this.#holding) {
      this.#enqueue(message);
    } else {
      this.#options.counters.messagesDropped += 1;
    }
  }

  /** Starts queuing messages, because a connection is being established. */
  hold(): void {
    this.#holding = true;
  }

  /** Sends messages on this connection from now on, starting with the queued ones. */
  attach(connection: Connection): void {
    this.#connection = connection;
    this.#holding = false;
    this.flush();
  }

  /** Drops the queued messages, because no connection exists or is being established. */
  detach(): void {
    this.#connection = null;
    this.#holding = false;
    this.#options.counters.messagesDropped += this.queueMessages;
    this.#queue = [];
    this.#head = 0;
    this.#queueBytes = 0;
  }

  /** Moves waiting messages to the connection while it's writable. */
  flush(): void {
    const connection = this.#connection;
    if (connection === null) return;
    while (connection.isWritable) {
      const next = this.#queue[this.#head];
      if (next === undefined) break;
      this.#head += 1;
      this.#queueBytes -= next.bytes;
      this.#transmit(connection, next.message);
    }
    this.#trim();
  }

  #enqueue(message: PeerMessage): void {
    const { queueMessagesMax, queueBytesMax } = this.#options.limits;
    const bytes = queuedBytes(message);
    // An empty queue accepts a message of any size, so even an oversized log entry is sent.
    const isTooMuch = this.queueMessages > 0 && this.#queueBytes + bytes > queueBytesMax;
    if (this.queueMessages >= queueMessagesMax || isTooMuch) {
      this.#options.counters.messagesDropped += 1;
      return;
    }
    this.#queue.push({ message, bytes });
    this.#queueBytes += bytes;
  }

  /** Drops sent messages from the array, in amortized constant time. */
  #trim(): void {
    if (this.#head * 2 < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#head);
    this.#head = 0;
  }

  #transmit(connection: Connection, message: PeerMessage): void {
    const { counters, limits, log, peer } = this.#options;
    const frame = connection.encode(message.type, (out) => writePeerMessage(out, message));
    if (frame.bytes > limits.frameBytesMax) {
      counters.messagesDropped += 1;
      log.warn(
        { peer, type: message.type, bytes: frame.bytes, frameBytesMax: limits.frameBytesMax },
        "dropped a message that is larger than a frame may be",
      );
      return;
    }
    counters.messagesSent += 1;
    connection.write(frame);
  }
}

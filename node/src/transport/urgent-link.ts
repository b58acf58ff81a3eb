/**
 * The second connection to a peer, for messages that must not wait behind large ones. On a slow
 * link, a follower would hear no heartbeat while entries are on their way, and depose a leader that
 * is healthy. It accompanies the connection for all other messages and ends with it. While it's
 * being established, urgent messages use the first connection.
 */
import type { PeerMessage } from "../replica/index.ts";
import type { Connection } from "./connection/connection.ts";
import type {
  HandshakeOutcome,
  ProvedSocket,
  RejectedSocket,
} from "./connection/handshake-socket.ts";
import { Outbox, type OutboxOptions } from "./outbox.ts";

export interface UrgentLinkOptions extends OutboxOptions {
  /** Starts one attempt; the returned function gives it up (its outcome still comes). */
  dial(done: (outcome: HandshakeOutcome) => void): () => void;
  /** Makes the connection of a proved socket; `onClosed` and `onDrain` come back to the link. */
  adopt(proved: ProvedSocket, link: UrgentLink): Connection;
  /** Counts an attempt that failed; `repeated`: it is not the first one. */
  rejected(rejection: RejectedSocket, repeated: boolean): void;
}

/**
 * Messages of Raft without entries, and the clock by which forwarded writes expire. All of them may
 * overtake entries. An append without entries may not: it would be rejected, and sent again with
 * all that is on its way.
 */
export function isUrgent(message: PeerMessage): boolean {
  if (message.type === "raft") return message.message.type !== "appendEntries";
  return message.type === "leaderClock";
}

export class UrgentLink {
  readonly #options: UrgentLinkOptions;
  readonly #outbox: Outbox;
  #connection: Connection | null = null;
  #cancelDial: (() => void) | null = null;
  /** Since a connection lasted. */
  #attempts = 0;
  #dialledMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: UrgentLinkOptions) {
    this.#options = options;
    this.#outbox = new Outbox(options);
  }

  /** null while there is none. */
  get connection(): Connection | null {
    return this.#connection;
  }

  get connected(): boolean {
    return this.#connection !== null && !this.#connection.closing;
  }

  /** @returns false without a connection: the message must take the other one. */
  send(message: PeerMessage): boolean {
    if (!this.connected) return false;
    this.#outbox.send(message);
    return true;
  }

  /** Keeps the connection, or tries to make it. */
  beat(nowMs: number): void {
    const { urgentRetryMsMax, pingMs } = this.#options.limits;
    const waitedMs = nowMs - this.#dialledMs;
    if (this.#connection !== null) {
      this.#connection.beat(nowMs);
      if (waitedMs >= urgentRetryMsMax) this.#attempts = 0;
    } else if (this.#cancelDial === null) {
      // Doubles with each attempt: heartbeats are lost whenever a connection breaks unnoticed.
      const pauseMs = Math.min(urgentRetryMsMax, pingMs * 2 ** Math.min(this.#attempts - 1, 30));
      if (waitedMs >= pauseMs) this.#dial(nowMs);
    }
  }

  /** Ends it for good. */
  close(reason: string): void {
    this.#isClosed = true;
    this.#cancelDial?.();
    this.#connection?.close(reason);
    this.#outbox.detach();
  }

  onDrain(): void {
    this.#outbox.flush();
  }

  onClosed(): void {
    this.#connection = null;
    this.#outbox.detach();
  }

  #dial(nowMs: number): void {
    this.#dialledMs = nowMs;
    this.#attempts += 1;
    this.#cancelDial = this.#options.dial((outcome) => this.#settle(outcome));
  }

  #settle(outcome: HandshakeOutcome): void {
    this.#cancelDial = null;
    if (this.#isClosed) {
      if (outcome.type === "proved") outcome.socket.destroy();
      return;
    }
    if (outcome.type === "rejected") {
      this.#options.rejected(outcome, this.#attempts > 1);
      return;
    }
    this.#connection = this.#options.adopt(outcome, this);
    this.#outbox.attach(this.#connection);
    this.#connection.start(outcome.rest);
  }
}

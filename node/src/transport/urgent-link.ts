/**
 * The second connection to a peer, for messages that must not wait behind large ones. Without it, a
 * follower on a slow link would get no heartbeat while entries are in transit, and would depose a
 * healthy leader. It closes with the main connection, which carries all other messages. While it's
 * being established, urgent messages use the main connection.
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
  /** Starts a connection attempt. The returned function cancels it, but `done` is still called. */
  dial(done: (outcome: HandshakeOutcome) => void): () => void;
  /** Wraps an authenticated socket in a connection that reports closes and drains to `link`. */
  adopt(proved: ProvedSocket, link: UrgentLink): Connection;
  /** Counts a failed connection attempt. `repeated` is true if it wasn't the first attempt. */
  rejected(rejection: RejectedSocket, repeated: boolean): void;
}

/**
 * Reports whether a message may overtake queued log entries. True for the leader's clock, lineages
 * and all Raft messages except AppendEntries. Even an empty AppendEntries must stay in order, or
 * the follower would reject it and the leader would resend everything in flight.
 */
export function isUrgent(message: PeerMessage): boolean {
  if (message.type === "raft") return message.message.type !== "appendEntries";
  return message.type === "leaderClock" || message.type === "lineage";
}

export class UrgentLink {
  readonly #options: UrgentLinkOptions;
  readonly #outbox: Outbox;
  #connection: Connection | null = null;
  #cancelDial: (() => void) | null = null;
  /** The number of connection attempts since a connection to the peer last stayed up. */
  #attempts = 0;
  #dialledMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: UrgentLinkOptions) {
    this.#options = options;
    this.#outbox = new Outbox(options);
  }

  /** The urgent connection, or null while it isn't established. */
  get connection(): Connection | null {
    return this.#connection;
  }

  get connected(): boolean {
    return this.#connection !== null && !this.#connection.closing;
  }

  /** Sends a message. Returns false if not connected: the caller must use the main connection. */
  send(message: PeerMessage): boolean {
    if (!this.connected) return false;
    this.#outbox.send(message);
    return true;
  }

  /** Keeps the connection alive, or redials if there is none. */
  beat(nowMs: number): void {
    const { urgentRetryMsMax, pingMs } = this.#options.limits;
    const waitedMs = nowMs - this.#dialledMs;
    if (this.#connection !== null) {
      this.#connection.beat(nowMs);
      if (waitedMs >= urgentRetryMsMax) this.#attempts = 0;
    } else if (this.#cancelDial === null) {
      // Redial with exponential backoff, as a connection that keeps breaking loses heartbeats.
      const pauseMs = Math.min(urgentRetryMsMax, pingMs * 2 ** Math.min(this.#attempts - 1, 30));
      if (waitedMs >= pauseMs) this.#dial(nowMs);
    }
  }

  /** Closes the link permanently. */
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

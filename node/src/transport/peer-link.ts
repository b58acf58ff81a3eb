/**
 * This node's outbound connection to one peer. It reconnects with exponential backoff and jitter
 * for as long as the peer is a member, and replaces the connection before its certificates expire.
 * Urgent messages use a second connection (urgent-link.ts).
 */
import type { Incarnation, NodeId } from "../raft/index.ts";
import type { PeerMessage } from "../replica/index.ts";
import type { Connection } from "./connection/connection.ts";
import type { Purpose, RejectionReason } from "./connection/handshake.ts";
import type {
  HandshakeOutcome,
  ProvedSocket,
  RejectedSocket,
} from "./connection/handshake-socket.ts";
import type { Secured } from "./connection/tls.ts";
import {
  type HostPort,
  parseAddress,
  type TransportLimits,
  type TransportLog,
  type TransportRuntime,
} from "./options.ts";
import { Outbox } from "./outbox.ts";
import type { PeerCounters } from "./stats.ts";
import { isUrgent, UrgentLink } from "./urgent-link.ts";

interface LinkRenewalOptions {
  /** The TLS certificates with which the peer connection was established. */
  readonly secured: Secured;
  readonly limits: TransportLimits;
  readonly runtime: Pick<TransportRuntime, "wallMs">;
  /** Starts a connection attempt, and returns a function to abort it. `done` is always called. */
  attempt(done: (outcome: HandshakeOutcome) => void): () => void;
  /** Called when the connection should be replaced by one with newer certificates. */
  renew(): void;
  /** Reports a failed connection attempt. `repeated` means that it was reported before. */
  rejected(rejection: RejectedSocket, repeated: boolean): void;
}

/**
 * Decides when to replace a connection whose certificates will expire. A trial connection first
 * shows that connecting works and would use another certificate. So if the new certificate files
 * are invalid, the current connection stays open.
 */
class LinkRenewal {
  readonly #options: LinkRenewalOptions;
  /** When the next renewal is due, in milliseconds since 1970, like certificate times. */
  #dueMs: number;
  #cancel: (() => void) | null = null;
  #isFailing = false;
  #isClosed = false;

  constructor(options: LinkRenewalOptions) {
    this.#options = options;
    this.#dueMs = this.#halfLife(options.secured.expiresMs);
  }

  beat(): void {
    if (this.#cancel !== null || this.#options.runtime.wallMs() < this.#dueMs) return;
    this.#cancel = this.#options.attempt((outcome) => this.#settle(outcome));
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
  }

  #settle(outcome: HandshakeOutcome): void {
    const { secured, renew, rejected } = this.#options;
    this.#cancel = null;
    if (outcome.type === "proved") outcome.socket.destroy();
    if (this.#isClosed) return;
    if (outcome.type === "rejected") {
      this.#dueMs = this.#halfLife(secured.expiresMs);
      rejected(outcome, this.#isFailing);
      this.#isFailing = true;
      return;
    }
    this.#dueMs = this.#halfLife(outcome.secured.expiresMs);
    this.#isFailing = false;
    if (outcome.secured.fingerprints !== secured.fingerprints) renew();
  }

  /** Returns when half of the certificates' remaining lifetime will have passed. */
  #halfLife(expiresMs: number): number {
    const nowMs = this.#options.runtime.wallMs();
    return nowMs + Math.max(this.#options.limits.renewalMsMin, (expiresMs - nowMs) / 2);
  }
}

export interface LinkTarget {
  readonly address: HostPort;
  readonly purpose: Purpose;
}

export interface PeerLinkOptions {
  readonly peer: NodeId;
  readonly incarnation: Incarnation;
  /** The peer's member name, which its certificate must contain. */
  readonly name: string;
  readonly address: string;
  readonly limits: TransportLimits;
  readonly runtime: Pick<TransportRuntime, "after" | "monotonicMs" | "wallMs" | "random">;
  readonly log: TransportLog;
  readonly counters: PeerCounters;
  /** Starts a connection attempt, and returns a function to abort it. `done` is always called. */
  dial(target: LinkTarget, done: (outcome: HandshakeOutcome) => void): () => void;
  /** Wraps an authenticated socket in a connection that reports close and drain to `owner`. */
  adopt(proved: ProvedSocket, owner: PeerLink | UrgentLink): Connection;
  /** Counts a failed connection attempt. `repeated` is true if that failure was reported before. */
  rejected(rejection: RejectedSocket, target: LinkTarget, repeated: boolean): void;
  /** Called once when a connection breaks, and once if the first reconnect fails. */
  unreachable(): void;
}

type State =
  | { readonly type: "waiting"; readonly cancel: () => void }
  | { readonly type: "dialling"; readonly cancel: () => void }
  | {
      readonly type: "connected";
      readonly connection: Connection;
      readonly urgent: UrgentLink;
      readonly renewal: LinkRenewal;
      readonly sinceMs: number;
    }
  | { readonly type: "idle" };

export class PeerLink {
  readonly counters: PeerCounters;
  readonly #options: PeerLinkOptions;
  readonly #outbox: Outbox;
  #address: string;
  #state: State = { type: "idle" };
  #attempts = 0;
  #reported = false;
  #lastRejection: RejectionReason | null = null;
  #retired = false;
  /** Whether the connection is being replaced by a newer one that isn't established yet. */
  #isRenewing = false;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
    this.#address = options.address;
    this.counters = options.counters;
    this.#outbox = new Outbox(options);
  }

  /** The ID of the peer's admitted data directory. The peer can't connect with any other. */
  get incarnation(): Incarnation {
    return this.#options.incarnation;
  }

  get name(): string {
    return this.#options.name;
  }

  get address(): string {
    return this.#address;
  }

  get connected(): boolean {
    return this.#state.type === "connected" && !this.#state.connection.closing;
  }

  /** Whether the connection is being replaced, and messages are queued for the new one. */
  get renewing(): boolean {
    return this.#isRenewing;
  }

  get urgentConnected(): boolean {
    return this.#state.type === "connected" && this.#state.urgent.connected;
  }

  get outbox(): Pick<Outbox, "queueMessages" | "queueBytes" | "hasCapacity"> {
    return this.#outbox;
  }

  send(message: PeerMessage): void {
    const state = this.#state;
    if (state.type === "connected" && isUrgent(message) && state.urgent.send(message)) return;
    this.#outbox.send(message);
  }

  /**
   * Dials now unless a connection is being made. It's called for a new peer, and when the peer has
   * just dialled this node. An existing connection may lead to the peer's previous process, so it's
   * probed.
   */
  wake(): void {
    if (this.#state.type === "connected") {
      this.#state.connection.probe(this.#state.urgent.connection);
    }
    if (this.#retired || this.#state.type === "connected" || this.#state.type === "dialling") {
      return;
    }
    if (this.#state.type === "waiting") this.#state.cancel();
    this.#dial();
  }

  /** Switches to the peer's new address, and closes any connection to the old one. */
  follow(address: string): void {
    this.#address = address;
    this.#attempts = 0;
    if (this.#state.type === "connected")
      this.#state.connection.close("the peer's address changed");
    else if (this.#state.type === "dialling") this.#state.cancel();
    else this.wake();
  }

  /** Stops reconnecting to a removed member. An open connection still carries messages. */
  retire(): void {
    this.#retired = true;
    if (this.#state.type === "waiting") this.#state.cancel();
    if (this.#state.type === "dialling") this.#state.cancel();
  }

  /** Closes the link at once, with its connections and connection attempts. */
  close(reason: string): void {
    this.retire();
    if (this.#state.type === "connected") this.#state.connection.close(reason);
    this.#outbox.detach();
  }

  beat(nowMs: number): void {
    if (this.#state.type !== "connected") return;
    this.#state.connection.beat(nowMs);
    this.#state.urgent.beat(nowMs);
    if (this.connected) this.#state.renewal.beat();
  }

  onDrain(): void {
    this.#outbox.flush();
  }

  onClosed(reason: string): void {
    const state = this.#state;
    if (state.type === "connected") state.renewal.close();
    if (this.#isRenewing && state.type === "connected" && !this.#retired) {
      state.urgent.close(reason);
      this.#dial();
      return;
    }
    this.counters.breaks += 1;
    this.#options.log.info({ peer: this.#options.peer, reason }, "lost the connection to a peer");
    if (state.type === "connected") {
      state.urgent.close(reason);
      // A connection that lasted shows that the peer is healthy, so reset the backoff.
      const lasted = this.#options.runtime.monotonicMs() - state.sinceMs;
      if (lasted >= this.#options.limits.reconnectMsMax) this.#attempts = 0;
    }
    this.#retry();
  }

  #dial(): void {
    const address = parseAddress(this.#address);
    if (address === null) {
      this.counters.connectFailures += 1;
      const { peer, log } = this.#options;
      log.warn({ peer, address: this.#address }, "a peer's address is not host:port");
      this.#retry();
      return;
    }
    this.#outbox.hold();
    const target: LinkTarget = { address, purpose: "messages" };
    const cancel = this.#options.dial(target, (outcome) => this.#settle(outcome, target));
    this.#state = { type: "dialling", cancel };
  }

  #settle(outcome: HandshakeOutcome, target: LinkTarget): void {
    if (outcome.type === "rejected") {
      this.counters.connectFailures += 1;
      this.#options.rejected(outcome, target, this.#lastRejection === outcome.reason);
      this.#lastRejection = outcome.reason;
      this.#retry();
      return;
    }
    if (this.#retired) {
      outcome.socket.destroy();
      this.#retry();
      return;
    }
    this.#isRenewing = false;
    this.counters.connects += 1;
    const connection = this.#options.adopt(outcome, this);
    this.#state = {
      type: "connected",
      connection,
      urgent: this.#urgentLink({ ...target, purpose: "urgent" }),
      renewal: this.#renewal({ ...target, purpose: "trial" }, outcome),
      sinceMs: this.#options.runtime.monotonicMs(),
    };
    this.#reported = false;
    this.#lastRejection = null;
    const { peer, log } = this.#options;
    log.info({ peer, address: this.#address }, "connected to a peer");
    this.#outbox.attach(connection);
    connection.start(outcome.rest);
  }

  #urgentLink(target: LinkTarget): UrgentLink {
    const { peer, limits, counters, log, dial, adopt, rejected } = this.#options;
    return new UrgentLink({
      peer,
      limits,
      counters,
      log,
      dial: (done) => dial(target, done),
      adopt,
      rejected: (rejection, repeated) => rejected(rejection, target, repeated),
    });
  }

  #renewal(target: LinkTarget, { secured }: ProvedSocket): LinkRenewal {
    const { peer, limits, runtime, log, dial } = this.#options;
    return new LinkRenewal({
      secured,
      limits,
      runtime,
      attempt: (done) => dial(target, done),
      renew: () => this.#renew(),
      rejected: ({ reason, detail }, repeated) => {
        if (repeated) return;
        const what = "a connection to a peer can't be replaced before its certificate expires";
        log.warn({ peer, address: this.#address, reason, detail }, what);
      },
    });
  }

  /** Replaces the connection. Sent messages still arrive, and new ones wait for the new one. */
  #renew(): void {
    if (this.#state.type !== "connected" || !this.connected) return;
    this.#options.log.info({ peer: this.#options.peer }, "replacing the connection to a peer");
    this.#isRenewing = true;
    this.#state.connection.end("another certificate is in use");
  }

  #retry(): void {
    this.#isRenewing = false;
    this.#outbox.detach();
    this.#state = { type: "idle" };
    if (this.#retired) return;
    this.#state = {
      type: "waiting",
      cancel: this.#options.runtime.after(this.#backOffMs(), () => this.#dial()),
    };
    if (this.#reported) return;
    this.#reported = true;
    this.#options.unreachable();
  }

  /** Returns the exponential reconnect delay. Half is random, so peers don't dial in step. */
  #backOffMs(): number {
    const { reconnectMsMin, reconnectMsMax } = this.#options.limits;
    const full = Math.min(reconnectMsMax, reconnectMsMin * 2 ** Math.min(this.#attempts, 30));
    this.#attempts += 1;
    return full / 2 + (full / 2) * this.#options.runtime.random();
  }
}

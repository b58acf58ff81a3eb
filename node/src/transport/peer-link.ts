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
  /** The certificates of the connection. */
  readonly secured: Secured;
  readonly limits: TransportLimits;
  readonly runtime: Pick<TransportRuntime, "wallMs">;
  /** Starts one attempt; the returned function gives it up (its outcome still comes). */
  attempt(done: (outcome: HandshakeOutcome) => void): () => void;
  /** A newer connection would be better. */
  renew(): void;
  /** `repeated`: it's not the first time. */
  rejected(rejection: RejectedSocket, repeated: boolean): void;
}

/**
 * Decides when to replace a connection whose certificates will expire. A trial first shows that a
 * new connection can be made, and that it would use another certificate. So whatever is wrong with
 * new files, the connection in use stays.
 */
class LinkRenewal {
  readonly #options: LinkRenewalOptions;
  /** In milliseconds since 1970, as certificates have it. */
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
  /** As its certificate must have it. */
  readonly name: string;
  readonly address: string;
  readonly limits: TransportLimits;
  readonly runtime: Pick<TransportRuntime, "after" | "monotonicMs" | "wallMs" | "random">;
  readonly log: TransportLog;
  readonly counters: PeerCounters;
  /** Starts one attempt; the returned function gives it up (its outcome still comes). */
  dial(target: LinkTarget, done: (outcome: HandshakeOutcome) => void): () => void;
  /** Makes the connection of a proved socket; `onClosed` and `onDrain` come back to the owner. */
  adopt(proved: ProvedSocket, owner: PeerLink | UrgentLink): Connection;
  /** Counts an attempt that failed; `repeated`: it is known from an earlier one. */
  rejected(rejection: RejectedSocket, target: LinkTarget, repeated: boolean): void;
  /** Once per break, and once when the first attempt after one fails. */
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
  /** The connection ends for a newer one, which isn't made yet. */
  #isRenewing = false;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
    this.#address = options.address;
    this.counters = options.counters;
    this.#outbox = new Outbox(options);
  }

  /** The only one under which the peer may connect. */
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

  /** A connection gives way to another one, for which messages wait. */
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
   * Dials now unless a connection is being made. For a new peer, and when the peer has just dialled
   * this node: if a connection to it is up, it may lead to the peer's previous process, so it's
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

  /** The peer moved: leave the old address, dial the new one. */
  follow(address: string): void {
    this.#address = address;
    this.#attempts = 0;
    if (this.#state.type === "connected")
      this.#state.connection.close("the peer's address changed");
    else if (this.#state.type === "dialling") this.#state.cancel();
    else this.wake();
  }

  /** No longer a member: no new connection; the one that is up still carries what is sent. */
  retire(): void {
    this.#retired = true;
    if (this.#state.type === "waiting") this.#state.cancel();
    if (this.#state.type === "dialling") this.#state.cancel();
  }

  /** Ends everything at once. */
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

  /** What was sent arrives before the connection ends; what comes meanwhile waits for the next. */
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

  /** Exponential, with half of it random, so that peers do not dial in step. */
  #backOffMs(): number {
    const { reconnectMsMin, reconnectMsMax } = this.#options.limits;
    const full = Math.min(reconnectMsMax, reconnectMsMin * 2 ** Math.min(this.#attempts, 30));
    this.#attempts += 1;
    return full / 2 + (full / 2) * this.#options.runtime.random();
  }
}

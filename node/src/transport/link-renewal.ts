/**
 * Decides when to replace a connection whose certificates will expire. A trial first shows that a
 * new connection can be made, and that it would use another certificate. So whatever is wrong with
 * new files, the connection in use stays.
 */
import type { HandshakeOutcome, RejectedSocket } from "./connection/handshake-socket.ts";
import type { Secured } from "./connection/secure-sockets.ts";
import type { TransportLimits, TransportRuntime } from "./options.ts";

export interface LinkRenewalOptions {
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

export class LinkRenewal {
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

  /** When half of the time is over that certificates have left, so ever more often. */
  #halfLife(expiresMs: number): number {
    const nowMs = this.#options.runtime.wallMs();
    return nowMs + Math.max(this.#options.limits.renewalMsMin, (expiresMs - nowMs) / 2);
  }
}

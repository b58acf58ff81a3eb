/**
 * A lease that is renewed for as long as its owner lives. It ends for its owner before it can end
 * in the store: the time that a renewal leaves is counted from when the renewal was sent.
 */
import { type Checks, callOptionsOf, check, ttlRule } from "./argument-checks.ts";
import { KVClientError } from "./errors.ts";
import { decodeLeaseRenewal, decodeLeaseSummary } from "./http/decode-documents.ts";
import type { HttpResponse } from "./http/exchange.ts";
import type { CallOptions } from "./options.ts";
import { pause } from "./pause.ts";
import type { Requester } from "./requester.ts";
import { jsonBody, jsonHeaders } from "./requests.ts";

export interface LeaseOptions extends CallOptions {
  /** How long the lease outlives its owner. */
  readonly ttlMs: number;
}

export const leaseChecks: Checks<LeaseOptions> = { ttlMs: ttlRule };

/** Of a lease's time, so that a leader can fail twice before the lease does. */
const RENEWALS_PER_TTL = 4;
/** Pause between renewals that fail. */
const RETRY_MS = 100;
/** The longest time that Node's timers take. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Time to revoke a lease that its caller doesn't wait for any more. */
const ABANDON_TIMEOUT_MS = 2_000;

export class Lease implements AsyncDisposable {
  readonly id: string;
  readonly ttlMs: number;
  readonly #requester: Requester;
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  #endsAtMs: number;
  #timer: NodeJS.Timeout | undefined;

  constructor(requester: Requester, { id, ttlMs, endsAtMs }: GrantedLease) {
    this.#requester = requester;
    this.id = id;
    this.ttlMs = ttlMs;
    this.#endsAtMs = endsAtMs;
    this.#watchEnd();
    // It never throws: what goes wrong for too long ends the lease.
    void this.#renewAll();
  }

  /**
   * Fires when the lease is lost, revoked or can't be renewed any more: its keys are deleted, or
   * may be at any time.
   */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** What is left at least; 0: it's lost. A process that was stopped learns that from here. */
  remainingMs(): number {
    if (this.#lost.signal.aborted) return 0;
    return Math.max(0, this.#endsAtMs - performance.now());
  }

  /** Ends the lease and deletes its keys. */
  async revoke(options: CallOptions = {}): Promise<void> {
    this.#lose("it was revoked");
    await revokeLease(this.#requester, this.id, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  async #renewAll(): Promise<void> {
    const { signal } = this.#ended;
    await pause(Math.min(this.ttlMs / RENEWALS_PER_TTL, TIMER_MS_MAX), signal);
    while (!signal.aborted) {
      const isRenewed = await this.#renew(signal);
      const pauseMs = isRenewed ? this.ttlMs / RENEWALS_PER_TTL : RETRY_MS;
      await pause(Math.min(pauseMs, TIMER_MS_MAX), signal);
    }
  }

  async #renew(signal: AbortSignal): Promise<boolean> {
    const sentAtMs = performance.now();
    const path = `/v1/leases/${this.id}/renew`;
    const timeoutMs = Math.max(1, this.ttlMs / RENEWALS_PER_TTL);
    try {
      const call = { kind: "read", method: "POST", path, prefersLeader: true } as const;
      const response = await this.#requester.send(call, { signal, timeoutMs });
      this.#endsAtMs = sentAtMs + decodeLeaseRenewal(response).remainingMs;
      this.#watchEnd();
      return true;
    } catch (error) {
      const code = error instanceof KVClientError ? error.code : "";
      if (code === "LEASE_NOT_FOUND" || code === "CLOSED") this.#lose(`it has ended: ${code}`);
      return false;
    }
  }

  /** Its end doesn't wait for a renewal that is under way. */
  #watchEnd(): void {
    clearTimeout(this.#timer);
    if (this.#ended.signal.aborted) return;
    const remainingMs = this.#endsAtMs - performance.now();
    this.#timer = setTimeout(
      () => {
        if (performance.now() < this.#endsAtMs) this.#watchEnd();
        else this.#lose("it could not be renewed in time");
      },
      Math.min(Math.max(0, Math.ceil(remainingMs)), TIMER_MS_MAX),
    );
  }

  #lose(why: string): void {
    clearTimeout(this.#timer);
    this.#ended.abort();
    if (this.#lost.signal.aborted) return;
    const message = `lease ${this.id}: ${why}`;
    this.#lost.abort(new KVClientError("LEASE_LOST", { message, retryable: true }));
  }
}

/** @returns 404 when the lease was gone already, maybe by an earlier attempt */
export async function revokeLease(
  requester: Requester,
  id: string,
  options: CallOptions,
): Promise<HttpResponse> {
  // One that is gone already is what was asked for, so this can be repeated.
  const call = { kind: "read", method: "DELETE", path: `/v1/leases/${id}`, accept: [404] } as const;
  return await requester.send(call, options);
}

/** The client chooses the ID, so it can ask again, and revoke a lease that it wasn't told of. */
function newLeaseId(): string {
  const [id = 0n] = crypto.getRandomValues(new BigUint64Array(1));
  // Positive for etcd's clients too, whose IDs are signed.
  return String((id >> 1n) | 1n);
}

export interface GrantedLease {
  readonly id: string;
  readonly ttlMs: number;
  /** In the clock of `performance.now`. */
  readonly endsAtMs: number;
}

/** @throws KVClientError */
export async function grantLease(
  requester: Requester,
  options: LeaseOptions,
): Promise<GrantedLease> {
  const callOptions = callOptionsOf(options, leaseChecks);
  const { ttlMs } = options;
  check("ttlMs", ttlMs, ttlRule);
  const id = newLeaseId();
  const endsAtMs = performance.now() + ttlMs;
  const request = { path: "/v1/leases", headers: jsonHeaders, body: jsonBody({ id, ttlMs }) };
  const call = { kind: "read", method: "POST", prefersLeader: true, ...request } as const;
  try {
    const response = await requester.send(call, callOptions);
    return { ...decodeLeaseSummary(response), endsAtMs };
  } catch (error) {
    const code = error instanceof KVClientError ? error.code : "";
    // It's the one of an earlier attempt that had no response.
    if (code === "LEASE_EXISTS") return { id, ttlMs, endsAtMs };
    // If this fails too, the lease ends by itself.
    if (code === "ABORTED") {
      await revokeLease(requester, id, { timeoutMs: ABANDON_TIMEOUT_MS }).catch(() => undefined);
    }
    throw error;
  }
}

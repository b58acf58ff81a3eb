/**
 * Self-renewing leases, and lease calls by ID. The owner considers a lease lost before it can
 * expire in the store, because it counts the TTL from when a renewal was sent.
 */

import type { DeleteResponse, LeaseRenewal, LeaseSummary } from "@kvcluster/protocol";
import { type Check, type Checks, callOptionsOf, check, ttlRule } from "./argument-checks.ts";
import { KVClientError } from "./errors.ts";
import {
  decodeDelete,
  decodeLeaseDetails,
  decodeLeaseList,
  decodeLeaseRenewal,
  decodeLeaseSummary,
  type LeaseDetails,
} from "./http/decode-documents.ts";
import type { HttpResponse } from "./http/transport.ts";
import type { CallOptions } from "./options.ts";
import { effectOfDelete } from "./own-writes.ts";
import { pause } from "./pause.ts";
import type { Call, Requester } from "./requester.ts";
import { checkExpiry, type EncodeLease, jsonBody, jsonHeaders } from "./requests.ts";

const idRule: Check = (id) =>
  typeof id === "string" && /^\d{1,20}$/.test(id) ? null : "the ID of a lease, as text";

function pathOf(id: string): string {
  check("the lease", id, idRule);
  return `/v1/leases/${id}`;
}

/**
 * `client.leases`: leases by ID, for scripts and administrators. Nothing here renews automatically.
 */
export class Leases {
  readonly #requester: Requester;

  constructor(requester: Requester) {
    this.#requester = requester;
  }

  /**
   * Grants a lease.
   *
   * @throws TOO_MANY_LEASES if the cluster has 100,000 leases (by default).
   * @example
   * console.log((await client.leases.grant({ ttlMs: 60_000 })).id);
   */
  async grant(options: LeaseOptions): Promise<LeaseSummary> {
    const { id, ttlMs } = await grantLease(this.#requester, options);
    return { id, ttlMs };
  }

  /**
   * Resets the remaining time of a lease to its TTL.
   *
   * @throws LEASE_NOT_FOUND if the lease has ended.
   * @example
   * await client.leases.renew("7587862072906");
   */
  async renew(id: string, options: CallOptions = {}): Promise<LeaseRenewal> {
    const path = `${pathOf(id)}/renew`;
    const call = { kind: "read", method: "POST", path, prefersLeader: true } as const;
    return decodeLeaseRenewal(await this.#requester.send(call, callOptionsOf(options, {})));
  }

  /**
   * Returns the remaining time and the keys of a lease.
   *
   * @throws LEASE_NOT_FOUND if the lease has ended.
   * @example
   * console.log((await client.leases.get("7587862072906")).keys.length);
   */
  async get(id: string, options: CallOptions = {}): Promise<LeaseDetails> {
    const call = { kind: "read", method: "GET", path: pathOf(id), prefersLeader: true } as const;
    return decodeLeaseDetails(await this.#requester.send(call, callOptionsOf(options, {})));
  }

  /**
   * Ends a lease and deletes its keys.
   *
   * @returns The revision and the number of deleted keys, or null if the lease didn't exist.
   * @example
   * await client.leases.revoke("7587862072906");
   */
  async revoke(id: string, options: CallOptions = {}): Promise<DeleteResponse | null> {
    pathOf(id);
    return await revokeLease(this.#requester, id, callOptionsOf(options, {}));
  }

  /**
   * Iterates over the leases whose keys the caller may read, by ID. With `admin`, over all.
   *
   * @example
   * for await (const lease of client.leases.list()) console.log(lease.id, lease.ttlMs);
   */
  async *list(options: CallOptions = {}): AsyncGenerator<LeaseSummary, void, void> {
    const callOptions = callOptionsOf(options, {});
    let from: string | undefined = "1";
    while (from !== undefined) {
      const call = { kind: "read", method: "GET", path: `/v1/leases?from=${from}` } as const;
      const { leases, next } = decodeLeaseList(await this.#requester.send(call, callOptions));
      yield* leases;
      from = next;
    }
  }
}

/** Options for granting a lease. */
export interface LeaseOptions extends CallOptions {
  /** Time to live in milliseconds: how long the lease outlasts its last renewal. */
  readonly ttlMs: number;
}

export const leaseChecks: Checks<LeaseOptions> = { ttlMs: ttlRule };

/** Renewals per TTL. Four leave room for two leader failures before the lease expires. */
const RENEWALS_PER_TTL = 4;
/** Pause between renewals that fail. */
const RETRY_MS = 100;
/** The longest delay that Node's timers support. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Time limit for revoking a lease whose grant the caller has aborted. */
const ABANDON_TIMEOUT_MS = 2_000;

/** A lease that renews itself. `client.lease` creates it, and `await using` revokes it. */
export class Lease implements AsyncDisposable {
  /** The lease's ID: a decimal number, for the `lease` option of `set`. */
  readonly id: string;
  /** The time to live in milliseconds. */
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
    // The renewal loop never throws. If renewals fail for too long, it ends the lease.
    void this.#renewAll();
  }

  /**
   * Aborted with LEASE_LOST when the lease is revoked, has expired or wasn't renewed in time. Its
   * keys may be deleted from then on.
   */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Returns a lower bound on the remaining time in milliseconds, or 0 if the lease is lost. Unlike
   * `signal`, it's correct immediately after the process was paused.
   *
   * @example
   * await using lease = await client.lease({ ttlMs: 10_000 });
   * if (lease.remainingMs() > 1000) console.log("safe for another second");
   */
  remainingMs(): number {
    if (this.#lost.signal.aborted) return 0;
    return Math.max(0, this.#endsAtMs - performance.now());
  }

  /**
   * Stops renewing, ends the lease and deletes its keys. Succeeds if the lease has already ended.
   *
   * @example
   * const lease = await client.lease({ ttlMs: 10_000 });
   * await lease.revoke();
   */
  async revoke(options: CallOptions = {}): Promise<void> {
    this.#lose("it was revoked");
    await revokeLease(this.#requester, this.id, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  async #renewAll(): Promise<void> {
    const { signal } = this.#ended;
    await pause(this.#dueInMs(), signal);
    while (!signal.aborted) {
      const isRenewed = await this.#renew(signal);
      await pause(isRenewed ? this.#dueInMs() : RETRY_MS, signal);
    }
  }

  /** Returns the time until the lease's next renewal, counted from when the last was sent. */
  #dueInMs(): number {
    const dueInMs = this.ttlMs / RENEWALS_PER_TTL - (this.ttlMs - this.remainingMs());
    return Math.min(Math.max(RETRY_MS, dueInMs), TIMER_MS_MAX);
  }

  async #renew(signal: AbortSignal): Promise<boolean> {
    const sentAtMs = performance.now();
    const path = `/v1/leases/${this.id}/renew`;
    const timeoutMs = Math.max(1, this.ttlMs / RENEWALS_PER_TTL);
    try {
      const call = { kind: "read", method: "POST", path, prefersLeader: true } as const;
      const response = await this.#requester.send(
        { ...call, isUrgent: true },
        { signal, timeoutMs },
      );
      this.#endsAtMs = sentAtMs + decodeLeaseRenewal(response).remainingMs;
      this.#watchEnd();
      return true;
    } catch (error) {
      const code = error instanceof KVClientError ? error.code : "";
      if (code === "LEASE_NOT_FOUND" || code === "CLOSED") this.#lose(`it has ended: ${code}`);
      return false;
    }
  }

  /** Sets the timer that marks the lease as lost at its TTL, even if a renewal is pending. */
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

/**
 * Revokes a lease.
 * @returns 404 if it was already gone, perhaps through an earlier attempt
 */
export async function revokeLease(
  requester: Requester,
  id: string,
  options: CallOptions,
): Promise<DeleteResponse | null> {
  // Revoking is idempotent, so it's retried like a read.
  const call = { kind: "read", method: "DELETE", path: `/v1/leases/${id}`, accept: [404] } as const;
  const decode = (response: HttpResponse) =>
    response.status === 404 ? null : decodeDelete(response);
  return await requester.writes.track(requester.send(call, options).then(decode), effectOfDelete);
}

/** Returns a random lease ID, so the client can retry or revoke a grant that got no response. */
function newLeaseId(): string {
  const [id = 0n] = crypto.getRandomValues(new BigUint64Array(1));
  // Keeps the ID positive for etcd's clients, whose IDs are signed.
  return String((id >> 1n) | 1n);
}

export interface GrantedLease {
  readonly id: string;
  readonly ttlMs: number;
  /** When the lease ends, on the clock of `performance.now`. */
  readonly endsAtMs: number;
}

/**
 * Grants a lease under an ID that the client picks.
 * @throws KVClientError
 */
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
    // Treat LEASE_EXISTS as success: an earlier attempt created the lease but got no response.
    if (code === "LEASE_EXISTS") return { id, ttlMs, endsAtMs };
    // In a namespace, only the store can pick a large ID. A lease that a retry leaves expires.
    if (code === "INVALID_PARAMETER") {
      const response = await requester.send({ ...call, body: jsonBody({ ttlMs }) }, callOptions);
      return { ...decodeLeaseSummary(response), endsAtMs };
    }
    // If the grant was aborted, try to revoke the lease in case it was created anyway.
    if (code === "ABORTED") {
      await revokeLease(requester, id, { timeoutMs: ABANDON_TIMEOUT_MS }).catch(() => undefined);
    }
    throw error;
  }
}

/**
 * Encodes a request with several puts. If the request is valid, this grants one lease for each
 * distinct `ttlMs` in it. A lease that stays unused expires.
 */
export async function encodeWithLeases(
  requester: Requester,
  encode: (leaseOf: EncodeLease) => Uint8Array,
  options: CallOptions,
): Promise<Pick<Call, "body" | "isContinued">> {
  const leases = new Map<number, string>();
  const leaseOf: EncodeLease = (put) => {
    const { ttlMs, ...rest } = checkExpiry(put);
    if (ttlMs === undefined) return rest;
    const lease = leases.get(ttlMs) ?? "";
    leases.set(ttlMs, lease);
    return { lease };
  };
  const body = encode(leaseOf);
  if (leases.size === 0) return { body };
  await Promise.all(
    Array.from(leases.keys(), async (ttlMs) => {
      leases.set(ttlMs, (await grantLease(requester, { ...options, ttlMs })).id);
    }),
  );
  return { body: encode(leaseOf), isContinued: true };
}

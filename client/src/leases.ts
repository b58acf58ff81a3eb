/**
 * Leases by their ID, for whoever renews them by other means than `KVStoreClient.lease`: scripts,
 * and administrators who look after what others have left.
 */
import type { DeleteResponse, LeaseRenewal, LeaseSummary } from "@kvcluster/protocol";
import { type Check, callOptionsOf, check } from "./argument-checks.ts";
import {
  decodeDelete,
  decodeLeaseDetails,
  decodeLeaseList,
  decodeLeaseRenewal,
  type LeaseDetails,
} from "./http/decode-documents.ts";
import { grantLease, type LeaseOptions, revokeLease } from "./lease.ts";
import type { CallOptions } from "./options.ts";
import type { Requester } from "./requester.ts";

const idRule: Check = (id) =>
  typeof id === "string" && /^\d{1,20}$/.test(id) ? null : "the ID of a lease, as text";

function pathOf(id: string): string {
  check("the lease", id, idRule);
  return `/v1/leases/${id}`;
}

export class Leases {
  readonly #requester: Requester;

  constructor(requester: Requester) {
    this.#requester = requester;
  }

  /** Creates a lease. It isn't renewed automatically. */
  async grant(options: LeaseOptions): Promise<LeaseSummary> {
    const { id, ttlMs } = await grantLease(this.#requester, options);
    return { id, ttlMs };
  }

  /** Gives a lease its whole time again. @throws LEASE_NOT_FOUND */
  async renew(id: string, options: CallOptions = {}): Promise<LeaseRenewal> {
    const path = `${pathOf(id)}/renew`;
    const call = { kind: "read", method: "POST", path, prefersLeader: true } as const;
    return decodeLeaseRenewal(await this.#requester.send(call, callOptionsOf(options, {})));
  }

  /** What a lease has left, and its keys. @throws LEASE_NOT_FOUND */
  async get(id: string, options: CallOptions = {}): Promise<LeaseDetails> {
    const call = { kind: "read", method: "GET", path: pathOf(id), prefersLeader: true } as const;
    return decodeLeaseDetails(await this.#requester.send(call, callOptionsOf(options, {})));
  }

  /** Ends a lease and deletes its keys; null: there was none. */
  async revoke(id: string, options: CallOptions = {}): Promise<DeleteResponse | null> {
    pathOf(id);
    const response = await revokeLease(this.#requester, id, callOptionsOf(options, {}));
    return response.status === 404 ? null : decodeDelete(response);
  }

  /** All leases by ID, for administrators. */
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

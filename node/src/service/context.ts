/**
 * The context of a request: who has sent it, and when the work for it must end. Admission creates
 * it once, and every call of the service takes it, like etcd's `context.Context`.
 */

import type { Deadline } from "../replica/index.ts";
import { ApiError } from "./api-error.ts";
import type { Peer } from "./audit.ts";
import type { Identity, Permission } from "./authorization.ts";
import type { RequestRecord } from "./monitoring/request-record.ts";

/** Identifies all attempts of one request, so that the request takes effect only once. */
export interface IdempotentRequest {
  /** The idempotency key that the client chose. */
  readonly key: string;
  /** The request's method and parameters, without its body, as a JSON array. */
  readonly parameters: string;
  readonly body: Uint8Array;
}

export interface Context {
  /** The client's identity. If it's null, no token was verified and every call is rejected. */
  readonly identity: Identity | null;
  /** It also passes when the client leaves. */
  readonly deadline: Deadline;
  /** The client's connection, for the audit log. */
  readonly peer?: Peer | undefined;
  /** The API call. It's told which permissions were granted, to recheck them as it responds. */
  readonly call?: {
    readonly owner: Identity | null;
    readonly record: RequestRecord;
    granted(permissions: readonly Permission[]): void;
    /** Counts keys that a scan has passed. */
    scanned(rows: number): void;
  };
  /**
   * Set for a user while this node's copy of the users isn't valid, and for other clients until it
   * first is. It must succeed before a write or a linearizable read. `ClientPort` sees to that.
   * @throws ApiError if the user's access has changed; ReplicaError without shard 0
   */
  readonly confirmUser?: ((deadline: Deadline, isWrite?: boolean) => Promise<void>) | undefined;
  /** Set for a write that must take effect only once, even if it's retried. */
  readonly idempotency?: IdempotentRequest | undefined;
}

/** The timeout of an attempt to clean up after a request, which may itself have timed out. */
export const CLEANUP_MS = 5000;

/** Stops work that has no time limit with DEADLINE_EXCEEDED, if its client has left. */
export function throwIfCanceled(deadline: Deadline): void {
  if (deadline.isCanceled) throw new ApiError("DEADLINE_EXCEEDED", "the client has left");
}

/** Building and hashing a key costs more than the rest of a limit's check. */
const clientKeys = new WeakMap<Identity, string>();

/** Returns a client's unique key. A length prefix prevents collisions between issuers. */
export function clientKey(identity: Identity | null): string {
  if (identity === null) return "";
  const known = clientKeys.get(identity);
  if (known !== undefined) return known;
  const { issuer, subject, namespace } = identity;
  const name = `${issuer.length} ${issuer}${subject}`;
  const key = namespace === undefined ? name : `in ${namespace.length} ${namespace}${name}`;
  clientKeys.set(identity, key);
  return key;
}

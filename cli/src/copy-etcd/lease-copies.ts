/**
 * Copies leases to another store with the same IDs, so that their owners can keep renewing them
 * there. Until the owners switch over, the copies are renewed for as long as the originals exist.
 */
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "@kvcluster/protocol/etcd";
import { type EtcdClient, EtcdError, mapCalls } from "./etcd-client.ts";

/** The fraction of its TTL after which a copied lease is renewed. */
const RENEWED_AFTER = 1 / 3;

interface Copy {
  readonly ttlSeconds: bigint;
  renewAtMs: number;
  /** Whether to check that the lease still exists in the source. Set when its copy is renewed. */
  needsCheck: boolean;
}

export class LeaseCopies {
  readonly #source: EtcdClient;
  readonly #target: EtcdClient;
  readonly #copies = new Map<bigint, Copy>();
  #gaps = 0;

  constructor(source: EtcdClient, target: EtcdClient) {
    this.#source = source;
    this.#target = target;
  }

  /** How often a copied lease was missing in the target, which may then have lost its keys. */
  get gaps(): number {
    return this.#gaps;
  }

  /**
   * Copies a lease.
   * @returns false if it has ended in the source, which deletes its keys
   */
  async copy(id: bigint, nowMs: number): Promise<boolean> {
    if (this.#copies.has(id)) return true;
    const ttlSeconds = await this.#originalTtl(id);
    if (ttlSeconds === null) return false;
    // Renew the target's copy of the lease at once, as an earlier run's may be about to expire.
    if (!(await this.#keepAlive(id))) {
      this.#gaps += 1;
      await this.#grant(id, ttlSeconds);
    }
    const renewAtMs = renewalAfter(nowMs, ttlSeconds);
    this.#copies.set(id, { ttlSeconds, renewAtMs, needsCheck: false });
    return true;
  }

  /** Renews a lease's copy in the target store, and recreates the copy if it was lost. */
  async copyAgain(id: bigint, nowMs: number): Promise<boolean> {
    const copy = this.#copies.get(id);
    if (copy !== undefined) await this.#renewOne([id, copy], nowMs);
    return await this.copy(id, nowMs);
  }

  /** Renews the copied leases that are due, even while the source doesn't respond. */
  async renew(nowMs: number): Promise<void> {
    const due = [...this.#copies].filter(([, { renewAtMs }]) => renewAtMs <= nowMs);
    await mapCalls(due, (one) => this.#renewOne(one, nowMs));
  }

  /** Revokes the copies of leases that have expired in the source. */
  async revokeEnded(): Promise<void> {
    const unsure = [...this.#copies].filter(([, { needsCheck }]) => needsCheck);
    await mapCalls(unsure, async ([id, copy]) => {
      copy.needsCheck = false;
      if ((await this.#originalTtl(id)) !== null) return;
      this.#copies.delete(id);
      await this.#revoke(id);
    });
  }

  async #renewOne([id, copy]: readonly [bigint, Copy], nowMs: number): Promise<void> {
    if (await this.#keepAlive(id)) {
      copy.renewAtMs = renewalAfter(nowMs, copy.ttlSeconds);
      copy.needsCheck = true;
    } else if (this.#copies.delete(id)) {
      this.#gaps += 1;
    }
  }

  /**
   * Renews a lease in the target.
   * @returns whether the target has the lease
   */
  async #keepAlive(id: bigint): Promise<boolean> {
    const codecs = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
    const method = "etcdserverpb.Lease/LeaseKeepAlive";
    const { TTL } = await this.#target.call(method, codecs, { ID: id });
    return TTL > 0n;
  }

  async #originalTtl(id: bigint): Promise<bigint | null> {
    const codecs = [LeaseTimeToLiveRequest, LeaseTimeToLiveResponse] as const;
    const request = { ID: id, keys: false };
    const method = "etcdserverpb.Lease/LeaseTimeToLive";
    const { grantedTTL } = await this.#source.call(method, codecs, request);
    // Return the granted TTL even if none remains: a new etcd leader can still extend the lease.
    return grantedTTL === 0n ? null : grantedTTL;
  }

  async #grant(id: bigint, ttlSeconds: bigint): Promise<void> {
    const codecs = [LeaseGrantRequest, LeaseGrantResponse] as const;
    const request = { ID: id, TTL: ttlSeconds };
    await this.#target
      .call("etcdserverpb.Lease/LeaseGrant", codecs, request)
      .catch((error: unknown) => {
        // The lease already exists if the response to the first attempt was lost.
        const isThere = error instanceof EtcdError && error.message.includes("already exists");
        if (!isThere) throw error;
      });
  }

  async #revoke(id: bigint): Promise<void> {
    const codecs = [LeaseRevokeRequest, LeaseRevokeResponse] as const;
    await this.#target
      .call("etcdserverpb.Lease/LeaseRevoke", codecs, { ID: id })
      .catch((error: unknown) => {
        const isGone = error instanceof EtcdError && error.message.includes("not found");
        if (!isGone) throw error;
      });
  }
}

function renewalAfter(nowMs: number, ttlSeconds: bigint): number {
  return nowMs + Number(ttlSeconds) * 1_000 * RENEWED_AFTER;
}

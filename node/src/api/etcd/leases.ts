/** etcd's Lease service. TTLs are in seconds, and querying a missing lease isn't an error. */

import { setImmediate as nextTurn } from "node:timers/promises";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "@kvcluster/protocol/etcd";
import { ApiError, type Position, toApiError } from "../../service/index.ts";
import {
  type Call,
  contextOf,
  GrpcError,
  type Method,
  statusCodes,
  streaming,
  unary,
} from "../rpc/index.ts";
import { fromInt64, toHeader, toInt64 } from "./keys.ts";

/**
 * Groups a stream's items into ordered batches of 1 to `itemsMax`, reading at most one batch ahead.
 * If the stream fails, the items before the error are yielded first.
 * @param onItem is called for each item as it arrives. If it returns false, the batch is full.
 */
export async function* inBatches<T>(
  source: AsyncIterable<T>,
  itemsMax: number,
  onItem: () => boolean = () => true,
): AsyncGenerator<readonly T[], void, void> {
  let batch: T[] = [];
  let isOpen = true;
  let changed = Promise.withResolvers<void>();
  const notify = (): void => {
    changed.resolve();
    changed = Promise.withResolvers();
  };
  const read = async (): Promise<void> => {
    for await (const item of source) {
      const isFull = !onItem() || batch.length + 1 >= itemsMax;
      if (batch.push(item) === 1) notify();
      while (isOpen && isFull && batch.length > 0) await changed.promise;
      if (!isOpen) return;
    }
  };
  const close = (): void => {
    isOpen = false;
    notify();
  };
  const reading = read();
  reading.then(close, close);
  try {
    while (isOpen || batch.length > 0) {
      if (batch.length === 0) {
        await changed.promise;
        // Wait one event loop turn, so that requests that arrived together form one batch.
        await nextTurn();
        continue;
      }
      const items = batch;
      batch = [];
      notify();
      yield items;
    }
    await reading;
  } finally {
    close();
  }
}

/** Minimum TTL of a lease, as in etcd. */
const SECONDS_MIN = 2n;
const SECONDS_MAX = 9_000_000_000n;
const LEASES_PER_PAGE = 1000;
/** Maximum number of renewals in a batch, which takes about 10 ms of the event loop. */
const RENEWALS_PER_BATCH_MAX = 2048;
/** Bytes charged to the memory budget for a lease renewal until its response is sent. */
const RENEWAL_BYTES = 256;
/** How many lease renewals per stream are served even if the memory budget is used up. */
const UNCHARGED_RENEWALS = 32;
/** The memory of a lease in a list that is being built. */
const LISTED_LEASE_BYTES = 80;

function positionOf(call: Call): Position {
  return call.service.gate.positionFor(contextOf(call));
}

function toSeconds(ms: number): bigint {
  return BigInt(Math.floor(ms / 1000));
}

async function grant(request: LeaseGrantRequest, call: Call): Promise<LeaseGrantResponse> {
  if (request.TTL > SECONDS_MAX) {
    throw new GrpcError(statusCodes.outOfRange, "etcdserver: too large lease TTL");
  }
  const seconds = request.TTL < SECONDS_MIN ? SECONDS_MIN : request.TTL;
  const wanted = request.ID === 0n ? null : fromInt64(request.ID);
  const id = await call.service.leases.grant(contextOf(call), wanted, Number(seconds) * 1000);
  return { header: toHeader(positionOf(call)), ID: toInt64(id), TTL: seconds, error: "" };
}

async function revoke({ ID }: LeaseRevokeRequest, call: Call): Promise<LeaseRevokeResponse> {
  const { revision } = await call.service.leases.revoke(contextOf(call), fromInt64(ID));
  // Report the revision that deleted the lease's keys, even if later ones exist.
  return { header: toHeader({ ...positionOf(call), revision }) };
}

function isMissing(error: unknown): boolean {
  return error instanceof ApiError && error.code === "LEASE_NOT_FOUND";
}

/**
 * Serves lease renewals. A client renews all its leases on one stream. Renewals that arrive during
 * one batch form the next, so the rate doesn't depend on the latency between the nodes. Responses
 * keep the order of the requests. A forbidden lease counts as missing, because an error would end
 * the stream and the client's other renewals.
 */
async function keepAlive(
  requests: AsyncIterable<LeaseKeepAliveRequest>,
  send: (response: LeaseKeepAliveResponse) => Promise<void>,
  call: Call,
): Promise<void> {
  const late = new LateRenewals();
  await Promise.race([renewBatches(requests, send, { call, late }), late.failure]);
}

/**
 * A stream's renewals that wait for a slow shard, and that later ones overtake. One that fails gets
 * no response, and its client retries. It ends the stream only if that has no other lease.
 */
class LateRenewals {
  readonly #pending = new Map<bigint, Promise<void>>();
  readonly #failed = Promise.withResolvers<never>();
  #firstId: bigint | undefined;
  #hasSeveral = false;

  get failure(): Promise<never> {
    return this.#failed.promise;
  }

  /**
   * Notes a request.
   * @returns false if the response to an earlier one will serve it, too
   */
  admit(id: bigint): boolean {
    this.#firstId ??= id;
    this.#hasSeveral ||= id !== this.#firstId;
    return !this.#pending.has(id);
  }

  add(id: bigint, responding: Promise<void>): void {
    const ended = responding.catch((error: unknown) => {
      if (!this.#hasSeveral || toApiError(error, false).code === "INTERNAL")
        this.#failed.reject(error);
    });
    this.#pending.set(
      id,
      ended.finally(() => this.#pending.delete(id)),
    );
  }

  /** Waits for the renewals if there are more than `countMax`. */
  async limitTo(countMax: number): Promise<void> {
    if (this.#pending.size > countMax) await Promise.all(this.#pending.values());
  }
}

async function renewBatches(
  requests: AsyncIterable<LeaseKeepAliveRequest>,
  send: (response: LeaseKeepAliveResponse) => Promise<void>,
  { call, late }: { readonly call: Call; readonly late: LateRenewals },
): Promise<void> {
  let [pending, charged] = [0, 0];
  const hold = (): boolean => {
    pending += 1;
    if (pending - charged <= UNCHARGED_RENEWALS) return true;
    const isCharged = call.admitted.tryHoldResponse(RENEWAL_BYTES);
    if (isCharged) charged += 1;
    return isCharged;
  };
  for await (const batch of inBatches(requests, RENEWALS_PER_BATCH_MAX, hold)) {
    const context = contextOf(call);
    const admitted = batch.filter(({ ID }) => late.admit(ID));
    const ids = admitted.map(({ ID }) => fromInt64(ID));
    const { remainingMs, revision } = await call.service.leases
      .renewAll(context, ids)
      .catch(async (error: unknown) => {
        // If the client has no write permission, report all of its leases as missing.
        if (!(error instanceof ApiError && error.code === "FORBIDDEN")) throw error;
        return { ...(await call.service.gate.newestPositionFor(context)), remainingMs: [] };
      });
    const header = toHeader({ ...call.service.gate.positionFor(context), revision });
    for (const [at, { ID }] of admitted.entries()) {
      const result = remainingMs[at] ?? 0;
      const respond = (ms: number): Promise<void> => send({ header, ID, TTL: toSeconds(ms) });
      if (typeof result === "number") await respond(result);
      else late.add(ID, result.then(respond));
    }
    await late.limitTo(RENEWALS_PER_BATCH_MAX);
    pending -= batch.length;
    call.admitted.releaseResponse(Math.max(0, charged - pending) * RENEWAL_BYTES);
    charged = Math.min(charged, pending);
  }
  await late.limitTo(0);
}

async function timeToLive(
  { ID, keys: withKeys }: LeaseTimeToLiveRequest,
  call: Call,
): Promise<LeaseTimeToLiveResponse> {
  const about = { ID, keys: [] };
  try {
    const { ttlMs, remainingMs, keys } = await call.service.leases.get(
      contextOf(call),
      fromInt64(ID),
      { withKeys },
    );
    return {
      ...about,
      header: toHeader(positionOf(call)),
      // Like etcd, never report the full TTL, since some time has always passed.
      TTL: toSeconds(Math.min(remainingMs, ttlMs - 1)),
      grantedTTL: toSeconds(ttlMs),
      keys,
    };
  } catch (error) {
    if (!isMissing(error)) throw error;
    return { ...about, header: toHeader(positionOf(call)), TTL: -1n, grantedTTL: 0n };
  }
}

async function list(_: LeaseLeasesRequest, call: Call): Promise<LeaseLeasesResponse> {
  const leases: { readonly ID: bigint }[] = [];
  let from = 1n;
  while (!call.client.destroyed) {
    // Each further page gets the whole timeout.
    const context = leases.length === 0 ? contextOf(call) : call.admitted.context(call.timeoutMs);
    const page = await call.service.leases.list(context, from, LEASES_PER_PAGE);
    for (const { id } of page) leases.push({ ID: toInt64(id) });
    const last = page.at(-1);
    if (last === undefined || page.length < LEASES_PER_PAGE) break;
    call.admitted.holdResponse(page.length * LISTED_LEASE_BYTES);
    from = last.id + 1n;
  }
  return { header: toHeader(positionOf(call)), leases };
}

const writes = {
  kind: "write",
  access: "write",
  inNamespace: true,
  holds: "keys",
  mutates: true,
} as const;
const reads = { kind: "read", access: "token", inNamespace: true, holds: "keys" } as const;

export const leaseMethods: Readonly<Record<string, Method>> = {
  "/etcdserverpb.Lease/LeaseGrant": unary([LeaseGrantRequest, LeaseGrantResponse], grant, writes),
  "/etcdserverpb.Lease/LeaseRevoke": unary(
    [LeaseRevokeRequest, LeaseRevokeResponse],
    revoke,
    writes,
  ),
  "/etcdserverpb.Lease/LeaseKeepAlive": streaming(
    [LeaseKeepAliveRequest, LeaseKeepAliveResponse],
    keepAlive,
    // Needs no write permission to call. As in etcd, leases then appear expired to the client.
    { ...reads, kind: "stream", streams: "both", isOpenEnded: true },
  ),
  "/etcdserverpb.Lease/LeaseTimeToLive": unary(
    [LeaseTimeToLiveRequest, LeaseTimeToLiveResponse],
    timeToLive,
    reads,
  ),
  "/etcdserverpb.Lease/LeaseLeases": unary([LeaseLeasesRequest, LeaseLeasesResponse], list, {
    ...reads,
    kind: "list",
  }),
};

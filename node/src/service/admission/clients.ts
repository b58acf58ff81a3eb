/**
 * Enforces the rate and concurrency limits that policies set for each client. A client is an
 * identity, however many tokens and connections it has. Clients without limits can use what is
 * free, but none can take the last request slots, so a flood can't lock others out.
 */
import {
  type ClientLimitName,
  type ClientLimits,
  clientLimitNames,
  LIMITED_CLIENTS_MAX,
  type LimitedClient,
  MEASURED_TENANTS_MAX,
} from "@kvcluster/protocol";
import { fairShare } from "../../kv/index.ts";
import { type Cancellation, nextTurn, type Runtime, sleep } from "../../replica/index.ts";
import { ApiError, type ApiErrorExtras, isUnknown } from "../api-error.ts";
import type { Authorizer, Identity } from "../authorization.ts";
import { clientKey } from "../context.ts";
import { LineLimit } from "../limits/logging-rate.ts";
import { Rate, WAIT_MS_MIN } from "../limits/rate.ts";
import type { FairQueue, Lane } from "./fair-queue.ts";

/** With this many clients in memory, those without requests and watches are evicted. */
export const CLIENTS_MAX = 16_384;
/** A client's burst size is the amount that its rate limit allows in this time. */
const BURST_MS = 1000;
/**
 * Messages up to this size, such as responses to lease renewals, don't queue behind larger ones.
 * Otherwise, a lease could expire while a large watch event is being sent.
 */
const SMALL_MESSAGE_BYTES = 128;
/**
 * Rejections per second for one client. Further ones are delayed, so a client that retries at once
 * can't keep the node busy with rejecting it.
 */
export const REJECTIONS_PER_SECOND = 25;
/** Maximum number of delayed rejections for all clients. Further ones are sent at once. */
export const DELAYED_REJECTIONS_MAX = 1024;
const LEASES_CHECK_MS = 1000;
/** How many of a client's leases are checked for expiry per event loop turn, in a few ms. */
const LEASES_PER_TURN = 100;
/** Ended leases stop counting for a client once it has this many, or reaches its limit. */
const LEASES_CHECKED_MIN = 1024;
const LINES_MAX = 10;
/** Maximum length of a client's name in a usage report, which must stay below 1 MiB. */
const NAME_CHARS_MAX = 256;

const noLimits: ClientLimits = {};

/** The limits and current resource usage of one client. */
export interface ClientUsage {
  readonly identity: Identity;
  limits: ClientLimits;
  /** The number of the client's requests in flight. */
  requests: number;
  /** The number of the client's requests in flight plus its open streams. */
  calls: number;
  watches: number;
  /** The client's leases, tracked only if it has a lease limit. Some may have expired. */
  readonly leases: Set<bigint>;
  /** The number of this client's lease grants that are in flight. */
  grants: number;
  /** When this client's tracked leases were last checked for expiry. */
  leasesCheckedMs: number;
  /** The lease count at which this client's leases are next checked, to drop the ended ones. */
  leasesCheckedFrom: number;
  readonly requestRate: Rate;
  readonly byteRate: Rate;
  readonly smallMessageRate: Rate;
  /** This client's own queue in the scheduler that shares the node's time between clients. */
  readonly lane: Lane;
  /** When this client's last delayed rejection will be sent. Used to space rejections out. */
  rejectionsEndMs: number;
  /** The identity of the client's latest call, and the prefix of its tenant. */
  latest: { readonly identity: Identity; readonly tenant: string | null } | null;
  /** Totals of requests, bytes and rejections since the client was first seen. */
  requestsServed: number;
  bytesServed: number;
  rejected: number;
}

/** What the clients of one tenant have done on this node. */
interface TenantActivity {
  requests: number;
  watches: number;
  rejections: number;
}

export interface ClientsOptions {
  /** Maximum number of requests in flight for all clients together. */
  readonly requestsInFlightMax: number;
  readonly queue: FairQueue;
  readonly authorizer: Pick<Authorizer, "tenantOf">;
  readonly runtime: Runtime;
  readonly log: { info(fields: object, message: string): void };
}

type FindEnded = (leases: readonly bigint[]) => Promise<readonly bigint[]>;

export class Clients {
  readonly #options: ClientsOptions;
  readonly #known = new Map<string, ClientUsage>();
  readonly #lines = new LineLimit(LINES_MAX);
  readonly #rejected = new Map<ClientLimitName, number>(clientLimitNames.map((name) => [name, 0]));
  /** The totals of each tenant, by prefix. They outlive the eviction of its clients. */
  #tenants = new Map<string, TenantActivity>();
  #forgetAt = CLIENTS_MAX;
  #requests = 0;
  #delayedRejections = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
  }

  /** The number of clients that are tracked in memory. */
  get size(): number {
    return this.#known.size;
  }

  /** The number of rejections since startup, by limit. */
  get rejected(): ReadonlyMap<ClientLimitName, number> {
    return this.#rejected;
  }

  /** Returns the clients whose policies set usage limits, the most often rejected first. */
  limited(): readonly LimitedClient[] {
    return [...this.#known.values()]
      .filter(({ limits }) => Object.keys(limits).length > 0)
      .sort((a, b) => b.rejected - a.rejected || b.requestsServed - a.requestsServed)
      .slice(0, LIMITED_CLIENTS_MAX)
      .map(describe);
  }

  /** Sets the prefixes of the tenants whose activity is counted. */
  followTenants(prefixes: readonly string[]): void {
    const activityOf = (prefix: string): TenantActivity =>
      this.#tenants.get(prefix) ?? { requests: 0, watches: 0, rejections: 0 };
    this.#tenants = new Map(prefixes.map((prefix) => [prefix, activityOf(prefix)]));
  }

  /** Returns the activity of each tenant, by prefix. */
  tenantActivity(): Pick<ReadonlyMap<string, Readonly<TenantActivity>>, "get"> {
    for (const tenant of this.#tenants.values()) tenant.watches = 0;
    for (const client of this.#known.values()) this.#countTenant(client, "watches", client.watches);
    return this.#tenants;
  }

  /**
   * Admits a call. A rejected call doesn't count against the limits.
   * @param isInFlight whether the call takes a request slot until it ends
   * @returns the value to pass to `leave` when the call ends
   * @throws ApiError LIMIT_REACHED, OVERLOADED
   */
  enter(identity: Identity, isInFlight: boolean): ClientUsage {
    const client = this.#find(identity);
    const { requestsInFlight } = client.limits;
    if (requestsInFlight !== undefined && client.requests >= requestsInFlight) {
      throw this.#rejection(client, "requestsInFlight");
    }
    this.#checkShare(client);
    const bytesWaitMs = client.byteRate.waitMs();
    if (bytesWaitMs >= WAIT_MS_MIN) throw this.#rejection(client, "bytesPerSecond", bytesWaitMs);
    const waitMs = client.requestRate.waitMs(1);
    if (waitMs >= WAIT_MS_MIN) throw this.#rejection(client, "requestsPerSecond", waitMs);
    client.requestRate.add(1);
    client.requestsServed += 1;
    this.#countTenant(client, "requests", 1);
    client.calls += 1;
    if (isInFlight) this.#countInFlight(client, 1);
    return client;
  }

  /** @param isInFlight the value that was passed to `enter` */
  leave(client: ClientUsage, isInFlight: boolean): void {
    client.calls -= 1;
    if (isInFlight) this.#countInFlight(client, -1);
  }

  /** Counts bytes that the client has sent or received. */
  count(client: ClientUsage, bytes: number): void {
    client.bytesServed += bytes;
    client.byteRate.add(bytes);
  }

  /** Counts a request on an open stream. Returns a promise to await if over the rate limit. */
  paceRequest(client: ClientUsage, call: Cancellation): Promise<void> | undefined {
    client.requestsServed += 1;
    this.#countTenant(client, "requests", 1);
    return client.requestRate.take(1, call);
  }

  /** Counts a sent or received message. Returns a promise to await if over the rate limit. */
  paceBytes(client: ClientUsage, bytes: number, call: Cancellation): Promise<void> | undefined {
    if (bytes <= SMALL_MESSAGE_BYTES) {
      this.count(client, bytes);
      return client.smallMessageRate.take(bytes, call);
    }
    client.bytesServed += bytes;
    return client.byteRate.take(bytes, call);
  }

  /** Applies an identity's current limits to its open streams. */
  updateLimits(identity: Identity): void {
    this.#find(identity);
  }

  laneOf(identity: Identity): Lane {
    return this.#find(identity).lane;
  }

  /**
   * Admits a watch until `closeWatch`, and returns the client's number of watches.
   * @throws ApiError LIMIT_REACHED
   */
  openWatch(identity: Identity): number {
    const client = this.#find(identity);
    const { watches } = client.limits;
    if (watches !== undefined && client.watches >= watches)
      throw this.#rejection(client, "watches");
    client.watches += 1;
    return client.watches;
  }

  closeWatch(identity: Identity): void {
    const client = this.#known.get(clientKey(identity));
    if (client === undefined) throw new Error("a client with a watch was evicted");
    client.watches -= 1;
  }

  /**
   * Creates a lease, unless its client has reached the lease limit.
   * @param id the lease that may exist if the outcome of `grant` is unknown
   * @param findEnded returns those of the given leases that no longer exist
   * @throws ApiError LIMIT_REACHED, or what `grant` throws
   */
  async grantLease(
    identity: Identity,
    { id, grant }: { readonly id: bigint; readonly grant: () => Promise<bigint> },
    findEnded: FindEnded,
  ): Promise<bigint> {
    const client = this.#find(identity);
    const { leases: leasesMax } = client.limits;
    if (leasesMax === undefined) return await grant();
    const hasAtLeast = (count: number): boolean => client.leases.size + client.grants >= count;
    if (hasAtLeast(Math.min(leasesMax, client.leasesCheckedFrom))) {
      await this.#forgetLeases(client, findEnded);
    }
    if (hasAtLeast(leasesMax)) throw this.#rejection(client, "leases");
    client.grants += 1;
    try {
      const lease = await grant();
      client.leases.add(lease);
      return lease;
    } catch (error) {
      if (isUnknown(error)) void countLater(client, id, this.#options.runtime);
      throw error;
    } finally {
      client.grants -= 1;
    }
  }

  /** Stops counting a lease that the client has revoked, so it can create another at once. */
  endLease(identity: Identity, lease: bigint): void {
    this.#known.get(clientKey(identity))?.leases.delete(lease);
  }

  /** Drops ended leases, at most once a second: there can be thousands, and clients retry. */
  async #forgetLeases(client: ClientUsage, findEnded: FindEnded): Promise<void> {
    if (this.#options.runtime.monotonicMs() - client.leasesCheckedMs < LEASES_CHECK_MS) return;
    client.leasesCheckedMs = this.#options.runtime.monotonicMs();
    const leases = [...client.leases];
    for (let at = 0; at < leases.length; at += LEASES_PER_TURN) {
      if (at > 0) await nextTurn(this.#options.runtime);
      const ended = await findEnded(leases.slice(at, at + LEASES_PER_TURN));
      for (const lease of ended) client.leases.delete(lease);
    }
    client.leasesCheckedMs = this.#options.runtime.monotonicMs();
    client.leasesCheckedFrom = Math.max(LEASES_CHECKED_MIN, 2 * client.leases.size);
  }

  #countTenant({ latest }: ClientUsage, field: keyof TenantActivity, amount: number): void {
    const prefix = latest?.tenant ?? null;
    if (prefix === null) return;
    // A new tenant's first requests arrive before `followTenants` names it.
    if (!this.#tenants.has(prefix) && this.#tenants.size < MEASURED_TENANTS_MAX)
      this.#tenants.set(prefix, { requests: 0, watches: 0, rejections: 0 });
    const tenant = this.#tenants.get(prefix);
    if (tenant !== undefined) tenant[field] += amount;
  }

  #countInFlight(client: ClientUsage, change: 1 | -1): void {
    client.requests += change;
    this.#requests += change;
  }

  /** @throws ApiError OVERLOADED */
  #checkShare(client: ClientUsage): void {
    const { identity, requests } = client;
    const { requestsInFlightMax } = this.#options;
    if (requests < fairShare(requestsInFlightMax - this.#requests)) return;
    this.#countTenant(client, "rejections", 1);
    const all = identity.namespace === undefined ? ` of ${this.#requests}` : "";
    const own = `this client has ${requests}${all} requests in flight`;
    const why = `limits.requestsInFlightMax is ${requestsInFlightMax}, and the rest is for others`;
    throw new ApiError("OVERLOADED", `${own}; ${why}`);
  }

  #rejection(client: ClientUsage, name: ClientLimitName, waitMs?: number): ApiError {
    this.#rejected.set(name, (this.#rejected.get(name) ?? 0) + 1);
    client.rejected += 1;
    this.#countTenant(client, "rejections", 1);
    const { subject, issuer } = client.identity;
    const suppressed = this.#lines.admit(this.#options.runtime.monotonicMs());
    if (suppressed !== null) {
      const about = { limit: name, subject, issuer, suppressed };
      this.#options.log.info(about, "a client has reached its limit");
    }
    const detail = `${subject} may use ${client.limits[name]} ${limitWords[name]} on each node`;
    // Don't delay a rejection for too many watches or leases: that would tie up a request slot.
    const delay = name === "watches" || name === "leases" ? {} : this.#delayRejection(client);
    const extras = { ...(waitMs === undefined ? {} : { waitMs }), ...delay };
    return new ApiError("LIMIT_REACHED", detail, extras);
  }

  /** Returns a delay, of up to a second, for the error response to an often-rejected client. */
  #delayRejection(client: ClientUsage): Pick<ApiErrorExtras, "delay"> {
    const nowMs = this.#options.runtime.monotonicMs();
    const endMs = Math.max(client.rejectionsEndMs, nowMs) + 1000 / REJECTIONS_PER_SECOND;
    client.rejectionsEndMs = Math.min(endMs, nowMs + 2 * BURST_MS);
    const waitMs = client.rejectionsEndMs - BURST_MS - nowMs;
    if (waitMs < WAIT_MS_MIN || this.#delayedRejections >= DELAYED_REJECTIONS_MAX) return {};
    this.#delayedRejections += 1;
    const delay = sleep(this.#options.runtime, waitMs).then(() => {
      this.#delayedRejections -= 1;
      return waitMs;
    });
    return { delay };
  }

  #find(identity: Identity): ClientUsage {
    const { limits = noLimits } = identity;
    const name = clientKey(identity);
    const client = this.#known.get(name) ?? this.#add(name, identity);
    if (client.limits !== limits) setLimits(client, limits);
    if (client.latest?.identity !== identity) {
      client.latest = { identity, tenant: this.#options.authorizer.tenantOf(identity) };
    }
    return client;
  }

  #add(name: string, identity: Identity): ClientUsage {
    if (this.#known.size >= this.#forgetAt) this.#forget();
    const { runtime, queue } = this.#options;
    const rate = (): Rate => new Rate(runtime, BURST_MS);
    const client = {
      ...{ identity, limits: noLimits, requests: 0, calls: 0, watches: 0 },
      ...{ leases: new Set<bigint>(), grants: 0 },
      ...{ leasesCheckedMs: Number.NEGATIVE_INFINITY, leasesCheckedFrom: LEASES_CHECKED_MIN },
      ...{ requestRate: rate(), byteRate: rate(), smallMessageRate: rate() },
      ...{ lane: queue.createLane(), rejectionsEndMs: 0 },
      ...{ requestsServed: 0, bytesServed: 0, rejected: 0, latest: null },
    };
    this.#known.set(name, client);
    return client;
  }

  /** Forgets idle clients: those with rate debt or leases last, as that resets their usage. */
  #forget(): void {
    for (const keepsLimited of [true, false]) {
      for (const [name, client] of this.#known) {
        const isWaiting = client.requestRate.isInUse || client.byteRate.isInUse;
        const isLimited = isWaiting || client.leases.size > 0;
        const isUsed = client.calls > 0 || client.watches > 0 || client.grants > 0;
        if (!isUsed && !(isLimited && keepsLimited)) this.#known.delete(name);
      }
      if (this.#known.size <= CLIENTS_MAX / 2) break;
    }
    // The clients left are active, so wait until their number doubles before evicting again.
    this.#forgetAt = Math.max(CLIENTS_MAX, 2 * this.#known.size);
  }
}

/** Counts a lease grant of unknown outcome against its client's lease limit until it's known. */
async function countLater(client: ClientUsage, lease: bigint, runtime: Runtime): Promise<void> {
  client.grants += 1;
  await sleep(runtime, LEASES_CHECK_MS, "background");
  client.grants -= 1;
  client.leases.add(lease);
}

function setLimits(client: ClientUsage, limits: ClientLimits): void {
  client.limits = limits;
  client.requestRate.perSecond = limits.requestsPerSecond ?? Number.POSITIVE_INFINITY;
  client.byteRate.perSecond = limits.bytesPerSecond ?? Number.POSITIVE_INFINITY;
  client.smallMessageRate.perSecond = client.byteRate.perSecond;
}

function describe(client: ClientUsage): LimitedClient {
  const { identity, limits, requests, watches, leases } = client;
  const { requestsServed, bytesServed, rejected } = client;
  return {
    subject: identity.subject.slice(0, NAME_CHARS_MAX),
    issuer: identity.issuer.slice(0, NAME_CHARS_MAX),
    ...{ limits, requests, watches, leases: leases.size, requestsServed, bytesServed, rejected },
  };
}

const limitWords: Readonly<Record<ClientLimitName, string>> = {
  requestsPerSecond: "requests per second",
  bytesPerSecond: "bytes per second",
  requestsInFlight: "concurrent requests",
  watches: "watches",
  leases: "leases created",
};

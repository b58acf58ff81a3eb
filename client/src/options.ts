/** The client's options, with their defaults and validation. */

import type { Auth } from "./credentials.ts";
import { KVClientError } from "./errors.ts";
import { normalizeEndpoint } from "./http/probe.ts";
import type { Connect, TlsSettings } from "./http/secure.ts";
import type { ConnectionSettings } from "./http/transport.ts";
import { TIMER_MS_MAX } from "./pause.ts";

/** Timeouts and bounds of a client. Durations are in milliseconds. */
export interface ClientLimits {
  /** Deadline of a call, including retries. `Infinity` disables it. */
  readonly timeoutMs: number;
  /** How long a read may receive no byte before it's retried on another endpoint. */
  readonly readAttemptTimeoutMs: number;
  /** Maximum attempts per call, including the first. */
  readonly attemptsMax: number;
  /**
   * How long after its first attempt a write with an unknown outcome may be retried. Under full
   * load, the cluster doesn't remember idempotency keys for much longer.
   */
  readonly repeatMsMax: number;
  /** First pause between attempts. It grows exponentially, with jitter. */
  readonly backoffBaseMs: number;
  /** Maximum pause between attempts. */
  readonly backoffMaxMs: number;
  /** Maximum pause that a `Retry-After` header can impose. */
  readonly retryAfterMaxMs: number;
  /**
   * Maximum burst of retries, across all calls. Retries of a `get` that exceeded
   * `readAttemptTimeoutMs` don't count.
   */
  readonly retryBudgetMax: number;
  /** Retries that each call adds to the retry budget. */
  readonly retryBudgetRatio: number;
  /** Maximum concurrent calls. More are rejected with OVERLOADED. */
  readonly callsMax: number;
  /** The connections that a burst of calls shares. It gets more only while responses are slow. */
  readonly connectionsInitial: number;
  /**
   * Maximum connections to one endpoint, for which further calls wait. Renewals of leases have as
   * many again, and each watch has its own.
   */
  readonly connectionsPerEndpointMax: number;
  /** Time limit for opening a connection. */
  readonly connectTimeoutMs: number;
  /** How long an idle connection is kept open. */
  readonly idleTimeoutMs: number;
  /** Maximum size of a response or a watch event. Backups are streamed and have no limit. */
  readonly responseBytesMax: number;
  /** How often a writing client with several endpoints checks which one is the leader. */
  readonly leaderRefreshMs: number;
  /** Time limit for one check of which endpoint is the leader. */
  readonly probeTimeoutMs: number;
}

export const defaultClientLimits: ClientLimits = {
  timeoutMs: 10_000,
  readAttemptTimeoutMs: 2_500,
  attemptsMax: 20,
  repeatMsMax: 30_000,
  backoffBaseMs: 40,
  backoffMaxMs: 1_000,
  retryAfterMaxMs: 5_000,
  retryBudgetMax: 100,
  retryBudgetRatio: 0.2,
  callsMax: 10_000,
  connectionsInitial: 32,
  connectionsPerEndpointMax: 256,
  connectTimeoutMs: 2_000,
  idleTimeoutMs: 20_000,
  responseBytesMax: 67_108_864,
  leaderRefreshMs: 5_000,
  probeTimeoutMs: 1_000,
};

/** Options of `new KVStoreClient`. */
export interface KVStoreClientOptions {
  /**
   * Base URLs of nodes or of a load balancer, as a list or separated by commas. The scheme defaults
   * to `http`, or to `https` if `tls` is set.
   */
  readonly endpoints: string | readonly string[];
  /** The source of tokens. Without one, only `readiness` works. */
  readonly auth?: Auth | null;
  /** Overrides of the default limits. */
  readonly limits?: Partial<ClientLimits>;
  /**
   * Certificates. If set, `http://` endpoints are rejected, so that no token is sent in plain text.
   */
  readonly tls?: TlsSettings;
  /** Opens the connections, for endpoints behind a tunnel. */
  readonly connect?: Connect;
}

/**
 * Returns distinct base URLs. With `tls`, only https is allowed.
 * @throws INVALID_ARGUMENT naming the endpoint.
 */
export function parseEndpoints(
  endpoints: string | readonly string[],
  tls: TlsSettings = {},
): readonly string[] {
  const listed = typeof endpoints === "string" ? endpoints.split(",") : endpoints;
  const scheme = Object.keys(tls).length === 0 ? "http" : "https";
  const urls = listed.map((text) => {
    const address = text.trim();
    const url = normalizeEndpoint(address.includes("://") ? address : `${scheme}://${address}`);
    if (url !== null && (scheme === "http" || url.startsWith("https:"))) return url;
    throw new KVClientError("INVALID_ARGUMENT", {
      message: `not an endpoint: ${JSON.stringify(text)} (want ${scheme}://host:port)`,
    });
  });
  return [...new Set(urls)];
}

/**
 * Rejects a `ca` without certificates, because Node would then trust the public CAs.
 * @throws KVClientError INVALID_ARGUMENT
 */
export function checkTls(tls: TlsSettings = {}): TlsSettings {
  if (tls.ca === undefined || tls.ca.includes("-----BEGIN ")) return tls;
  throw new KVClientError("INVALID_ARGUMENT", {
    message: "tls.ca contains no certificate in PEM format",
  });
}

/**
 * Applies defaults to the limits.
 * @throws KVClientError INVALID_ARGUMENT naming a bad one
 */
export function resolveLimits(given: Partial<ClientLimits>): ClientLimits {
  const limits = { ...defaultClientLimits, ...given };
  for (const [name, value] of Object.entries(limits)) {
    const max = name.endsWith("Ms") ? TIMER_MS_MAX : Number.MAX_SAFE_INTEGER;
    // Infinity means no deadline, and so does any timeout beyond Node's limit of 24 days.
    const isEndless = name === "timeoutMs" && value > max;
    if (isEndless || (value >= 0 && value <= max)) continue;
    throw new KVClientError("INVALID_ARGUMENT", {
      message: `limits.${name} must be a number from 0 to ${max}, got ${value}`,
    });
  }
  return { ...limits, timeoutMs: Math.min(limits.timeoutMs, TIMER_MS_MAX) };
}

export function connectionSettings(limits: ClientLimits): ConnectionSettings {
  // Make the HTTP agent's timeouts very long, because each call enforces its own deadline.
  const longestMs = Math.max(limits.timeoutMs, defaultClientLimits.timeoutMs) * 12;
  const lastResortMs = Math.min(Math.ceil(longestMs), TIMER_MS_MAX);
  return {
    connectionsPerEndpointMax: limits.connectionsPerEndpointMax,
    connectTimeoutMs: limits.connectTimeoutMs,
    idleTimeoutMs: limits.idleTimeoutMs,
    headersTimeoutMs: lastResortMs,
    bodyIdleTimeoutMs: lastResortMs,
  };
}

/** Options that every call accepts. An option that is unknown or `undefined` is rejected. */
export interface CallOptions {
  /**
   * Cancels the call with ABORTED, or with an `UnknownOutcomeError` if a write was already sent.
   */
  readonly signal?: AbortSignal;
  /** Deadline in milliseconds, including retries. Defaults to `limits.timeoutMs`. */
  readonly timeoutMs?: number;
}

/** What a client is made of: endpoints, credentials and limits, each with its default. */

import type { Auth } from "./credentials.ts";
import { KVClientError } from "./errors.ts";
import type { Connect, ConnectionSettings, TlsSettings } from "./http/connections.ts";
import { normalizeEndpoint } from "./http/probe.ts";
import { TIMER_MS_MAX } from "./pause.ts";

export interface ClientLimits {
  /** Deadline of a call, retries included; each call may set its own. */
  readonly timeoutMs: number;
  /** A read whose response doesn't begin or stops for so long is tried on another endpoint. */
  readonly readAttemptTimeoutMs: number;
  /** The first attempt included. */
  readonly attemptsMax: number;
  /**
   * A write whose outcome is unknown isn't repeated later than this after it was first sent. Under
   * full load, the cluster remembers idempotency keys for little longer.
   */
  readonly repeatMsMax: number;
  readonly backoffBaseMs: number;
  readonly backoffMaxMs: number;
  readonly retryAfterMaxMs: number;
  readonly retryBudgetMax: number;
  readonly retryBudgetRatio: number;
  /** Calls under way at once; further ones are rejected with OVERLOADED. */
  readonly callsMax: number;
  readonly connectionsPerEndpointMax: number;
  readonly connectTimeoutMs: number;
  readonly idleTimeoutMs: number;
  /** Bytes of one response; a snapshot is streamed and has no such limit. */
  readonly responseBytesMax: number;
  /** How often the leader is looked for while there are writes, with several endpoints. */
  readonly leaderRefreshMs: number;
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
  connectionsPerEndpointMax: 256,
  connectTimeoutMs: 2_000,
  idleTimeoutMs: 20_000,
  responseBytesMax: 67_108_864,
  leaderRefreshMs: 5_000,
  probeTimeoutMs: 1_000,
};

export interface KVStoreClientOptions {
  /**
   * One node, many nodes, or a balancer: `http://host:port`. Without a scheme it's `http://`, or
   * `https://` if there is `tls`.
   */
  readonly endpoints: string | readonly string[];
  /** null: no Authorization header, for the routes that need none. */
  readonly auth?: Auth | null;
  readonly limits?: Partial<ClientLimits>;
  readonly tls?: TlsSettings;
  /** For endpoints behind a tunnel. */
  readonly connect?: Connect;
}

/**
 * @param tls given: whoever names a CA to trust doesn't want to send a token in plain text
 * @throws KVClientError INVALID_ARGUMENT naming the endpoint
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
 * Without any CA, Node would trust the public ones.
 * @throws KVClientError INVALID_ARGUMENT
 */
export function checkTls(tls: TlsSettings = {}): TlsSettings {
  if (tls.ca === undefined || tls.ca.includes("-----BEGIN ")) return tls;
  throw new KVClientError("INVALID_ARGUMENT", {
    message: "the certificate authorities to trust (tls.ca) have no certificate: want PEM",
  });
}

/** @throws KVClientError INVALID_ARGUMENT naming the limit */
export function resolveLimits(given: Partial<ClientLimits>): ClientLimits {
  const limits = { ...defaultClientLimits, ...given };
  for (const [name, value] of Object.entries(limits)) {
    const max = name.endsWith("Ms") ? TIMER_MS_MAX : Number.MAX_SAFE_INTEGER;
    // No deadline at all is written as Infinity, and no call takes 24 days.
    const isEndless = name === "timeoutMs" && value > max;
    if (isEndless || (value >= 0 && value <= max)) continue;
    throw new KVClientError("INVALID_ARGUMENT", {
      message: `limits.${name} must be a number from 0 to ${max}, got ${value}`,
    });
  }
  return { ...limits, timeoutMs: Math.min(limits.timeoutMs, TIMER_MS_MAX) };
}

export function connectionSettings(limits: ClientLimits): ConnectionSettings {
  // The call's own deadline ends every wait, so the agent's timeouts are only a second line.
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

/** What every call takes. */
export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Deadline of this call, retries included. */
  readonly timeoutMs?: number;
}

/**
 * Downloads the key set of an issuer, and decides when to refresh it. No request waits for a
 * download, and no client can trigger one more often than every few seconds.
 */
import { get, type IncomingMessage } from "node:http";
import { get as getSecurely } from "node:https";
import { AUTH_FILE_BYTES_MAX } from "../auth-files.ts";
import type { FailureLog } from "../failures.ts";
import { AuthConfigurationError } from "../failures.ts";

/** Regular refresh interval. A key that the issuer has withdrawn is accepted for this long. */
export const REFRESH_MS_MAX = 300_000;
/** Refresh interval after an error, or after a token that a new key may have signed. */
export const REFRESH_MS_MIN = 10_000;
/** Time limit for a download, and so the longest that a starting node waits for it. */
const DOWNLOAD_MS_MAX = 5000;
/** The failure reasons which suggest that a token was signed with a key that isn't known yet. */
const signsOfNewKey = [
  "keyUnknown",
  "algorithmRejected",
  "signatureInvalid",
  "issuerUnknown",
] as const;

export interface DownloadPorts {
  readonly nowMs: () => number;
  readonly failures: Pick<FailureLog, "counts">;
}

/** Downloads a key set. It follows no redirect, which could lead to plain HTTP. */
async function download(url: string): Promise<string> {
  // Firewalls in front of identity providers reject requests without a user agent.
  const headers = { "user-agent": "kvcluster" };
  const options = { agent: false, headers, signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) };
  const request = url.startsWith("https:")
    ? getSecurely(url, { ...options, rejectUnauthorized: true })
    : get(url, options);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request.on("response", resolve).on("error", reject);
    request.on("close", () => reject(new Error("the connection was closed")));
  });
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of response) {
    bytes += part.length;
    if (bytes > AUTH_FILE_BYTES_MAX)
      throw new Error(`it has more than ${AUTH_FILE_BYTES_MAX} bytes`);
    parts.push(part);
  }
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  // Unlike `toString`, TextDecoder drops a byte order mark (RFC 8259 §8.1).
  return new TextDecoder().decode(Buffer.concat(parts));
}

/** Returns a function that yields the key set. It caches text or error until a refresh is due. */
export function keySetDownload(url: string, ports: DownloadPorts): () => Promise<string> {
  let last: { text: Promise<string>; atMs: number; signs: number } | null = null;
  let hasFailed = false;
  const fail = (cause: unknown): never => {
    hasFailed = true;
    // Report the error's cause, since only that mentions a timeout.
    const why = cause instanceof Error ? (cause.cause ?? cause) : cause;
    throw new AuthConfigurationError(`can't download ${url}: ${String(why)}`, { cause });
  };
  return () => {
    const atMs = ports.nowMs();
    const counts = ports.failures.counts();
    const signs = signsOfNewKey.reduce((sum, reason) => sum + (counts.get(reason) ?? 0), 0);
    const refreshMs = hasFailed || signs !== last?.signs ? REFRESH_MS_MIN : REFRESH_MS_MAX;
    // Use the absolute difference, because the clock may have been set back.
    if (last === null || Math.abs(atMs - last.atMs) >= refreshMs) {
      hasFailed = false;
      last = { text: download(url).catch(fail), atMs, signs };
    }
    return last.text;
  };
}

/** Which headers pass the balancer, and what it adds (RFC 9110 §7.6.1). Pure. */
import type { IncomingHttpHeaders } from "node:http";
import { headers as names } from "@kvcluster/protocol";

/** Hop-by-hop headers. The balancer's own server has already handled `expect`. */
const hopByHop: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "expect",
]);

/** Headers that the balancer replaces with its own information about the client. */
const replaced: ReadonlySet<string> = new Set([
  "host",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-proto",
  names.elapsedMs,
]);

/** Returns the additional hop-by-hop headers that a Connection header names. */
function namedByConnection(connection: string | undefined): ReadonlySet<string> | null {
  if (connection === undefined || /^(keep-alive|close)$/i.test(connection)) return null;
  return new Set(connection.split(",").map((name) => name.trim().toLowerCase()));
}

export interface ClientRequest {
  /** The headers as they were received, alternating between names and values. */
  readonly rawHeaders: readonly string[];
  readonly headers: IncomingHttpHeaders;
  readonly remoteAddress: string;
  /** An upper bound on the time since the request's first bytes reached this machine. */
  readonly sinceArrivalMs: number;
}

/** Returns the headers to send to the node, in the flat form that undici takes. */
export function upstreamHeaders(request: ClientRequest): string[] {
  const { rawHeaders, headers, remoteAddress, sinceArrivalMs } = request;
  const named = namedByConnection(headers.connection);
  const passed: string[] = [];
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? "";
    const lower = name.toLowerCase();
    if (hopByHop.has(lower) || replaced.has(lower) || named?.has(lower) === true) continue;
    passed.push(name, rawHeaders[i + 1] ?? "");
  }
  const forwardedFor = headers["x-forwarded-for"];
  const chain = forwardedFor === undefined ? remoteAddress : `${forwardedFor}, ${remoteAddress}`;
  passed.push("x-forwarded-for", chain, "x-forwarded-proto", "http");
  const elapsedMs = Number(headers[names.elapsedMs] ?? 0) + sinceArrivalMs;
  // Tell the node how long the request has been in transit. It rejects an invalid value.
  passed.push(names.elapsedMs, String(Math.ceil(elapsedMs)));
  if (headers.host !== undefined) passed.push("x-forwarded-host", headers.host);
  return passed;
}

/** Returns the headers of a node's response that are forwarded to the client. */
export function clientHeaders(headers: IncomingHttpHeaders): Record<string, string | string[]> {
  const named = namedByConnection(headers.connection);
  const passed: Record<string, string | string[]> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined || hopByHop.has(name) || named?.has(name) === true) continue;
    passed[name] = value;
  }
  return passed;
}

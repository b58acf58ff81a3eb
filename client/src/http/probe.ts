/** Queries a node's /readyz for its readiness and its view of the leader. Never throws. */
import { decodeReadiness } from "./decode-response.ts";
import type { Transport } from "./transport.ts";

export interface ProbedLeader {
  readonly name: string;
  /** The node's base URL, normalized like an endpoint. */
  readonly url: string;
}

export type ProbeOutcome =
  | {
      readonly type: "ready" | "unready";
      readonly node: string;
      readonly role: string | null;
      readonly leader: ProbedLeader | null;
      readonly reasons: readonly string[];
    }
  | { readonly type: "unreachable"; readonly reason: string };

/** Maximum size of a readiness response, which is small even with every sub-check. */
const PROBE_BYTES_MAX = 65_536;

export async function probeReadiness(
  transport: Transport,
  url: string,
  timeoutMs: number,
): Promise<ProbeOutcome> {
  const outcome = await transport.exchange({
    origin: url,
    method: "GET",
    path: "/readyz",
    headers: { accept: "application/json" },
    body: null,
    responseBytesMax: PROBE_BYTES_MAX,
    signal: AbortSignal.timeout(timeoutMs),
  });
  if (outcome.type === "failed") return { type: "unreachable", reason: outcome.error.message };
  const { status, body } = outcome.response;
  const readiness = decodeReadiness(body);
  if (readiness === null) {
    return { type: "unreachable", reason: `/readyz returned ${status}, not in KVCluster's form` };
  }
  return {
    type: readiness.ready && status === 200 ? "ready" : "unready",
    node: readiness.node,
    role: readiness.role,
    leader: toLeader(readiness.leader),
    reasons: readiness.reasons,
  };
}

function toLeader(
  leader: { readonly name: string; readonly clientAddress: string } | null,
): ProbedLeader | null {
  const url = leader === null ? null : normalizeEndpoint(leader.clientAddress);
  return leader === null || url === null ? null : { name: leader.name, url };
}

/**
 * Returns an endpoint's origin, `http://host:port`, without a trailing slash. Returns null if it
 * isn't an http or https URL, or has a path, a query or credentials.
 */
export function normalizeEndpoint(text: string): string | null {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url === null || (url.protocol !== "http:" && url.protocol !== "https:")) return null;
  const isBare = url.pathname === "/" && url.search === "" && url.hash === "";
  return isBare && url.username === "" && url.password === "" ? url.origin : null;
}

/** The header names of the HTTP API, in lowercase as Node provides them, and the ETag format. */

/** The headers that are specific to this API. */
export const headers = {
  /** Response header: the store's revision that the response reflects. */
  revision: "x-kv-revision",
  /** Response header: the revision at which the key was created. */
  createRevision: "x-kv-create-revision",
  /** Response header: the number of writes since the key was created, starting at 1. */
  version: "x-kv-version",
  /** Response header: the lease of the key that was read, or that a `?ttl=` write created. */
  lease: "x-kv-lease",
  /** Response header: the name of the node that responded. */
  node: "x-kv-node",
  /** Response header of a stale read: the maximum lag behind the leader in ms. 0 on the leader. */
  staleness: "x-kv-staleness",
  /** Request header: the request's timeout in milliseconds. Equivalent to `?timeout=`. */
  timeoutMs: "x-kv-timeout-ms",
  /** Request header, set by proxies: the ms already spent in transit. It shortens the deadline. */
  elapsedMs: "x-kv-elapsed-ms",
  /** Request and response header: the request's ID in logs and problem documents. */
  requestId: "x-request-id",
  /** Response headers of a snapshot: its log index, term, revision and cluster ID. */
  snapshotIndex: "x-kv-snapshot-index",
  snapshotTerm: "x-kv-snapshot-term",
  /** The cluster ID. Lists and watches send it too, because revisions are specific to a cluster. */
  clusterId: "x-kv-cluster-id",
} as const;

/**
 * Formats a key's ETag: the first 8 digits of the cluster ID, and the key's modRevision. A cluster
 * that replaces another one may have the same revision with another value.
 * @param clusterId null for a condition that applies to whichever cluster responds
 */
export function formatEtag(clusterId: string | null, modRevision: number): string {
  return clusterId === null ? `"${modRevision}"` : `"${clusterId.slice(0, 8)}-${modRevision}"`;
}

/** Parses a strong ETag of this API. Returns null for anything else. */
export function parseEtag(
  etag: string,
): { readonly clusterId: string | null; readonly modRevision: number } | null {
  const [, clusterId = null, digits] = /^"(?:([\da-f]{8})-)?(0|[1-9]\d{0,15})"$/.exec(etag) ?? [];
  const modRevision = Number(digits);
  return Number.isSafeInteger(modRevision) ? { clusterId, modRevision } : null;
}

/** A node uses a client's request ID if it matches this pattern, and generates one otherwise. */
export const REQUEST_ID_PATTERN: RegExp = /^[A-Za-z0-9._:-]{1,64}$/;

/** Matches an origin as browsers send it: in lower case, and without a path or a wildcard. */
export const ORIGIN_PATTERN: RegExp = /^https?:\/\/([a-z0-9._-]+|\[[0-9a-f:]+\])(:[0-9]{1,5})?$/;

const methodsWithBody: ReadonlySet<string | undefined> = new Set(["PUT", "POST", "PATCH"]);

/**
 * True for an HTTP/1.0 upload without Content-Length. Its body would be mistaken for an empty one.
 */
export function lacksLength(request: {
  readonly httpVersion: string;
  readonly method?: string | undefined;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}): boolean {
  return (
    request.httpVersion === "1.0" &&
    methodsWithBody.has(request.method) &&
    request.headers["content-length"] === undefined
  );
}

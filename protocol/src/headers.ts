/** Names of the headers of the HTTP API, in lower case as Node gives them, and the ETag's form. */

/** The headers that are specific to this API. */
export const headers = {
  /** Response: the store's revision that the response reflects. */
  revision: "x-kv-revision",
  /** Response: revision at which the key was created. */
  createRevision: "x-kv-create-revision",
  /** Response: changes of the key since it was created, from 1. */
  version: "x-kv-version",
  /** Response: the lease of a key that was read, or that a write with `?ttl=` made for its key. */
  lease: "x-kv-lease",
  /** Response: name of the node that responded. */
  node: "x-kv-node",
  /** Response to a stale read: at most so many milliseconds behind the leader; 0 on the leader. */
  staleness: "x-kv-staleness",
  /** Request: deadline of this request in milliseconds; `?timeout=` means the same. */
  timeoutMs: "x-kv-timeout-ms",
  /** Request, set by proxies: milliseconds that it has spent on its way. Reduces its deadline. */
  elapsedMs: "x-kv-elapsed-ms",
  /** Both ways: id of the request in logs and problem documents. */
  requestId: "x-request-id",
  /** Response to a snapshot: log index, term, revision and cluster it was taken at. */
  snapshotIndex: "x-kv-snapshot-index",
  snapshotTerm: "x-kv-snapshot-term",
  /** Also in responses to lists and watches: revisions of different clusters are unrelated. */
  clusterId: "x-kv-cluster-id",
} as const;

/**
 * The ETag of a key: the first 8 digits of the cluster's ID and the key's modRevision. A cluster
 * that replaces another one may have the same revision with another value.
 * @param clusterId null for a condition that means the revision of whichever cluster responds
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

/**
 * Describes the response headers that routes declare, for the OpenAPI document. It leaves out those
 * that every response has, and those that only caches and browsers read.
 */

export type ResponseHeader = keyof typeof responseHeaders;
/** The type and the description of each header. */
export const responseHeaders = {
  ETag: ["string", "Identifies the key's last change. Send it in If-Match, with its quotes"],
  "X-KV-Revision": ["integer", "The store's revision that the response reflects"],
  "X-KV-Create-Revision": ["integer", "Revision at which the key was created"],
  "X-KV-Version": ["integer", "The number of writes since the key was created, starting at 1"],
  "X-KV-Lease": ["string", "The lease of the key that was read, or the one that `ttl` created"],
  "X-KV-Staleness": ["integer", "With `consistency=stale`: the data's maximum age in milliseconds"],
  "X-KV-Cluster-Id": ["string", "Changes when the store is recreated or restored"],
  "X-KV-Snapshot-Index": ["integer", "Index of the last log entry in the backup"],
  "X-KV-Snapshot-Term": ["integer", "Term of the last log entry in the backup"],
  "Content-Disposition": ["string", "Suggests a file name"],
  Location: ["string", "Target of the redirect"],
  "Retry-After": ["integer", "With status 429 or 503: seconds to wait before a retry"],
  "WWW-Authenticate": ["string", "Why the token was rejected (RFC 6750)"],
} as const;

/** The headers that an error of any route may have. */
export const errorHeaders: readonly ResponseHeader[] = [
  "ETag",
  "X-KV-Staleness",
  "Retry-After",
  "WWW-Authenticate",
];

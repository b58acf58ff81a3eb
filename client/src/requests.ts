/** Encodes each call as an HTTP request: its path, query, headers and body. Pure. */
import {
  type BatchOperation,
  defaultLimits,
  encodeKeyPath,
  encodeKeyQuery,
  formatEtag,
} from "@kvcluster/protocol";
import {
  bytesRule,
  type Checks,
  check,
  checkFields,
  consistencyRule,
  countRule,
  durationRule,
  flagRule,
  invalidArgument,
  revisionRule,
  ttlRule,
} from "./argument-checks.ts";
import { toBase64 } from "./encoding.ts";
import { type Bytes, toBytes, toJsonKey, toKey } from "./entries.ts";
import type { CallOptions } from "./options.ts";

/** Options of reads. */
export interface ReadOptions extends CallOptions {
  /** "linearizable" by default. "stale" reads the node's own data, also without a quorum. */
  readonly consistency?: "linearizable" | "stale";
  /** With "stale": rejects data that may be older than this many milliseconds. */
  readonly maxStalenessMs?: number;
  /** Reads the store as it was at this revision. Defaults to the latest. */
  readonly revision?: number;
}

export const readChecks: Checks<ReadOptions> = {
  consistency: consistencyRule,
  maxStalenessMs: durationRule,
  revision: revisionRule,
};

/** Options of `get`. */
export interface GetOptions extends ReadOptions {}

/**
 * When a key expires. Every way to write a value takes one of these. With neither, the key becomes
 * permanent, except that `increment` keeps its lease.
 */
export interface Expiry {
  /** The ID of a lease to attach the key to, or "kept" to keep its lease. */
  readonly lease?: string;
  /** Deletes the key this many milliseconds after the write, through a new lease. */
  readonly ttlMs?: number;
}

/** Options of `set`. At most one condition is allowed. */
export interface SetOptions extends CallOptions, Expiry {
  /** Writes only if the key's `modRevision` equals this. */
  readonly ifRevision?: number;
  /** Writes only if the key doesn't exist. */
  readonly ifAbsent?: boolean;
  /** Writes only if the key exists. */
  readonly ifExists?: boolean;
}

/** The result of `compareAndSet`. */
export type CompareAndSetResult =
  | { readonly type: "set"; readonly revision: number; readonly created: boolean }
  /** The comparison failed. `revision` is the key's current modRevision, or 0 if it's absent. */
  | { readonly type: "conflict"; readonly revision: number };

export const expiryChecks: Checks<Expiry> = {
  lease: (value) =>
    value === "kept" || (typeof value === "string" && /^\d{1,20}$/.test(value))
      ? null
      : 'the ID of a lease or "kept"',
  ttlMs: ttlRule,
};

export const setChecks: Checks<SetOptions> = {
  ifRevision: revisionRule,
  ifAbsent: flagRule,
  ifExists: flagRule,
  ...expiryChecks,
};

/** Options of `delete`. At most one condition is allowed. */
export interface DeleteOptions extends CallOptions {
  /** Deletes only if the key's `modRevision` equals this. */
  readonly ifRevision?: number;
  /** Deletes only if the key exists. Otherwise the call fails. */
  readonly ifExists?: boolean;
}

export const deleteChecks: Checks<DeleteOptions> = {
  ifRevision: revisionRule,
  ifExists: flagRule,
};

/** The keys with a prefix, or those with start ≤ key < end. Without any field, all keys. */
export interface KeyRange {
  readonly prefix?: Bytes;
  /** The first key of the range, inclusive. */
  readonly start?: Bytes;
  /** The end of the range, exclusive. */
  readonly end?: Bytes;
}

/** The range of `deleteRange`. Unlike for a list, it has no default and no open end. */
export type RangeToDelete =
  | { readonly prefix: Bytes }
  /** The keys with start ≤ key < end. */
  | { readonly start: Bytes; readonly end: Bytes }
  /** Every key of the store. */
  | { readonly all: true };

/** Options of `list` and `pages`. */
export interface ListOptions extends ReadOptions, KeyRange {
  /** Maximum number of keys in total. Unlimited by default. */
  readonly limit?: number;
  /** Keys per request: 1,000 by default and at most. */
  readonly pageSize?: number;
  /** Returns only the keys, without their values. */
  readonly keysOnly?: boolean;
  /** Sets each page's `count` to the number of keys from that page on. */
  readonly count?: boolean;
  /**
   * Groups keys as S3's ListObjects does: keys that contain the delimiter after the prefix are
   * omitted, and their common prefixes are returned in the page's `prefixes`.
   */
  readonly delimiter?: Bytes;
}

export const listChecks: Checks<ListOptions> = {
  ...readChecks,
  prefix: bytesRule,
  start: bytesRule,
  end: bytesRule,
  limit: countRule,
  pageSize: countRule,
  keysOnly: flagRule,
  count: flagRule,
  delimiter: bytesRule,
};

/** One operation of `batch`. */
export type BatchItem =
  | ({ readonly type: "put"; readonly key: Bytes; readonly value: Bytes } & Expiry)
  | { readonly type: "delete"; readonly key: Bytes };

export const jsonHeaders: Readonly<Record<string, string>> = { "content-type": "application/json" };

/**
 * Encodes JSON.
 * @throws KVClientError INVALID_ARGUMENT for undefined and NaN, which it lacks
 */
export function jsonBody(document: object): Uint8Array {
  const text = JSON.stringify(document, (name, value: unknown) => {
    if (value !== undefined && !(typeof value === "number" && !Number.isFinite(value))) {
      return value;
    }
    throw invalidArgument(`${name === "" ? "the request" : name} is ${value}`);
  });
  return toBytes(text);
}

export function keyPath(key: Bytes): string {
  return `/v1/kv/${encodeKeyPath(toKey(key))}`;
}

/**
 * Builds a write's condition headers.
 * @param clusterId the cluster of `ifRevision`, or null
 * @throws KVClientError INVALID_ARGUMENT if conditions contradict each other
 */
export function conditionHeaders(
  options: SetOptions,
  clusterId: string | null,
): Readonly<Record<string, string>> {
  const { ifRevision, ifAbsent = false, ifExists = false } = options;
  const given = [ifRevision !== undefined, ifAbsent, ifExists].filter(Boolean).length;
  if (given > 1) {
    throw invalidArgument("ifRevision, ifAbsent and ifExists exclude each other");
  }
  if (ifRevision !== undefined) return { "if-match": formatEtag(clusterId, ifRevision) };
  if (ifAbsent) return { "if-none-match": "*" };
  return ifExists ? { "if-match": "*" } : {};
}

/**
 * Returns just the `lease` or `ttlMs` of a write.
 * @throws KVClientError INVALID_ARGUMENT if it has both
 */
export function checkExpiry({ lease, ttlMs }: Expiry): Expiry {
  if (lease === undefined) return ttlMs === undefined ? {} : { ttlMs };
  if (ttlMs === undefined) return { lease };
  throw invalidArgument("lease and ttlMs exclude each other");
}

/** Returns the `lease` field for a put in a batch or a transaction. */
export type EncodeLease = (put: Expiry) => { readonly lease?: string };

/** Returns the query string for a write's `lease` or `ttlMs` option. */
export function leaseQuery(options: Expiry): string {
  const { lease, ttlMs } = checkExpiry(options);
  return queryOf({ lease: lease ?? null, ttl: ttlMs === undefined ? null : String(ttlMs) });
}

/** Builds a query string from encoded values. It's empty if there are no parameters. */
function queryOf(parameters: Readonly<Record<string, string | null>>): string {
  const present = Object.entries(parameters).flatMap(([name, value]) =>
    value === null ? [] : [`${name}=${value}`],
  );
  return present.length === 0 ? "" : `?${present.join("&")}`;
}

function readParameters(options: ReadOptions): Record<string, string | null> {
  const { consistency, maxStalenessMs, revision } = options;
  return {
    consistency: consistency === "stale" ? "stale" : null,
    maxStaleness: maxStalenessMs === undefined ? null : String(maxStalenessMs),
    revision: revision === undefined ? null : String(revision),
  };
}

export function readQuery(options: ReadOptions): string {
  return queryOf(readParameters(options));
}

/**
 * Encodes a range.
 * @throws KVClientError INVALID_ARGUMENT if it has both a prefix and bounds
 */
function rangeParameters(range: KeyRange): Record<string, string | null> {
  const { prefix, start, end } = range;
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw invalidArgument("prefix and start/end exclude each other");
  }
  const encode = (key: Bytes | undefined): string | null =>
    key === undefined ? null : encodeKeyQuery(toBytes(key));
  const isAll = prefix === undefined && start === undefined && end === undefined;
  return { prefix: isAll ? "" : encode(prefix), start: encode(start), end: encode(end) };
}

/**
 * Returns the path that deletes a range.
 * @throws KVClientError if the range is incomplete
 */
export function deletePath(range: RangeToDelete): string {
  const names = Object.keys(Object(range)).sort().join();
  if (names !== "prefix" && names !== "end,start" && names !== "all") {
    throw invalidArgument(
      "a range delete needs a prefix, start and end, or all: true" +
        (names === "" ? "" : `, got ${names}`),
    );
  }
  if ("all" in range) {
    check("all", range.all, allRule);
    return "/v1/kv?all=true";
  }
  for (const [name, key] of Object.entries(range)) {
    if (toBytes(key, name).byteLength > 0) continue;
    throw invalidArgument(`${name} is empty; to delete every key, pass { all: true }`);
  }
  return `/v1/kv${queryOf(rangeParameters(range))}`;
}

function allRule(value: unknown): string | null {
  return value === true ? null : "true";
}

/** Returns the path of one page. `next` is the continue token, `remaining` the limit left. */
export function listPath(options: ListOptions, next: string | null, remaining: number): string {
  const pageSize = Math.min(
    options.pageSize ?? defaultLimits.pageItemsMax,
    remaining,
    defaultLimits.pageItemsMax,
  );
  return `/v1/kv${queryOf({
    ...rangeParameters(options),
    delimiter: options.delimiter === undefined ? null : encodeKeyQuery(toBytes(options.delimiter)),
    ...readParameters(options),
    // The continue token already contains the revision, so later pages omit it.
    ...(next === null ? {} : { revision: null }),
    limit: String(pageSize),
    keysOnly: options.keysOnly === true ? "true" : null,
    count: options.count === true ? "true" : null,
    continue: next === null ? null : encodeURIComponent(next),
  })}`;
}

const putChecks = { type: () => null, key: bytesRule, value: bytesRule, ...expiryChecks };
const deleteItemChecks = {
  type: (type: unknown) => (type === "delete" ? null : '"put" or "delete"'),
  key: bytesRule,
};

export function batchBody(items: readonly BatchItem[], leaseOf: EncodeLease): Uint8Array {
  if (!Array.isArray(items)) throw invalidArgument("a batch needs an array of operations");
  const operations: readonly BatchOperation[] = items.map((item: BatchItem) => {
    checkFields("an operation", item, item?.type === "put" ? putChecks : deleteItemChecks);
    const key = toJsonKey(item.key);
    return item.type === "put"
      ? { type: "put", ...key, value: toBase64(toBytes(item.value)), ...leaseOf(item) }
      : { type: "delete", ...key };
  });
  return jsonBody({ operations });
}
